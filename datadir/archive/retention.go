package archive

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"diskv/internal/anysort"
	"diskv/paxos"
)

// minJump is the shortest pause between two dates that may count as the jump of a clock.
const minJump = time.Hour

// retainedSince returns the time from which moments must stay, given the dates in an archive
// and the newest one.
//
// A clock that jumps ahead looks like a pause between two dates, so the longest pause does not
// count toward the retention. Pauses up to a quarter of the retention are the normal distance
// between two backups. The own clock can only make the result earlier.
func retainedSince(dates []time.Time, newest time.Time, retention time.Duration) time.Time {
	since := newest.Add(-retention)
	anysort.Func(dates, time.Time.Compare)
	var longest time.Duration
	for i := 1; i < len(dates) && !dates[i].After(newest); i++ {
		if dates[i].After(since) {
			longest = max(longest, dates[i].Sub(dates[i-1]))
		}
	}
	if longest > max(minJump, retention/4) {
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
	var dates []time.Time
	for _, o := range h.Snapshots {
		dates = append(dates, o.Last.Time)
	}
	for _, o := range h.Segments {
		dates = append(dates, o.First.Time, o.Last.Time)
	}
	return retainedSince(dates, h.End().Time, retention)
}

// Prune deletes the objects that no restore to the time keep or later needs, and returns their
// number. It first verifies the snapshot that replaces them, and passes over damaged ones.
// It also keeps the slot of the newest mark, however old.
func (h *History) Prune(ctx context.Context, keep time.Time) (deleted int, err error) {
	end := h.End().Time
	wanted := func(o Object) bool { return o.Last.Time.After(keep) && !o.Last.Time.After(end) }
	marked := sync.OnceValues(func() (paxos.Slot, error) { return h.markedSlot(ctx) })
	for _, base := range slices.Backward(h.Snapshots) {
		if base.Last.Time.After(keep) {
			continue
		}
		// The snapshots go first, because a snapshot without its log looks like a loss.
		old := slices.DeleteFunc(slices.Concat(h.Snapshots, h.Segments), func(o Object) bool {
			return o.Last.Slot > base.Last.Slot || o.Last.Slot == base.Last.Slot && !o.isSegment()
		})
		if len(old) == 0 {
			break
		}
		if slices.ContainsFunc(old, wanted) { // the dates went back
			continue
		}
		if slot, err := marked(); err != nil {
			return 0, err
		} else if slot != 0 && slot < base.Last.Slot {
			continue
		}
		if err := h.Check(ctx, base, paced()); errors.As(err, new(*Damage)) {
			continue
		} else if err != nil {
			return 0, err
		}
		for i, o := range old {
			if err := h.store.Delete(ctx, h.key(o.name())); err != nil {
				return i, err
			}
		}
		return len(old), h.pruneGaps(ctx, base.Last.Slot)
	}
	return 0, nil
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
