package sim

import (
	"fmt"
	"io"
	"time"
)

// trace is the fingerprint of all events in order. It can also write a description of each
// event.
type trace struct {
	sum uint64
	out io.Writer
}

// The kinds of events in a trace.
const (
	noteStep uint64 = iota + 1
	noteSend
	noteDeliver
	noteDurable
	noteCrash
	noteStart
	noteCall
	noteReturn
	noteFault
	noteLost
	noteAsk
	noteReply
)

// note adds an event to the fingerprint.
func (t *trace) note(at time.Duration, kind, who, what uint64) {
	for _, v := range [...]uint64{uint64(at), kind, who, what} {
		t.sum = scramble(t.sum, v)
	}
}

// printf writes a line of the description.
func (w *world) printf(format string, args ...any) {
	if w.trace.out != nil {
		fmt.Fprintf(w.trace.out, "%12v  ", w.now)
		fmt.Fprintf(w.trace.out, format+"\n", args...)
	}
}

// verbose reports whether the run has a description, so that callers can avoid formatting
// in vain.
func (w *world) verbose() bool { return w.trace.out != nil }
