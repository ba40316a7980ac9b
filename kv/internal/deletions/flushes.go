package deletions

import (
	"bytes"
	"slices"
	"time"
)

// A test suite flushes before each of its tests. If each flush had an announcement, the last ones would displace the others, and
// their keys would stay lost. So the flushes of one program form one announcement. They never become routine.

// flushPause is the pause from which on two flushes are announced apart.
const flushPause = 5 * time.Minute

// recordFlush announces a flush, together with the recent ones of its program.
func (w *Watch) recordFlush(write *Write, e *Effect) {
	d := Deletion{First: write.Position, Last: *write, Keys: e.Flushed + max(e.Keys, 0), OneConnection: true, Flush: true}
	for _, old := range slices.Backward(w.found) {
		if old.Flush && write.Time-old.Last.Time < flushPause && write.hasProgramOf(&old.Last) {
			d.First = old.First
			d.Keys += old.Keys
			d.OneConnection = old.OneConnection && write.Client.SameConnection(old.Last.Client)
			break
		}
	}
	w.report(d)
}

func (w *Write) hasProgramOf(other *Write) bool {
	return w.User == other.User && bytes.Equal(w.Client.AppendProgram(nil), other.Client.AppendProgram(nil))
}

// isFlush reports whether the command itself is a flush, and no script or transaction with one.
func (w *Write) isFlush() bool { return w.Command == "flushall" || w.Command == "flushdb" }
