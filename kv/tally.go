package kv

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
func (c *call) countInner(spec *Spec, start int) {
	if c.s.tally != nil && !c.open {
		c.s.tally.Executed(spec, failedAt(c.out, start))
	}
}

func failedAt(out []byte, start int) bool { return len(out) > start && out[start] == '-' }

// noteError remembers the reply at out[start] if it is an error. The script has then
// caught the previous one.
func (h *scriptHost) noteError(out []byte, start int) {
	if h.outer.s.tally != nil && failedAt(out, start) {
		h.countCaught()
		h.lastError = append(h.lastError[:0], cut(out[start+1:], maxName)...)
	}
}

func (h *scriptHost) countCaught() {
	if len(h.lastError) > 0 {
		h.outer.s.tally.Caught(h.lastError)
	}
}

// countRejected reports a refused command of the script.
func (h *scriptHost) countRejected(args [][]byte) {
	s := h.outer.s
	if spec, ok := s.scripting.commands.Find(args); ok && s.tally != nil {
		s.tally.Rejected(spec)
	}
}
