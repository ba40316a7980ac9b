package wal

import (
	"fmt"
	"sync"
	"sync/atomic"

	"diskv/internal/sys/iolock"
)

// Log is an open log. Its methods are safe for concurrent use. The records of one Append
// stay together and in order.
//
// Invariants:
//  1. durable <= written <= last: synced, written to the tail, queued.
//  2. All earlier segments are synced before the first byte is written to the tail.
//  3. The header of the tail is durable before the next segment is prepared and
//     before an earlier segment is dropped.
//  4. Once failed is set, nothing is written and nothing is reported durable.
type Log struct {
	dir         string
	id          uint64
	o           Options
	firstOpened uint64 // the oldest segment when the log was opened

	mu        sync.Mutex
	queue     []Record // appended, but not yet taken by the writer
	groups    []int    // ends of the Appends in queue
	last      uint64   // index of the last record appended
	durable   uint64
	segments  []segment  // segments with durable frames, oldest first; the last is the tail
	positions []position // of the durable Data records in the tail
	bytes     int64      // of segments
	rollAt    uint64     // if roll is set: the last record before the new segment
	roll      bool
	current   *tail   // the tail, for other goroutines than the writer
	next      *tail   // the prepared segment, or nil
	wantNext  bool    // asks the keeper for the next segment
	retired   []*tail // segments to close
	dropTag   uint64  // all tags up to it may be dropped
	drop      bool    // dropTag is set
	closing   bool
	failed    error

	wake    chan struct{} // tells the writer that a field above changed
	keep    chan struct{} // tells the keeper the same
	written chan struct{} // closed when the writer ends
	kept    chan struct{} // closed when the keeper ends
	closed  sync.Once

	// Only the writer uses these fields.
	tail       *tail
	tailStats  segment // the tail including frames that are written but not yet synced
	state      []byte  // the newest written state
	stateIndex uint64
	unmarked   bool       // records are durable after the last sync mark
	fresh      []position // positions in the current batch

	// recent counts the bytes written since the log was last idle. The log preallocates the
	// same number of bytes, so a member that writes little takes little space.
	recent atomic.Int64

	files    iolock.Mutex // held while MANIFEST is replaced and while segments are created or removed
	manifest manifest     // as on the disk; guarded by files
	released bool         // the log no longer owns its files; guarded by files

	reads sync.Mutex // held while Read uses cache
	cache indexed    // the old segment that Read used last
}

// newLog returns a Log without its goroutines. start starts them.
func newLog(dir string, m manifest, o Options, segments []segment, t *tail, state []byte, stateIndex uint64) *Log {
	tail := segments[len(segments)-1]
	l := &Log{
		dir: dir, id: m.logID, o: o, firstOpened: m.first, current: t,
		last: tail.last, durable: tail.last, segments: segments,
		wake: make(chan struct{}, 1), keep: make(chan struct{}, 1),
		written: make(chan struct{}), kept: make(chan struct{}),
		tail: t, tailStats: tail, state: state, stateIndex: stateIndex,
		manifest: m,
	}
	for _, s := range segments {
		l.bytes += s.size
	}
	return l
}

func (l *Log) start() {
	l.wantNext = l.next == nil
	go l.write()
	go l.housekeep()
	nudge(l.keep)
}

// nudge wakes the receiver of c, and does nothing if a wake-up is pending.
func nudge(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Append queues records, sets their indices and returns the last index. It performs no I/O
// and never blocks on it. The log owns the payloads until OnDurable reports them, so the
// caller must not change them before. The caller keeps the slice recs itself.
//
// The log writes the records of one Append together and in order. A crash before they are
// durable may leave only the first few of them. After a failure or Close, Append discards
// the records.
//
// Append panics if a type is not TypeState or TypeData, or if a state has a tag.
func (l *Log) Append(recs []Record) (last uint64) {
	size := 0
	for i := range recs {
		r := &recs[i]
		if r.Type != TypeData && (r.Type != TypeState || r.Tag != 0) {
			panic(fmt.Sprintf("wal: append of a record of type %d with tag %d", r.Type, r.Tag))
		}
		size += entrySize(r.size())
	}
	l.mu.Lock()
	for i := range recs {
		recs[i].Index = l.last + uint64(i) + 1
	}
	l.last += uint64(len(recs))
	last = l.last
	if len(recs) == 0 || l.failed != nil || l.closing {
		l.mu.Unlock()
		return last
	}
	if size > MaxBatch {
		l.failed = fmt.Errorf("%w: a batch of %d bytes, at most %d", ErrTooLarge, size, MaxBatch)
	} else {
		l.queue = append(l.queue, recs...)
		l.groups = append(l.groups, len(l.queue))
	}
	l.mu.Unlock()
	nudge(l.wake)
	return last
}

// Roll asks for a new segment after the records appended so far. It returns at once. The
// new segment begins when these records are written and a prepared segment is available,
// perhaps a few records later. A tail without records stays the tail.
func (l *Log) Roll() {
	l.mu.Lock()
	l.roll, l.rollAt = true, l.last
	l.mu.Unlock()
	nudge(l.wake)
}

// ID returns the random number that Create was given.
func (l *Log) ID() uint64 { return l.id }

// FirstIndex returns the index of the oldest record, or of the next one if the log is empty.
func (l *Log) FirstIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segments[0].prior + 1
}

// LastIndex returns the index of the last appended record, which need not be durable.
func (l *Log) LastIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

// Segments returns the number of segments with durable frames.
func (l *Log) Segments() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.segments)
}

// Durable returns the index up to which every record is durable.
func (l *Log) Durable() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.durable
}

// Bytes returns the size of all segment files.
func (l *Log) Bytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

// Err returns the error that has ended the log, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed
}

// ClearSuspect marks the log as trusted again, after an operator has accepted the loss.
func (l *Log) ClearSuspect() error {
	l.files.Lock()
	defer l.files.Unlock()
	if !l.manifest.suspect {
		return nil
	}
	return l.changeManifest(func(m *manifest) { m.suspect = false })
}

// fail ends the log. Only the first error counts, and the writer passes it to OnFail.
func (l *Log) fail(err error) {
	l.mu.Lock()
	if l.failed == nil {
		l.failed = fmt.Errorf("log %s failed, nothing more is written to it: %w", l.dir, err)
	}
	l.mu.Unlock()
	nudge(l.wake)
}

// Close writes and syncs the queue, records a clean close in MANIFEST and releases the
// files. OnDurable is called meanwhile. Close returns the error that ended the log, if any.
// A second Close returns ErrClosed.
func (l *Log) Close() error {
	err := ErrClosed
	l.closed.Do(func() { err = l.close() })
	return err
}

func (l *Log) close() error {
	l.mu.Lock()
	l.closing = true
	l.mu.Unlock()
	nudge(l.wake)
	<-l.written
	close(l.keep)
	<-l.kept

	l.files.Lock()
	defer l.files.Unlock()
	l.released = true
	l.mu.Lock()
	open := append(l.retired, l.tail)
	if l.next != nil {
		open = append(open, l.next)
	}
	err := l.failed
	l.mu.Unlock()
	if err != nil {
		for _, t := range open {
			t.abandon()
		}
		return err
	}
	for _, t := range open {
		if err := t.close(); err != nil {
			return l.unclean(err)
		}
	}
	m := l.manifest
	m.durable = l.durable
	m.cleanSegment = l.tail.number
	m.cleanSize = l.tail.size
	if m == l.manifest {
		return nil
	}
	if err := m.replace(l.o.FS, l.dir); err != nil {
		return l.unclean(err)
	}
	return nil
}

// unclean wraps an error that kept Close from recording a clean close. All records are
// durable.
func (l *Log) unclean(err error) error {
	return fmt.Errorf("close log %s: everything is durable, but the next start will check its end: %w", l.dir, err)
}
