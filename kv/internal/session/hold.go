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

// ofRounds takes the place of a size class in the order of eviction, because a round may hold replies of all sizes.
const ofRounds = sizeClasses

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
	c := Capacity{holds: true}
	for class, bytes := range t.usage.held {
		c.full[class] = bytes-op.replaced.held[class] >= share/classDivisors[class]
	}
	return c
}

// Applies reports whether the session holds any replies.
func (c *Capacity) Applies() bool { return c.holds }

// Holds reports whether a reply of some size is to be held, and has space.
func (c *Capacity) Holds(size int) bool { return c.wants(size) && !c.full[sizeClassOf(size)] }

// Lacks reports whether a reply of some size is to be held, but has no space now.
func (c *Capacity) Lacks(size int) bool { return c.wants(size) && c.full[sizeClassOf(size)] }

// Exceeds reports whether a reply of some size is to be held, but is too large for that at any time.
func (c *Capacity) Exceeds(size int) bool { return c.holds && size > MaxPoppedReply }

func (c *Capacity) wants(size int) bool {
	return c.holds && size > SmallReply && size <= MaxPoppedReply
}

// HeldBytes returns the size of the held replies.
func (t *Table) HeldBytes() int64 { return t.usage.held[0] + t.usage.held[1] + t.usage.held[2] }

// Stuck reports whether a class is full, and has a reply that a working proxy would have acknowledged.
func (t *Table) Stuck(share, now int64) bool {
	for class, full := range t.CapacityFor(Operation{}, share).full {
		_, old := t.unusedSince(held, replyClass(class), now+t.offset-stuckMillis)
		_, marked := t.unusedSince(overdue, replyClass(class), now+t.offset)
		if full && (old || marked) {
			return true
		}
	}
	return false
}

// unusedSince returns a held or an overdue session that has had no use after some ms of session time. It is the least recently used one
// of a size class, or else of the rounds.
func (t *Table) unusedSince(state, size replyClass, since int64) (id ID, found bool) {
	for _, class := range [...]replyClass{state + size, state + ofRounds} {
		if first, found := t.firstFrom(class); found && first.class == class && first.used <= since {
			return first.id, true
		}
	}
	return ID{}, false
}

// Reclaim drops and marks old replies, for a write whose reply of some size has found no space. It returns their number.
func (t *Table) Reclaim(size int, now int64) (changed int, grown int64) {
	before, class := t.bytes, sizeClassOf(size)
	now += t.offset
	for ; changed < reclaimPerCommand; changed++ {
		if id, found := t.unusedSince(overdue, class, now-graceMillis); found {
			t.dropHeld(id)
			continue
		}
		id, found := t.unusedSince(held, class, now-leaseMillis)
		if !found {
			break
		}
		e := t.Get(id)
		e.Used, e.Effect.Overdue = now, true
		t.remember(e)
	}
	return changed, t.bytes - before
}

// dropHeld drops the held replies of a session whose proxy may yet ask for them.
func (t *Table) dropHeld(id ID) {
	e := t.Get(id)
	if e.Effect.Kind != Round {
		t.Acknowledge(id)
		return
	}
	e.dropHeldOfRound()
	t.remember(e)
}

// Get returns a session, or the zero value.
func (t *Table) Get(id ID) Session {
	if t.recent.ID == id {
		return t.recent
	}
	e, _ := ordered.Of(t.all).Get(Session{ID: id})
	return e
}

// Renew notes that the proxy still needs the held reply of a session that the table has.
func (t *Table) Renew(id ID, now int64) {
	e := t.Get(id)
	e.Used, e.Effect.Overdue = max(e.Used, now+t.offset), false
	t.remember(e)
}

// Acknowledge drops the held reply of a session that the table has, or all entries of its round.
func (t *Table) Acknowledge(id ID) (grown, due int64) {
	before := t.bytes
	e := t.Get(id)
	e.Reply, e.Effect = nil, Effect{}
	e.held = roundBytes{}
	t.remember(e)
	return t.change(before)
}
