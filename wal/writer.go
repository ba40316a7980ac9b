package wal

import "time"

// work is the part of the queue that the writer takes at once.
type work struct {
	recs    []Record
	groups  []int // ends of the Appends in recs
	closing bool
	failed  error
}

// take returns the queued records. The queue then reuses the buffers of done, which the
// caller must not use again.
func (l *Log) take(done work) work {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := work{recs: l.queue, groups: l.groups, closing: l.closing, failed: l.failed}
	l.queue, l.groups = done.recs[:0], done.groups[:0]
	return w
}

// write runs the writer, the only goroutine that writes to the tail and calls the
// callbacks. It ends when the log closes or fails.
func (l *Log) write() {
	defer close(l.written)
	idle := &idleTimer{Timer: time.NewTimer(time.Hour)}
	defer idle.Stop()
	var w work
	for {
		w = l.take(w)
		if w.failed != nil {
			l.o.OnFail(w.failed)
			return
		}
		err := l.writeAll(w)
		if err == nil && len(w.recs) == 0 {
			if w.closing {
				err = l.mark()
				if err == nil {
					return
				}
			} else {
				err = l.rollIdle()
				if err == nil {
					err = l.wait(idle)
				}
			}
		}
		if err != nil {
			l.fail(err)
		}
		clear(w.recs) // free the payloads
		if cap(w.recs) > 1<<16 {
			w = work{} // free the buffers of a burst
		}
	}
}

// idleTimer ends the writer's waits. Each change of a timer may wake a thread, so it keeps running
// across short waits.
type idleTimer struct {
	*time.Timer
	setFor time.Time // zero: not running
}

// sleep waits for wake, and returns false if pause passes first.
func (t *idleTimer) sleep(pause time.Duration, wake <-chan struct{}) (woken bool) {
	for end := time.Now().Add(pause); ; {
		if t.setFor.IsZero() || t.setFor.After(end) {
			t.setFor = end
			t.Reset(time.Until(end))
		}
		select {
		case <-wake:
			return true
		case <-t.C:
		}
		early := t.setFor.Before(end)
		t.setFor = time.Time{}
		if !early {
			return false
		}
	}
}

// wait waits for new work. After a short idle time it writes a sync mark, and after a
// longer one it truncates preallocated files.
func (l *Log) wait(idle *idleTimer) error {
	pause := l.o.rest
	if l.unmarked {
		pause = l.o.idle
	}
	if idle.sleep(pause, l.wake) {
		return nil
	}
	if l.unmarked {
		return l.mark()
	}
	return l.trim()
}

// trim truncates the tail and the next segment to their frames.
func (l *Log) trim() error {
	l.recent.Store(0)
	l.mu.Lock()
	next := l.next // only the writer uses it
	l.mu.Unlock()
	if next != nil {
		if err := next.trim(); err != nil {
			return err
		}
	}
	return l.tail.trim()
}

// writeAll writes w in batches of whole Appends.
func (l *Log) writeAll(w work) error {
	from, group := 0, 0
	for from < len(w.recs) {
		header, err := l.rollFor()
		if err != nil {
			return err
		}
		rollAt, roll := l.rollWanted()
		bytes, to := 0, from
		for ; group < len(w.groups); group++ {
			size := 0
			for i := to; i < w.groups[group]; i++ {
				size += entrySize(w.recs[i].size())
			}
			if to > from && (bytes+size > maxWrite || (roll && w.recs[to-1].Index == rollAt)) {
				break
			}
			bytes += size
			to = w.groups[group]
		}
		if err := l.writeBatch(w.recs[from:to], header); err != nil {
			return err
		}
		from = to
	}
	return nil
}

// writeBatch writes and syncs recs and reports them as durable. header means that the tail
// is new and its header is already staged.
func (l *Log) writeBatch(recs []Record, header bool) error {
	l.fresh = l.fresh[:0]
	for i := range recs {
		r := &recs[i]
		f := frame{typ: r.Type, index: r.Index, tag: r.Tag, durable: l.durable, prefix: r.Head, payload: r.Payload}
		if r.Type == TypeData {
			l.fresh = append(l.fresh, position{tag: r.Tag, off: l.tail.size + int64(l.tail.staged), payload: r.size()})
		} else {
			l.state, l.stateIndex = append(append(l.state[:0], r.Head...), r.Payload...), r.Index
		}
		l.stage(f)
	}
	size := l.tail.staged
	begin := time.Now()
	if err := l.tail.flush(l.recent.Load()); err != nil {
		return err
	}
	l.recent.Add(int64(size))
	took := time.Since(begin)
	if err := l.publish(recs, header); err != nil {
		return err
	}
	if len(recs) > 0 {
		l.unmarked = true
		l.o.OnSync(took, len(recs), size)
		l.o.OnDurable(recs[len(recs)-1].Index)
	}
	return nil
}

// stage stages f and updates the statistics of the tail.
func (l *Log) stage(f frame) {
	l.tail.stage(f)
	l.tailStats.note(&f)
	l.tailStats.size = l.tail.size + int64(l.tail.staged)
}

// publish updates the shared fields after a sync, unless the log has failed meanwhile.
func (l *Log) publish(recs []Record, header bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed != nil {
		return l.failed
	}
	if header {
		l.segments = append(l.segments, segment{})
		l.positions = l.positions[:0]
		l.wantNext = true
		nudge(l.keep)
	}
	tail := &l.segments[len(l.segments)-1]
	l.bytes += l.tailStats.size - tail.size
	*tail = l.tailStats
	l.positions = append(l.positions, l.fresh...)
	if len(recs) > 0 {
		l.durable = recs[len(recs)-1].Index
	}
	return nil
}

// mark writes and syncs a sync mark if records follow the last one. The mark lets a later
// Open tell damage to them from a torn end.
func (l *Log) mark() error {
	if !l.unmarked {
		return nil
	}
	l.unmarked = false
	l.stage(frame{typ: TypeMark, index: l.durable, durable: l.durable})
	return l.writeBatch(nil, false)
}

// rollWanted returns the record after which Roll asked for a new segment. If the tail has
// no records, it already satisfies Roll.
func (l *Log) rollWanted() (at uint64, wanted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.roll && l.tailStats.last == l.tailStats.prior && l.rollAt <= l.tailStats.last {
		l.roll = false
	}
	return l.rollAt, l.roll
}

// rollFor begins a new segment before the next batch if one is due and prepared. Otherwise
// the tail continues to grow. rollFor waits only once the tail has twice the segment size,
// because then preparing a file takes as long as filling one.
//
// rollFor reports whether the tail is new. The new header is then staged, and the next
// batch includes it.
func (l *Log) rollFor() (bool, error) {
	at, wanted := l.rollWanted()
	due := wanted && at <= l.tailStats.last
	full := l.tail.size >= l.o.SegmentBytes && l.tailStats.last > l.tailStats.prior
	if !due && !full {
		return false, nil
	}
	for {
		l.mu.Lock()
		next, err := l.next, l.failed
		l.mu.Unlock()
		switch {
		case err != nil:
			return false, err
		case next != nil:
			l.begin(next)
			return true, nil
		case !full || l.tail.size < 2*l.o.SegmentBytes:
			return false, nil
		}
		<-l.wake
	}
}

// rollIdle begins the new segment that Roll asked for, when no queued batch can carry its
// header.
func (l *Log) rollIdle() error {
	at, wanted := l.rollWanted()
	if !wanted || at > l.tailStats.last {
		return nil
	}
	header, err := l.rollFor()
	if err != nil || !header {
		return err
	}
	return l.writeBatch(nil, true)
}

// begin makes next the tail and stages its header. All frames of the old tail are synced.
func (l *Log) begin(next *tail) {
	old := l.tailStats
	l.mu.Lock()
	l.retired = append(l.retired, l.tail)
	l.current = next
	l.next = nil
	if l.rollAt <= old.last {
		l.roll = false
	}
	l.mu.Unlock()
	next.batch, next.buf = l.tail.batch, l.tail.buf // reuse the buffers, both empty
	l.tail = next
	l.tailStats = segment{number: next.number}
	h := header{logID: l.id, segment: next.number, stateIndex: l.stateIndex, state: l.state}
	l.stage(frame{typ: TypeHeader, index: old.last, durable: old.last, payload: h.encode()})
	l.unmarked = false // the header serves as a mark
	l.o.Logger.Debug("log segment begins", "segment", next.number, "record", old.last+1, "bytes_before", old.size)
}
