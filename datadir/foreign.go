package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"diskv/internal/sys/vfs"
)

// foreignNames are the visible entries that file systems, filers and desktops put into any
// directory, in lower case.
var foreignNames = []string{
	"lost+found", "aquota.user", "aquota.group", "quota.user", "quota.group",
	"~snapshot", "~snapshtable", "#snapshot", "#recycle", "@eadir", "@tmp", "@recycle", "@recently-snapshot",
	"$recycle.bin", "recycler", "system volume information", "thumbs.db", "desktop.ini",
	"network trash folder", "temporary items", "icon\r",
}

// foreign reports whether an entry of a directory belongs to its volume or to a home
// directory. It does not count as content, and diskv leaves it alone. No file of diskv is hidden.
func foreign(e fs.DirEntry) bool { return foreignName(e.Name()) }

func foreignName(name string) bool {
	return strings.HasPrefix(name, ".") || slices.Contains(foreignNames, strings.ToLower(name))
}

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
