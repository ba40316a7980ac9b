package archive

import (
	"context"
	"fmt"
	"io/fs"
	"iter"
	"math"
	"path"
	"sort"

	"diskv/internal/sys/blob"
	"diskv/paxos"
)

// run is a stretch of segments that are neighbours by name. An outline has one [Object] for it, which reads like a single long
// segment. So a run has no gap, one key, and dates that neither go back nor jump.
type run struct {
	first, last Object
	segments    int
}

// maxRun bounds the segments of a run, and so the memory for listing it.
const maxRun = 16 << 10

// segments returns the number of segments for which an object stands.
func (o Object) segments() int {
	if o.run == nil {
		return 1
	}
	return o.run.segments
}

// lastSegment returns the last one of these.
func (o Object) lastSegment() Object {
	if o.run == nil {
		return o
	}
	return o.run.last
}

// joins reports whether the next segment of a listing can extend an object.
func (o Object) joins(next Object) bool {
	last := o.lastSegment()
	return o.segments() < maxRun && next.keyID == last.keyID &&
		next.First.Slot <= last.Last.Slot+1 && next.Last.Slot >= last.Last.Slot &&
		last.First.dated() && !next.First.Time.Before(last.First.Time) && !next.Last.Time.Before(last.Last.Time) &&
		next.Last.Time.Sub(last.First.Time) <= minJump
}

// extend adds a segment that joins.
func (o *Object) extend(next Object) {
	if o.run == nil {
		o.run = &run{first: *o, segments: 1}
	}
	o.run.last = next
	o.run.segments++
	o.Last = next.Last
	o.digest = next.digest
	o.Size += next.Size
}

// segmentsOf lists the segments for which an object stands. The error matches fs.ErrNotExist if some have been deleted since the outline.
func (h *History) segmentsOf(ctx context.Context, o Object) ([]Object, error) {
	if o.run == nil {
		return []Object{o}, nil
	}
	first, last := o.run.first, o.run.last
	between, err := h.namesBetween(ctx, first.name(), last.name())
	if err != nil {
		return nil, err
	}
	var inner History
	for _, stored := range between {
		inner.add(stored.Name, stored.Size)
	}
	all, end := []Object{first}, first.Last.Slot
	for _, s := range append(inner.Segments, last) {
		if s.First.Slot > end+1 {
			return nil, fmt.Errorf("%s: the segments of slots %d to %d were deleted meanwhile: %w", h.Location(), end+1, s.First.Slot-1, fs.ErrNotExist)
		}
		all = append(all, s)
		end = max(end, s.Last.Slot)
	}
	return all, nil
}

// readAhead is the page of names that follows one name.
type readAhead struct {
	after string
	names []blob.Object
}

// between returns the names between two others, if the page has them all.
func (a *readAhead) between(after, before string) (_ []blob.Object, whole bool) {
	end := sort.Search(len(a.names), func(i int) bool { return a.names[i].Name >= before })
	start := sort.Search(end, func(i int) bool { return a.names[i].Name > after })
	return a.names[start:end], a.after <= after && end < len(a.names)
}

// namesBetween lists the segments between two names. A store that cannot seek lists a whole page, which also serves the next runs.
func (h *History) namesBetween(ctx context.Context, after, before string) ([]blob.Object, error) {
	if names, whole := h.ahead.between(after, before); whole {
		return names, nil
	}
	r := blob.Range{Dir: segmentsDir, After: path.Base(after)}
	if h.store.Seeks() {
		r.Before = path.Base(before)
		return h.selectNames(ctx, r, nil)
	}
	r.Limit = max(h.page, outlinePage) // far more than a run has
	h.ahead = readAhead{}
	page, err := h.selectNames(ctx, r, nil)
	if err != nil {
		return nil, err
	}
	h.ahead = readAhead{after, page}
	names, _ := h.ahead.between(after, before)
	return names, nil
}

func anySegment(Object) bool { return true }

// unfold yields the chosen segments among those for which some objects stand. It ends after an error.
func (h *History) unfold(ctx context.Context, objects []Object, choose func(Object) bool) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		for _, o := range objects {
			segments, err := h.segmentsOf(ctx, o)
			if err != nil {
				yield(Object{}, err)
				return
			}
			for _, s := range segments {
				if choose(s) && !yield(s, nil) {
					return
				}
			}
		}
	}
}

// endless is a target that excludes nothing.
var endless = Target{Slot: math.MaxInt64}

// toward returns a choice for one pass over the segments of a chain. It takes those that add slots after end, up to a target.
func toward(end paxos.Slot, to Target) func(Object) bool {
	reached := false
	return func(s Object) bool {
		if reached || s.Last.Slot <= end {
			return false
		}
		reached = to.precedes(end+1, s)
		end = s.Last.Slot
		return !reached
	}
}
