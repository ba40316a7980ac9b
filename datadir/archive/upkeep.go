package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"diskv/internal/sys/blob"
	"diskv/paxos"
	"diskv/replica"
)

// These limits on the log after the newest snapshot bound the time of a restore.
const (
	logPerSnapshot = 4 // its size, relative to the snapshot
	minLogBytes    = 256 << 20
	maxLogSegments = 10_000 // 5.6 hours of flushes; docs/sizing.md counts on that
	maxLogAge      = 24 * time.Hour
	// Above largeSnapshot, the last two grow with the snapshot. Its download then takes longer than that of the segments,
	// and data beyond the memory would fill the archive with terabytes each week.
	largeSnapshot = 16 << 30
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
	// headReceded means that the head of the archive has moved back since the last run.
	headReceded bool
	samples     samples
	// The slots up to exposed cannot be restored since exposedAt, which is otherwise zero.
	exposed   paxos.Slot
	exposedAt time.Time
}

func (u *upkeep) expose(s paxos.Slot, since time.Time) {
	u.exposed, u.exposedAt = max(u.exposed, s), cmp.Or(u.exposedAt, since)
}

// hasten makes the next run due.
func (u *upkeep) hasten() { u.due = time.Time{} }

// isDue reports whether a run must begin. An urgent one waits only for the pause after a failure.
func (u *upkeep) isDue(urgent bool) bool {
	now := time.Now()
	return !u.running && !now.Before(u.retryAt) && (urgent || !now.Before(u.due) || u.credit <= 0 || !u.exposedAt.IsZero())
}

// tend adds a snapshot if one is due, and deletes old objects. Segments continue meanwhile.
func (w *Writer) tend(ctx context.Context) error {
	begun, interval := time.Now(), min(tendInterval, w.logAge(1))
	w.mu.Lock()
	u := &w.upkeep
	u.due, u.credit = begun.Add(interval), minLogBytes
	id, archived := w.id, w.backlog.archived
	w.mu.Unlock()

	h, err := openEnd(ctx, w.o.Store, id)
	if err == nil {
		err = w.cover(ctx, h, archived)
	}
	covered := err == nil
	if covered {
		err = w.prune(ctx, h)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	u.credit += int64(h.listed) * listedObjectBytes
	u.running = false
	if !covered {
		u.due, u.retryAt = time.Time{}, time.Now().Add(minTendPause)
	}
	return err
}

// prune deletes the objects that the retention does not need.
func (w *Writer) prune(ctx context.Context, h *History) error {
	retention := w.retention()
	if retention == 0 {
		if err := h.pruneHeads(ctx); !errors.Is(err, fs.ErrPermission) { // a bucket that keeps everything may forbid that
			return err
		}
		return nil
	}
	keep, err := h.retainedSince(ctx, retention)
	if err != nil {
		return err
	}
	if _, err := h.Prune(ctx, keep); err != nil {
		return err
	}
	if h.Service == paxos.ServiceShardmaster {
		newest, err := h.markBefore(ctx, afterPastMarks())
		if err != nil {
			return err
		}
		if _, err := h.pruneMarks(ctx, newest, retention); err != nil {
			return err
		}
	}
	return h.pruneHeads(ctx)
}

// cover writes a snapshot if an archived slot cannot be restored, or only slowly, or only with a former key,
// or if a wrong state may have reached the archive.
func (w *Writer) cover(ctx context.Context, h *History, archived paxos.Slot) error {
	end := h.End().Slot
	if !h.unlisted {
		w.noteRestorable(end, archived)
	}
	w.noteErased(h, !h.unlisted && end < archived)
	w.setSamples(samplesOf(h))
	w.mu.Lock()
	if n := len(h.Snapshots); n > 0 {
		w.snapshotSlot = h.Snapshots[n-1].Last.Slot
	}
	distrusts, head, suspect := w.distrusts() || w.snapshotSlot < w.raised, w.head, w.suspect
	w.mu.Unlock()
	if end >= archived && !distrusts && !w.logTooLong(h) && h.endsWithKeys(w.publicKeys()) {
		return nil
	}
	state, err := w.o.Capture(ctx)
	if err != nil {
		if w.leads() {
			return err
		}
		return nil // the next leader takes over
	}
	export := w.o.Export
	if export == nil {
		export = Export
	}
	size := bytesOf(state.Image) // an export may take the image
	key, content := export(h.ID, state)
	key, content = Encrypt(w.publicKeys(), key, content)
	defer func() { _ = content.Close() }()
	if err := w.o.Store.Put(ctx, key, blob.Estimated(content, size)); err != nil {
		return err
	}
	w.noteRestorable(state.Header.Slot, archived)
	w.noteSnapshot(state.Header.Slot, head, suspect)
	w.setSamples(samples{snapshot: key, openedAt: time.Now()})
	w.o.Logger.Info("snapshot archived", "slot", state.Header.Slot, "archive", h.Location())
	return nil
}

// noteErased counts a history that falls short of the archived slots as a gap, if a sample is gone. So it does with one that
// has no snapshot, if this member has seen a snapshot or a later head there.
func (w *Writer) noteErased(h *History, fallsShort bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	hadMore := w.snapshotSlot > 0 || w.upkeep.headReceded
	w.upkeep.headReceded = false
	erased := w.upkeep.samples.missing || hadMore && len(h.Snapshots) == 0
	if !fallsShort || !erased {
		return
	}
	w.snapshotSlot = 0
	w.gaps++
	w.erasedAt = time.Now()
	w.o.Logger.Warn("the archive has lost files, so its earlier moments cannot be restored: find out what deletes them", "archive", h.Location())
}

// noteSnapshot records a snapshot that the member captured after it had read a head and suspected
// a slot. The snapshot ends that suspicion, because an idle group has no later slot.
func (w *Writer) noteSnapshot(s paxos.Slot, head replica.Position, suspect paxos.Slot) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.snapshots++
	w.snapshotSlot = s
	if !w.differs {
		w.settled = suspect
	}
	if w.seam.needsSnapshot() && w.head == head {
		w.seam = covered
		signal(w.flushNow)
	}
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
func (w *Writer) logAge(stretch float64) time.Duration {
	longest := time.Duration(stretch * float64(maxLogAge))
	return min(longest, cmp.Or(w.retention()/2, longest))
}

// stretchOf returns the factor for the limits on the log after a snapshot.
func stretchOf(snapshot Object) float64 { return max(float64(snapshot.Size)/largeSnapshot, 1) }

func (w *Writer) logTooLong(h *History) bool {
	base, log := h.newestChain()
	stretch := stretchOf(base)
	return h.unlisted || len(log) > int(stretch*maxLogSegments) || sizeOf(log) > max(minLogBytes, logPerSnapshot*base.Size) ||
		len(log) > 0 && log[len(log)-1].Last.Time.Sub(firstDate(log)) > w.logAge(stretch)
}
