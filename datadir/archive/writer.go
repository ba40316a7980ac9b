package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"diskv/internal/blob"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard/mark"
)

const (
	flushInterval = 2 * time.Second
	// maxSegmentBytes of entries start a flush before its time. Only the last entry of a segment may pass it.
	maxSegmentBytes = 8 << 20
	// stopTimeout limits the last flush of a member.
	stopTimeout = 5 * time.Second
)

// Options configure a [Writer].
type Options struct {
	Store blob.Store
	// Retention is the age up to which moments stay restorable. 0 keeps everything.
	Retention time.Duration
	// BacklogBytes limits the entries that wait for the store. More of them cause a gap.
	BacklogBytes int64
	// Capture returns the present state of the group.
	Capture func(context.Context) (*replica.SnapshotTask, error)
	Logger  *slog.Logger
}

// role decides the duties of a Writer.
type role uint8

const (
	// leaderless members write their entries, because the group may never have a leader again.
	leaderless role = iota
	// following members keep their entries until HEAD passes them.
	following
	// leading members write entries and snapshots, and delete old objects.
	leading
)

// Writer archives the history of a group. Every member has one. The member never waits for
// the store, and keeps nothing on its disk for it.
type Writer struct {
	o                 Options
	flushNow, tendNow chan struct{}
	cancel            context.CancelFunc
	running           sync.WaitGroup
	cluster           func(context.Context) mark.Cluster // only on a shardmaster
	marker            marker

	mu        sync.Mutex // never held during a call of the store
	id        ID         // zero until the group has formed
	members   int
	role      role
	backlog   backlog
	unflushed int64 // bytes added since the last early flush
	foreign   bool  // HEAD belongs to another group with this id
	upkeep    upkeep
	gaps      uint64
	failures  uint64
	flushErr  error
	tendErr   error
	markErr   error
	// unmarkedAt is the time since which the marks may lack writes, or zero. Only the marker changes it.
	unmarkedAt time.Time
}

// NewWriter returns a writer that collects entries until Start.
func NewWriter(o Options) *Writer {
	return &Writer{o: o, backlog: backlog{limit: o.BacklogBytes}, flushNow: make(chan struct{}, 1), tendNow: make(chan struct{}, 1)}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (w *Writer) segmentBytes() int64 { return min(maxSegmentBytes, w.o.BacklogBytes/4) }

// Add takes an entry that the member has applied.
func (w *Writer) Add(chosen paxos.Entry, after replica.Position) {
	w.mu.Lock()
	defer w.mu.Unlock()
	e := Entry{chosen, after}
	w.backlog.add(e)
	if w.unflushed += e.cost(); w.unflushed >= w.segmentBytes() {
		w.unflushed = 0
		signal(w.flushNow)
	}
}

// Follow adopts the role and the position of the member after a round of its event loop.
func (w *Writer) Follow(r *replica.Replica) {
	member := r.Identity()
	if !member.HasLog() {
		return
	}
	now := leaderless
	if _, known, leads := r.Leader(); leads {
		now = leading
	} else if known {
		now = following
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.id, w.members = IDOf(member), member.Size
	if p, ok := r.Position(); ok {
		w.backlog.reach(p)
	}
	if now != w.role {
		w.role, w.upkeep, w.tendErr = now, upkeep{}, nil
		signal(w.flushNow)
	}
}

// Start begins to write.
func (w *Writer) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	w.running.Go(func() { w.repeat(ctx, w.flushNow, time.Tick(flushInterval), w.flush, &w.flushErr) })
	w.running.Go(func() { w.repeat(ctx, w.tendNow, nil, w.tend, &w.tendErr) })
	if w.cluster != nil {
		w.running.Go(func() { w.repeat(ctx, nil, time.Tick(markInterval), w.mark, &w.markErr) })
	}
}

// repeat runs a job at each signal or tick, and keeps its last result.
func (w *Writer) repeat(ctx context.Context, now <-chan struct{}, tick <-chan time.Time, job func(context.Context) error, result *error) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-now:
		case <-tick:
		}
		err := job(ctx)
		if ctx.Err() != nil {
			return
		}
		w.mu.Lock()
		before := *result
		if *result = err; err != nil {
			w.failures++
		}
		w.mu.Unlock()
		if err != nil && before == nil {
			w.o.Logger.Warn("archiving fails; the group continues, and tries again", "error", err)
		} else if err == nil && before != nil {
			w.o.Logger.Info("archiving works again")
		}
	}
}

// Stop writes the remaining entries after the end of the event loop. It abandons a store that hangs.
func (w *Writer) Stop() {
	w.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		w.running.Wait()
		w.mu.Lock()
		w.role = leaderless
		idle := w.backlog.count == 0
		w.mu.Unlock()
		if idle {
			done <- nil
		} else {
			done <- w.flush(ctx)
		}
	}()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		w.o.Logger.Warn("the last entries were not archived", "error", err)
	}
}

// flush reads HEAD, and archives the entries after it if the role demands that.
func (w *Writer) flush(ctx context.Context) error {
	w.mu.Lock()
	id, goal := w.id, w.backlog.last()
	w.mu.Unlock()
	if id == (ID{}) {
		return nil
	}
	head, err := readHead(ctx, w.o.Store, id)
	if err != nil {
		return err
	}
	if ahead, err := w.adopt(head); ahead || err != nil {
		return err
	}
	for {
		s, end, ok := w.nextSegment()
		if !ok {
			return nil
		}
		if len(s.entries) > 0 {
			content := piped(func(to io.Writer) error { return s.write(to, id) })
			err = w.o.Store.Put(ctx, id.key(s.object().name()), content)
			_ = content.Close()
		}
		if err == nil && end.Slot > head.Slot {
			err = w.o.Store.Put(ctx, id.key(headName), bytes.NewReader(encodeHead(end)))
		}
		if err != nil {
			return err
		}
		if w.wrote(s, end.Slot); end.Slot >= goal || len(s.entries) == 0 {
			return nil
		}
	}
}

func readHead(ctx context.Context, store blob.Store, id ID) (replica.Position, error) {
	body, err := store.Get(ctx, id.key(headName))
	if errors.Is(err, fs.ErrNotExist) {
		return replica.Position{}, nil
	} else if err != nil {
		return replica.Position{}, err
	}
	defer func() { _ = body.Close() }()
	text, err := io.ReadAll(io.LimitReader(body, headBytes))
	return decodeHead(text), err
}

// adopt releases the entries that others have archived. It reports whether HEAD is ahead of the member.
func (w *Writer) adopt(head replica.Position) (ahead bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := &w.backlog
	if own := b.position(head.Slot); own.Slot == head.Slot || head.Slot == 0 {
		w.foreign = own.Contradicts(head)
	}
	ahead = head.Slot > b.last()
	if w.foreign || ahead && w.role == leading {
		return ahead, fmt.Errorf("%v has a slot %d that this member has not applied: if that lasts, a copy of this group wrote it: give another --archive",
			w.o.Store.Sub(w.id.String()), head.Slot)
	}
	if head.Slot < b.archived {
		w.upkeep.due = time.Time{} // other objects may be gone too
	}
	if !ahead || w.role == following {
		b.release(head.Slot)
	}
	return ahead, nil
}

// nextSegment returns the entries to write, possibly none, and the new HEAD. Only a leader
// continues after a gap, because it can add the snapshot.
func (w *Writer) nextSegment() (s segment, end replica.Position, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := &w.backlog
	if w.role == following || w.role == leaderless && b.archived < b.floor.Slot {
		return s, end, false
	}
	s = segment{w.members, b.front(w.segmentBytes())}
	return s, b.position(b.floor.Slot + paxos.Slot(len(s.entries))), true
}

// wrote records a segment that ends at a slot.
func (w *Writer) wrote(s segment, end paxos.Slot) {
	w.mu.Lock()
	b, u := &w.backlog, &w.upkeep
	archived, before := b.archived, end-paxos.Slot(len(s.entries))
	gap := archived < before && archived > 0
	if archived < before && w.role == leading {
		u.expose(before, b.oldest())
	}
	if gap {
		w.gaps++
	}
	b.release(end)
	for _, e := range s.entries {
		u.credit -= e.cost()
	}
	if w.role == leading && u.begin() {
		signal(w.tendNow)
	}
	w.mu.Unlock()
	if gap {
		w.o.Logger.Warn("the archive has a gap: a new snapshot will end it", "after", archived, "through", before)
	}
}

// Status describes the work of a [Writer].
type Status struct {
	Slot paxos.Slot // the last one in the archive
	// Lag is the age of the oldest applied slot that the archive lacks. A leader also counts
	// the slots that await a snapshot after a gap, and the writes that await a mark.
	Lag            time.Duration
	BacklogBytes   int64
	Gaps, Failures uint64 // since the start
	Err            error  // of the last attempt
}

// Status describes the work of the writer.
func (w *Writer) Status() Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := Status{Slot: w.backlog.archived, BacklogBytes: w.backlog.bytes, Gaps: w.gaps, Failures: w.failures, Err: cmp.Or(w.flushErr, w.tendErr, w.markErr)}
	if since := cmp.Or(w.upkeep.exposedAt, w.backlog.oldest()); !since.IsZero() {
		s.Lag = max(time.Since(since), time.Millisecond)
	}
	if !w.unmarkedAt.IsZero() {
		s.Lag = max(s.Lag, time.Since(w.unmarkedAt))
	}
	return s
}
