package replica

import (
	"time"

	"diskv/internal/coroutine"
	"diskv/internal/state/origin"
	"diskv/paxos"
)

// runner lets the machine pause within a command. One command may work for seconds. A member that sent no
// heartbeats meanwhile would lose its leadership, and so would each successor that applies the same slot.
// So the machine works on a coroutine, which yields after some work, and continues in the next turn.
//
// The coroutine and the replica's goroutine never run at the same time, and only counted work switches
// between them. So the replica stays deterministic.
type runner struct {
	turn  *execution
	next  func() (error, bool) // nil: the machine works on the replica's goroutine
	stop  func()
	yield func(error) bool

	resumedAt time.Duration
	pausedAt  time.Duration // of the command's first pause
	dropped   bool          // the paused command is ending without an outcome
	asking    Token         // of the running query
	unasked   []query       // dropped queries, for the next machine

	appliedAt  time.Duration // end of the last slot
	busyUntil  time.Duration // see Busy
	announceAt time.Duration // earliest time of the next paxos.Working
}

// start lets a machine pause after each interval of work, if it can. steps is the work of one turn.
func (n *runner) start(m Pausing, interval int, steps func() error) {
	if m == nil || interval == 0 {
		return
	}
	m.PauseEvery(interval, n.pause)
	n.next, n.stop = coroutine.Pull(func(yield func(error) bool) {
		n.yield = yield
		for err := steps(); !n.dropped && yield(err); err = steps() {
		}
	})
}

// resume runs the coroutine until the steps of a turn end, or the machine pauses.
func (n *runner) resume(now time.Duration) error {
	n.resumedAt = now
	err, _ := n.next()
	return err
}

// pause ends the turn within a command. The next turn continues there.
func (n *runner) pause() (goOn bool) {
	if !n.turn.paused {
		n.turn.paused, n.pausedAt = true, n.resumedAt
	}
	n.turn.left = 0
	n.dropped = !n.yield(nil)
	return !n.dropped
}

// returned follows each call of Apply or Query. It reports whether the call has an outcome.
func (n *runner) returned() bool {
	if n.turn.paused {
		n.turn.paused = false
		n.turn.left = 0 // the driver gets a whole state between two long commands
	}
	return !n.dropped
}

// close drops a paused command, and ends the coroutine. It returns the queries that it has dropped.
func (n *runner) close() (unasked []query) {
	if n.next != nil {
		n.stop()
		unasked, *n = n.unasked, runner{turn: n.turn}
	}
	return unasked
}

// Close drops a paused command, and ends the coroutine of [Options.PauseWork]. The replica takes
// no input afterwards.
func (r *Replica) Close() {
	unasked := r.runner.close()
	r.reads.ready.putBack(append(unasked, r.reads.cold.takeAll()...))
}

// Paused reports whether the machine is in the middle of a command, or [Replica.Loading]. Its state may then be half
// changed, and its scratch memory is in use. The driver must not look up keys or take images.
func (r *Replica) Paused() bool { return r.exec.paused || r.exec.vacant }

// Running returns the token of the command or query that the machine is executing, or nil if no client of this member
// awaits it. Only the machine's calls out of that command may ask.
func (r *Replica) Running() Token {
	x := &r.exec
	if r.runner.asking != nil || !x.open || x.next >= len(x.batch.Commands) {
		return driverToken(r.runner.asking)
	}
	h, _, _ := origin.Cut(x.batch.Commands[x.next])
	return driverToken(r.tokenOf(h, r.proposals.waiting[x.slot]))
}

// RunsLong reports whether the paused command has lasted for about 100 ms.
func (r *Replica) RunsLong() bool {
	return r.exec.paused && r.now.Mono >= r.runner.pausedAt+r.opts.longTime()
}

// Busy reports whether requests wait for a long command, here or at the leader. They do not time
// out meanwhile.
func (r *Replica) Busy() bool { return r.now.Mono < r.runner.busyUntil }

// Congest keeps the machine from beginning commands and queries, while the driver has too many
// replies that its clients have not read. No member can refuse the reply of a chosen command. The
// wait counts like a long command, so the driver must end it.
func (r *Replica) Congest(congested bool) { r.exec.congested = congested }

// replaceMachine puts the state of a snapshot in place of the present one.
func (r *Replica) replaceMachine(m StateMachine) {
	r.Close()
	r.machine = resolve(m)
	r.runner.start(r.machine.pausing, r.opts.PauseWork, r.steps)
	r.values.use(r.machine.values)
	r.values.start()
}

// work applies entries and answers queries until the turn ends or nothing is left.
func (r *Replica) work() error {
	r.followMachine()
	defer r.followMachine()
	if r.runner.next == nil {
		return r.steps()
	}
	if r.exec.left <= 0 || !r.machineHasWork() {
		return nil
	}
	err := r.runner.resume(r.now.Mono)
	if r.exec.paused {
		r.arena = nil // the command appends to that array
	}
	return err
}

// followMachine tells the values and the waiting queries how far the machine has come.
func (r *Replica) followMachine() {
	r.values.follow(&r.exec, r.core, r.id.Index)
	applied, commit := r.core.Applied(), r.core.Commit()
	r.reads.cold.overtaking = applied < commit && r.exec.whole() && r.values.holdsEntry(r.leading)
	r.reads.release(applied, commit)
	r.releaseBehindWrites()
}

// tickBusy keeps requests from timing out behind a long command. A leader tells the followers,
// which may have finished earlier.
func (r *Replica) tickBusy() {
	waits := r.RunsLong() || r.exec.congested || r.awaitsFollowers() || r.writeThrottle.holds(r.now.Mono) || r.values.holdsWrites()
	if !waits || r.values.hung {
		return
	}
	r.extendBusy()
	if n := &r.runner; r.leading && r.Numbers() && r.now.Mono >= n.announceAt {
		n.announceAt = r.now.Mono + r.opts.longTime()
		r.out.broadcast(r.others(), paxos.Working{Ballot: r.core.Promised()})
	}
}

// awaitsFollowers reports whether a leader has finished a long command, but its quorum may not have.
func (r *Replica) awaitsFollowers() bool {
	return r.leading && (r.machine.stalled() != 0 || r.core.Backlogged() && r.now.Mono >= r.runner.appliedAt+r.opts.longTime())
}

// extendBusy records that requests wait for a long command now.
func (r *Replica) extendBusy() {
	r.requestTimeouts.backlogAt, r.runner.busyUntil = r.now.Mono, r.now.Mono+4*r.opts.longTime()
}
