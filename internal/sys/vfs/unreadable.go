package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
)

// errUnclean is EUCLEAN, with which file systems of Linux report their own damage.
const errUnclean = syscall.Errno(117)

// FromMedium reports whether an error blames the disk or the structures of its file system. On btrfs, each flipped
// bit is such an error. So is an outage of network storage, which passes.
func FromMedium(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, errUnclean)
}

// Unreadable returns the path of a file whose bytes or name the disk has failed to give, or "" for any other error.
func Unreadable(err error) (path string) {
	e, ok := errors.AsType[*fs.PathError](err)
	if !ok || !FromMedium(e) || !slices.Contains([]string{"read", "open", "stat", "readdirent"}, e.Op) {
		return ""
	}
	return e.Path
}

// pageBytes is the unit in which a system reads a file.
const pageBytes = 4096

// Rescue is a file system that reads around bad blocks, so that they look like wrong checksums. It is for tools. A server
// must not cut or give up a file because of an error that may pass.
type Rescue struct {
	FS

	mu  sync.Mutex
	bad map[string]int64 // the offset of the first bad block, by path
}

// BadBlock returns the offset of the first block of a file that a read has skipped.
func (r *Rescue) BadBlock(path string) (offset int64, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	offset, found = r.bad[path]
	return offset, found
}

func (r *Rescue) note(path string, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bad == nil {
		r.bad = map[string]int64{}
	}
	if first, found := r.bad[path]; !found || offset < first {
		r.bad[path] = offset
	}
}

// OpenFile leaves the files for writing as they are.
func (r *Rescue) OpenFile(path string, flag int) (File, error) {
	f, err := r.FS.OpenFile(path, flag)
	if err != nil || flag != os.O_RDONLY {
		return f, err
	}
	return rescuedFile{f, r, path}, nil
}

type rescuedFile struct {
	File
	rescue *Rescue
	path   string
}

func (f rescuedFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	if !FromMedium(err) {
		return n, err
	}
	// The kernel has read ahead in large units, each of which fails as a whole.
	f.DropCache()
	f.ExpectRandomReads()
	for done := 0; done < len(b); done += n {
		at := offset + int64(done)
		page := b[done:min(done+pageBytes-int(at%pageBytes), len(b))]
		n, err = f.readPage(page, at)
		if err != nil {
			return done + n, err
		}
	}
	return len(b), nil
}

// readPage fills a bad page with ones, because zeros would pass for bytes that were never written.
func (f rescuedFile) readPage(page []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(page, offset)
	if !FromMedium(err) {
		return n, err
	}
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	f.rescue.note(f.path, offset)
	n = int(max(min(int64(len(page)), info.Size()-offset), 0))
	for i := range n {
		page[i] = 0xff
	}
	if n < len(page) {
		return n, io.EOF
	}
	return n, nil
}
