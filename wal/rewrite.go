package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"diskv/internal/sys/vfs"
)

// A damaged log is replaced in three steps: Seal, Rewrite and Discard. The new log has the same id and directory, and
// a segment number above all others. One change of MANIFEST switches to it. After Seal, a crash therefore leaves the old
// log with every durable record, or the whole new one. Only a damaged old log gives a CorruptionError.

// Seal closes a log whose files may be damaged. A shortened segment would look like a torn end, and Open
// would accept it. So Seal records in MANIFEST how far the log was durable. If it cannot, and the last segment
// is damaged, it removes MANIFEST, which needs no free space. After an error it may be called again.
func (l *Log) Seal() error {
	_ = l.Close() // the caller relies on no further record
	m := l.manifest
	m.durable = l.durable
	if err := m.replace(l.o.FS, l.dir); err == nil {
		return nil
	}
	if err := l.verify(l.segments[len(l.segments)-1]); !errors.As(err, new(*CorruptionError)) {
		return nil // a start finds the segment sound, missing or unreadable
	}
	err := l.o.FS.Remove(filepath.Join(l.dir, manifestName))
	if err == nil {
		err = l.o.FS.SyncDir(l.dir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("mark log %s as damaged: %w", l.dir, err)
	}
	return nil
}

// verify checks that a segment of a closed log has all its durable frames.
func (l *Log) verify(s segment) error {
	_, err := NewChecker(l, l.o.FS).verify(s, extent{to: s.size, uncached: true, closed: true})
	return err
}

// Rewrite replaces a sealed log by an open one that has only state and recs. They are durable when it
// returns, and OnDurable does not report them. Their indices follow those of the old log. After an error Rewrite may be
// called again, because each call writes a new file.
func (l *Log) Rewrite(state []byte, recs []Record) (*Log, error) {
	next, err := l.rewrite(state, recs)
	if err != nil {
		return nil, fmt.Errorf("rewrite log %s: %w", l.dir, err)
	}
	next.o = l.o
	next.start()
	return next, nil
}

func (l *Log) rewrite(state []byte, recs []Record) (*Log, error) {
	fsys := l.o.FS
	if err := vfs.MkdirAll(fsys, l.dir); err != nil {
		return nil, err
	}
	numbers, err := listSegments(fsys, l.dir)
	if err != nil {
		return nil, err
	}
	number := slices.Max(append(numbers, l.manifest.newest)) + 1
	t, err := createTail(l.o, l.dir, number, l.id, 0)
	if err != nil {
		_ = removeSegment(fsys, l.dir, number)
		return nil, err
	}
	next, err := l.fillSuccessor(t, state, recs)
	if err == nil {
		err = next.manifest.replace(fsys, l.dir)
	}
	named := err == nil || errors.Is(err, vfs.ErrSync) // after ErrSync, MANIFEST may name the segment
	if err == nil {
		err = unmarkSuccessor(fsys, l.dir, number)
	}
	if err != nil {
		t.abandon()
	}
	if !named {
		_ = removeSegment(fsys, l.dir, number)
	}
	return next, err
}

// fillSuccessor writes the only segment of the next log. That log has no goroutines and no callbacks yet.
func (l *Log) fillSuccessor(t *tail, state []byte, recs []Record) (*Log, error) {
	if err := markSuccessor(l.o.FS, l.dir, t.number); err != nil {
		return nil, err
	}
	o, last := l.o, l.LastIndex()
	o.OnDurable = func(uint64) {}
	o.OnSync = func(time.Duration, int, int) {}
	m := manifest{logID: l.id, first: t.number, newest: t.number, durable: last + uint64(len(recs))}
	next := newLog(l.dir, m, o, []segment{{number: t.number, last: last}}, t, bytes.Clone(state), last)
	h := header{logID: l.id, segment: t.number, stateIndex: last, state: state}
	next.stage(frame{typ: TypeHeader, index: last, durable: last, payload: h.encode()})

	from, size := 0, 0
	for i := range recs {
		next.last++
		recs[i].Index = next.last
		size += entrySize(recs[i].size())
		if size > maxWrite {
			if err := next.writeBatch(recs[from:i+1], false); err != nil {
				return nil, err
			}
			from, size = i+1, 0
		}
	}
	if err := next.writeBatch(recs[from:], false); err != nil {
		return nil, err
	}
	if t.size > maxSegmentFile-MaxBatch {
		return nil, fmt.Errorf("%w: %d bytes for one segment", ErrTooLarge, t.size)
	}
	return next, nil
}

// Discard removes the segments of a log that next has replaced. It moves the damaged ones to the directory to. With
// keepSound it moves all, and gives them a MANIFEST there.
func (l *Log) Discard(next *Log, to string, keepSound bool) error {
	fsys := l.o.FS
	numbers, err := listSegments(fsys, l.dir)
	for _, n := range numbers {
		if n >= next.firstOpened {
			break
		}
		if keepSound || !l.expendable(n) {
			err = errors.Join(err, moveSegment(fsys, l.dir, to, n))
		} else {
			err = errors.Join(err, removeSegment(fsys, l.dir, n))
		}
	}
	if err != nil || !keepSound {
		return err
	}
	if err := vfs.MkdirAll(fsys, to); err != nil {
		return err
	}
	return l.manifest.replace(fsys, to)
}

// expendable reports whether a segment of a closed log is sound or empty, and so tells nothing about the damage.
func (l *Log) expendable(number uint64) bool {
	if i := slices.IndexFunc(l.segments, func(s segment) bool { return s.number == number }); i >= 0 {
		return l.verify(l.segments[i]) == nil
	}
	used, err := segmentUsed(l.o.FS, l.dir, number)
	return err == nil && !used
}

// moveSegment moves the file of a segment, if it exists, to the same place in another log's directory.
func moveSegment(fsys vfs.FS, dir, to string, number uint64) error {
	path := segmentPath(dir, number)
	if _, err := fsys.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		if err := vfs.MkdirAll(fsys, segmentDir(to, number)); err != nil {
			return err
		}
		if err := vfs.Move(fsys, path, segmentPath(to, number)); err != nil {
			return err
		}
	}
	return removeSegment(fsys, dir, number)
}
