package wal

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"diskv/internal/sys/vfs"
)

// Operators and their tools leave files in the log's directory, such as a copy NAME.bak beside a segment. These are
// no damage. The log never reads or removes them.

// ErrStray is the error of Open and Scan for a foreign file that would be taken for a part of the log.
var ErrStray = errors.New("its name is reserved for the log, so no start is possible; nothing was changed: move it out of the data directory")

// Foreign returns the paths in a log's directory that the log has not created. It leaves out what it cannot list.
func Foreign(fsys vfs.FS, dir string) (paths []string) {
	fsys = cmp.Or(fsys, vfs.OS)
	entries, _ := fsys.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if _, numbered := segmentNumber(e.Name()); !numbered || e.Type().IsRegular() {
			if e.Name() != manifestName && e.Name() != manifestTemp {
				paths = append(paths, path)
			}
			continue
		}
		files, _ := fsys.ReadDir(path)
		for _, f := range files {
			if f.Name() != segmentFile && f.Name() != rewriteTemp {
				paths = append(paths, filepath.Join(path, f.Name()))
			}
		}
	}
	return paths
}

// refuseStrays returns ErrStray for a foreign file with the name of a segment, or one that tidwall/wal would take
// as its own: 20 digits, alone or with .START or .END. It would read such a file, or even replace the segment by it.
func refuseStrays(fsys vfs.FS, dir string) error {
	for _, path := range Foreign(fsys, dir) {
		digits, suffix, dotted := strings.Cut(filepath.Base(path), ".")
		if _, numbered := segmentNumber(digits); numbered && (!dotted || suffix == "START" || suffix == "END") {
			return &fs.PathError{Op: "stray file", Path: path, Err: ErrStray}
		}
	}
	return nil
}

// listSegments returns the numbers of the segments in a log's directory, lowest first.
func listSegments(fsys vfs.FS, dir string) (numbers []uint64, _ error) {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		if n, ok := segmentNumber(e.Name()); ok {
			numbers = append(numbers, n)
		}
	}
	return numbers, err
}

// removeSegment removes the files of a segment, and its directory unless that has foreign ones. It does not sync.
func removeSegment(fsys vfs.FS, dir string, number uint64) error {
	if err := emptySuccessor(fsys, dir, number); err != nil {
		return err
	}
	sub := segmentDir(dir, number)
	for _, path := range []string{segmentPath(dir, number), filepath.Join(sub, rewriteTemp), sub} {
		err := fsys.Remove(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) { // the last matches ENOTEMPTY
			return err
		}
	}
	return nil
}
