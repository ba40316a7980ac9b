package replica

import (
	"slices"
	"time"

	"diskv/paxos"
)

// A full machine may refuse a write in a query, which keeps it out of the log; see [Allowance.Refusals]. Any write may free memory,
// so such a query needs more than a read of its keys:
//
//  1. It sees every acknowledged write, also under a lease.
//  2. It waits for the writes that were under way at this member when it arrived. A server with one thread would have run those first.
//  3. The machine learns the limit of the next batch, which may have risen.

// earlierWrites describes the writes that were under way at some time.
type earlierWrites struct {
	at    time.Duration
	taken uint64     // commands of the sender so far
	slot  paxos.Slot // the last one that has some of them, or will
}

// behindWrites holds the queries of one allowance that wait for earlier writes.
type behindWrites struct {
	earlierWrites
	queries []query
}

// presentWrites describes the writes that are under way now.
func (r *Replica) presentWrites() earlierWrites {
	w := earlierWrites{at: r.now.Mono, taken: r.sender.Taken(), slot: r.core.Last()}
	if len(r.intake.queue) > 0 || len(r.proposals.queue) > 0 {
		w.slot++
	}
	return w
}

// awaits reports whether a query must still wait for some writes. They are concurrent with it, so it may give up.
func (r *Replica) awaits(w earlierWrites) bool {
	if !r.Serves() || r.now.Mono >= w.at+r.opts.RequestTimeout {
		return false
	}
	return r.sender.HasAnyOf(w.taken) || r.core.Applied() < min(w.slot, r.presentWrites().slot)
}

// holdBehindWrites keeps a query that may refuse a write until the earlier writes are applied. It returns false if there are none.
func (r *Replica) holdBehindWrites(q query) (held bool) {
	a, list := q.allow, r.reads.behindWrites
	a.AllKeys = true
	if last := len(list) - 1; last >= 0 && list[last].queries[0].allow == a {
		list[last].queries = append(list[last].queries, q)
		return true
	}
	present := r.presentWrites()
	if !r.awaits(present) {
		a.inTurn = true
		return false
	}
	r.reads.behindWrites = append(list, behindWrites{present, []query{q}})
	return true
}

// releaseBehindWrites lets the queries go on whose earlier writes are applied.
func (r *Replica) releaseBehindWrites() {
	list, n := r.reads.behindWrites, 0
	for ; n < len(list) && !r.awaits(list[n].earlierWrites); n++ {
		for _, q := range list[n].queries {
			q.allow.inTurn = true
			r.ReadHere(q.token, q.bytes, q.allow)
		}
	}
	r.reads.behindWrites = slices.Delete(list, 0, n)
}
