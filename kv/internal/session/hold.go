package session

import "diskv/internal/ordered"

// The reply to a proxy's write may be the only copy of a job, and the proxy fetches it if its member fails. So the table holds
// such a reply until the next operation of its session, its acknowledgement, or the end of the session. The store undoes a write whose
// reply the table cannot hold, and the proxy repeats it later.
//
// Held replies have a share of the memory beside the data, so they take nothing from producers or workers. Three classes of sizes
// divide it, so large replies never stop ordinary jobs.
//
// A dead proxy acknowledges nothing. Its replies give way only when a write lacks their space, and in two steps. Such a write marks
// those as overdue that no proxy has renewed for some time. A later one drops them. One step would not do: after an outage of the
// group all replies are old, and their proxies have had no chance to fetch them.

// The numbers belong to the log format.
const (
	heldDivisor                = 8 // of the memory limit
	minHeldShare, maxHeldShare = 2 << 20, 256 << 20

	sizeClasses   = 3
	maxShortReply = 4 << 10 // bytes of a reply in the first class; the second ends at MaxReply

	leaseMillis       = 50_000 // from the operation or its last renewal, until a reply may be marked
	graceMillis       = 10_000 // from the mark, until it may be dropped
	reclaimPerCommand = 1024
)

// stuckMillis is the age beyond which a working proxy has acknowledged a reply.
const stuckMillis = 2000

// classDivisors divide the share among the classes.
var classDivisors = [sizeClasses]int64{4, 4, 2}

func sizeClassOf(size int) replyClass {
	switch {
	case size <= maxShortReply:
		return 0
	case size <= MaxReply:
		return 1
	}
	return 2
}

// HeldShare returns the memory for held replies under a memory limit. Without one, it follows from the size of the largest value.
func HeldShare(limit int64, maxValue int) int64 {
	if limit == 0 {
		return min(2*int64(maxValue), maxHeldShare)
	}
	return min(max(limit/heldDivisor, minHeldShare), maxHeldShare)
}

// Capacity tells which replies the table can hold for one operation. The zero value is that of an operation whose reply is not held.
type Capacity struct {
	holds bool
	full  [sizeClasses]bool
}

// CapacityFor returns the capacity for an operation. A class takes a reply of any of its sizes until its part of the share is used up.
func (t *Table) CapacityFor(op Operation, share int64) Capacity {
	c, others := Capacity{holds: true}, t.heldBytes
	others[sizeClassOf(int(op.replaced))] -= op.replaced
	for class, bytes := range others {
		c.full[class] = bytes >= share/classDivisors[class]
	}
	return c
}

// Holds reports whether a reply of some size is to be held, and has space.
func (c Capacity) Holds(size int) bool { return c.wants(size) && !c.full[sizeClassOf(size)] }

// Lacks reports whether a reply of some size is to be held, but has no space now.
func (c Capacity) Lacks(size int) bool { return c.wants(size) && c.full[sizeClassOf(size)] }

// Exceeds reports whether a reply of some size is to be held, but is too large for that at any time.
func (c Capacity) Exceeds(size int) bool { return c.holds && size > MaxPoppedReply }

func (c Capacity) wants(size int) bool { return c.holds && size > SmallReply && size <= MaxPoppedReply }

// HeldBytes returns the size of the held replies.
func (t *Table) HeldBytes() int64 { return t.heldBytes[0] + t.heldBytes[1] + t.heldBytes[2] }

// Stuck reports whether a class is full, and has a reply that a working proxy would have acknowledged.
func (t *Table) Stuck(share, now int64) bool {
	for class, full := range t.CapacityFor(Operation{}, share).full {
		_, old := t.unusedSince(held+replyClass(class), now+t.offset-stuckMillis)
		_, marked := t.unusedSince(overdue+replyClass(class), now+t.offset)
		if full && (old || marked) {
			return true
		}
	}
	return false
}

// unusedSince returns the least recently used session of a class, unless it was used after some ms of session time.
func (t *Table) unusedSince(class replyClass, since int64) (id ID, found bool) {
	first, found := t.firstFrom(class)
	return first.id, found && first.class == class && first.used <= since
}

// Reclaim drops and marks old replies, for a write whose reply of some size has found no space. It returns their number.
func (t *Table) Reclaim(size int, now int64) (changed int, grown int64) {
	before, class := t.bytes, sizeClassOf(size)
	now += t.offset
	for ; changed < reclaimPerCommand; changed++ {
		if id, found := t.unusedSince(overdue+class, now-graceMillis); found {
			t.Acknowledge(id)
			continue
		}
		id, found := t.unusedSince(held+class, now-leaseMillis)
		if !found {
			break
		}
		e := t.Get(id)
		e.Used, e.Effect.Overdue = now, true
		t.remember(e)
	}
	return changed, t.bytes - before
}

// Get returns a session, or the zero value.
func (t *Table) Get(id ID) Session {
	e, _ := ordered.Of(t.all).Get(Session{ID: id})
	return e
}

// Renew notes that the proxy still needs the held reply of a session that the table has.
func (t *Table) Renew(id ID, now int64) {
	e := t.Get(id)
	e.Used, e.Effect.Overdue = max(e.Used, now+t.offset), false
	t.remember(e)
}

// Acknowledge drops the held reply of a session that the table has.
func (t *Table) Acknowledge(id ID) (grown, due int64) {
	before := t.bytes
	e := t.Get(id)
	e.Reply, e.Effect = nil, Effect{}
	t.remember(e)
	return t.change(before)
}
