package vfs

import (
	"io"
	"math"
	"os"
	"path/filepath"
)

// Link durably gives a file a second name. It copies the file if that name exists, or the file system has no hard links.
func Link(fsys FS, from, to string) error {
	if isOfSystem(fsys, from) {
		if err := os.Link(from, to); err == nil {
			return fsys.SyncDir(filepath.Dir(to))
		}
	}
	original, err := Open(fsys, from)
	if err != nil {
		return err
	}
	defer original.Close()
	return Replace(fsys, to+".tmp", to, func(f File) error {
		_, err := io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(original, 0, math.MaxInt64))
		return err
	})
}

// isOfSystem reports whether a path means the same file to fsys and to the operating system.
func isOfSystem(fsys FS, path string) bool {
	seen, err := fsys.Stat(path)
	if err != nil {
		return false
	}
	actual, err := os.Stat(path)
	return err == nil && os.SameFile(seen, actual)
}
