package wal

import (
	"errors"
	"fmt"

	"diskv/internal/sys/vfs"
)

// housekeep runs the keeper, which closes old segments and prepares the next one while the
// writer fills the tail. It also drops segments that DropThrough had to leave.
func (l *Log) housekeep() {
	defer close(l.kept)
	for range l.keep {
		if err := l.tidy(); err != nil {
			l.fail(err)
		}
	}
}

func (l *Log) tidy() error {
	l.mu.Lock()
	retired, want, failed := l.retired, l.wantNext, l.failed != nil
	l.retired, l.wantNext = nil, false
	l.mu.Unlock()
	for _, t := range retired {
		if failed {
			t.abandon()
		} else if err := t.close(); err != nil {
			return fmt.Errorf("close a segment: %w", err)
		}
	}
	if failed {
		return nil
	}
	if want {
		if err := l.prepare(); err != nil {
			return err
		}
	}
	// DropThrough never drops the tail. The old tail may be free to go now.
	if err := l.dropSegments(); err != nil {
		l.o.Logger.Warn("log segments not dropped", "err", err)
	}
	return nil
}

// prepare creates the next segment durably, and then a MANIFEST that names it. Only then
// may the writer use it.
func (l *Log) prepare() error {
	l.files.Lock()
	defer l.files.Unlock()
	number := l.manifest.newest + 1
	t, err := createTail(l.o, l.dir, number, l.id, l.recent.Load())
	if err != nil {
		return fmt.Errorf("prepare segment %d: %w", number, err)
	}
	if err := l.changeManifest(func(m *manifest) { m.newest = number }); err != nil {
		t.abandon()
		return fmt.Errorf("prepare segment %d: %w", number, err)
	}
	l.mu.Lock()
	l.next = t
	l.mu.Unlock()
	nudge(l.wake)
	return nil
}

// changeManifest applies change to MANIFEST and replaces the file. The caller holds
// l.files. A failed sync ends the log.
func (l *Log) changeManifest(change func(*manifest)) error {
	if l.released {
		return ErrClosed
	}
	l.mu.Lock()
	err, durable := l.failed, l.durable
	l.mu.Unlock()
	if err != nil {
		return err
	}
	m := l.manifest
	change(&m)
	m.durable = durable
	if err := m.replace(l.o.FS, l.dir); err != nil {
		if errors.Is(err, vfs.ErrSync) {
			l.fail(err)
		}
		return err
	}
	l.manifest = m
	return nil
}

// DropThrough drops the oldest segments whose tags are all at or below tag. The caller
// first makes a snapshot durable that covers these records.
//
// DropThrough never drops the tail. If the tail qualifies, the log drops it without a
// further call once the next segment follows. The newest state is never lost, because the
// header of each segment repeats it.
//
// After an error, some of the segments may remain and the log continues. A later call tries
// again. A failed sync also ends the log.
func (l *Log) DropThrough(tag uint64) error {
	l.mu.Lock()
	l.dropTag, l.drop = max(l.dropTag, tag), true
	l.mu.Unlock()
	if err := l.dropSegments(); err != nil {
		return fmt.Errorf("drop log segments through tag %d: %w", tag, err)
	}
	return nil
}

// dropSegments drops the segments that dropTag allows. It removes them from MANIFEST before
// it removes their files, so that Open can clean up after a crash.
func (l *Log) dropSegments() error {
	l.files.Lock()
	defer l.files.Unlock()
	if l.released {
		return ErrClosed
	}
	l.mu.Lock()
	n := 0
	if l.drop {
		n = l.covered(l.dropTag)
	}
	first := l.segments[n]
	dropped := l.segments[:n:n]
	l.mu.Unlock()
	if n == 0 {
		return nil
	}
	if err := l.changeManifest(func(m *manifest) { m.first = first.number }); err != nil {
		return err
	}
	l.mu.Lock()
	l.segments = append([]segment(nil), l.segments[n:]...)
	for _, s := range dropped {
		l.bytes -= s.size
	}
	l.mu.Unlock()
	for _, s := range dropped {
		if err := removeSegment(l.o.FS, l.dir, s.number); err != nil {
			return err
		}
	}
	l.o.Logger.Debug("log segments dropped", "through_segment", first.number-1, "first_record", first.prior+1)
	if err := l.o.FS.SyncDir(l.dir); err != nil {
		l.fail(err)
		return err
	}
	return nil
}
