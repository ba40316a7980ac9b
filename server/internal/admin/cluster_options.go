package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/state/groupopt"
	"diskv/server/internal/inherit"
	"diskv/shard/master"
)

// The archive, its retention and the backup key belong to a whole cluster. Whichever member gets the command, the leader of
// the shardmasters logs the option first, and then has each group take it. An operator who has set a key relies on the
// reply, so it is no success until every group has confirmed. Package inherit covers a group that was away.

var okValue = resp.Value{Kind: resp.KindSimple, Str: []byte("OK")}

// groupPatience is the time in which a group must confirm an option. It includes the group's test of an archive.
const groupPatience = probePatience + time.Second/2

// optionPatience limits the wait for a leader that sets an option.
func (s *Service) optionPatience() time.Duration {
	return probePatience + s.opts.Replica.RequestTimeout + groupPatience
}

// setAtShardmasters passes an option of the cluster on from a member of a group.
func (s *Service) setAtShardmasters(e groupopt.Edit) resp.Value {
	ctx, cancel := context.WithTimeout(context.Background(), s.optionPatience())
	defer cancel()
	reply := s.Router.SetOptionAt(ctx, s.Router.Shardmasters(), e.Option, e.Value)
	if reply.Kind == 0 {
		return errorValue(fmt.Sprintf("ERR %v belongs to the cluster, and the shardmasters have not confirmed it: see diskvctl status, and repeat the command when they are up", e.Option))
	}
	return reply
}

// setInCluster logs an option at the leader of the shardmasters, and gives it to all groups.
func (s *Service) setInCluster(e groupopt.Edit) resp.Value {
	reply := s.proposeOption(e)
	if reply.Kind != resp.KindSimple {
		return reply
	}
	st, err := s.Node.Status()
	if err != nil {
		return refusalOf(err)
	}
	groups := slices.DeleteFunc(st.Standings, func(g master.Standing) bool { return g.Forfeited })
	ctx, cancel := context.WithTimeout(context.Background(), groupPatience)
	defer cancel()
	failures := make([]string, len(groups))
	var telling sync.WaitGroup
	for i, g := range groups {
		telling.Go(func() {
			reply := s.Router.SetOptionAt(ctx, g.Servers, e.Option, e.Value)
			if reply.Kind == 0 {
				failures[i] = fmt.Sprintf("group %d (no leader answers)", g.ID)
			} else if reply.Err() != nil {
				failures[i] = fmt.Sprintf("group %d (%s)", g.ID, strings.TrimPrefix(string(reply.Str), "ERR "))
			}
		})
	}
	telling.Wait()
	failures = slices.DeleteFunc(failures, func(f string) bool { return f == "" })
	if len(failures) > 0 {
		return errorValue(fmt.Sprintf("ERR the new %v holds at the shardmasters, but not yet in %s: see diskvctl status, and repeat the command",
			e.Option, strings.Join(failures, ", ")))
	}
	return okValue
}

// LeadOption implements DISKV.MEMBER OPTION, by which the groups and the shardmasters pass each other an option of the cluster.
func (s *Service) LeadOption(name, value string) resp.Value {
	e, err := s.parseOption(name, value)
	var reply resp.Value
	switch {
	case err != nil:
		return errorValue("ERR " + err.Error())
	case !e.Option.OfShardmasters():
		return errorValue(fmt.Sprintf("ERR %v belongs to one group", e.Option))
	case !s.Router.View().Leading:
	case s.opts.Shardmaster():
		reply = s.setInCluster(e)
	case e.Value == "":
		reply = s.proposeOption(e)
	default:
		reply = s.inheritOption(e)
	}
	if reply.Kind == 0 {
		return errorValue("TRYAGAIN this member does not lead")
	}
	return reply
}

// inheritOption takes an option from the shardmasters. An archive thus comes with their key, and only if this member sees their history there.
func (s *Service) inheritOption(e groupopt.Edit) resp.Value {
	ctx, cancel := context.WithTimeout(context.Background(), probePatience)
	defer cancel()
	if err := inherit.New(s.Node, s.Router).Await(ctx, e.Option, e.Value); err != nil {
		return errorValue("ERR " + strings.Join(strings.Fields(err.Error()), " "))
	}
	return okValue
}
