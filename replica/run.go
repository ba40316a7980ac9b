package replica

import (
	"slices"

	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/sender"
)

// Run is the commands that one connection has sent together. They travel as one piece, and have one outcome. Package origin has their
// form in the log. From the call that takes a run until the reply to its token, it belongs to the replica.
//
// A run executes a prefix of its steps. The others are Deferred, and the driver submits them again before any later write.
//
// The reply to the token is that of the last step, which the driver must pass to [Run.End].
type Run struct {
	Terms origin.Terms
	Steps []Step
	// Allow limits the replies to reads. Its Room also takes those to writes.
	Allow *Allowance
	// Before is called with the token of each rider and logged step that this member is about to execute. It may be nil.
	Before func(Token)

	token Token
	left  int // steps that await an outcome
	rider int // no earlier step has yet to ride

	// Reused memory for the logged steps.
	commands [][]byte
	tokens   []any
}

// Step is one command of a [Run].
type Step struct {
	Command []byte
	// Token stands for the command towards a [CommandTracer], and in [Replica.Running]. It gets no reply, and may be nil.
	Token Token
	// Way says where a read runs. It is Logged for a write.
	Way Way

	// The fields of a [Reply]. A rider that has not run has no outcome.
	Outcome Outcome
	Reply   []byte
	Slot    paxos.Slot

	run   *Run
	place int
}

// Way is the way of a [Step] to the state.
type Way uint8

// The ways.
const (
	Logged   Way = iota
	Rides        // a read directly before the next logged step; see riders.go
	Here         // see [Replica.ReadHere]
	AtLeader     // see [Replica.ReadWithin]
	Stale        // see [Replica.ReadStale]
)

// Running is a state machine that applies runs from [release.Runs] on. Any other machine gets their commands one by one, in one slot.
type Running interface {
	// Marked returns a command of a run in the form of a lower level, where it carries the terms itself. That may be the command.
	Marked(command []byte, terms *origin.Terms, first bool) []byte
}

// SubmitRun is [Replica.Submit] for a run that begins and ends with a logged step. A command that [Replica.Splits] goes
// alone, so the run ends before it or behind it.
func (r *Replica) SubmitRun(t Token, run *Run) {
	run.begin(t)
	for i := range run.Steps {
		if step := &run.Steps[i]; step.Way == Logged {
			run.commands = append(run.commands, step.Command)
			run.tokens = append(run.tokens, step)
		}
	}
	run.left = len(run.tokens)
	r.admitSubmitted(len(run.commands[0]))
	large := slices.IndexFunc(run.commands, func(c []byte) bool { return r.Splits(len(c)) })
	if large >= 0 && r.refusal == 0 {
		r.deferFrom(run, max(large, 1))
	}
	if large == 0 || r.machine.running == nil || r.levels.group < release.Runs {
		r.submitMarked(run)
		return
	}
	bundle := origin.NewBundle(&run.Terms, run.commands)
	if r.refusal == 0 && r.Numbers() {
		r.sender.Add(sender.Command{Token: run.tokens[0], Steps: run.tokens, Bytes: bundle, Since: r.now.Mono})
		return
	}
	place := 0
	for entry := range bundle.Entries() {
		r.submit(sender.Command{Token: run.tokens[place], Bytes: entry, Follows: place > 0})
		place++
	}
}

// deferFrom answers the logged steps of a run behind the first n.
func (r *Replica) deferFrom(run *Run, n int) {
	for _, step := range run.tokens[n:] {
		r.out.reply(step, Deferred, nil)
	}
	clear(run.commands[n:])
	run.commands, run.tokens = run.commands[:n], run.tokens[:n]
}

// ReadRun answers a run of reads, in their order.
func (r *Replica) ReadRun(t Token, run *Run) {
	run.begin(t)
	run.left = len(run.Steps)
	for i := range run.Steps {
		switch step := &run.Steps[i]; step.Way {
		case Stale:
			r.ReadStale(step, step.Command, run.Allow)
		case AtLeader:
			r.ReadWithin(step, step.Command, run.Allow)
		default:
			r.ReadHere(step, step.Command, run.Allow)
		}
	}
}

// begin prepares a run for the outcomes of its steps.
func (run *Run) begin(t Token) {
	run.token = t
	run.rider = 0
	run.tokens = run.tokens[:0]
	run.commands = run.commands[:0]
	for i := range run.Steps {
		run.Steps[i].run = run
		run.Steps[i].place = i
	}
}

// finish gives a step its outcome. If that was the last one missing, it returns the reply for the run's token.
func (step *Step) finish(r Reply) (_ Reply, done bool) {
	run := step.run
	if r.Outcome == Done && step.Way == Logged && (len(r.Data) == 0 || string(r.Data) == origin.SentBack) {
		r.Outcome, r.Data = Deferred, nil
		run.rider = len(run.Steps)
	}
	step.Outcome, step.Reply, step.Slot = r.Outcome, r.Data, r.Slot
	run.left--
	if run.left > 0 {
		return Reply{}, false
	}
	last := &run.Steps[len(run.Steps)-1]
	return Reply{Token: run.token, Outcome: last.Outcome, Data: last.Reply, Slot: last.Slot}, true
}

// End takes the reply to the run's token, which the driver may have held back and changed.
func (run *Run) End(r Reply) {
	last := &run.Steps[len(run.Steps)-1]
	last.Outcome, last.Reply, last.Slot = r.Outcome, r.Data, r.Slot
	clear(run.commands)
}

// Abandon asks the step's token whether its client has given up; see package sender.
func (step *Step) Abandon() bool {
	t, ok := step.Token.(interface{ Abandon() bool })
	return ok && t.Abandon()
}

// AfterUnknown asks the step's token who takes a late reply; see package sender.
func (step *Step) AfterUnknown() any {
	if t, ok := step.Token.(interface{ AfterUnknown() any }); ok {
		return t.AfterUnknown()
	}
	return nil
}

// driverToken returns the token by which the driver knows a request.
func driverToken(t Token) Token {
	if step, ok := t.(*Step); ok {
		return step.Token
	}
	return t
}
