package wal

import (
	"errors"
	"path/filepath"

	"diskv/internal/sys/vfs"
)

// A used segment above the newest one of MANIFEST usually proves that MANIFEST is an old copy. But Rewrite makes such a
// segment too, and the old log may be sound, if only a read had failed. So that segment has a mark until MANIFEST names it.
// A marked segment has never held a vote of its own, and a start removes it.

// successorMark is the content of the file rewriteTemp in a marked segment. On disk.
const successorMark = "unfinished successor\n"

func markPath(dir string, number uint64) string {
	return filepath.Join(segmentDir(dir, number), rewriteTemp)
}

// markSuccessor durably marks an empty segment.
func markSuccessor(fsys vfs.FS, dir string, number uint64) error {
	f, err := vfs.Create(fsys, markPath(dir, number))
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(successorMark), 0)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		return err
	}
	return fsys.SyncDir(segmentDir(dir, number))
}

// unmarkSuccessor durably removes the mark.
func unmarkSuccessor(fsys vfs.FS, dir string, number uint64) error {
	if err := fsys.Remove(markPath(dir, number)); err != nil {
		return err
	}
	return fsys.SyncDir(segmentDir(dir, number))
}

// hasSuccessorMark reports whether a segment is marked. An error counts as no mark.
func hasSuccessorMark(fsys vfs.FS, dir string, number uint64) bool {
	content, err := readFile(fsys, markPath(dir, number), int64(len(successorMark)))
	return err == nil && string(content) == successorMark
}

// emptySuccessor durably removes the file of a marked segment, which must not outlast its mark.
func emptySuccessor(fsys vfs.FS, dir string, number uint64) error {
	if !hasSuccessorMark(fsys, dir, number) {
		return nil
	}
	if err := vfs.RemoveAll(fsys, segmentPath(dir, number)); err != nil {
		return err
	}
	return fsys.SyncDir(segmentDir(dir, number))
}
