package kv

import (
	"bytes"

	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
)

// recordError remembers the reply at out[start] if it is an error. The script has then
// caught the previous one.
func (h *scriptHost) recordError(out []byte, start int) {
	if exec.Of(h.outer).Counting.On() && command.FailedAt(out, start) {
		h.countCaught()
		h.lastError = append(h.lastError[:0], command.Cut(out[start+1:], command.MaxName)...)
	}
}

func (h *scriptHost) countCaught() {
	if len(h.lastError) > 0 {
		tally, text := exec.Of(h.outer).Counting.Tally(), bytes.Clone(h.lastError)
		exec.Of(h.outer).Held.Do(len(text), func() { tally.Caught(text) })
	}
}

// countRejected reports a refused command of the script.
func (h *scriptHost) countRejected(args [][]byte) {
	s := storeOf(h.outer)
	if spec, ok := s.scripting.commands.Find(args); ok && s.exec.Counting.On() {
		tally := s.exec.Counting.Tally()
		s.exec.Held.Do(0, func() { tally.Rejected(spec) })
	}
}
