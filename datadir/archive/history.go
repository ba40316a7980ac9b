package archive

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"diskv/internal/blob"
	"diskv/paxos"
)

// History is a listing of the objects of one group.
type History struct {
	ID
	Snapshots []Object     // by slot
	Segments  []Object     // by first slot
	Marks     []MarkNumber // of shardmasters; ascending

	store   blob.Store // the whole archive
	missing string     // describes slots that HEAD counts after the last object
}

// Location returns the place of the history, in the form that [Find] takes.
func (h *History) Location() string { return h.store.Sub(h.String()).String() }

// key returns the name of an object in the store.
func (id ID) key(name string) string { return id.String() + "/" + name }

// List returns the histories whose names begin with prefix. It ignores unknown objects.
func List(ctx context.Context, store blob.Store, prefix string) ([]*History, error) {
	objects, err := store.List(ctx, prefix)
	if err != nil {
		return nil, err
	}
	var all []*History
	for _, stored := range objects {
		id, o, ok := parseKey(stored.Name)
		var mark MarkNumber
		if !ok {
			id, mark, ok = parseMarkKey(stored.Name)
		}
		if !ok {
			continue
		}
		if len(all) == 0 || all[len(all)-1].ID != id {
			all = append(all, &History{ID: id, store: store})
		}
		h := all[len(all)-1]
		switch o.Size = stored.Size; {
		case mark != 0:
			h.Marks = append(h.Marks, mark)
		case o.isSegment():
			h.Segments = append(h.Segments, o)
		default:
			h.Snapshots = append(h.Snapshots, o)
		}
	}
	return all, nil
}

func parseKey(key string) (ID, Object, bool) {
	dir, name, _ := strings.Cut(key, "/")
	id, isHistory := parseID(dir)
	o, isObject := parseObject(name)
	return id, o, isHistory && isObject
}

// Open lists one history, which may be empty.
func Open(ctx context.Context, store blob.Store, id ID) (*History, error) {
	all, err := List(ctx, store, id.key(""))
	if len(all) == 0 {
		return &History{ID: id, store: store}, err
	}
	return all[0], nil
}

// IsHistory reports whether the last element of a location is the name of a history.
func IsHistory(location string) bool {
	_, ok := parseID(path.Base(location))
	return ok
}

// FindAll returns the histories at a location: an archive, or one history in it. There is at least one.
func FindAll(ctx context.Context, location string) ([]*History, error) {
	root, prefix := location, ""
	if IsHistory(location) {
		if root, prefix = path.Split(strings.TrimRight(location, "/")); root == "" {
			root = "."
		}
	}
	store, err := blob.Open(root)
	if err != nil {
		return nil, err
	}
	all, err := List(ctx, store, prefix)
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("%s holds no backup: name the location of diskvd --archive or diskvctl backup --to", location)
	}
	for _, h := range all {
		if err := h.checkEnd(ctx); err != nil {
			return nil, err
		}
	}
	return all, err
}

// checkEnd compares the listing with HEAD. Nothing else reveals the loss of the last objects.
func (h *History) checkEnd(ctx context.Context) error {
	head, err := readHead(ctx, h.store, h.ID)
	if err != nil || head.Slot <= h.Newest().Slot {
		return err
	}
	now, err := Open(ctx, h.store, h.ID) // a leader may have written since the listing
	if last := now.Newest().Slot; err == nil && last < head.Slot {
		h.missing = fmt.Sprintf("slots %d to %d are missing at the end: if this is a copy, copy it again", last+1, head.Slot)
	}
	return err
}

// Find returns the only history at a location.
func Find(ctx context.Context, location string) (*History, error) {
	all, err := FindAll(ctx, location)
	if err != nil {
		return nil, err
	}
	return Only(location, all)
}

// Only returns the only one of the histories at a location.
func Only(location string, all []*History) (*History, error) {
	if len(all) == 1 {
		return all[0], nil
	}
	var choices []string
	for _, h := range all {
		choices = append(choices, fmt.Sprintf("%s (until %s)", h.Location(), h.Newest().Time.Format(shownTime)))
	}
	return nil, fmt.Errorf("%s holds %d histories: name one of %s", location, len(all), strings.Join(choices, ", "))
}

// Span is a range in which every slot can be restored.
type Span struct {
	From Point `json:"from"`
	To   Point `json:"to"`
}

// bases returns the states from which a replay can start, by slot. If the log begins at
// slot 1, the first one is the empty state of slot 0.
func (h *History) bases() []Object {
	if len(h.Segments) > 0 && h.Segments[0].First.Slot == 1 {
		return append([]Object{{}}, h.Snapshots...)
	}
	return h.Snapshots
}

// chain yields segments that continue a slot without a gap. Each one adds slots.
func (h *History) chain(after paxos.Slot) iter.Seq[Object] {
	return func(yield func(Object) bool) {
		end := after
		for _, s := range h.Segments {
			if s.First.Slot > end+1 || s.Last.Slot > end && !yield(s) {
				return
			}
			end = max(end, s.Last.Slot)
		}
	}
}

// Spans returns the restorable ranges, oldest first. Entries are missing between them.
func (h *History) Spans() []Span {
	spans := []Span{}
	for _, base := range h.bases() {
		if len(spans) > 0 && base.Last.Slot <= spans[len(spans)-1].To.Slot {
			continue
		}
		span := Span{base.Last, base.Last}
		if base.Last.Slot == 0 {
			span.From = h.Segments[0].First
		}
		for s := range h.chain(base.Last.Slot) {
			span.To = s.Last
		}
		spans = append(spans, span)
	}
	return spans
}

// End returns the newest restorable point, or zero.
func (h *History) End() Point {
	if spans := h.Spans(); len(spans) > 0 {
		return spans[len(spans)-1].To
	}
	return Point{}
}

// Newest returns the newest archived point. It lies after End while a gap awaits its snapshot.
func (h *History) Newest() (newest Point) {
	for _, o := range slices.Concat(h.Snapshots, h.Segments) {
		if o.Last.Slot > newest.Slot {
			newest = o.Last
		}
	}
	return newest
}

// Bytes returns the size of all objects.
func (h *History) Bytes() int64 { return sizeOf(h.Snapshots) + sizeOf(h.Segments) }

func sizeOf(objects []Object) (size int64) {
	for _, o := range objects {
		size += o.Size
	}
	return size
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
		old := slices.DeleteFunc(slices.Concat(h.Segments, h.Snapshots), func(o Object) bool {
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
		return len(old), nil
	}
	return 0, nil
}

// Summary describes a history for an operator.
type Summary struct {
	Location  string       `json:"location"`
	Snapshots int          `json:"snapshots"`
	Segments  int          `json:"segments"`
	Bytes     int64        `json:"bytes"`
	Spans     []Span       `json:"spans"`
	Newest    Point        `json:"newest"`
	Marks     []MarkNumber `json:"marks,omitempty"`
	Missing   string       `json:"missing,omitempty"`
}

// Summary describes the history.
func (h *History) Summary() Summary {
	return Summary{h.Location(), len(h.Snapshots), len(h.Segments), h.Bytes(), h.Spans(), h.Newest(), h.Marks, h.missing}
}

// String returns a heading, and a line for each span and each gap.
func (s Summary) String() string {
	text := fmt.Sprintf("%s: snapshots %d, segments %d, %.1f MiB\n", s.Location, s.Snapshots, s.Segments, float64(s.Bytes)/(1<<20))
	var end Point
	for _, span := range s.Spans {
		if end.Slot != 0 && s.Segments > 0 {
			text += fmt.Sprintf("  GAP         %v\n", span.From.Time.Sub(end.Time))
		}
		if end = span.To; span.From == end {
			text += fmt.Sprintf("  restorable  %v\n", end)
		} else {
			text += fmt.Sprintf("  restorable  %v to %v\n", span.From, end)
		}
	}
	if s.Newest.Slot > end.Slot {
		text += fmt.Sprintf("  GAP         the entries up to %v have no snapshot yet\n", s.Newest)
	}
	if s.Missing != "" {
		text += "  GAP         " + s.Missing + "\n"
	}
	if n := len(s.Marks); n > 0 {
		text += fmt.Sprintf("  marks       %d, from %v to %v\n", n, s.Marks[0], s.Marks[n-1])
	}
	return text
}
