// Package vfs is the file system under the log, the snapshots and the data directory.
//
// [FS] has three implementations:
//
//   - [OS] is the real file system.
//   - [Mem] is a disk in memory. It computes the states that a power cut may leave.
//   - A [Hook] wraps another file system, and fails or delays its operations.
//
// No operation of FS is durable without a sync. [Replace], [Move] and [MkdirAll] combine
// operations with the syncs that they need.
package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// FS is a file system. Methods without a comment behave like the functions of package os.
// All methods are safe for concurrent use.
type FS interface {
	OpenFile(path string, flag int) (File, error)
	Mkdir(path string) error
	Rename(from, to string) error
	Remove(path string) error
	Stat(path string) (fs.FileInfo, error)
	ReadDir(path string) ([]fs.DirEntry, error)
	// SyncDir makes the names in a directory durable, but not the content of its files.
	SyncDir(path string) error
	// FreeBytes returns the free space on the disk of a directory.
	FreeBytes(path string) (int64, error)
}

// FlushStep is the number of bytes after which a growing file calls [File.StartFlush]. An fsync of the log waits for
// all bytes on their way to the disk, which are up to two steps. Smaller steps cost throughput.
const FlushStep = 1 << 20

// File is an open file.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Stat() (fs.FileInfo, error)
	Truncate(size int64) error
	// Allocate extends the file with zeros and reserves their space. The error matches
	// errors.ErrUnsupported if the file system would have to write them.
	Allocate(size int64) error
	// Sync makes the content and the metadata durable, but not the name.
	Sync() error
	// SyncData is a cheaper Sync that omits the timestamps.
	SyncData() error
	// StartFlush starts to write bytes [from, to) to the disk, and waits for the bytes
	// before them. It makes nothing durable, but leaves less work for Sync.
	StartFlush(from, to int64) error
	// DropCache asks the system to serve later reads from the disk.
	DropCache()
	// ExpectRandomReads asks the system to read no more than each call needs.
	ExpectRandomReads()
	// ReadAhead asks the system to read a range into its cache.
	ReadAhead(offset, length int64)
	// Lock locks the file until Close. The error matches syscall.EWOULDBLOCK if another
	// open file holds the lock.
	Lock() error
}

// Open opens a file for reading.
func Open(fsys FS, path string) (File, error) { return fsys.OpenFile(path, os.O_RDONLY) }

// Create opens an empty file for reading and writing. It truncates an existing one.
func Create(fsys FS, path string) (File, error) {
	return fsys.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

// ReadFile returns the content of a file.
func ReadFile(fsys FS, path string) ([]byte, error) {
	f, err := Open(fsys, path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	b := make([]byte, info.Size())
	n, err := f.ReadAt(b, 0)
	if errors.Is(err, io.EOF) { // another process has truncated the file
		err = nil
	}
	return b[:n], err
}

// DropCache asks the system to serve later reads of a regular file from the disk. Those reads report any error.
func DropCache(fsys FS, path string) {
	if info, err := fsys.Stat(path); err != nil || !info.Mode().IsRegular() {
		return
	}
	if f, err := Open(fsys, path); err == nil {
		f.DropCache()
		_ = f.Close()
	}
}

// RemoveAll removes a file, or a directory with its content. A missing path is no error.
// RemoveAll does not sync.
func RemoveAll(fsys FS, path string) error {
	err := fsys.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if !errors.Is(err, fs.ErrExist) { // matches ENOTEMPTY
		return err
	}
	entries, err := fsys.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := RemoveAll(fsys, filepath.Join(path, e.Name())); err != nil {
			return err
		}
	}
	return fsys.Remove(path)
}

// SameFile reports whether two results of Stat on one file system describe the same file.
func SameFile(a, b fs.FileInfo) bool {
	if id, ok := a.Sys().(Inode); ok {
		return id == b.Sys()
	}
	return os.SameFile(a, b)
}
