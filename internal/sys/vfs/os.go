package vfs

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// OS is the file system of the operating system.
var OS FS = osFS{mode: 0o640, owned: true}

// Private is [OS] for a directory that other users share. They cannot read its new files.
var Private FS = osFS{mode: 0o600}

type osFS struct {
	mode  fs.FileMode // of new files
	owned bool        // see OpenOwned
}

func (o osFS) OpenFile(path string, flag int) (File, error) {
	open := os.OpenFile
	if o.owned {
		open = OpenOwned
	}
	f, err := open(path, flag, o.mode)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (osFS) Mkdir(path string) error                    { return mkdirOwned(path, 0o750) }
func (osFS) Rename(from, to string) error               { return os.Rename(from, to) }
func (osFS) Remove(path string) error                   { return os.Remove(path) }
func (osFS) Stat(path string) (fs.FileInfo, error)      { return os.Stat(path) }
func (osFS) ReadDir(path string) ([]fs.DirEntry, error) { return os.ReadDir(path) }

func (osFS) SyncDir(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (osFS) FreeBytes(path string) (int64, error) {
	var st unix.Statfs_t
	err := unix.Statfs(path, &st)
	return usableBytes(st.Bavail*blockBytes(&st), st.Files, st.Ffree), pathError("free space of", path, err)
}

// A disk without inodes takes no new segment of the log, however many bytes it has free. So below FewInodes, each
// counts as the size of one segment.
const (
	FewInodes     = 256
	bytesPerInode = 4 << 20
)

func usableBytes(free, inodes, freeInodes uint64) int64 {
	if inodes > 0 && freeInodes < FewInodes {
		free = min(free, freeInodes*bytesPerInode)
	}
	return int64(min(free, math.MaxInt64))
}

type osFile struct{ *os.File }

// IsReal reports whether f comes directly from [OS], so that a library may open its path.
func IsReal(f File) bool {
	_, ok := f.(osFile)
	return ok
}

func (f osFile) Lock() error {
	return f.control("lock", func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
}

// control makes a system call on the file, and repeats it when a signal interrupts it.
func (f osFile) control(name string, call func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := conn.Control(func(fd uintptr) {
		for err = call(int(fd)); errors.Is(err, unix.EINTR); {
			err = call(int(fd))
		}
	})
	return pathError(name, f.Name(), errors.Join(closed, err))
}

// pathError adds the operation and the path to err, unless err is nil.
func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}

// EachEntry visits the entries of a directory in any order, until visit returns an error. On the real file system its memory does
// not depend on their number.
func EachEntry(fsys FS, path string, visit func(fs.DirEntry) error) error {
	next := func() ([]fs.DirEntry, error) {
		entries, err := fsys.ReadDir(path)
		return entries, cmp.Or(err, io.EOF)
	}
	if _, isReal := fsys.(osFS); isReal {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		next = func() ([]fs.DirEntry, error) { return f.ReadDir(1024) }
	}
	for {
		entries, end := next()
		for _, e := range entries {
			if err := visit(e); err != nil {
				return err
			}
		}
		if errors.Is(end, io.EOF) {
			return nil
		} else if end != nil {
			return end
		}
	}
}
