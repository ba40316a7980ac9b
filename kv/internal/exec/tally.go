package exec

import (
	"errors"

	"diskv/internal/state/cold"
	"diskv/kv/internal/command"
)

// Tally counts the commands inside transactions and scripts. It is no part of the state.
type Tally interface {
	// Executed reports a command, and whether its reply is an error.
	Executed(spec *command.Spec, failed bool)
	// Rejected reports a command that a script could not start.
	Rejected(spec *command.Spec)
	// Caught reports the beginning of an error that a script did not pass on to its client.
	Caught(text []byte)
}

// Profiler is a [Tally] that also takes times, and chooses the commands that it counts. No decision of
// the store depends on it.
type Profiler interface {
	Tally
	// Begin precedes a transaction or script, and reports whether its commands count here.
	Begin() bool
	// Now reads a clock, in ns.
	Now() int64
	// Timed replaces Executed, except in a read on a view.
	Timed(cmd Inner)
	// CountsLookups reports whether the look-ups of the store include the logged commands.
	CountsLookups() bool
}

// Inner is an executed command of a transaction or script.
type Inner struct {
	Spec             *command.Spec
	Args             [][]byte // valid only during the call
	Begun, Ended     int64    // by [Profiler.Now]
	Failed, InScript bool
}

// Counting passes inner commands to a tally.
type Counting struct {
	tally    Tally    // nil: none
	profiler Profiler // the tally, if it is one
	on       bool     // for the present transaction or script

	deferring bool     // the transaction may start again as a long read, or the script in the log
	deferred  []Inner  // its commands so far
	words     [][]byte // their arguments, which a script would overwrite
}

// CountIn sets the tally of all further commands; nil removes it.
func (n *Counting) CountIn(t Tally) {
	if n.tally != t {
		n.tally = t
		n.profiler, _ = t.(Profiler)
	}
}

// Tally returns the tally, or nil.
func (n *Counting) Tally() Tally { return n.tally }

// On reports whether the commands of the present transaction or script count.
func (n *Counting) On() bool { return n.on }

// Defer makes the following commands wait for [Counting.Settle].
func (n *Counting) Defer() { n.deferring = true }

// Begin precedes a transaction or script.
func (n *Counting) Begin() { n.on = n.tally != nil && (n.profiler == nil || n.profiler.Begin()) }

// Now returns the time of the profiler, if the present commands count.
func (n *Counting) Now() int64 {
	if n.on && n.profiler != nil {
		return n.profiler.Now()
	}
	return 0
}

// Run runs an inner command that has begun at a time, and returns the time of its end.
func (n *Counting) Run(c *command.Call, spec *command.Spec, begun int64) (ended int64) {
	start := len(c.Out)
	c.Run(spec)
	if !n.on || c.MustRetry || errors.Is(c.Budget.Missing(), cold.ErrLater) {
		return begun
	}
	cmd := Inner{spec, c.Args, begun, n.Now(), command.FailedAt(c.Out, start), c.InScript}
	if n.deferring && c.InScript {
		n.words = append(n.words, c.Args...)
		cmd.Args = n.words[len(n.words)-len(c.Args):]
	}
	if n.deferring {
		n.deferred = append(n.deferred, cmd)
	} else {
		n.report(cmd)
	}
	return cmd.Ended
}

func (n *Counting) report(cmd Inner) {
	if n.profiler != nil {
		n.profiler.Timed(cmd)
	} else {
		n.tally.Executed(cmd.Spec, cmd.Failed)
	}
}

// Settle ends the deferring, and reports the commands if their results stand.
func (n *Counting) Settle(stand bool) {
	for i := 0; i < len(n.deferred) && stand; i++ {
		n.report(n.deferred[i])
	}
	n.deferring = false
	n.deferred = emptied(n.deferred)
	n.words = emptied(n.words)
}

// CountsLookups reports whether the look-ups of logged commands count.
func (n *Counting) CountsLookups() bool {
	return n.tally != nil && (n.profiler == nil || n.profiler.CountsLookups())
}
