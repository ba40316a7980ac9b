package archive

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"diskv/paxos"
)

// minJump is the shortest pause between two dates that may count as the jump of a clock.
const minJump = time.Hour

func longestUsualPause(retention time.Duration) time.Duration { return max(minJump, retention/4) }

// sparseDates keeps the first and the last of its dates in each half hour. That leaves all pauses that may be jumps as they are.
type sparseDates map[int64][2]time.Time

func (d sparseDates) add(t time.Time) {
	period := t.Unix() / int64(minJump/2/time.Second)
	ends, known := d[period]
	if !known || t.Before(ends[0]) {
		ends[0] = t
	}
	if !known || t.After(ends[1]) {
		ends[1] = t
	}
	d[period] = ends
}

func (d sparseDates) all() (dates []time.Time) {
	for _, ends := range d {
		dates = append(dates, ends[0], ends[1])
	}
	return dates
}

// retainedSince returns the time from which moments must stay, given the dates in an archive
// and the newest one.
//
// A clock that jumps ahead looks like a pause between two dates, so the longest pause does not
// count toward the retention. Pauses up to a quarter of the retention are the normal distance
// between two backups. The own clock can only make the result earlier.
func retainedSince(dates []time.Time, newest time.Time, retention time.Duration) time.Time {
	since := newest.Add(-retention)
	slices.SortFunc(dates, time.Time.Compare)
	var longest time.Duration
	for i := 1; i < len(dates) && !dates[i].After(newest); i++ {
		if dates[i].After(since) {
			longest = max(longest, dates[i].Sub(dates[i-1]))
		}
	}
	if longest > longestUsualPause(retention) {
		since = since.Add(-longest)
	}
	if now := time.Now(); newest.After(now.Add(minJump)) && since.After(now.Add(-retention)) {
		return now.Add(-retention)
	}
	return since
}

// RetainedSince returns the argument of Prune that keeps a retention before the newest moment.
// A clock that has jumped ahead does not shorten the retention.
func (h *History) RetainedSince(retention time.Duration) time.Time {
	return retainedSince(h.dates().all(), h.End().Time, retention)
}

// dates returns those of the listed snapshots and segments.
func (h *History) dates() sparseDates {
	dates := sparseDates{}
	for _, o := range h.Snapshots {
		dates.add(o.Last.Time)
	}
	for _, o := range h.Segments {
		dates.addSegment(o)
	}
	return dates
}

func (d sparseDates) addSegment(o Object) {
	d.add(o.First.Time)
	d.add(o.Last.Time)
	for t := o.First.Time; o.run != nil && t.Before(o.Last.Time); t = t.Add(minJump / 2) { // a run has no jump
		d.add(t)
	}
}

// retainedSince is RetainedSince for the result of openEnd. A long pause can only lie between two snapshots that are as
// far apart, so it lists only the segments between those.
func (h *History) retainedSince(ctx context.Context, retention time.Duration) (time.Time, error) {
	dates, newest := h.dates(), h.End().Time
	since := newest.Add(-retention)
	for i := 1; i < len(h.Snapshots) && h.Snapshots[0].Last.Time.Before(since); i++ {
		from, to := h.Snapshots[i-1].Last, h.Snapshots[i].Last
		if !to.Time.After(since) || to.Time.Sub(from.Time) <= longestUsualPause(retention) {
			continue
		}
		if err := h.eachSegment(ctx, segmentsFrom(from.Slot, to.Slot+1), dates.addSegment); err != nil {
			return time.Time{}, err
		}
	}
	return retainedSince(dates.all(), newest, retention), nil
}

// Prune deletes the objects that no restore to the time keep or later needs, and returns their
// number. It first verifies the snapshot that replaces them, and passes over damaged ones.
// It also keeps the slot of the newest mark, however old.
func (h *History) Prune(ctx context.Context, keep time.Time) (deleted int, err error) {
	return h.prune(ctx, h.Snapshots, keep)
}

// prune is Prune with a choice of the snapshots that may become the oldest one.
func (h *History) prune(ctx context.Context, bases []Object, keep time.Time) (deleted int, err error) {
	end := h.End().Time
	wanted := func(o Object) bool { return o.Last.Time.After(keep) && !o.Last.Time.After(end) }
	marked := sync.OnceValues(func() (paxos.Slot, error) { return h.markedSlot(ctx) })
	for _, base := range slices.Backward(bases) {
		if base.Last.Time.After(keep) {
			continue
		}
		if slot, err := marked(); err != nil {
			return 0, err
		} else if slot != 0 && slot < base.Last.Slot {
			continue
		}
		old, needed := 0, false
		err := h.eachReplaced(ctx, base, func(o Object) {
			old++
			needed = needed || wanted(o)
		})
		if err != nil || old == 0 {
			return 0, err
		}
		if needed { // the dates went back
			continue
		}
		if err := h.Check(ctx, base, paced()); errors.As(err, new(*Damage)) {
			continue
		} else if err != nil {
			return 0, err
		}
		return h.deleteReplaced(ctx, base, wanted)
	}
	return 0, nil
}

// replaces reports whether a snapshot makes another object needless for all later moments.
func (o Object) replaces(other Object) bool {
	return other.Last.Slot < o.Last.Slot || other.Last.Slot == o.Last.Slot && other.isSegment()
}

// eachReplaced visits the objects that a snapshot replaces.
func (h *History) eachReplaced(ctx context.Context, base Object, visit func(Object)) error {
	each := func(o Object) {
		if base.replaces(o) {
			visit(o)
		}
	}
	for _, o := range h.Snapshots {
		each(o)
	}
	return h.eachSegment(ctx, segmentsFrom(0, base.Last.Slot+1), each)
}

// deleteReplaced deletes the objects that a snapshot replaces, but no wanted one that has appeared meanwhile. The snapshots go
// first, because a snapshot without its log looks like a loss.
func (h *History) deleteReplaced(ctx context.Context, base Object, wanted func(Object) bool) (deleted int, _ error) {
	for _, o := range h.Snapshots {
		if !base.replaces(o) {
			continue
		}
		if err := h.store.Delete(ctx, h.key(o.name())); err != nil {
			return deleted, err
		}
		deleted++
	}
	n, err := h.deleteAll(ctx, segmentsFrom(0, base.Last.Slot+1), choosingSegments(func(o Object) bool { return base.replaces(o) && !wanted(o) }))
	if err == nil {
		err = h.pruneGaps(ctx, base.Last.Slot)
	}
	return deleted + n, err
}

// pruneGaps deletes the records of the gaps up to a slot.
func (h *History) pruneGaps(ctx context.Context, through paxos.Slot) error {
	for _, g := range h.gaps {
		if g.last > through {
			continue
		}
		if err := h.store.Delete(ctx, h.key(g.name())); err != nil {
			return err
		}
	}
	return nil
}
