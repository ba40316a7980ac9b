package vfs

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// Hook injects faults or delays. It runs before each operation, in the caller's goroutine, and may
// block. Its error becomes the error of the operation, which then has no effect. A Hook
// causes a short write by shortening op.Data.
//
// A failed sync is the exception: a [Mem] under the Hook loses the unsynced changes of the
// file or directory, as Linux does. EINTR loses nothing.
type Hook func(op *Op) error

// FS returns fsys with the hook before its operations and those of its files.
func (h Hook) FS(fsys FS) FS { return hookFS{fsys, h} }

// File returns f with the hook before its operations.
func (h Hook) File(f File, path string) File { return hookFile{f, h, path} }

// run calls the hook, and then do unless the hook has failed.
func (h Hook) run(op *Op, do func() error) error {
	if err := h(op); err != nil {
		return pathError(op.Kind.String(), op.Path, err)
	}
	return do()
}

// sync is run for a sync of target, which is a file or a file system.
func (h Hook) sync(op *Op, target any, do func() error) error {
	err := h.run(op, do)
	if mem, ok := target.(interface{ failSync(path string) }); ok && err != nil && !errors.Is(err, syscall.EINTR) {
		mem.failSync(op.Path)
	}
	return err
}

type hookFS struct {
	FS
	hook Hook
}

func (h hookFS) OpenFile(path string, flag int) (File, error) {
	op := &Op{Kind: OpOpen, Path: path}
	if flag&os.O_CREATE != 0 {
		op.Kind = OpCreate
	}
	if err := h.hook(op); err != nil {
		return nil, pathError("open", path, err)
	}
	f, err := h.FS.OpenFile(path, flag)
	if err != nil {
		return nil, err
	}
	return h.hook.File(f, path), nil
}

func (h hookFS) Mkdir(path string) error {
	return h.hook.run(&Op{Kind: OpMkdir, Path: path}, func() error { return h.FS.Mkdir(path) })
}

func (h hookFS) Rename(from, to string) error {
	return h.hook.run(&Op{Kind: OpRename, From: from, Path: to}, func() error { return h.FS.Rename(from, to) })
}

func (h hookFS) Remove(path string) error {
	return h.hook.run(&Op{Kind: OpRemove, Path: path}, func() error { return h.FS.Remove(path) })
}

func (h hookFS) SyncDir(path string) error {
	return h.hook.sync(&Op{Kind: OpSyncDir, Path: path}, h.FS, func() error { return h.FS.SyncDir(path) })
}

type hookFile struct {
	File
	hook Hook
	path string
}

func (f hookFile) op(kind Kind, off int64) *Op { return &Op{Kind: kind, Path: f.path, Off: off} }

func (f hookFile) ReadAt(b []byte, off int64) (int, error) {
	if err := f.hook(f.op(OpRead, off)); err != nil {
		return 0, pathError("read", f.path, err)
	}
	return f.File.ReadAt(b, off)
}

func (f hookFile) WriteAt(b []byte, off int64) (int, error) {
	op := &Op{Kind: OpWrite, Path: f.path, Off: off, Data: b}
	if err := f.hook(op); err != nil {
		return 0, pathError("write", f.path, err)
	}
	n, err := f.File.WriteAt(op.Data, off)
	if err == nil && n < len(b) {
		err = io.ErrShortWrite
	}
	return n, err
}

func (f hookFile) Truncate(size int64) error {
	return f.hook.run(f.op(OpTruncate, size), func() error { return f.File.Truncate(size) })
}

func (f hookFile) Allocate(size int64) error {
	return f.hook.run(f.op(OpTruncate, size), func() error { return f.File.Allocate(size) })
}

func (f hookFile) StartFlush(from, to int64) error {
	return f.hook.sync(f.op(OpFlush, from), f.File, func() error { return f.File.StartFlush(from, to) })
}

func (f hookFile) Sync() error     { return f.hook.sync(f.op(OpSync, 0), f.File, f.File.Sync) }
func (f hookFile) SyncData() error { return f.hook.sync(f.op(OpSync, 0), f.File, f.File.SyncData) }
