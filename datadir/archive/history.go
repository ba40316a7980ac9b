package archive

import (
	"context"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"
	"time"

	"diskv/internal/sys/blob"
	"diskv/internal/sys/envelope"
	"diskv/paxos"
	"diskv/replica"
)

// History is a listing of the objects of one group.
type History struct {
	ID
	Snapshots []Object     // by slot
	Segments  []Object     // by first slot
	Marks     []MarkNumber // of shardmasters; ascending

	store   blob.Store         // the whole archive
	heads   []replica.Position // of version 2; the newest first
	gaps    []gap              // that leaders have recorded
	missing string             // describes slots that the head counts after the last object
	holes   []MarkNumber       // incomplete marks between those that a verification has kept
	keys    envelope.PrivateKeys
	scratch string // see SetScratch

	outlined bool       // see [Outlines]
	from     paxos.Slot // an outline lacks the objects that end before this slot
	omitted  []Object   // the snapshots among those
	page     int        // see maxScans; 0: outlinePage
	ahead    readAhead

	unlisted bool // a partial listing lacks the newest segments
	listed   int  // names that partial listings have read
}

// SetScratch names the directory in which a replay keeps the values of a state with values-on-disk. The default is
// that for temporary files.
func (h *History) SetScratch(dir string) { h.scratch = dir }

// readLike gives a new listing the private keys and the scratch directory of another.
func (h *History) readLike(other *History) {
	h.keys = other.keys
	h.scratch = other.scratch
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
		dir, name, _ := strings.Cut(stored.Name, "/")
		id, ok := parseID(dir)
		if !ok {
			continue
		}
		if len(all) > 0 && all[len(all)-1].ID == id {
			all[len(all)-1].add(name, stored.Size)
		} else if h := (&History{ID: id, store: store}); h.add(name, stored.Size) {
			all = append(all, h)
		}
	}
	return all, nil
}

// add adds an object to the listing, and reports whether its name is known.
func (h *History) add(name string, size int64) bool {
	o, isObject := parseObject(name)
	o.Size = size
	if isObject && o.isSegment() {
		h.Segments = append(h.Segments, o)
	} else if isObject {
		h.Snapshots = append(h.Snapshots, o)
	} else if n, ok := parseMark(name); ok {
		h.Marks = append(h.Marks, n)
	} else if p, ok := parseHead(name); ok {
		h.heads = append(h.heads, p)
	} else if g, ok := parseGap(name); ok {
		h.gaps = append(h.gaps, g)
	} else {
		return false
	}
	return true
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
	return findWith(ctx, location, List)
}

// openLocation returns the archive of a location, and the prefix of the histories that it names.
func openLocation(location string) (_ blob.Store, prefix string, _ error) {
	root := location
	if IsHistory(location) {
		root, prefix = path.Split(strings.TrimRight(location, "/"))
		if root == "" {
			root = "."
		}
	}
	store, err := blob.Open(root)
	return store, prefix, err
}

func noBackup(location string) error {
	return fmt.Errorf("%s holds no backup: name the location of diskvd --archive or diskvctl backup --to", location)
}

// findWith is FindAll with a function like [List].
func findWith(ctx context.Context, location string, list func(context.Context, blob.Store, string) ([]*History, error)) ([]*History, error) {
	store, prefix, err := openLocation(location)
	if err != nil {
		return nil, err
	}
	all, err := list(ctx, store, prefix)
	if err == nil && len(all) == 0 {
		err = noBackup(location)
	}
	for _, h := range all {
		if err := h.checkEnd(ctx); err != nil {
			return nil, err
		}
	}
	return all, err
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

// newestChain returns the newest snapshot, or zero, and the segments that continue it.
func (h *History) newestChain() (base Object, log []Object) {
	if n := len(h.Snapshots); n > 0 {
		base = h.Snapshots[n-1]
	}
	return base, slices.Collect(h.chain(base.Last.Slot))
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
			span.From = Point{1, firstDate(h.Segments)}
		}
		for s := range h.chain(base.Last.Slot) {
			span.To = s.Last
		}
		spans = append(spans, span)
	}
	return spans
}

// firstDate returns the date of the first batch in some segments. There is at least one segment.
func firstDate(segments []Object) time.Time {
	i := slices.IndexFunc(segments, func(s Object) bool { return s.First.dated() })
	return segments[max(i, 0)].First.Time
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
	Encrypted int          `json:"encrypted,omitempty"` // snapshots and segments

	holes []MarkNumber // incomplete marks between Marks
}

// Summary describes the history.
func (h *History) Summary() Summary {
	s := Summary{
		Location: h.Location(), Snapshots: len(h.Snapshots), Bytes: h.Bytes(),
		Spans: h.Spans(), Newest: h.Newest(), Marks: h.Marks, Missing: h.missing, holes: h.holes,
	}
	for _, o := range slices.Concat(h.Snapshots, h.Segments) {
		if o.isSegment() {
			s.Segments += o.segments()
		}
		if o.keyID != 0 {
			s.Encrypted += o.segments()
		}
	}
	return s
}

// String returns a heading, and a line for each span and each gap.
func (s Summary) String() string {
	text := fmt.Sprintf("%s: snapshots %d, segments %d, %.1f MiB\n", s.Location, s.Snapshots, s.Segments, float64(s.Bytes)/(1<<20))
	var end Point
	for _, span := range s.Spans {
		if end.Slot != 0 && s.Segments > 0 {
			text += fmt.Sprintf("  GAP         %v\n", span.From.Time.Sub(end.Time))
		}
		end = span.To
		if span.From == end {
			text += fmt.Sprintf("  restorable  %v\n", end)
		} else {
			text += fmt.Sprintf("  restorable  %v to %v\n", span.From, end)
		}
	}
	if s.Newest.Slot > end.Slot {
		text += fmt.Sprintf("  GAP         the entries up to %v have no snapshot yet\n", s.Newest)
	}
	if s.Missing != "" {
		text += "  GAP         " + s.Missing + ": if this is a copy, copy it again\n"
	}
	if s.Encrypted > 0 {
		text += fmt.Sprintf("  encrypted   %d of %d objects\n", s.Encrypted, s.Snapshots+s.Segments)
	}
	if n := len(s.Marks); n > 0 {
		text += fmt.Sprintf("  marks       %d, from %v to %v\n", n, s.Marks[0], s.Marks[n-1])
	}
	if n := len(s.holes); n > 0 {
		text += fmt.Sprintf("  GAP         incomplete marks: %d, from %v to %v\n", n, s.holes[0], s.holes[n-1])
	}
	return text
}
