package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"runtime/debug"
	"slices"
	"sync"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/snapshot"
)

// Damage reports an object with wrong content.
type Damage struct {
	File   string
	Offset int64
	Reason string
}

// Remedy is the next step after a [Damage].
const Remedy = "restore a moment that does not need this object, and make a new backup"

const misnamed = "the content does not match the name"

func (d *Damage) Error() string {
	return fmt.Sprintf("%s is damaged: %s; %s", d.File, d.Reason, Remedy)
}

func asDamage(err error) error {
	if c, ok := errors.AsType[*snapshot.CorruptionError](err); ok {
		return &Damage{c.File, c.Offset, c.Reason}
	}
	if d, ok := errors.AsType[*Damage](err); ok {
		return d // it names its file
	}
	return err
}

// storeFailure is the error of a request to the store, for an object that may be sound. Another try may succeed.
type storeFailure struct{ error }

func (f storeFailure) Unwrap() error { return f.error }

// failureOf marks an error of the store. A missing object is no failure.
func failureOf(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return storeFailure{err}
}

// Progress receives the number of bytes read so far and in total. It may be nil.
type Progress func(done, total int64)

// meter counts the bytes of concurrent downloads, and reports them one call at a time.
type meter struct {
	mu          sync.Mutex
	done, total int64
	progress    Progress
}

func (m *meter) add(n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done += int64(n)
	if m.progress != nil {
		m.progress(min(m.done, m.total), m.total)
	}
}

// metered is the body of a download.
type metered struct {
	io.ReadCloser
	meter *meter
}

func (m metered) Read(b []byte) (int, error) {
	n, err := m.ReadCloser.Read(b)
	m.meter.add(n)
	if errors.Is(err, io.ErrUnexpectedEOF) { // a lost connection must not look like a truncated object
		err = errors.New("the download was interrupted: try again")
	}
	return n, failureOf(err)
}

func (h *History) file(o Object) string { return h.Location() + "/" + o.name() }

// open opens an object, and compares its header with its name.
func (h *History) open(ctx context.Context, o Object, m *meter) (*snapshot.Reader, error) {
	body, err := h.store.Get(ctx, h.key(o.name()))
	if err != nil {
		return nil, failureOf(err)
	}
	content, size := io.Reader(metered{body, m}), o.Size
	if o.keyID != 0 {
		content, size, err = h.decrypt(o, content)
		if err != nil {
			_ = body.Close()
			return nil, err
		}
	}
	r, err := snapshot.OpenStream(h.file(o), filtered{content, body}, size)
	if err != nil {
		return nil, asDamage(err)
	}
	head := r.Header()
	if head.Cluster != uint64(h.Cluster) || head.Group != uint64(h.Group) ||
		!o.isSegment() && snapshotObject(datadir.ReplicaHeader(head)).name() != o.plainName() {
		_ = r.Close()
		return nil, &Damage{File: h.file(o), Reason: misnamed}
	}
	return r, nil
}

// Check verifies the checksums of one object, in bounded memory. It needs no private key.
func (h *History) Check(ctx context.Context, o Object, progress Progress) error {
	m := &meter{total: o.Size, progress: progress}
	for part, err := range h.unfold(ctx, []Object{o}, anySegment) {
		if err == nil {
			err = h.check(ctx, part, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *History) check(ctx context.Context, o Object, m *meter) error {
	if o.keyID != 0 {
		_, err := h.checkEnvelope(ctx, o, m)
		return err
	}
	r, err := h.open(ctx, o, m)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	for err == nil {
		_, err = r.Next()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return asDamage(err)
}

// download is a segment on its way from the store.
type download struct {
	Object
	segment
	err  error
	done chan struct{}
}

// downloads returns the number of concurrent downloads under a memory limit. They hide the latency of the store, and
// may take a quarter of the memory.
func downloads(memoryLimit int64) int {
	const most = 8
	return int(min(max(memoryLimit/4/maxSegmentBytes, 1), most))
}

// fetch yields the chosen segments of some objects in order, after their verification.
func (h *History) fetch(ctx context.Context, objects []Object, choose func(Object) bool, m *meter) iter.Seq[*download] {
	return func(yield func(*download) bool) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		prefetched := downloads(debug.SetMemoryLimit(-1)) // -1 only reads it
		var queue []*download
		deliver := func(keep int) bool {
			for len(queue) > keep {
				d := queue[0]
				queue = slices.Delete(queue, 0, 1)
				<-d.done
				if !yield(d) {
					return false
				}
			}
			return true
		}
		for o, err := range h.unfold(ctx, objects, choose) {
			if more := deliver(prefetched - 1); !more {
				return
			}
			d := &download{Object: o, err: err, done: make(chan struct{})}
			queue = append(queue, d)
			running.Go(func() {
				defer close(d.done)
				if d.err == nil {
					d.segment, d.err = h.segment(ctx, d.Object, m)
				}
			})
		}
		deliver(0)
	}
}

func (h *History) segment(ctx context.Context, o Object, m *meter) (segment, error) {
	r, err := h.open(ctx, o, m)
	if err != nil {
		return segment{}, err
	}
	defer func() { _ = r.Close() }()
	return readSegment(r, o)
}

// Entries visits each slot in some of the history's segments once, in order. It passes over gaps.
func (h *History) Entries(ctx context.Context, segments []Object, progress Progress, visit func(Entry) error) error {
	return h.entries(ctx, segments, anySegment, progress, visit)
}

// EntriesOf is Entries for the segments that choose takes. In an outline it must also take each stretch that contains one of these.
func (h *History) EntriesOf(ctx context.Context, choose func(Object) bool, progress Progress, visit func(Entry) error) error {
	segments := slices.DeleteFunc(slices.Clone(h.Segments), func(o Object) bool { return !choose(o) })
	return h.entries(ctx, segments, choose, progress, visit)
}

func (h *History) entries(ctx context.Context, segments []Object, choose func(Object) bool, progress Progress, visit func(Entry) error) error {
	var last paxos.Slot
	for d := range h.fetch(ctx, segments, choose, &meter{total: sizeOf(segments), progress: progress}) {
		if d.err != nil {
			return d.err
		}
		for _, e := range d.entries {
			if e.Slot > last {
				if err := visit(e); err != nil {
					return err
				}
				last = e.Slot
			}
		}
	}
	return nil
}
