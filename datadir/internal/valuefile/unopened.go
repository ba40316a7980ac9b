package valuefile

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"diskv/internal/sys/vfs"
)

// unopened is a file that is opened for each operation. A member may have more files than descriptors, and the log must never lack
// one. Unlike an open file, it cannot be written again after somebody has removed it, so its values must then come from a peer.
type unopened struct {
	fs   vfs.FS
	path string
}

// maxBriefly bounds the descriptors that such operations take at once.
const maxBriefly = 32

// briefly has an element for each of them.
var briefly = make(chan struct{}, maxBriefly)

func (u unopened) with(do func(vfs.File) error) error {
	briefly <- struct{}{}
	defer func() { <-briefly }()
	f, err := u.fs.OpenFile(u.path, os.O_RDWR)
	if err != nil {
		return err
	}
	f.ExpectRandomReads()
	return errors.Join(do(f), f.Close())
}

func (u unopened) ReadAt(b []byte, offset int64) (n int, _ error) {
	var readErr error // may be io.EOF, which must not be wrapped
	err := u.with(func(f vfs.File) error {
		n, readErr = f.ReadAt(b, offset)
		return nil
	})
	return n, cmp.Or(readErr, err)
}

// WriteAt includes the fsync, whose error only the descriptor of the write is sure to get.
// It creates a missing file, whose other ranges then fail their checksums.
func (u unopened) WriteAt(b []byte, offset int64) (n int, _ error) {
	if _, err := u.Stat(); errors.Is(err, fs.ErrNotExist) {
		if err := u.create(); err != nil {
			return 0, err
		}
	}
	err := u.with(func(f vfs.File) (err error) {
		n, err = f.WriteAt(b, offset)
		return cmp.Or(err, f.SyncData())
	})
	return n, err
}

// create leaves the content alone, because another worker may have been faster.
func (u unopened) create() error {
	briefly <- struct{}{}
	defer func() { <-briefly }()
	f, err := u.fs.OpenFile(u.path, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), u.fs.SyncDir(filepath.Dir(u.path)))
}

func (u unopened) ReadAhead(offset, length int64) {
	_ = u.with(func(f vfs.File) error { // the read reports any error
		f.ReadAhead(offset, length)
		return nil
	})
}

func (u unopened) Stat() (fs.FileInfo, error) { return u.fs.Stat(u.path) }
func (unopened) SyncData() error              { return nil }
func (unopened) ExpectRandomReads()           {}
func (unopened) Close() error                 { return nil }

// isOpen reports whether the file has a descriptor of its own.
func (f *file) isOpen() bool {
	_, byName := f.descriptor.Load().handle.(unopened)
	return !byName
}
