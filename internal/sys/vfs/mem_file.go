package vfs

import (
	"bytes"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"
)

// memFile is an open file of a [Mem].
type memFile struct {
	m    *Mem
	root *node // differs from m.root after a power cut
	node *node // nil after Close
	path string
}

// use calls do under the mutex, unless the file is closed or has lost power.
func (f *memFile) use(op string, do func() error) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	switch {
	case f.node == nil:
		return pathError(op, f.path, fs.ErrClosed)
	case f.root != f.m.root:
		return pathError(op, f.path, syscall.EIO)
	}
	return do()
}

// change applies op, if the disk has room for a file of the given size.
func (f *memFile) change(op Op, size int64) error {
	if size-f.node.size() > f.m.free() {
		return pathError(op.Kind.String(), f.path, syscall.ENOSPC)
	}
	op.Path = f.path
	f.m.apply(op, f.node)
	return nil
}

func (f *memFile) ReadAt(b []byte, off int64) (n int, err error) {
	err = f.use("read", func() error {
		if len(b) > 0 {
			n, err = bytes.NewReader(f.node.cache.data).ReadAt(b, off)
		}
		return err
	})
	return n, err
}

func (f *memFile) WriteAt(b []byte, off int64) (n int, err error) {
	err = f.use("write", func() error {
		room := max(0, f.node.size()+f.m.free()-off)
		n = int(min(room, int64(len(b))))
		if n > 0 {
			f.m.apply(Op{Kind: OpWrite, Path: f.path, Off: off, Data: bytes.Clone(b[:n])}, f.node)
		}
		if n < len(b) {
			return pathError("write", f.path, syscall.ENOSPC)
		}
		return nil
	})
	return n, err
}

func (f *memFile) Truncate(size int64) error {
	return f.use("truncate", func() error { return f.change(Op{Kind: OpTruncate, Off: size}, size) })
}

// Allocate is an empty write at the new end, so a power cut may leave any length up to it.
func (f *memFile) Allocate(size int64) error {
	return f.use("allocate", func() error { return f.change(Op{Kind: OpWrite, Off: size}, size) })
}

func (f *memFile) Sync() error {
	return f.use("sync", func() error { return f.change(Op{Kind: OpSync}, 0) })
}

func (f *memFile) failSync(string) {
	_ = f.use("sync", func() error { return f.change(Op{Kind: OpFailedSync}, 0) })
}

func (f *memFile) SyncData() error           { return f.Sync() }
func (*memFile) StartFlush(_, _ int64) error { return nil }
func (*memFile) DropCache()                  {}
func (*memFile) ExpectRandomReads()          {}
func (*memFile) ReadAhead(_, _ int64)        {}

func (f *memFile) Lock() error {
	return f.use("lock", func() error {
		if holder := f.node.lock; holder != nil && holder != f && holder.node != nil {
			return pathError("lock", f.path, syscall.EWOULDBLOCK)
		}
		f.node.lock = f
		return nil
	})
}

func (f *memFile) Close() error {
	return f.use("close", func() error {
		f.node = nil
		return nil
	})
}

func (f *memFile) Stat() (info fs.FileInfo, err error) {
	err = f.use("stat", func() error {
		info = f.node.info(filepath.Base(f.path))
		return nil
	})
	return info, err
}

// memInfo describes a node.
type memInfo struct {
	name string
	id   Inode
	size int64
	mode fs.FileMode
}

func (n *node) info(name string) memInfo {
	if n.isDir() {
		return memInfo{name, n.id, 0, fs.ModeDir | 0o750}
	}
	return memInfo{name, n.id, n.size(), 0o640}
}

func (i memInfo) Name() string      { return i.name }
func (i memInfo) Size() int64       { return i.size }
func (i memInfo) Mode() fs.FileMode { return i.mode }
func (i memInfo) IsDir() bool       { return i.mode.IsDir() }
func (i memInfo) Sys() any          { return i.id }
func (memInfo) ModTime() time.Time  { return time.Time{} }
