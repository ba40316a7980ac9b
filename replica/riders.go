package replica

// A read between two writes of a run must see the first and not the second. As a query it would wait for the end of a
// slot, and the second write would need another fsync. In the log it would cost every member its work. So it is a rider:
// the second write carries it, and this member runs it directly before that write. Directly after the first
// one would be too early, because the leader puts the pops of blocked clients there.
//
// A rider has run, or not, when its run has its outcome. It has not if the carrier was never applied here: it was refused, or a
// snapshot has covered it. The driver must not repeat it if a later write may have run.

// viewer is the token of a step that [Rides].
type viewer interface {
	// RidesOnView takes a read on a view in place of the reply. The driver must close it. The replica calls it during its turn.
	RidesOnView(long LongRead)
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

// runRiders runs the riders before a step, which is the machine's next command. It returns false if they have ended the turn.
func runRiders(carrier *Step, command []byte, m *machine, n *runner, memory *arena) (done bool) {
	run := carrier.run
	if run.rider < carrier.place && m.yielding != nil && m.yielding.Yields(command) {
		return true
	}
	for run.rider < carrier.place {
		step := &run.Steps[run.rider]
		run.rider++
		if step.Way == Rides {
			run.announce(step)
			ride(step, m, n, memory)
		}
		if n.turn.left <= 0 {
			return false
		}
	}
	run.rider = max(run.rider, carrier.place+1)
	run.announce(carrier)
	return true
}

// announce tells the driver about the next step, if it wants that.
func (run *Run) announce(step *Step) {
	if run.Before != nil {
		run.Before(step.Token)
	}
}

// ride runs a rider.
func ride(step *Step, m *machine, n *runner, memory *arena) {
	allow := step.run.Allow
	if m.tracer != nil {
		m.tracer.Executing(step.Token)
	}
	room, before := memory.roomFor(allow), m.Work()
	dst := (*room)[len(*room):]
	n.asking = step
	reply, long := m.riding.Ride(dst, step.Command, !allow.admitsRider())
	n.asking = nil
	work := m.Work() - before
	n.turn.charge(work)
	n.turn.begun += work // no part of the slot's work
	allow.riderWork += work
	if work >= leastMetered {
		reportWork(step, work)
	}
	step.Outcome = Done
	if long != nil {
		if view, ok := long.(sized); ok {
			allow.take(int(view.Memory()))
		}
		step.Token.(viewer).RidesOnView(long)
		return
	}
	allow.take(len(reply))
	if cap(reply) == cap(dst) { // otherwise the reply has its own memory
		*room = reply[len(reply):]
	}
	step.Reply = reply[:len(reply):len(reply)]
}

// admitsRider reports whether a further rider may get its reply in place.
func (a *Allowance) admitsRider() bool {
	return !a.spent() && (a.Shared == nil || !a.Shared.spent()) && a.riderWork < maxRiderWork
}
