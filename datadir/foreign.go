package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"diskv/internal/sys/dirnames"
	"diskv/internal/sys/vfs"
)

// foreign reports whether an entry of a directory is no content; see [dirnames.Foreign].
func foreign(e fs.DirEntry) bool { return dirnames.Foreign(e.Name()) }

// content returns the entries of a directory without the foreign ones, and whether it has
// foreign ones. A missing directory is empty.
func (d *Dir) content(dir string) (own []fs.DirEntry, shared bool, err error) {
	entries, err := d.fs.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	all := len(entries)
	own = slices.DeleteFunc(entries, foreign)
	return own, len(own) < all, err
}

// moveContent durably moves a directory, without its foreign entries.
func (d *Dir) moveContent(from, to string) error {
	own, shared, err := d.content(from)
	if err != nil {
		return err
	}
	if !shared {
		return vfs.Move(d.fs, from, to)
	}
	err = vfs.MkdirAll(d.fs, to)
	for i := 0; err == nil && i < len(own); i++ {
		err = vfs.Move(d.fs, filepath.Join(from, own[i].Name()), filepath.Join(to, own[i].Name()))
	}
	return err
}

// removeContent removes a directory, or only its content if it has foreign entries.
func (d *Dir) removeContent(dir string) error {
	own, shared, err := d.content(dir)
	if err == nil && !shared {
		return vfs.RemoveAll(d.fs, dir)
	}
	for i := 0; err == nil && i < len(own); i++ {
		err = vfs.RemoveAll(d.fs, filepath.Join(dir, own[i].Name()))
	}
	return err
}
