package archive

import (
	"context"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"diskv/internal/sys/blob"
	"diskv/paxos"
)

// A history gets a segment and a mark every two seconds: 300,000 of each in a week. A listing of them all takes minutes, and
// more memory than a small member has. So a running member lists only the parts that it needs, by the order of their names.

// The directories of a history.
const (
	snapshotsDir = "snapshot"
	segmentsDir  = "log"
	marksDir     = "mark"
	gapsDir      = "gap"
)

const (
	// deletedTogether bounds the listing of the objects that are deleted next.
	deletedTogether = 16 << 10
	// usualReach and maxReach are the slots by which a segment may begin before one of its entries.
	usualReach, maxReach = 2 << 10, maxSegmentBytes / entryOverhead
	// markPage is the number of marks that one step of a search lists.
	markPage = 256
)

// selectNames is [blob.Store.Select] for a directory of the history. keep gets names within the history, and may be nil.
func (h *History) selectNames(ctx context.Context, r blob.Range, keep func(name string) bool) ([]blob.Object, error) {
	root := h.key("")
	r.Dir = root + r.Dir
	r.Keep = func(key string) bool {
		h.listed++
		return keep == nil || keep(strings.TrimPrefix(key, root))
	}
	objects, err := h.store.Select(ctx, r)
	for i := range objects {
		objects[i].Name = strings.TrimPrefix(objects[i].Name, root)
	}
	return objects, failureOf(err)
}

// deleteAll deletes the objects of a range that doomed chooses, the first names first.
func (h *History) deleteAll(ctx context.Context, r blob.Range, doomed func(name string) bool) (deleted int, _ error) {
	r.Limit = deletedTogether
	for {
		objects, err := h.selectNames(ctx, r, doomed)
		if err != nil {
			return deleted, err
		}
		for _, o := range objects {
			if err := h.store.Delete(ctx, h.key(o.Name)); err != nil {
				return deleted, err
			}
			deleted++
			r.After = strings.TrimPrefix(o.Name, r.Dir+"/")
		}
		if len(objects) < r.Limit {
			return deleted, nil
		}
	}
}

// segmentsFrom returns the range of the segments that begin at the slots from first up to, but not including, end. An end of 0 is none.
func segmentsFrom(first, end paxos.Slot) blob.Range {
	r := blob.Range{Dir: segmentsDir, After: fmt.Sprintf("%020d", first)}
	if end != 0 {
		r.Before = fmt.Sprintf("%020d", end)
	}
	return r
}

// choosingSegments turns a choice among segments into one among names.
func choosingSegments(choose func(Object) bool) func(name string) bool {
	return func(name string) bool {
		o, ok := parseObject(name)
		return ok && o.isSegment() && choose(o)
	}
}

// eachSegment visits the segments of a range in any order, without their sizes.
func (h *History) eachSegment(ctx context.Context, r blob.Range, visit func(Object)) error {
	_, err := h.selectNames(ctx, r, choosingSegments(func(o Object) bool {
		visit(o)
		return false
	}))
	return err
}

// openSnapshots lists the snapshots and the gaps of a history.
func openSnapshots(ctx context.Context, store blob.Store, id ID) (*History, error) {
	h := &History{ID: id, store: store}
	for _, dir := range []string{snapshotsDir, gapsDir} {
		objects, err := h.selectNames(ctx, blob.Range{Dir: dir}, nil)
		if err != nil {
			return h, err
		}
		for _, o := range objects {
			h.add(o.Name, o.Size)
		}
	}
	return h, nil
}

// openEnd also lists the segments that reach the newest snapshot or follow it. It sets unlisted if these are far too many.
func openEnd(ctx context.Context, store blob.Store, id ID) (*History, error) {
	h, err := openSnapshots(ctx, store, id)
	if err != nil {
		return h, err
	}
	base, _ := h.newestChain()
	most := 2 * int(stretchOf(base)*maxLogSegments)
	for _, reach := range []paxos.Slot{usualReach, maxReach} {
		from := base.Last.Slot - min(reach, base.Last.Slot)
		err = h.listSegments(ctx, segmentsFrom(from, 0), most, func(o Object) bool { return o.Last.Slot >= base.Last.Slot })
		if err != nil || from == 0 || len(h.Segments) > 0 && h.Segments[0].First.Slot <= base.Last.Slot {
			break
		}
	}
	h.unlisted = len(h.Segments) == most
	return h, err
}

// listSegments replaces the segments of the listing by the first chosen ones of a range.
func (h *History) listSegments(ctx context.Context, r blob.Range, most int, choose func(Object) bool) error {
	r.Limit = most
	objects, err := h.selectNames(ctx, r, choosingSegments(choose))
	h.Segments = nil
	for _, o := range objects {
		h.add(o.Name, o.Size)
	}
	return err
}

// openAt lists the snapshots, and the segments that end with a slot.
func openAt(ctx context.Context, store blob.Store, id ID, last paxos.Slot) (*History, error) {
	h, err := openSnapshots(ctx, store, id)
	if err != nil {
		return h, err
	}
	return h, h.listSegments(ctx, segmentsFrom(last-min(maxReach, last), last+1), 0, func(o Object) bool { return o.Last.Slot == last })
}

// marksBetween returns the range of the marks after one number and before another.
func marksBetween(after, before MarkNumber) blob.Range {
	return blob.Range{Dir: marksDir, After: fmt.Sprintf("%020d", int64(max(after, 0))), Before: fmt.Sprintf("%020d", int64(max(before, 0)))}
}

// eachMark visits the first marks between two numbers in any order, and all of them if the store cannot seek. It reports
// whether it may have left some out.
func (h *History) eachMark(ctx context.Context, after, before MarkNumber, most int, visit func(MarkNumber)) (more bool, _ error) {
	r, seeks := marksBetween(after, before), h.store.Seeks()
	r.Limit = most
	objects, err := h.selectNames(ctx, r, func(name string) bool {
		n, ok := parseMark(name)
		if ok {
			visit(n)
		}
		return ok && seeks
	})
	return len(objects) == most, err
}

// listMarks returns the marks between two numbers, ascending.
func (h *History) listMarks(ctx context.Context, after, before MarkNumber) (all []MarkNumber, _ error) {
	_, err := h.selectNames(ctx, marksBetween(after, before), func(name string) bool {
		if n, ok := parseMark(name); ok {
			all = append(all, n)
		}
		return false
	})
	slices.Sort(all)
	return slices.Compact(all), err
}

// marksBackward yields the marks below a number, the newest first. It lists an hour of them at a time, and ends after an error.
func (h *History) marksBackward(ctx context.Context, end MarkNumber) iter.Seq2[MarkNumber, error] {
	return func(yield func(MarkNumber, error) bool) {
		for {
			newest, err := h.markBefore(ctx, end)
			if err == nil && newest == 0 || !yield(newest, err) || err != nil {
				return
			}
			after := max(newest-MarkNumber(time.Hour.Milliseconds()), 0)
			page, err := h.listMarks(ctx, after, newest)
			if err != nil {
				yield(0, err)
				return
			}
			for _, n := range slices.Backward(page) {
				if !yield(n, nil) {
					return
				}
			}
			end = after + 1
		}
	}
}

// afterAllMarks exceeds the number of every mark.
const afterAllMarks MarkNumber = math.MaxInt64

// afterPastMarks exceeds the numbers of all marks but those that a wrong clock has dated in the future.
func afterPastMarks() MarkNumber { return MarkNumber(time.Now().UnixMilli() + 1) }

// markBefore returns the newest mark below a number, or 0. Stores list only in ascending order. So it looks at the last
// minutes, and otherwise halves the time in which that mark can be.
func (h *History) markBefore(ctx context.Context, end MarkNumber) (newest MarkNumber, _ error) {
	var from MarkNumber
	if h.store.Seeks() {
		from = max(min(end, afterPastMarks())-MarkNumber(markPage*markInterval/2/time.Millisecond), 0)
	}
	for {
		known := newest
		more, err := h.eachMark(ctx, from, end, markPage, func(n MarkNumber) { newest = max(newest, n) })
		if err != nil || !more && (newest > known || from == known) {
			return newest, err
		}
		if !more {
			end = from + 1
		}
		from = 0
		if newest != 0 {
			from = newest + (end-newest-1)/2
		}
	}
}

// histories returns the histories in an archive whose names begin with prefix, without a listing of their objects.
func histories(ctx context.Context, store blob.Store, prefix string) (ids []ID, _ error) {
	folders, err := store.Folders(ctx, prefix)
	for _, name := range folders {
		if id, ok := parseID(name); ok {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// LocationOf returns the place of any history of a group in an archive, or "". Probes alone are no history.
func LocationOf(ctx context.Context, store blob.Store, group paxos.GroupID) (string, error) {
	ids, err := histories(ctx, store, "")
	for _, id := range ids {
		if id.Group != group {
			continue
		}
		for _, dir := range []string{snapshotsDir, headsDir, gapsDir, segmentsDir, marksDir} {
			names, err := store.First(ctx, id.key(dir), 1)
			if err != nil {
				return "", err
			}
			if len(names) > 0 {
				return store.Sub(id.String()).String(), nil
			}
		}
	}
	return "", err
}
