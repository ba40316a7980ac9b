package valuefile

import (
	"errors"
	"io"
	"io/fs"
	"sync/atomic"
	"syscall"

	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
)

// file is an open value file, which all its uses share.
type file struct {
	info       cold.FileInfo
	path       string
	created    bool   // by this process
	since      uint64 // the last loan before its first use
	descriptor atomic.Pointer[descriptor]
	uses       atomic.Int32
	damage     atomic.Pointer[finding] // the first one
	standIns   *standIns               // of its disk; nil in a tool
}

// descriptor is one copy of a file's bytes.
type descriptor struct {
	handle
	verified fs.FileInfo // when its content was last trusted; nil: not known
}

// handle is the part of [vfs.File] that a complete file needs.
type handle interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Stat() (fs.FileInfo, error)
	SyncData() error
	ExpectRandomReads()
	ReadAhead(offset, length int64)
}

// finding is the damage of a file.
type finding struct {
	cause error
	inUse bool // a machine had the file then, and so moves the values out
}

func newFile(from handle, path string, info cold.FileInfo) *file {
	f := &file{info: info, path: path}
	f.switchTo(from)
	return f
}

// openFile opens an existing file. A wrong header only marks it, because the values may be intact.
func openFile(fsys vfs.FS, dir string, info cold.FileInfo, flag int) (*file, error) {
	path := Path(dir, info.ID)
	from, err := fsys.OpenFile(path, flag)
	if err != nil {
		return nil, err
	}
	f := newFile(from, path, info)
	if err := f.reader().checkHeader(); IsDamage(err) {
		f.damage.Store(&finding{cause: err, inUse: true})
	} else if err != nil {
		_ = from.Close()
		return nil, err
	}
	return f, nil
}

// IsDamage reports whether an error proves that a file has lost bytes. A lack of descriptors, for example, does not.
func IsDamage(err error) bool {
	return errors.As(err, new(*CorruptionError)) || vfs.FromMedium(err)
}

// switchTo makes all later reads use another copy, and frees the space of the former one.
func (f *file) switchTo(next handle) {
	next.ExpectRandomReads()
	stat, _ := next.Stat() // without it, the next check verifies the file
	if old := f.descriptor.Swap(&descriptor{next, stat}); old != nil {
		_ = old.Close()
	}
}

func (f *file) reader() reader { return reader{f.descriptor.Load(), f.path, f.info} }

func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	if f.Damaged() {
		if f.standIns.read(f.info.ID, offset, b) {
			return len(b), nil
		}
	}
	for {
		r := f.reader()
		err := r.fill(b, offset)
		if err == nil {
			return len(b), nil
		}
		if r.from == f.descriptor.Load() {
			return 0, err
		}
	}
}

func (f *file) Info() cold.FileInfo { return f.info }

func (f *file) ReadAhead(offset, length int64) {
	f.descriptor.Load().ReadAhead(offset, length)
}

// Patch leaves a range alone that the disk cannot read or write, and keeps a stand-in for it.
func (f *file) Patch(value []byte, offset int64) error {
	err := f.overwrite(value, offset)
	unwritable := vfs.FromMedium(err) || errors.Is(err, syscall.EISDIR) || errors.Is(err, syscall.ENOSPC)
	if !unwritable || f.standIns == nil {
		return err
	}
	f.MarkDamaged(err)
	f.standIns.put(f.info.ID, offset, value)
	return nil
}

func (f *file) overwrite(value []byte, offset int64) error {
	to := f.descriptor.Load()
	if _, err := to.ReadAt(make([]byte, len(value)), offset); vfs.FromMedium(err) {
		return err
	}
	if _, err := to.WriteAt(value, offset); err != nil {
		return err
	}
	return to.SyncData()
}

func (f *file) MarkDamaged(cause error) {
	f.damage.CompareAndSwap(nil, &finding{cause: cause, inUse: f.uses.Load() > 0})
}

func (f *file) Damaged() bool { return f.damage.Load() != nil }

// use implements [cold.File].
type use struct {
	*file
	released atomic.Bool
}

func (f *file) beginUse() *use {
	f.uses.Add(1)
	return &use{file: f}
}

func (u *use) Release() {
	if u.released.CompareAndSwap(false, true) {
		u.uses.Add(-1)
	}
}
