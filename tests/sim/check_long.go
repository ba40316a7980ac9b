package sim

import (
	"bytes"
	"slices"
	"time"

	"diskv/paxos"
)

// This file checks the rules of long commands:
//
//   - A command pauses regularly. Nobody uses the state meanwhile.
//   - Only a command with much work is refused for its time.
//   - After a command that has used the whole limit, no command runs that was proposed before
//     its end. The log time of such a command would be stale.
//
// The other checks cover the rest: all members give the same replies, whatever their pauses, and a
// skipped command runs once and in order.

// longFacts is the checker's knowledge about long commands.
type longFacts struct {
	limitedAt   paxos.Slot    // that has set command-time-limit; 0: none
	exhaustedAt time.Duration // the first end of the last command that has used the whole limit
	resumed     paxos.Slot    // the last one whose mark has ended a stall
	skippedAt   paxos.Slot    // the last slot with a skipped command
}

func (f *longFacts) limited() bool { return f.limitedAt != 0 }

// maxWorkWithoutPause is the most work that a simulated command may do between two pauses.
// Eviction and migration have bounds of their own, and do not pause.
const maxWorkWithoutPause = 256 << 10

// requireWhole fails if the replica or its driver uses a half changed state.
func (m *machine) requireWhole(use string) {
	if m.paused || m.progress.dropped {
		m.node.w.fail("member %d %s in the middle of a command", m.node.id, use)
	}
	if m.vacant {
		m.node.w.fail("member %d %s after it has dropped its state", m.node.id, use)
	}
}

// measure runs a call of Apply or Query, and returns its work. dropped means that the call has no
// outcome.
func (m *machine) measure(call func()) (work int64, dropped bool) {
	m.requireWhole("runs a command")
	if m.store == nil {
		call()
		return 0, false
	}
	p, before := &m.progress, m.store.Work()
	p.pauses, p.owed = 0, 0
	call()
	work = m.store.Work() - before
	w := m.node.w
	onlyClients := w.eviction.limit == 0 && w.moves == nil
	if p.interval > 0 && !p.dropped && onlyClients && work > int64(p.pauses+1)*maxWorkWithoutPause {
		w.fail("member %d does %d units of work with %d pauses", m.node.id, work, p.pauses)
	}
	return work, p.dropped || m.store.Values().Failure() != nil
}

// skipped handles a command that a stalled store has skipped.
func (c *checker) skipped(m *machine) {
	s := paxos.Slot(m.slot)
	c.slot(s).commands, c.skippedAt = max(c.slot(s).commands, m.commands), max(c.skippedAt, s)
	if m.store.Stalled() == 0 {
		c.resumed = max(c.resumed, s)
		c.w.mark("stall ended")
	} else {
		c.w.mark("command behind a long one skipped")
	}
}

// checkWork checks a client's command at the first member that executes it.
func (c *checker) checkWork(m *machine, op *operation, reply []byte) {
	w, s := c.w, paxos.Slot(m.slot)
	// A third leader may adopt an old proposal behind the mark of the second one. Log time never goes back, so
	// that proposal runs at the time of the mark or later.
	if at := c.proposedAt(s); at < c.exhaustedAt && (c.resumed == 0 || c.proposedAt(c.resumed) < c.exhaustedAt) {
		w.fail("%v is executed in slot %d, which was proposed at %v, before the end of a long command at %v", op, s, at, c.exhaustedAt)
	}
	if overran(reply) && w.eviction.limit == 0 && m.spent >= int64(w.long.limit()) {
		c.exhaustedAt = w.now
	}
	switch {
	case op.work < w.long.limit()/2:
	case !isError(reply):
		w.mark("long command done")
	case bytes.Contains(reply, []byte("within the last minute")):
		w.mark("members: penalized script refused")
	case overran(reply):
		w.mark("command over the time limit refused")
	}
}

// proposedAt returns the time at which a leader first proposed the chosen value of a slot.
func (c *checker) proposedAt(s paxos.Slot) time.Duration {
	f := c.slot(s)
	return f.accepted[slices.IndexFunc(f.accepted, func(a acceptance) bool { return a.value == f.value })].at
}
