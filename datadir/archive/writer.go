package archive

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"diskv/internal/release"
	"diskv/internal/sys/blob"
	"diskv/internal/sys/envelope"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard/mark"
)

const (
	flushInterval = 2 * time.Second
	// maxSegmentBytes of entries start a flush before its time. Only the last entry of a segment may pass it.
	maxSegmentBytes = 8 << 20
	// From level 0.2 on, a read of the head is a listing, which a bucket bills like a write. So a
	// follower reads it only at every second tick, and a member without new entries once in idlePause.
	followerPause = flushInterval * 3 / 2
	idlePause     = time.Minute
	// freeIdlePause replaces idlePause for a leader whose store bills nothing. It then soon replaces an archive that was deleted.
	freeIdlePause = 5 * time.Second
	// stopTimeout limits the last flush of a member.
	stopTimeout = 5 * time.Second
)

// Options configure a [Writer].
type Options struct {
	// Store may be nil until [Writer.Bind].
	Store blob.Store
	// Retention is the age up to which moments stay restorable. 0 keeps everything.
	Retention time.Duration
	// BacklogBytes limits the entries that wait for the store. More of them cause a gap.
	BacklogBytes int64
	// Capture returns the present state of the group.
	Capture func(context.Context) (*replica.SnapshotTask, error)
	// Export, if not nil, replaces the function [Export]. It may take the image out of the state.
	Export func(ID, *replica.SnapshotTask) (key string, content io.ReadCloser)
	Logger *slog.Logger
}

// role decides the duties of a Writer.
type role uint8

const (
	// leaderless members write their entries, because the group may never have a leader again.
	leaderless role = iota
	// following members keep their entries until the head passes them.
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
	level     release.Level
	role      role
	roleAt    time.Time // of its last change
	keys      envelope.PublicKeys
	backlog   backlog
	unflushed int64 // bytes added since the last early flush

	head    replica.Position // as last read or written
	readAt  time.Time        // of the head, in the present role
	seam    seam
	differs bool // the state of the member may be wrong
	// Some member's state may have been wrong up to the slot suspect, and so may its snapshots.
	suspect      paxos.Slot
	settled      paxos.Slot // the value of suspect before the last snapshot that the member captured from a right state
	raised       paxos.Slot // the last one that raised the level of a group with data
	snapshotSlot paxos.Slot // of the newest snapshot that the member knows in the archive

	access    access
	upkeep    upkeep
	gaps      uint64
	erasedAt  time.Time
	failures  uint64
	snapshots uint64
	flushErr  error
	tendErr   error
	markErr   error
	// unmarkedAt is the time since which the marks may lack writes, or zero. Only the marker changes it.
	unmarkedAt time.Time
}

// NewWriter returns a writer that collects entries until Start.
func NewWriter(o Options) *Writer {
	return &Writer{o: o, access: access{seen: true}, backlog: backlog{limit: o.BacklogBytes}, flushNow: make(chan struct{}, 1), tendNow: make(chan struct{}, 1)}
}

// Bind gives a writer its store, before Start. An inherited store must show the group's history before
// the writer uses it.
func (w *Writer) Bind(store blob.Store, inherited bool) { w.o.Store, w.access.seen = store, !inherited }

// SetRetention replaces [Options.Retention].
func (w *Writer) SetRetention(d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if d != w.o.Retention {
		w.o.Retention = d
		w.upkeep.hasten()
	}
}

func (w *Writer) retention() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.o.Retention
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
	if chosen.Kind == paxos.KindLevel {
		w.noteLevel(e)
	}
	w.unflushed += e.cost()
	if w.unflushed >= w.segmentBytes() {
		w.unflushed = 0
		signal(w.flushNow)
	}
}

// noteLevel adopts the level of an entry, because a flush may come before the next call of Follow.
// The entry restarts the digest, which would hide an earlier wrong state from the seam. So a
// snapshot follows it, unless the group is new.
func (w *Writer) noteLevel(e Entry) {
	level, _ := replica.ReadLevel(e.Value) // the replica has read it
	w.level = max(w.level, level)
	if e.After.Date != 0 {
		w.raised = e.Slot
		w.upkeep.hasten()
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
	w.id, w.members, w.level = IDOf(member), member.Size, r.Level()
	w.differs, w.suspect = r.StateDiffers(), max(w.suspect, r.Doubted())
	if w.differs {
		w.settled = 0
	}
	if p, ok := r.Position(); ok {
		w.backlog.reach(p)
	}
	if now != w.role {
		w.role = now
		w.roleAt = time.Now()
		w.upkeep = upkeep{}
		w.tendErr = nil
		w.readAt = time.Time{}
		signal(w.flushNow)
	}
}

// Start begins to write.
func (w *Writer) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	w.cancel = cancel
	w.running.Go(func() { w.repeat(ctx, w.flushNow, time.Tick(flushInterval), w.poll, &w.flushErr) })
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
		*result = err
		if err != nil {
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
		idle := w.backlog.count == 0 && w.head.Slot >= w.backlog.archived || !w.access.seen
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

// poll flushes, unless that can wait.
func (w *Writer) poll(ctx context.Context) (err error) {
	w.mu.Lock()
	waits := time.Since(w.readAt) < w.pause()
	w.mu.Unlock()
	if waits {
		return nil
	}
	done := w.asking()
	defer func() { done(err) }()
	if usable, err := w.look(ctx); !usable {
		return err
	}
	if err := w.flush(ctx); err != nil {
		return err
	}
	w.openSamples(ctx)
	return w.prove(ctx)
}

// pause returns the time that may pass between two flushes.
func (w *Writer) pause() time.Duration {
	b := &w.backlog
	switch {
	case w.level < release.ImmutableArchive || w.flushErr != nil || w.role == leading && w.upkeep.isDue(w.distrusts()):
		return 0
	case b.oldest().IsZero() && w.head.Slot >= b.archived:
		if w.role == leading && !w.o.Store.Bills() {
			return freeIdlePause
		}
		return idlePause
	case w.role == following && b.bytes < w.segmentBytes():
		return followerPause
	}
	return 0
}

// flush reads the head, and archives the entries after it if the role demands that.
func (w *Writer) flush(ctx context.Context) error {
	w.mu.Lock()
	id, level, goal := w.id, w.level, w.backlog.last()
	w.readAt = time.Now()
	w.mu.Unlock()
	if id == (ID{}) {
		return nil
	}
	head, err := readHead(ctx, w.o.Store, id, level)
	if err != nil {
		return err
	}
	if ahead, err := w.adopt(ctx, id, head); ahead || err != nil {
		return err
	}
	for {
		s, lost, end, ok := w.nextSegment()
		if !ok {
			return nil
		}
		if err := w.store(ctx, id, s, lost); err != nil {
			return err
		}
		w.wrote(s, lost, end.Slot)
		if end.Slot >= goal || len(s.entries) == 0 {
			return w.advance(ctx, id, end)
		}
	}
}

// nextSegment returns the entries to write, possibly none, the slots that are lost before them,
// and their end. Only a leader continues after a gap or with a state that differs, because it
// can add the snapshot.
func (w *Writer) nextSegment() (s segment, lost gap, end replica.Position, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := &w.backlog
	if b.archived < b.floor.Slot {
		lost = gap{b.archived + 1, b.floor.Slot}
	}
	if w.role == following || w.role == leaderless && (lost != gap{} || w.differs) {
		return s, lost, end, false
	}
	s = segment{w.members, b.front(w.segmentBytes())}
	return s, lost, b.position(b.floor.Slot + paxos.Slot(len(s.entries))), true
}

// store writes a segment and the record of the gap before it. Either may be empty.
func (w *Writer) store(ctx context.Context, id ID, s segment, lost gap) error {
	if len(s.entries) > 0 {
		label := envelope.Label{Name: id.key(s.object().name()), Keys: w.publicKeys(), Note: s.entries[len(s.entries)-1].note()}
		key, content := encrypt(label, piped(func(to io.Writer) error { return s.write(to, id) }))
		defer func() { _ = content.Close() }()
		if err := w.o.Store.Put(ctx, key, content); err != nil {
			return err
		}
		w.sampleSegment(key)
	}
	if lost == (gap{}) {
		return nil
	}
	return w.o.Store.Put(ctx, id.key(lost.name()), strings.NewReader(""))
}

// wrote records a segment that follows a gap, possibly none, and ends at a slot.
func (w *Writer) wrote(s segment, lost gap, end paxos.Slot) {
	w.mu.Lock()
	b, u := &w.backlog, &w.upkeep
	if lost != (gap{}) && w.role == leading {
		u.expose(lost.last, b.oldest())
	}
	interrupted := lost.first > 1 // otherwise the archive has begun late
	if interrupted {
		w.gaps++
	}
	b.release(end)
	if !w.access.askedAt.IsZero() {
		w.access.askedAt = time.Now() // a long backlog is no hanging store
	}
	for _, e := range s.entries {
		u.credit -= e.cost()
	}
	if w.role == leading && u.isDue(w.distrusts()) {
		u.running = true
		signal(w.tendNow)
	}
	w.mu.Unlock()
	if interrupted {
		w.o.Logger.Warn("the archive has a gap: a new snapshot will end it", "after", lost.first-1, "through", lost.last)
	}
}

// advance moves the head to the end of the written entries, unless they await a snapshot.
func (w *Writer) advance(ctx context.Context, id ID, end replica.Position) error {
	w.mu.Lock()
	level, stays := w.level, end.Slot <= w.head.Slot || w.seam.needsSnapshot()
	w.mu.Unlock()
	if stays {
		return nil
	}
	if err := writeHead(ctx, w.o.Store, id, level, end); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.head = replica.Position{Slot: end.Slot, Digest: end.Digest}
	return nil
}

// Status describes the work of a [Writer].
type Status struct {
	Slot     paxos.Slot // the last one in the archive
	Headless bool       // the first slots are written, but not yet the head by which [Begun] finds them
	// Lag is the age of the oldest applied slot that the archive lacks. A leader also counts
	// the slots that await a snapshot after a gap, and the writes that await a mark.
	Lag            time.Duration
	BacklogBytes   int64
	Gaps, Failures uint64    // since the start
	Snapshots      uint64    // written since the start
	ErasedAt       time.Time // at which this member last found that the archive has lost files, or zero
	Err            error     // of the last attempt, or the reason why the newest moment may not be restorable
	Unwritable     bool      // this member cannot write the archive, and Err has the reason
}

// RecentlyErased reports whether operators should still hear of [Status.ErasedAt].
func (s *Status) RecentlyErased() bool { return time.Since(s.ErasedAt) < 24*time.Hour }

// Status describes the work of the writer.
func (w *Writer) Status() Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := Status{Slot: w.backlog.archived, BacklogBytes: w.backlog.bytes, Gaps: w.gaps, Failures: w.failures, Snapshots: w.snapshots}
	s.ErasedAt = w.erasedAt
	s.Headless = s.Slot != 0 && w.head.Slot == 0
	unwritable := w.unwritable()
	s.Unwritable = unwritable != nil
	s.Err = cmp.Or(unwritable, w.tendErr, w.markErr, w.unrestorable())
	if since := cmp.Or(w.upkeep.exposedAt, w.backlog.oldest()); !since.IsZero() {
		s.Lag = max(time.Since(since), time.Millisecond)
	}
	if !w.unmarkedAt.IsZero() {
		s.Lag = max(s.Lag, time.Since(w.unmarkedAt))
	}
	return s
}
