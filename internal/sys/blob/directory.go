package blob

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"diskv/internal/sys/vfs"
)

const (
	// uploadsDir holds the files of running and interrupted calls of Put.
	uploadsDir = ".uploads"
	// abandonedAfter is the time without a write after which Put removes such a file.
	abandonedAfter = 24 * time.Hour
	// flushBytes bounds the dirty pages of an upload, which delay the syncs of a log on the
	// same disk.
	flushBytes = 1 << 20
)

// Dir returns the store in a directory of fsys. The first Put creates the directory.
func Dir(fsys vfs.FS, path string) Store { return directory{fsys, path} }

type directory struct {
	fs   vfs.FS
	root string
}

func (d directory) String() string          { return d.root }
func (d directory) Sub(dir string) Store    { return directory{d.fs, d.path(dir)} }
func (d directory) path(name string) string { return filepath.Join(d.root, name) }

func (directory) Bills() bool { return false }

func (d directory) Put(ctx context.Context, name string, content io.Reader) error {
	if err := cmp.Or(ctx.Err(), checkName(name)); err != nil {
		return err
	}
	path, uploads := d.path(name), d.path(uploadsDir)
	if err := vfs.MkdirAll(d.fs, filepath.Dir(path)); err != nil {
		return err
	}
	if err := d.fs.Mkdir(uploads); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return vfs.Replace(d.fs, filepath.Join(uploads, rand.Text()), path, func(f vfs.File) error {
		if info, err := f.Stat(); err == nil { // the clock of a file server may differ from ours
			d.removeUploads(info.ModTime().Add(-abandonedAfter))
		}
		for at := int64(0); ; at += flushBytes {
			n, err := io.Copy(io.NewOffsetWriter(f, at), io.LimitReader(cancelable{ctx, content}, flushBytes))
			if err != nil || n < flushBytes {
				return err
			}
			if err := f.StartFlush(at, at+n); err != nil {
				return err
			}
		}
	})
}

// removeUploads ignores errors, because the next Put tries again.
func (d directory) removeUploads(before time.Time) {
	entries, _ := d.fs.ReadDir(d.path(uploadsDir))
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.ModTime().Before(before) {
			_ = d.fs.Remove(d.path(uploadsDir + "/" + e.Name()))
		}
	}
}

func (d directory) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := cmp.Or(ctx.Err(), checkName(name)); err != nil {
		return nil, err
	}
	f, err := vfs.Open(d.fs, d.path(name))
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{cancelable{ctx, io.NewSectionReader(f, 0, math.MaxInt64)}, f}, nil
}

func (d directory) List(ctx context.Context, prefix string) ([]Object, error) {
	objects, err := d.appendObjects(ctx, nil, "", prefix)
	slices.SortFunc(objects, byName)
	return objects, err
}

// appendObjects walks dir, which is empty or ends with a slash.
func (d directory) appendObjects(ctx context.Context, objects []Object, dir, prefix string) ([]Object, error) {
	entries, err := d.fs.ReadDir(d.path(dir))
	err = cmp.Or(ctx.Err(), ignoreMissing(err))
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := dir + e.Name()
		switch matches := strings.HasPrefix(name, prefix); {
		case checkName(name) != nil, name == "lost+found":
		case e.IsDir() && (matches || strings.HasPrefix(prefix, name+"/")):
			objects, err = d.appendObjects(ctx, objects, name+"/", prefix)
		case matches:
			var info fs.FileInfo
			info, err = d.fs.Stat(d.path(name))
			if err == nil {
				objects = append(objects, Object{name, info.Size()})
			}
		}
		if ignoreMissing(err) != nil {
			return nil, err
		}
	}
	return objects, nil
}

func (d directory) First(ctx context.Context, dir string, n int) (names []string, err error) {
	objects, err := d.Select(ctx, Range{Dir: dir, Limit: n})
	for _, o := range objects {
		names = append(names, o.Name)
	}
	return names, err
}

func (d directory) Delete(ctx context.Context, name string) error {
	if err := cmp.Or(ctx.Err(), checkName(name)); err != nil {
		return err
	}
	if err := ignoreMissing(d.fs.Remove(d.path(name))); err != nil {
		return err
	}
	return ignoreMissing(d.fs.SyncDir(filepath.Dir(d.path(name))))
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
