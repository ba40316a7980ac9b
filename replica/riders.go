package replica

import "diskv/replica/internal/sender"

// A read between two writes of a pipeline must see the first and not the second. As a query it would wait for the end of a
// slot, and the second write would need another fsync. In the log it would cost every member its work. So it is a rider:
// the token of the second write carries it, and this member runs it directly before that write. Directly after the first
// one would be too early, because the leader puts the pops of blocked clients there.
//
// A rider has no outcome of its own. It has run, or not, when its carrier gets an outcome. It has not if the carrier was
// never applied here: it was refused, or a snapshot has covered it. The driver must not repeat it if a later write may have run.

// carrier is the token of a write with riders.
type carrier interface {
	// NextRider takes the next read before the write. Its token is nil if there is none, and otherwise a [rider].
	NextRider() (t Token, query []byte, allow *Allowance)
}

// rider is the token of such a read.
type rider interface {
	// Rode takes the reply, or a read on a view that the driver must close. The replica calls it during its turn.
	Rode(reply []byte, long LongRead)
}

// riding is a state machine that can answer a query between two commands of a slot, without an effect on the later ones.
type riding interface {
	// Ride neither waits nor pauses. It returns a LongRead instead of the reply if it must, or if onView is set.
	Ride(dst, query []byte, onView bool) (reply []byte, long LongRead)
}

// yielding is a [riding] machine that may send a write back, so that blocked clients are served first.
type yielding interface {
	// Yields reports whether it does so with the next command. The riders of that command then wait for its repetition.
	Yields(command []byte) bool
}

// sized is a [LongRead] that knows its bytes.
type sized interface{ Memory() int64 }

// maxRiderWork bounds the work of the riders of one allowance. All other queries wait for the end of their slot.
const maxRiderWork = 4 << 20

// carrierOf returns the carrier of the machine's next command, or nil if no riders run before it. proposed is its token if it has no number.
func carrierOf(command []byte, proposed Token, s *sender.Sender, m *machine) carrier {
	if m.riding == nil {
		return nil
	}
	t := proposed
	if t == nil && s.HasCommands() {
		t = s.TokenAtItsPlace(command, m.origins())
	}
	c, _ := t.(carrier)
	if c == nil {
		return nil
	}
	if y, ok := m.riding.(yielding); ok && y.Yields(command) {
		return nil
	}
	return c
}

// runRiders runs the riders of a carrier. It returns false if the turn has ended before the last one.
func runRiders(c carrier, m *machine, n *runner, memory *arena) (done bool) {
	for x := n.turn; x.left > 0; {
		t, query, allow := c.NextRider()
		if t == nil {
			return true
		}
		if m.tracer != nil {
			m.tracer.Executing(t)
		}
		room, before := memory.roomFor(allow), m.Work()
		dst := (*room)[len(*room):]
		n.asking = t
		reply, long := m.riding.Ride(dst, query, !allow.admitsRider())
		n.asking = nil
		work := m.Work() - before
		x.charge(work)
		x.begun += work // no part of the slot's work
		allow.riderWork += work
		if work >= leastMetered {
			reportWork(t, work)
		}
		if view, ok := long.(sized); ok {
			allow.take(int(view.Memory()))
		} else {
			allow.take(len(reply))
		}
		if cap(reply) == cap(dst) { // otherwise the reply has its own memory
			*room = reply[len(reply):]
		}
		t.(rider).Rode(reply[:len(reply):len(reply)], long)
	}
	return false
}

// admitsRider reports whether a further rider may get its reply in place.
func (a *Allowance) admitsRider() bool {
	return !a.spent() && (a.Shared == nil || !a.Shared.spent()) && a.riderWork < maxRiderWork
}
