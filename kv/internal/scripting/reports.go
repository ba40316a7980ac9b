package scripting

import (
	"bytes"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
)

// Message is a message of redis.log.
type Message struct {
	Level int // from 0 (debug) to 3 (warning)
	Text  string
	// Unlogged marks the message of a query. No other member has it.
	Unlogged bool
}

// maxMessages is the number of messages, and of denials, that wait for the member.
const maxMessages = 16

// Denial is a command that a script could not execute for lack of a permission.
type Denial struct {
	acl.Denial
	User   string
	Script string // the command that ran the script
}

// TakeMessages removes and returns the first messages since the last call.
func (s *Scripts) TakeMessages() []Message {
	messages := s.messages
	s.messages = nil
	return messages
}

// TakeDenials removes and returns the first denials since the last call.
func (s *Scripts) TakeDenials() []Denial {
	denials := s.denials
	s.denials = nil
	return denials
}

// TracesLogged reports, during a call of [Scripts.Trace], whether the script comes from the log.
func (s *Scripts) TracesLogged() bool { return s.tracesLogged }

// traceCommand shows a command to the trace.
func (h *host) traceCommand(args [][]byte) {
	s, db, logged := h.scripts, h.inner.DB.Number, h.outer.Logged
	trace, words := s.Trace, slices.Clone(args)
	s.Exec.Held.Do(exec.EffectBytes*len(words), func() {
		s.tracesLogged = logged
		trace(db, words)
	})
}

// Log implements [script.Host].
func (h *host) Log(level int, text string) {
	s, m := h.scripts, Message{level, text, !h.outer.Logged}
	if len(s.messages) >= maxMessages || s.Exec.Held.Holding() && h.messages >= maxMessages {
		return
	}
	h.messages++
	s.Exec.Held.Do(len(text), func() { s.keepMessage(m) })
}

func (s *Scripts) keepMessage(m Message) {
	if len(s.messages) < maxMessages {
		s.messages = append(s.messages, m)
	}
}

// recordError remembers the reply at out[start] if it is an error. The script has then
// caught the previous one.
func (h *host) recordError(out []byte, start int) {
	if h.scripts.Exec.Counting.On() && command.FailedAt(out, start) {
		h.countCaught()
		h.lastError = append(h.lastError[:0], command.Cut(out[start+1:], command.MaxName)...)
	}
}

func (h *host) countCaught() {
	if len(h.lastError) > 0 {
		tally, text := h.scripts.Exec.Counting.Tally(), bytes.Clone(h.lastError)
		h.scripts.Exec.Held.Do(len(text), func() { tally.Caught(text) })
	}
}

// countRejected reports a refused command of the script.
func (h *host) countRejected(args [][]byte) {
	s := h.scripts
	if spec, ok := s.Commands.Find(args); ok && s.Exec.Counting.On() {
		tally := s.Exec.Counting.Tally()
		s.Exec.Held.Do(0, func() { tally.Rejected(spec) })
	}
}
