package archive

import (
	"context"
	"errors"
	"io/fs"
	"time"
)

// A lifecycle rule or a cleanup job may delete snapshots or segments, and leave the head. Writes go on, but nothing can be
// restored until the next upkeep, which would hide the loss with a new snapshot. So a leader opens two objects now and then,
// and lists the archive only if one is gone.

// billedSamplePause replaces freeIdlePause between two such looks at a store that bills them.
const billedSamplePause = 10 * time.Minute

// samples names the first objects that a restore of the newest moment needs. Either key may be empty.
type samples struct {
	snapshot, segment string
	openedAt          time.Time
	missing           bool // one was gone since the last upkeep
}

// samplesOf returns the samples of a listing.
func samplesOf(h *History) samples {
	s := samples{openedAt: time.Now()}
	base, log := h.newestChain()
	if len(h.Snapshots) > 0 {
		s.snapshot = h.key(base.name())
	}
	if len(log) > 0 {
		s.segment = h.key(log[0].name())
	}
	return s
}

// sampleSegment takes a stored segment as the sample, unless there is one.
func (w *Writer) sampleSegment(key string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.upkeep.samples.segment == "" {
		w.upkeep.samples.segment = key
	}
}

// setSamples replaces the samples.
func (w *Writer) setSamples(s samples) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.upkeep.samples = s
}

// openSamples hastens the upkeep if a sample is gone. Other errors mean nothing, because the member may only be allowed to write.
func (w *Writer) openSamples(ctx context.Context) {
	pause := freeIdlePause
	if w.o.Store.Bills() {
		pause = billedSamplePause
	}
	w.mu.Lock()
	s := w.upkeep.samples
	due := w.role == leading && !w.upkeep.running && time.Since(s.openedAt) >= pause
	w.mu.Unlock()
	if !due {
		return
	}
	missing := w.lacks(ctx, s.snapshot) || w.lacks(ctx, s.segment)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.upkeep.samples.openedAt = time.Now()
	if missing {
		w.upkeep.samples.missing = true
		w.upkeep.hasten()
	}
}

// lacks reports whether the store says that it has no object with a key.
func (w *Writer) lacks(ctx context.Context, key string) bool {
	if key == "" {
		return false
	}
	body, err := w.o.Store.Get(ctx, key)
	if err == nil {
		_ = body.Close() // nothing was read
	}
	return errors.Is(err, fs.ErrNotExist)
}
