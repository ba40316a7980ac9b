package kv

import (
	"bytes"
	"errors"
	"strings"

	"diskv/internal/state/cold"
	"diskv/kv/internal/command"
)

// Tally counts the commands inside transactions and scripts. It is no part of the state.
type Tally interface {
	// Executed reports a command, and whether its reply is an error.
	Executed(spec *Spec, failed bool)
	// Rejected reports a command that a script could not start.
	Rejected(spec *Spec)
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
	// Timed replaces Executed, except in a [LongRead].
	Timed(cmd Inner)
	// CountsLookups reports whether [Store.Lookups] includes the logged commands.
	CountsLookups() bool
}

// Inner is an executed command of a transaction or script.
type Inner struct {
	Spec             *Spec
	Args             [][]byte // valid only during the call
	Begun, Ended     int64    // by [Profiler.Now]
	Failed, InScript bool
}

// counting passes inner commands to a tally.
type counting struct {
	tally    Tally    // nil: none
	profiler Profiler // the tally, if it is one
	on       bool     // for the present transaction or script

	deferring bool     // the transaction may start again as a long read, or the script in the log
	deferred  []Inner  // its commands so far
	words     [][]byte // their arguments, which a script would overwrite
}

// CountIn sets the tally of all further commands; nil removes it.
func (s *Store) CountIn(t Tally) {
	if n := &s.counting; n.tally != t {
		n.tally = t
		n.profiler, _ = t.(Profiler)
	}
}

// begin precedes a transaction or script.
func (n *counting) begin() { n.on = n.tally != nil && (n.profiler == nil || n.profiler.Begin()) }

// now returns the time of the profiler, if the present commands count.
func (n *counting) now() int64 {
	if n.on && n.profiler != nil {
		return n.profiler.Now()
	}
	return 0
}

// run runs an inner command that has begun at a time, and returns the time of its end.
func (n *counting) run(c *command.Call, spec *Spec, begun int64) (ended int64) {
	start := len(c.Out)
	c.Run(spec)
	if !n.on || c.MustRetry || errors.Is(c.Budget.Missing(), cold.ErrLater) {
		return begun
	}
	cmd := Inner{spec, c.Args, begun, n.now(), failedAt(c.Out, start), c.InScript}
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

func (n *counting) report(cmd Inner) {
	if n.profiler != nil {
		n.profiler.Timed(cmd)
	} else {
		n.tally.Executed(cmd.Spec, cmd.Failed)
	}
}

// settle ends the deferring, and reports the commands if their results stand.
func (n *counting) settle(stand bool) {
	for i := 0; i < len(n.deferred) && stand; i++ {
		n.report(n.deferred[i])
	}
	n.deferring = false
	n.deferred = emptied(n.deferred)
	n.words = emptied(n.words)
}

// countsLookups reports whether the look-ups of logged commands count.
func (n *counting) countsLookups() bool {
	return n.tally != nil && (n.profiler == nil || n.profiler.CountsLookups())
}

func failedAt(out []byte, start int) bool { return len(out) > start && out[start] == '-' }

// errorText returns the text of an error reply, or nothing for another reply.
func errorText(reply []byte) string {
	if !failedAt(reply, 0) {
		return ""
	}
	return strings.TrimSpace(string(reply[1:]))
}

// recordError remembers the reply at out[start] if it is an error. The script has then
// caught the previous one.
func (h *scriptHost) recordError(out []byte, start int) {
	if storeOf(h.outer).counting.on && failedAt(out, start) {
		h.countCaught()
		h.lastError = append(h.lastError[:0], command.Cut(out[start+1:], command.MaxName)...)
	}
}

func (h *scriptHost) countCaught() {
	if len(h.lastError) > 0 {
		tally, text := storeOf(h.outer).counting.tally, bytes.Clone(h.lastError)
		storeOf(h.outer).trial.effect(len(text), func() { tally.Caught(text) })
	}
}

// countRejected reports a refused command of the script.
func (h *scriptHost) countRejected(args [][]byte) {
	s := storeOf(h.outer)
	if spec, ok := s.scripting.commands.Find(args); ok && s.counting.on {
		tally := s.counting.tally
		s.trial.effect(0, func() { tally.Rejected(spec) })
	}
}
