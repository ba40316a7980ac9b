package archive

import (
	"cmp"
	"context"
	"slices"
	"time"

	"diskv/paxos"
)

// These limits on the log after the newest snapshot bound the time of a restore.
const (
	logPerSnapshot = 4 // its size, relative to the snapshot
	minLogBytes    = 256 << 20
	maxLogSegments = 10_000
	maxLogAge      = 24 * time.Hour
)

const (
	tendInterval = time.Hour
	minTendPause = 5 * time.Second
	// listedObjectBytes of entries pay for the listing of one object. So a long history is listed less often.
	listedObjectBytes = 32 << 10
)

// upkeep schedules the slow work of a leader. The zero value is due.
type upkeep struct {
	due     time.Time
	credit  int64     // bytes of entries that make it due earlier
	retryAt time.Time // after a failure
	running bool
	// The slots up to exposed cannot be restored since exposedAt, which is otherwise zero.
	exposed   paxos.Slot
	exposedAt time.Time
}

func (u *upkeep) expose(s paxos.Slot, since time.Time) {
	u.exposed, u.exposedAt = max(u.exposed, s), cmp.Or(u.exposedAt, since)
}

// begin reports whether a run must begin.
func (u *upkeep) begin() bool {
	now := time.Now()
	if u.running || now.Before(u.retryAt) || now.Before(u.due) && u.credit > 0 && u.exposedAt.IsZero() {
		return false
	}
	u.running = true
	return true
}

// tend adds a snapshot if one is due, and deletes old objects. Segments continue meanwhile.
func (w *Writer) tend(ctx context.Context) error {
	begun, interval := time.Now(), min(tendInterval, w.logAge())
	w.mu.Lock()
	u := &w.upkeep
	u.due, u.credit = begun.Add(interval), minLogBytes
	id, archived := w.id, w.backlog.archived
	w.mu.Unlock()

	h, err := Open(ctx, w.o.Store, id)
	if err == nil {
		err = w.cover(ctx, h, archived)
	}
	covered := err == nil
	if covered && w.o.Retention > 0 {
		// The dates of the archive come from the clocks of a majority. This member's may be wrong.
		_, err = h.Prune(ctx, h.End().Time.Add(-w.o.Retention))
		if n := len(h.pastMarks()); err == nil && n > 0 {
			_, err = h.pruneMarks(ctx, h.Marks[n-1].Time().Add(-w.o.Retention))
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	u.credit += int64(len(h.Segments)) * listedObjectBytes
	if u.running = false; !covered {
		u.due, u.retryAt = time.Time{}, time.Now().Add(minTendPause)
	}
	return err
}

// cover writes a snapshot if an archived slot cannot be restored, or only slowly.
func (w *Writer) cover(ctx context.Context, h *History, archived paxos.Slot) error {
	end := h.End().Slot
	w.noteRestorable(end, archived)
	if end >= archived && !w.logTooLong(h) {
		return nil
	}
	state, err := w.o.Capture(ctx)
	if err != nil {
		if w.leads() {
			return err
		}
		return nil // the next leader takes over
	}
	key, content := Export(h.ID, state)
	defer func() { _ = content.Close() }()
	if err := w.o.Store.Put(ctx, key, content); err != nil {
		return err
	}
	w.noteRestorable(state.Header.Slot, archived)
	w.o.Logger.Info("snapshot archived", "slot", state.Header.Slot, "archive", h.Location())
	return nil
}

func (w *Writer) leads() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.role == leading
}

// noteRestorable updates the lag: a restore reaches the slot end, and should reach archived.
func (w *Writer) noteRestorable(end, archived paxos.Slot) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if u := &w.upkeep; end < archived && w.role == leading {
		u.expose(archived, time.Now())
	} else if end >= u.exposed {
		u.exposedAt = time.Time{}
	}
}

// logAge returns the longest time between two snapshots. Retention deletes only up to a snapshot.
func (w *Writer) logAge() time.Duration { return min(maxLogAge, cmp.Or(w.o.Retention/2, maxLogAge)) }

func (w *Writer) logTooLong(h *History) bool {
	var base Object
	if n := len(h.Snapshots); n > 0 {
		base = h.Snapshots[n-1]
	}
	log := slices.Collect(h.chain(base.Last.Slot))
	return len(log) > maxLogSegments || sizeOf(log) > max(minLogBytes, logPerSnapshot*base.Size) ||
		len(log) > 0 && log[len(log)-1].Last.Time.Sub(log[0].First.Time) > w.logAge()
}
