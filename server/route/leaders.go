package route

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard"
	"diskv/shard/migrate"
)

// leadersInterval is the time between two queries for the leaders of the other groups.
const leadersInterval = 500 * time.Millisecond

// findLeaders asks all other groups for their leaders, in parallel. It also notes whether shards may be moving.
func (rt *Router) findLeaders(ctx context.Context) {
	othersSettled := rt.askForLeaders(ctx, false)
	v := rt.View()
	if othersSettled && (v.shards == nil || !slices.Contains(v.shards[:], kv.Awaited)) {
		rt.unsettledRounds.Store(0)
	} else {
		rt.unsettledRounds.Add(1)
	}
}

// FindNewLeaders asks the groups that this member has never asked for their leaders, and waits briefly. Right after a join, the
// slot map would otherwise name a follower as master, and some clients fail all commands when that changes.
// During a lasting move it first confirms the groups that still serve shards of others.
func (rt *Router) FindNewLeaders() {
	rt.confirmHolders()
	ctx, cancel := context.WithTimeout(rt.ctx, leadersInterval)
	defer cancel()
	rt.askForLeaders(ctx, true)
	rt.findSilentHolders()
}

// askForLeaders publishes the leaders of the other groups, or only of those without an entry in [View.Leaders].
// settled means that each of them has confirmed that it has all its shards.
func (rt *Router) askForLeaders(ctx context.Context, onlyNew bool) (settled bool) {
	v := rt.View()
	if v.Placed == nil {
		return true
	}
	var asking sync.WaitGroup
	var unsettled atomic.Bool
	for _, g := range v.Placed.Groups {
		old, asked := v.Leaders[g.ID]
		if g.ID == v.group || asked && onlyNew {
			continue
		}
		asking.Go(func() {
			reply, err := rt.queryLinks.ask(ctx, rt.reach(g), [][]byte{[]byte("DISKV.SETTLED")})
			if err == nil {
				rt.silentGroups.remove(g.ID)
			}
			leader := ""
			r, _, ok := migrate.ReadReport(reply)
			answered := err == nil && ok && r.Group == g.ID
			if !answered || r.Settled < v.Placed.Num {
				unsettled.Store(true)
			}
			if answered {
				leader = r.Leader
				if asked && old != leader {
					rt.abandonFormer(g, old, leader)
				}
			}
			if asked && leader == old {
				return
			}
			_ = rt.node.Do(func(*replica.Replica) {
				if leader != "" || rt.View().Leaders[g.ID] == old { // a failure keeps the answer to a parallel question
					rt.setLeader(g.ID, leader)
				}
			})
		})
	}
	asking.Wait()
	return !unsettled.Load()
}

// setLeader publishes the leader of another group. An empty address means unknown.
func (rt *Router) setLeader(group shard.GroupID, addr string) {
	next, leaders := *rt.View(), make(map[shard.GroupID]string)
	maps.Copy(leaders, next.Leaders)
	leaders[group], next.Leaders = addr, leaders
	rt.replace(next)
}

// servesTimeout bounds the query in serves, because a client waits for the answer.
const servesTimeout = 200 * time.Millisecond

// serves reports whether the member at addr leads a group and serves a shard.
func (rt *Router) serves(addr string, group shard.GroupID, id shard.ID) bool {
	ctx, cancel := context.WithTimeout(rt.ctx, servesTimeout)
	defer cancel()
	v, err := rt.queryLinks.call(ctx, addr, [][]byte{[]byte("DISKV.SETTLED"), strconv.AppendUint(nil, uint64(id), 10)})
	r, served, ok := migrate.ReadReport(v)
	return err == nil && ok && r.Group == group && r.Leads && len(served) > 0 && served[0].Int != 0
}

// leaderTimeout limits the wait for the leader in a follower's /readyz.
const leaderTimeout = time.Second

// AskLeader returns an error unless the other member confirms its leadership. A
// follower otherwise notices a dead leader only after an election timeout.
// commit is the leader's commit index, or the largest slot if it refuses the question.
func (rt *Router) AskLeader(ctx context.Context, leader paxos.ReplicaID) (commit paxos.Slot, err error) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	link := newOutbound(1 << 20)
	rt.introduce(link)
	link.present = rt.present
	defer link.close()
	// ROLE would describe the group as a replica of its source, or as the primary of its feed.
	info, err := link.call(ctx, rt.PeerAddr(leader), [][]byte{[]byte("INFO"), []byte("diskv")})
	field := func(name string) string {
		_, rest, _ := strings.Cut(string(info.Str), "\n"+name+":")
		value, _, _ := strings.Cut(rest, "\r")
		return value
	}
	switch {
	case err != nil:
		return 0, fmt.Errorf("the leader, member %d, does not answer: %w", leader, err)
	case info.Err() != nil: // the leader answers, for example with "too many clients"
		return ^paxos.Slot(0), nil
	case field("consensus_role") != "leader":
		return 0, fmt.Errorf("member %d does not lead any more, and an election is under way", leader)
	}
	slot, err := strconv.ParseUint(field("slot_commit"), 10, 64)
	return paxos.Slot(slot), err
}

// electionPatience is the number of election timeouts after which a member without a leader expects none soon.
const electionPatience = 4

// AwaitElection returns the view after an ordinary election. It does not wait at a member that has had no leader for longer,
// because that one may be cut off from the others. Nor does it outlast the timeout of a request.
func (rt *Router) AwaitElection() *View {
	for {
		v := rt.View()
		left := v.leaderless + min(electionPatience*rt.opts.Replica.ElectionTimeout, rt.opts.Replica.RequestTimeout) - rt.node.Uptime()
		if v.Known || left <= 0 {
			return v
		}
		changed := rt.awaitChange(v, time.Now().Add(left))
		if !changed {
			return rt.View()
		}
	}
}

// QueryLeader sends a question of a follower to its leader, once. Without an answer in time
// the reply is zero. If the leader refuses the connection, the reply is its error.
func (rt *Router) QueryLeader(limit time.Duration, args [][]byte) resp.Value {
	v := rt.View()
	if !v.following {
		return resp.Value{}
	}
	ctx, cancel := context.WithTimeout(rt.ctx, limit)
	defer cancel()
	reply, err := rt.queryLinks.call(ctx, v.LeaderAddr, args)
	if refusal, ok := errors.AsType[resp.ErrorReply](err); ok {
		return errorValue(refusal.Error())
	}
	return reply
}

// timeToAnswer is the time that a deposed leader gets to answer.
const timeToAnswer = 500 * time.Millisecond

// abandonFormer calls abandonLater for the former leader of a group. While none was known, commands may wait at any member.
func (rt *Router) abandonFormer(g shard.Group, old, leader string) {
	former := []string{old}
	if old == "" {
		former = rt.reach(g)
	}
	for _, addr := range former {
		if addr != leader {
			rt.abandonLater(addr)
		}
	}
}

// abandonLater closes the connections to a deposed leader after some time for answers.
// The old leader may be paused or partitioned.
func (rt *Router) abandonLater(addr string) {
	if rt.View().Forwards {
		time.AfterFunc(timeToAnswer, func() { rt.forwardLinks.abandon(addr) })
	}
}
