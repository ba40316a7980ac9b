package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"diskv/internal/sys/vfs"
)

// Create creates a log in dir and opens it. dir may exist, but must not hold a log. id is a
// random number, unique to this log. state is the first hard state; it is copied, and
// durable when Create returns.
//
// Create writes MANIFEST last, and only then does the log exist. The next Create removes
// the remains of an interrupted one.
func Create(dir string, id uint64, state []byte, o Options) (*Log, error) {
	l, err := create(dir, id, state, o)
	if err != nil {
		return nil, fmt.Errorf("create log %s: %w", dir, err)
	}
	l.start()
	return l, nil
}

func create(dir string, id uint64, state []byte, o Options) (*Log, error) {
	o, err := o.withDefaults(dir)
	if err != nil {
		return nil, err
	}
	if len(state) > MaxBatch {
		return nil, fmt.Errorf("%w: a state of %d bytes", ErrTooLarge, len(state))
	}
	_, err = newWalk(o.FS, dir, nil)
	if !errors.Is(err, ErrNoLog) {
		var damage *CorruptionError
		if err == nil || errors.As(err, &damage) {
			err = errors.Join(ErrExists, err)
		}
		return nil, err
	}
	if err := vfs.MkdirAll(o.FS, dir); err != nil {
		return nil, err
	}
	if err := removeSegment(o.FS, dir, 1); err != nil {
		return nil, err
	}
	t, err := createTail(o, dir, 1, id, 0)
	if err != nil {
		return nil, err
	}
	first := frame{typ: TypeHeader, payload: header{logID: id, segment: 1, state: state}.encode()}
	t.stage(first)
	if err := t.flush(0); err != nil {
		t.abandon()
		return nil, err
	}
	m := manifest{logID: id, first: 1, newest: 1}
	if err := m.replace(o.FS, dir); err != nil {
		t.abandon()
		return nil, err
	}
	s := segment{number: 1, size: t.size}
	s.note(&first)
	return newLog(dir, m, o, []segment{s}, t, bytes.Clone(state), 0), nil
}

// Open opens the log in dir and calls replay for each State and Data record in order. The
// first one is the state in the header of the oldest segment that it reads. Payloads alias a buffer that
// nobody changes later. The caller may keep a payload, but it keeps its whole segment in
// memory.
//
// If Open fails after calls of replay, the caller must discard their results. The error is
// one of replay, ErrNoLog, a CorruptionError, or an I/O error.
//
// A torn or suspect end is not an error: Open truncates it, quarantines the bytes and
// reports them. The caller must not rely on a suspect log before it has dealt with the
// suspicion; see [Repair].
func Open(dir string, o Options, replay func(Record) error) (*Log, Report, error) {
	o, err := o.withDefaults(dir)
	if err != nil {
		return nil, Report{}, fmt.Errorf("open log %s: %w", dir, err)
	}
	l, report, err := open(dir, o, replay)
	if err != nil {
		return nil, report, fmt.Errorf("open log: %w", err)
	}
	l.start()
	return l, report, nil
}

func open(dir string, o Options, replay func(Record) error) (*Log, Report, error) {
	var w *walk
	w, err := newWalk(o.FS, dir, func(n uint64, f *frame, _ int64) error {
		r := Record{Type: f.typ, Index: f.index, Tag: f.tag, Payload: f.payload}
		switch {
		case f.typ == TypeHeader && n == w.manifest.first:
			r.Type, r.Index = TypeState, w.stateIndex
		case f.typ == TypeHeader, f.typ == TypeMark:
			return nil
		}
		return replay(r)
	})
	if err != nil {
		return nil, Report{}, err
	}
	if err := w.runUncovered(o); err != nil {
		return nil, w.report, err
	}
	if err := w.repair(o); err != nil {
		return nil, w.report, fmt.Errorf("%s: nothing is lost, but the end of the log could not be made safe;"+
			" start again when the cause is gone: %w", dir, err)
	}
	tailSegment := w.segments[len(w.segments)-1]
	t, err := openTail(o, dir, tailSegment, w.manifest.logID, 0)
	if err != nil {
		return nil, w.report, err
	}
	o.Summary, o.OnSkip = nil, nil // the log must not keep their memory
	l := newLog(dir, w.manifest, o, w.segments, t, bytes.Clone(w.state), w.stateIndex)
	l.positions, _ = positionsOf(w.tailBytes, saltOf(w.manifest.logID, tailSegment.number))
	if n := tailSegment.number + 1; n == w.manifest.newest {
		l.next, err = openTail(o, dir, segment{number: n}, w.manifest.logID, 0)
		if err != nil {
			t.abandon()
			return nil, w.report, err
		}
	}
	return l, w.report, nil
}

// repair prepares the files for writing. MANIFEST records a suspect end before repair
// truncates it, and the removed bytes go to the quarantine.
//
// Unless the log was closed cleanly, repair rewrites the tail to a new file and syncs it.
// The page cache may show bytes of the old file that the disk does not have.
func (w *walk) repair(o Options) error {
	// A killed process may have replaced MANIFEST without a sync, and all steps rely on it.
	if err := w.fsys.SyncDir(w.dir); err != nil {
		return err
	}
	if w.suspect && !w.manifest.suspect {
		m := w.manifest
		m.suspect = true
		if err := m.replace(w.fsys, w.dir); err != nil {
			return err
		}
		w.manifest = m
	}
	if err := w.removeLeftovers(); err != nil {
		return err
	}
	if w.cut != nil {
		kept, err := quarantine(w.fsys, o.Quarantine, w.cut, w.cutBytes)
		if err != nil {
			return fmt.Errorf("quarantine the truncated bytes: %w", err)
		}
		w.cut.Kept = kept
		o.Logger.Warn("log cut at its end", "suspect", w.suspect, "file", w.cut.File, "offset", w.cut.Offset,
			"bytes", w.cut.Bytes, "record", w.cut.Index, "reason", w.cut.Reason, "kept", kept)
	}
	if w.blank > 0 || w.cut != nil && w.cut.Offset == 0 {
		// The newest segment holds nothing. An empty file makes it a prepared one again.
		if err := w.rewrite(w.manifest.newest, nil); err != nil {
			return err
		}
	}
	if w.report.CleanClose {
		return nil
	}
	tail := &w.segments[len(w.segments)-1]
	if !tail.marked {
		// The mark is true once it is read: rewrite syncs the file before it takes its
		// name.
		mark := frame{typ: TypeMark, index: w.last, durable: w.last}
		w.tailBytes = appendEntry(w.tailBytes[:len(w.tailBytes):len(w.tailBytes)], saltOf(w.manifest.logID, tail.number), mark)
		tail.note(&mark)
		w.report.Bytes += int64(len(w.tailBytes)) - tail.size
		tail.size = int64(len(w.tailBytes))
	}
	w.report.Rewritten = true
	return w.rewrite(tail.number, w.tailBytes)
}

// rewrite durably replaces a segment's file by a new one with the given content.
func (w *walk) rewrite(n uint64, content []byte) error {
	return vfs.Replace(w.fsys, filepath.Join(segmentDir(w.dir, n), rewriteTemp), segmentPath(w.dir, n), vfs.Content(content))
}

// removeLeftovers removes temporary files, and segments that a crash left half dropped or
// half prepared.
func (w *walk) removeLeftovers() error {
	paths := []string{filepath.Join(w.dir, manifestTemp)}
	for _, n := range w.leftovers {
		if err := removeSegment(w.fsys, w.dir, n); err != nil {
			return err
		}
	}
	for n := w.manifest.first; n <= w.manifest.newest; n++ {
		paths = append(paths, filepath.Join(segmentDir(w.dir, n), rewriteTemp))
	}
	for _, path := range paths {
		if err := vfs.RemoveAll(w.fsys, path); err != nil {
			return err
		}
	}
	return nil
}

// quarantine writes truncated bytes to a file in dir and returns its path. A
// repeated truncation after a crash finds the file of the first.
func quarantine(fsys vfs.FS, dir string, c *Cut, content []byte) (string, error) {
	if err := vfs.MkdirAll(fsys, dir); err != nil {
		return "", err
	}
	for i := 0; ; i++ {
		path := filepath.Join(dir, fmt.Sprintf("segment-%020d-offset-%d.%d", c.Segment, c.Offset, i))
		old, err := vfs.ReadFile(fsys, path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		// The file may be from the same truncation before a crash, and then its content may
		// not be on the disk. A file with other bytes belongs to an earlier truncation.
		if err != nil || bytes.Equal(old, content) {
			return path, vfs.WriteFile(fsys, path, content)
		}
	}
}
