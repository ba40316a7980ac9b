package datadir

import (
	"os"

	"diskv/internal/sys/vfs"
)

// guarded is a file system that changes names only while [Dir.Held] succeeds. It protects
// another directory that has taken the path.
type guarded struct {
	vfs.FS
	d *Dir
}

func (g guarded) OpenFile(path string, flag int) (vfs.File, error) {
	if flag&os.O_CREATE != 0 {
		if err := g.d.Held(); err != nil {
			return nil, err
		}
	}
	return g.FS.OpenFile(path, flag)
}

func (g guarded) Mkdir(path string) error  { return g.change(g.FS.Mkdir, path) }
func (g guarded) Remove(path string) error { return g.change(g.FS.Remove, path) }

func (g guarded) Rename(from, to string) error {
	return g.change(func(to string) error { return g.FS.Rename(from, to) }, to)
}

func (g guarded) change(do func(string) error, path string) error {
	if err := g.d.Held(); err != nil {
		return err
	}
	return do(path)
}
