package session

import "diskv/internal/ordered"

// The reply to a proxy's write may be the only copy of a job, and the proxy fetches it if its member fails. So the table holds
// such a reply until the next operation of its session, its acknowledgement, or the end of the session. It never drops one for
// space. Instead, the store undoes a write whose reply the table cannot hold, and the proxy repeats it later.

// LargestHeld returns the size of the largest reply that the table can hold for an operation. share is the memory for large
// replies. Those up to [MaxReply] have [MaxReplies] more, so the replies of a dead proxy do not stop ordinary jobs.
func (t *Table) LargestHeld(op Operation, share int64) int {
	switch others := t.heldBytes - op.replaced; {
	case others < share:
		return MaxPoppedReply
	case others < share+MaxReplies:
		return MaxReply
	}
	return SmallReply
}

// Get returns a session, or the zero value.
func (t *Table) Get(id ID) Session {
	e, _ := ordered.Of(t.all).Get(Session{ID: id})
	return e
}

// Acknowledge drops the held reply of a session that the table has.
func (t *Table) Acknowledge(id ID) (grown, due int64) {
	before := t.bytes
	e := t.Get(id)
	e.Reply, e.Effect = nil, Effect{}
	t.remember(e)
	return t.change(before)
}
