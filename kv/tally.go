package kv

import "diskv/kv/internal/command"

// Tally counts the commands inside transactions and scripts. It is no part of the state.
type Tally interface {
	// Executed reports a command, and whether its reply is an error.
	Executed(spec *Spec, failed bool)
	// Rejected reports a command that a script could not start.
	Rejected(spec *Spec)
	// Caught reports the beginning of an error that a script did not pass on to its client.
	Caught(text []byte)
}

// CountIn sets the tally of all further commands; nil removes it.
func (s *Store) CountIn(t Tally) { s.tally = t }

// countInner reports an inner command whose reply begins at c.out[start].
func countInner(c *command.Call, spec *Spec, start int) {
	if storeOf(c).tally != nil && !c.Open {
		storeOf(c).tally.Executed(spec, failedAt(c.Out, start))
	}
}

func failedAt(out []byte, start int) bool { return len(out) > start && out[start] == '-' }

// noteError remembers the reply at out[start] if it is an error. The script has then
// caught the previous one.
func (h *scriptHost) noteError(out []byte, start int) {
	if storeOf(h.outer).tally != nil && failedAt(out, start) {
		h.countCaught()
		h.lastError = append(h.lastError[:0], command.Cut(out[start+1:], command.MaxName)...)
	}
}

func (h *scriptHost) countCaught() {
	if len(h.lastError) > 0 {
		storeOf(h.outer).tally.Caught(h.lastError)
	}
}

// countRejected reports a refused command of the script.
func (h *scriptHost) countRejected(args [][]byte) {
	s := storeOf(h.outer)
	if spec, ok := s.scripting.commands.Find(args); ok && s.tally != nil {
		s.tally.Rejected(spec)
	}
}
