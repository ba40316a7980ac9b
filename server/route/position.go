package route

import (
	"context"
	"sync"
	"time"

	"diskv/replica"
	"diskv/server/node"
	"diskv/shard"
	"diskv/shard/mark"
)

// awaited is the token of a request whose caller waits.
type awaited chan replica.Reply

func (a awaited) Finish(r replica.Reply) { a <- r }

// await makes a request on the loop and returns its reply, which is zero if the node stops.
func (rt *Router) await(request func(*replica.Replica, replica.Token)) replica.Reply {
	done := make(awaited, 1)
	rt.node.Post(func(r *replica.Replica) { request(r, done) })
	select {
	case reply := <-done:
		return reply
	case <-rt.node.Done():
		return replica.Reply{}
	}
}

// Position returns the position of a sharded group or of the shardmasters, after every
// slot that was chosen before the call. The refusal is empty, or an error reply.
func (rt *Router) Position(order mark.Order) (p mark.Position, refusal string) {
	read := rt.await(func(r *replica.Replica, t replica.Token) {
		if !rt.opts.Shardmaster() && order != mark.Look {
			rt.node.Loop().Mover().Hold(order == mark.Hold)
		}
		r.Read(t, nil) // it only waits for all chosen slots
	})
	current := read.Outcome == replica.Done
	err := rt.node.Do(func(r *replica.Replica) {
		if incarnation := uint64(r.Identity().Cluster); !rt.opts.Shardmaster() {
			p = mark.OfStore(node.StoreOf(r), incarnation)
		} else {
			p = mark.OfMasters(node.ConfigsOf(r), incarnation)
		}
		s := r.Status()
		now, _ := r.LeaderTime()
		p.Date = time.Unix(0, now+s.WallTime-s.LogTime).UnixMilli() + 1
		current = current && p.Slot >= uint64(s.Applied) // a reloaded state may lag
	})
	switch v := rt.View(); {
	case err != nil:
		return mark.Position{}, "CLUSTERDOWN " + err.Error()
	case current:
		return p, ""
	case v.following:
		return p, "MOVED 0 " + v.LeaderAddr
	}
	return p, "CLUSTERDOWN the group has no leader"
}

// markTimeout limits a question for a position. It leaves time to pass over silent members.
const markTimeout = 4 * maxSilence

// markedCluster gives the archive of a shardmaster access to all groups.
func (rt *Router) markedCluster(ctx context.Context) mark.Cluster {
	v := rt.View()
	masters := v.Addrs(v.Members.Voters)
	if v.Alone() {
		masters = []string{rt.addr} // --advertise may be valid only for other machines
	}
	return mark.Cluster{Masters: masters, Ask: func(groups []shard.Group, command ...string) []mark.Answer {
		ctx, cancel := context.WithTimeout(ctx, markTimeout)
		defer cancel()
		var args [][]byte
		for _, word := range command {
			args = append(args, []byte(word))
		}
		answers := make([]mark.Answer, len(groups))
		var asking sync.WaitGroup
		for i, g := range groups {
			asking.Go(func() { answers[i].Reply, answers[i].Err = rt.groupLinks.ask(ctx, g.Servers, args) })
		}
		asking.Wait()
		return answers
	}}
}
