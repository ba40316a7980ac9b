package valuefile

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"syscall"

	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
)

// Folder is a directory for value files.
type Folder struct {
	FS  vfs.FS
	Dir string
	// Spare is the free space that writes leave on the disk, because the log needs the last bytes.
	Spare int64
}

// CheckSpace returns an error that matches ENOSPC if some more bytes do not fit.
func (f Folder) CheckSpace(bytes int64) error {
	free, err := f.FS.FreeBytes(f.Dir)
	if need := bytes + f.Spare; err == nil && free < need {
		return fmt.Errorf("%s has %d bytes free, and needs %d: %w", f.Dir, free, need, syscall.ENOSPC)
	}
	return nil
}

// output writes a new file from its start.
type output struct {
	folder        Folder
	file          vfs.File
	path          string
	size, flushed int64
}

func (f Folder) create(name string) (*output, error) {
	path := filepath.Join(f.Dir, name)
	file, err := vfs.Create(f.FS, path)
	if err != nil {
		return nil, err
	}
	return &output{folder: f, file: file, path: path}, nil
}

func (o *output) Write(b []byte) (int, error) {
	if err := o.folder.CheckSpace(int64(len(b))); err != nil {
		return 0, err
	}
	n, err := o.file.WriteAt(b, o.size)
	o.size += int64(n)
	if err == nil && o.size-o.flushed >= vfs.FlushStep {
		err = o.file.StartFlush(o.flushed, o.size)
		o.flushed = o.size
	}
	return n, err
}

// secure makes the content durable, and reads it back from the disk.
func (o *output) secure(info cold.FileInfo) error {
	if err := o.file.Sync(); err != nil {
		return err
	}
	o.file.DropCache()
	return reader{o.file, o.path, info}.verify()
}

// discard removes the file. If that fails, the next sweep does it.
func (o *output) discard() {
	_ = o.file.Close()
	_ = o.folder.FS.Remove(o.path)
}

// copyOf returns a durable copy under a temporary name. A damaged file is copied as it is, for its intact values.
func (f Folder) copyOf(from *file) (*output, error) {
	to, err := f.create(from.info.ID.String() + Suffix + suffixTemp)
	if err != nil {
		return nil, err
	}
	_, err = io.CopyBuffer(to, io.NewSectionReader(from.descriptor.Load(), 0, from.info.Size), make([]byte, ioBytes))
	if err == nil {
		err = to.secure(from.info)
	}
	if errors.As(err, new(*CorruptionError)) {
		if original := from.reader().verify(); IsDamage(original) {
			from.MarkDamaged(original)
			return to, nil
		}
	}
	if err != nil {
		to.discard()
		return nil, err
	}
	return to, nil
}

// newID returns a random id. A hash of the content would give the replacement of a damaged file the name of that file.
func newID() (id cold.FileID) {
	_, _ = rand.Read(id[:]) // never fails
	return id
}

// encoder turns values into the bytes of a file.
type encoder struct {
	to      io.Writer
	info    cold.FileInfo // so far
	pending []byte        // begins with a block
	sums    []byte
	err     error // the first one
}

func newEncoder(to io.Writer, id cold.FileID) *encoder {
	return &encoder{to: to, info: cold.FileInfo{ID: id, Size: headerBytes}, pending: appendHeader(nil, id)}
}

// Append implements [cold.Writer].
func (e *encoder) Append(value []byte) (offset int64, _ error) {
	offset = e.info.Size
	e.info.Size += int64(len(value))
	for len(value) > 0 && e.err == nil {
		n := min(len(value), ioBytes-len(e.pending))
		e.pending = append(e.pending, value[:n]...)
		value = value[n:]
		if len(e.pending) == ioBytes {
			e.sums = appendSums(e.sums, e.pending)
			_, e.err = e.to.Write(e.pending)
			e.pending = e.pending[:0]
		}
	}
	return offset, e.err
}

// end writes the rest of the body, and the trailer.
func (e *encoder) end() error {
	if e.err != nil {
		return e.err
	}
	e.sums = appendSums(e.sums, e.pending)
	e.info.Size += int64(len(e.sums))
	_, err := e.to.Write(append(e.pending, e.sums...))
	return err
}
