package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/shard/mark"
)

// markInterval is shorter than flushInterval, because a mark waits for the next flush.
const markInterval = time.Second

// markPatience is the time without a full mark that is no failure, such as an election.
const markPatience = 10 * time.Second

// marker writes the marks of a cluster, on the leader of its shardmasters. One goroutine uses it.
type marker struct {
	saved   Mark // the newest one in the archive
	pending Mark // waits until all groups have archived its slots
	// fullAt is the time of pending. It is zero if some group has kept an older slot.
	fullAt   time.Time
	loadedAt time.Time
	archived map[ID]paxos.Slot // the heads of the groups, when they were last read
}

// MarkWith makes the writer of a shardmaster mark its cluster. The call must precede Start.
func (w *Writer) MarkWith(cluster func(context.Context) mark.Cluster) { w.cluster = cluster }

// mark saves the pending mark if it can, and takes the next one.
func (w *Writer) mark(ctx context.Context) error {
	w.mu.Lock()
	id, leads := w.id, w.role == leading
	w.unmarkedAt = cmp.Or(w.unmarkedAt, time.Now())
	if !leads {
		w.marker, w.unmarkedAt = marker{}, time.Time{}
	}
	w.mu.Unlock()
	if !leads {
		return nil
	}
	lacking, err := w.savePending(ctx)
	if err != nil {
		return err
	}
	loadErr := w.loadMark(ctx, id)
	err = w.takeMark(ctx, lacking)
	if err == nil && lacking != nil {
		err = fmt.Errorf("%v lacks slot %d: check the --archive of %s", w.o.Store.Sub(historyOf(*lacking).String()), lacking.Slot, mark.Name(lacking.ID))
	}
	if err != nil && time.Since(w.unmarkedAt) >= markPatience {
		return fmt.Errorf("no new mark of the whole cluster: %w", err)
	}
	return loadErr
}

// savePending saves the pending mark, or returns a position that the archive lacks.
func (w *Writer) savePending(ctx context.Context) (lacking *mark.Position, err error) {
	k := &w.marker
	if k.pending == nil {
		return nil, nil
	}
	if k.archived == nil {
		k.archived = make(map[ID]paxos.Slot)
	}
	for _, p := range k.pending {
		id, slot := historyOf(p), paxos.Slot(p.Slot)
		if k.saved.reaches(p) || k.archived[id] >= slot {
			continue
		}
		head, err := readHead(ctx, w.o.Store, id, release.Current)
		if err != nil || head.Slot < slot {
			return &p, err
		}
		k.archived[id] = head.Slot
	}
	k.pending.avoid(k.saved)
	if err := k.pending.Save(ctx, w.o.Store); err != nil {
		return nil, err
	}
	k.saved = k.pending
	k.pending = nil
	k.archived = nil
	w.setUnmarked(cmp.Or(k.fullAt, w.unmarkedAt))
	return nil, nil
}

// takeMark replaces the pending mark, unless the new one would wait for the lacking position too.
func (w *Writer) takeMark(ctx context.Context, lacking *mark.Position) error {
	k, cluster, fullAt := &w.marker, w.cluster(ctx), time.Now()
	next, err := cluster.Take(nil)
	if errors.Is(err, mark.ErrEmpty) {
		err = nil
	} else if err != nil {
		next, fullAt = cluster.Advance(k.saved), time.Time{}
	}
	switch {
	case !slices.ContainsFunc(next, func(p mark.Position) bool { return !k.saved.reaches(p) }):
		if err == nil { // the cluster is empty or idle
			w.setUnmarked(time.Time{})
		}
	case lacking == nil || !Mark(next).reaches(*lacking):
		k.pending, k.fullAt = next, fullAt
	}
	return err
}

// avoid gives a mark another number than the one before it. A group that is down keeps its
// date, and dates every mark if its clock was ahead.
func (m Mark) avoid(before Mark) {
	if n := m.Number(); len(before) > 0 && (n == before.Number() || n == before[1:].Number()) {
		m[0].Date = int64(before.Number()) + 1
	}
}

// reaches reports whether a mark includes the slot of a position.
func (m Mark) reaches(p mark.Position) bool {
	return slices.ContainsFunc(m, func(q mark.Position) bool { return historyOf(q) == historyOf(p) && q.Slot >= p.Slot })
}

func (w *Writer) setUnmarked(since time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unmarkedAt = since
}

// loadMark loads the newest mark at the start of a leadership, and then every hour.
func (w *Writer) loadMark(ctx context.Context, id ID) error {
	k := &w.marker
	if time.Since(k.loadedAt) < tendInterval {
		return nil
	}
	saved, err := (&History{ID: id, store: w.o.Store}).newestMark(ctx)
	if err != nil && !errors.As(err, new(*Damage)) {
		return err
	}
	k.saved = saved
	k.loadedAt = time.Now()
	return nil
}
