package sim

import (
	"diskv/datadir"
	"diskv/replica"
)

// A single read of a plain client may continue on a view. It runs much later, while writes,
// snapshots and long commands go on, and must still show the state of its beginning.

// QueryOn implements replica.Querying.
func (m keyMachine) QueryOn(terms replica.QueryTerms, dst []byte, now int64, query []byte) (reply []byte, long replica.LongRead, ok bool) {
	allowance := 0
	if terms.Long {
		allowance = 1 << m.node.w.long.dice.IntN(14)
	}
	reply, ok = m.observeQuery(dst, query, func() ([]byte, bool) {
		reply, begun, ok := m.store.QueryOn(datadir.StoreTerms(terms, allowance), dst, now, query)
		if begun != nil {
			long = begun
		}
		return reply, ok
	})
	return reply, long, ok
}

// finishLater runs a long read after a while. The history gets the time of its beginning.
func (q *request) finishLater(long replica.LongRead) {
	w, began, slot := q.at.w, q.at.w.now, q.at.machine().slot
	delay := w.long.dice.between(0, w.soon())
	if !w.calm && w.long.dice.chance(0.2) {
		delay = w.long.dice.around(w.plan.replica.ElectionTimeout)
	}
	q.at.later(delay, func() {
		defer long.Close()
		var reply []byte
		for part := range long.Parts {
			reply = append(reply, part...)
		}
		if q.at.machine().slot > slot {
			w.mark("members: long read runs behind later writes")
		}
		if q.at.rep.Paused() {
			w.mark("members: long read runs within a command")
		}
		q.finish(replica.Reply{Token: q, Outcome: replica.Done, Data: reply})
		q.op.ret = began
	})
}
