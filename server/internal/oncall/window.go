package oncall

import (
	"math"
	"time"
)

const (
	// patience is the time after its last reader for which a part goes on counting.
	patience = 2 * time.Minute
	// memorySpan is the age at which a count has lost most of its weight in a rate.
	memorySpan = 5 * time.Second
)

// window turns counts into rates. Each reading lets the counts fade, together with the time that they cover.
type window struct {
	readAt  time.Time // zero: nobody watches
	seconds float64
	expiry  *time.Timer
}

// open reports whether somebody watches.
func (w *window) open() bool { return !w.readAt.IsZero() }

// read moves the window to the present. It returns the time that the counts cover, which is 0 at first, and the factor by which they
// must fade afterwards. expire runs when nobody has read for a while.
func (w *window) read(now time.Time, expire func()) (seconds, fade float64) {
	if !w.open() {
		w.readAt = now
		w.expiry = time.AfterFunc(patience, expire)
		return 0, 1
	}
	passed := max(now.Sub(w.readAt), 0)
	seconds = w.seconds + passed.Seconds()
	fade = math.Exp(-float64(passed) / float64(memorySpan))
	w.readAt = now
	w.seconds = seconds * fade
	w.expiry.Reset(patience)
	return seconds, fade
}

// close ends the window.
func (w *window) close() {
	if w.open() {
		w.expiry.Stop()
	}
	*w = window{}
}
