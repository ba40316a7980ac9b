package archive

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"

	"diskv/internal/release"
	"diskv/internal/sys/blob"
	"diskv/paxos"
)

// Tools read outlines, because a whole listing of a week takes 300 MiB. An outline is a [History] with a [run] in place of
// most segments. It may also leave out the objects before a snapshot, until a replay needs them.

const (
	// outlinePage is the number of names that an outline holds at a time.
	outlinePage = 64 << 10
	// maxScans bounds the pages of a store that cannot seek, because it reads all its names for each one. Its pages grow instead.
	maxScans = 8
)

// Outlines is [FindAll] in little memory. An element of Segments may stand for many segments, which [History.Summary] counts.
func Outlines(ctx context.Context, location string) ([]*History, error) {
	return findWith(ctx, location, outlineAll)
}

// OutlinesFrom is [Outlines] for a restore. It leaves out the marks, and all that precedes the snapshot before a moment. It lists
// all later segments, and a store that cannot seek also passes over the earlier names.
func OutlinesFrom(ctx context.Context, location string, moment Target) ([]*History, error) {
	return findWith(ctx, location, func(ctx context.Context, store blob.Store, prefix string) ([]*History, error) {
		return eachHistory(ctx, store, prefix, func(id ID) (*History, error) { return outlineFrom(ctx, store, id, moment) })
	})
}

// outlineAll is [List] with outlines.
func outlineAll(ctx context.Context, store blob.Store, prefix string) ([]*History, error) {
	return eachHistory(ctx, store, prefix, func(id ID) (*History, error) { return outline(ctx, store, id) })
}

// eachHistory opens the histories whose names begin with prefix. Probes alone are no history.
func eachHistory(ctx context.Context, store blob.Store, prefix string, open func(ID) (*History, error)) (all []*History, _ error) {
	ids, err := histories(ctx, store, prefix)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		h, err := open(id)
		if err != nil {
			return nil, err
		}
		if len(h.Snapshots)+len(h.Segments)+len(h.Marks)+len(h.heads)+len(h.gaps) > 0 {
			all = append(all, h)
		}
	}
	return all, nil
}

// outline is [Open] with an outline.
func outline(ctx context.Context, store blob.Store, id ID) (*History, error) {
	h, err := beginOutline(ctx, store, id)
	if err != nil {
		return nil, err
	}
	h.Segments, err = h.listRuns(ctx, segmentsFrom(0, 0), func(string) bool { return true })
	if err != nil {
		return nil, err
	}
	now, err := openSnapshots(ctx, store, id)
	if err != nil {
		return nil, err
	}
	// A snapshot that was pruned meanwhile would seem to precede a gap.
	h.Snapshots = slices.DeleteFunc(h.Snapshots, func(o Object) bool { return !slices.Contains(now.Snapshots, o) })
	h.Marks, err = h.listMarks(ctx, 0, afterAllMarks)
	return h, err
}

// beginOutline lists the snapshots, the gaps and the newest heads. The segments must follow, so that they reach those heads.
func beginOutline(ctx context.Context, store blob.Store, id ID) (*History, error) {
	h, err := openSnapshots(ctx, store, id)
	if err != nil {
		return nil, err
	}
	h.outlined = true
	heads, err := h.selectNames(ctx, blob.Range{Dir: headsDir, Limit: listedHeads}, nil)
	for _, o := range heads {
		h.add(o.Name, o.Size)
	}
	return h, err
}

// outlineFrom lists a history from the snapshot before a moment on.
func outlineFrom(ctx context.Context, store blob.Store, id ID, moment Target) (*History, error) {
	h, err := beginOutline(ctx, store, id)
	if err != nil {
		return nil, err
	}
	h.omitBefore(moment)
	if h.from <= usualReach {
		return h, h.listFrom(ctx, usualReach)
	}
	head, err := readHead(ctx, store, id, release.Current)
	if err == nil {
		err = h.listFrom(ctx, usualReach)
	}
	if err != nil || len(h.Spans()) == 1 && h.End().Slot >= max(head.Slot, h.Newest().Slot) {
		return h, err
	}
	return h, h.listFrom(ctx, maxReach) // a long segment may fill the gap
}

// listFrom lists the segments that the outline does not leave out, and that begin at most some slots before it.
func (h *History) listFrom(ctx context.Context, reach paxos.Slot) (err error) {
	wanted := choosingSegments(func(o Object) bool { return o.Last.Slot >= h.from })
	h.Segments, err = h.listRuns(ctx, segmentsFrom(h.from-min(reach, h.from), 0), wanted)
	return err
}

// omitBefore sets the snapshots aside that precede the base of a moment.
func (h *History) omitBefore(moment Target) {
	if moment.isNewest() {
		moment = endless
	}
	for _, o := range h.Snapshots {
		if moment.excludes(o.Last.Slot, o.Last.Time) {
			break
		}
		h.from = o.Last.Slot
	}
	n := h.snapshotsBefore(h.from)
	h.omitted, h.Snapshots = h.Snapshots[:n], h.Snapshots[n:]
}

// snapshotsBefore counts the snapshots below a slot.
func (h *History) snapshotsBefore(slot paxos.Slot) int {
	n, _ := slices.BinarySearchFunc(h.Snapshots, slot, func(o Object, slot paxos.Slot) int { return cmp.Compare(o.Last.Slot, slot) })
	return n
}

// listRuns returns the chosen segments of a range as runs. A run also ends at a snapshot, so that a replay lists only the runs that it reads.
func (h *History) listRuns(ctx context.Context, r blob.Range, keep func(name string) bool) (runs []Object, _ error) {
	for first := true; ; first = false {
		r.Limit = max(h.page, outlinePage)
		chosen := 0 // the page may be shorter, because it lacks the objects that are deleted meanwhile
		page, err := h.selectNames(ctx, r, func(name string) bool {
			if !keep(name) {
				return false
			}
			chosen++
			return true
		})
		if err != nil {
			return nil, err
		}
		for _, stored := range page {
			r.After = path.Base(stored.Name)
			o, ok := parseObject(stored.Name)
			if !ok {
				continue
			}
			o.Size = stored.Size
			if n := len(runs) - 1; n >= 0 && runs[n].joins(o) && h.snapshotsBefore(runs[n].Last.Slot) == h.snapshotsBefore(o.Last.Slot) {
				runs[n].extend(o)
				continue
			}
			runs = append(runs, o)
		}
		if chosen < r.Limit {
			return runs, nil
		}
		if first && !h.store.Seeks() {
			if err := h.fitPage(ctx, r); err != nil {
				return nil, err
			}
		}
	}
}

// fitPage chooses the size of a page by the number of names in a range.
func (h *History) fitPage(ctx context.Context, r blob.Range) error {
	names := 0
	_, err := h.selectNames(ctx, r, func(string) bool {
		names++
		return false
	})
	h.page = max(h.page, names/maxScans+1)
	return err
}

// widely returns the result of a way to a moment. If that fails for lack of the objects that an outline has left out,
// it adds these, and tries again.
func widely[T any](ctx context.Context, h *History, to Target, try func() (T, error)) (T, error) {
	result, err := try()
	if err == nil || !h.needsOmitted(to, err) {
		return result, err
	}
	if err := h.widen(ctx); err != nil {
		return result, err
	}
	return try()
}

// needsOmitted reports whether a way to a moment has failed because of a damaged snapshot, or because the outline begins too late.
func (h *History) needsOmitted(to Target, failure error) bool {
	if h.from == 0 {
		return false
	}
	if d, ok := errors.AsType[*Damage](failure); ok {
		return slices.ContainsFunc(h.Snapshots, func(o Object) bool { return h.file(o) == d.File })
	}
	return !to.isNewest() && to.excludes(h.from, h.Snapshots[0].Last.Time)
}

// widen adds the objects that an outline has left out. The newest moment stays the same.
func (h *History) widen(ctx context.Context) error {
	h.Snapshots = slices.Concat(h.omitted, h.Snapshots)
	h.omitted = nil
	earlier, err := h.listRuns(ctx, segmentsFrom(0, h.from), choosingSegments(func(o Object) bool { return o.Last.Slot < h.from }))
	if err != nil {
		return err
	}
	h.from = 0
	h.Segments = append(earlier, h.Segments...)
	slices.SortStableFunc(h.Segments, func(a, b Object) int { return cmp.Compare(a.First.Slot, b.First.Slot) })
	return nil
}
