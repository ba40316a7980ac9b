package route

import (
	"time"

	"diskv/internal/redis/resp"
	"diskv/replica"
	"diskv/server/node"
	"diskv/shard/migrate"
)

// A call-off waits so long for the sources, and looks so often.
const callOffWait, callOffInterval = 2 * time.Second, 20 * time.Millisecond

// CallOff returns the frozen shards that this group awaits to their sources. The result is the reply to DISKV.CALLOFF: OK, or
// NOTHING if no shard was frozen.
func (rt *Router) CallOff() []byte {
	var done func() bool
	var refusal string
	if !rt.View().Leading {
		return rt.notLeading()
	}
	var before, after uint64
	err := rt.node.Do(func(r *replica.Replica) {
		before = floors(r)
		done, refusal = rt.node.Loop().Mover().CallOff()
	})
	if refusal != "" {
		return resp.AppendError(nil, refusal)
	}
	for deadline := time.Now().Add(callOffWait); err == nil && time.Now().Before(deadline); {
		time.Sleep(callOffInterval)
		finished := false
		err = rt.node.Do(func(r *replica.Replica) {
			finished = done()
			after = max(after, floors(r))
		})
		if finished && after <= before {
			return []byte("+NOTHING\r\n")
		}
		if finished {
			return []byte("+OK\r\n")
		}
	}
	return resp.AppendError(nil, "TRYAGAIN not all sources serve their shards again: each needs a leader")
}

// floors returns a number that grows with each call-off of a present stream.
func floors(r *replica.Replica) (sum uint64) {
	store := node.StoreOf(r)
	for _, in := range store.Migration().Incoming {
		sum += uint64(store.Shards().Arrival(in).Floor)
	}
	return sum
}

// Thaw returns the reply to DISKV.THAW.
func (rt *Router) Thaw(args [][]byte) (reply []byte) {
	err := rt.node.Do(func(r *replica.Replica) {
		if _, _, leading := r.Leader(); leading {
			reply = rt.node.Loop().Mover().AnswerThaw(node.StoreOf(r), args)
		}
	})
	if err != nil || reply == nil {
		return rt.notLeading()
	}
	return reply
}

func (rt *Router) notLeading() []byte {
	if v := rt.View(); v.following {
		return resp.AppendError(nil, "MOVED 0 "+v.LeaderAddr)
	}
	return resp.AppendError(nil, migrate.CodeNotYet+" the group has no leader")
}
