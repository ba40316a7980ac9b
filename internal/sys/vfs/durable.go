package vfs

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ErrSync marks a failed sync in [Replace] or [Move]. The changes before it may or may not
// be on the disk, whatever a later sync reports.
var ErrSync = errors.New("fsync failed")

// TempSuffix follows the name of a file while [WriteFile] writes it.
const TempSuffix = ".new"

// Replace durably creates or replaces the file at path. write fills an empty file at temp,
// which Replace then syncs and moves to path. A crash leaves the complete old file or the
// complete new one, and perhaps temp.
//
// After [ErrSync], path may hold either file. After any other error it holds the old one.
func Replace(fsys FS, temp, path string, write func(File) error) error {
	f, err := Create(fsys, temp)
	if err != nil {
		return err
	}
	done := false
	defer func() {
		if !done { // free the space, which may be the last on the disk
			_ = f.Close()
			_ = fsys.Remove(temp)
		}
	}()
	if err := write(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("%w: %w", ErrSync, err)
	}
	if err := f.Close(); err != nil {
		return err
	}
	err = Move(fsys, temp, path)
	done = err == nil
	return err
}

// Content returns a function for [Replace] that writes b.
func Content(b []byte) func(File) error {
	return func(f File) error {
		_, err := f.WriteAt(b, 0)
		return err
	}
}

// WriteFile is [Replace] for content in memory.
func WriteFile(fsys FS, path string, content []byte) error {
	return Replace(fsys, path+TempSuffix, path, Content(content))
}

// Export is [Replace] for the output of a tool, in a real directory that other programs
// use too. Without overwrite, the error for an existing file matches fs.ErrExist.
func Export(path string, mode fs.FileMode, overwrite bool, write func(File) error) error {
	var fsys FS = osFS{mode: mode}
	if !overwrite {
		if _, err := os.Lstat(path); err == nil {
			return fmt.Errorf("%s: %w", path, fs.ErrExist)
		}
		fsys = exclusive{fsys}
	}
	return Replace(fsys, filepath.Join(filepath.Dir(path), ".diskv-"+rand.Text()), path, write)
}

// exclusive is the real file system with a Rename that replaces no file.
type exclusive struct{ FS }

func (exclusive) Rename(from, to string) error {
	if err := os.Link(from, to); err != nil {
		return err
	}
	return os.Remove(from)
}

// Move durably renames a file or a directory.
func Move(fsys FS, from, to string) error {
	if err := fsys.Rename(from, to); err != nil {
		return err
	}
	err := fsys.SyncDir(filepath.Dir(to))
	if err == nil && filepath.Dir(from) != filepath.Dir(to) {
		err = fsys.SyncDir(filepath.Dir(from))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrSync, err)
	}
	return nil
}

// MkdirAll durably creates a directory and its missing parents. It also syncs the name of
// the last existing directory, because an interrupted call may have created that one.
func MkdirAll(fsys FS, path string) error {
	parent := filepath.Dir(filepath.Clean(path))
	if info, err := fsys.Stat(path); err == nil && info.IsDir() {
		err = fsys.SyncDir(parent)
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EINVAL) {
			return nil // no call has created anything in such a parent
		}
		return err
	} else if !errors.Is(err, fs.ErrNotExist) || parent == path {
		return cmp.Or(err, pathError("mkdir", path, syscall.ENOTDIR))
	}
	if err := MkdirAll(fsys, parent); err != nil {
		return err
	}
	if err := fsys.Mkdir(path); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return fsys.SyncDir(parent)
}
