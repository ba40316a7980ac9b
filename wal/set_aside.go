package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"diskv/internal/sys/vfs"
)

// FirstAbove returns the number of the first segment that [Log.DropThrough] would keep for a tag.
func (l *Log) FirstAbove(tag uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.segments[l.covered(tag)].number
}

// covered returns the number of segments before the tail that have no higher tag. The caller holds mu.
func (l *Log) covered(tag uint64) (n int) {
	for n < len(l.segments)-1 && l.segments[n].maxTag <= tag {
		n++
	}
	return n
}

// WholeFrom reports whether a closed log has segments before the given one, and no damage from it on.
func WholeFrom(fsys vfs.FS, dir string, first uint64) bool {
	fsys = cmp.Or(fsys, vfs.OS)
	w, err := newWalk(fsys, dir, func(uint64, *frame, int64) error { return nil })
	if err != nil || first <= w.manifest.first || first > w.manifest.newest {
		return false
	}
	w.manifest.first = first
	return w.run() == nil
}

// SetAside moves the segments before the given one out of a closed log, into the directory to. The
// caller must need none of their records. An interrupted call leaves a damaged log, and may be repeated.
func SetAside(fsys vfs.FS, dir string, first uint64, to string) error {
	fsys = cmp.Or(fsys, vfs.OS)
	m, err := readManifest(fsys, dir)
	if err == nil {
		err = vfs.MkdirAll(fsys, to)
	}
	for ; err == nil && m.first < first; m.first++ {
		err = vfs.Move(fsys, segmentDir(dir, m.first), segmentDir(to, m.first))
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err == nil {
		err = m.replace(fsys, dir)
	}
	if err != nil {
		return fmt.Errorf("set aside the log segments before %d: %w", first, err)
	}
	return nil
}
