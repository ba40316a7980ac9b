package datadir

import (
	"errors"
	"fmt"
	"path/filepath"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/sys/vfs"
)

// Spool is a file without a name in the data directory, for bytes that have no room in memory. It ends with Close or with the process.
type Spool struct {
	file          vfs.File
	size, flushed int64
	folder        valuefile.Folder
}

// NewSpool returns an empty spool. Only one goroutine at a time may call it.
func (d *Dir) NewSpool() (*Spool, error) {
	path := filepath.Join(d.snapshotPath(), "spool")
	f, err := vfs.Create(d.fs, path)
	if err != nil {
		return nil, fmt.Errorf("spool: %w", err)
	}
	if err := d.fs.Remove(path); err != nil {
		return nil, fmt.Errorf("spool: %w", errors.Join(err, f.Close()))
	}
	return &Spool{file: f, folder: d.values.Folder}, nil
}

// Write appends bytes. It leaves the last free space to the log.
func (s *Spool) Write(b []byte) (int, error) {
	if err := s.folder.CheckSpace(int64(len(b))); err != nil {
		return 0, fmt.Errorf("spool: %w", err)
	}
	n, err := s.file.WriteAt(b, s.size)
	s.size += int64(n)
	if err == nil && s.size-s.flushed >= vfs.FlushStep { // unwritten pages count toward a cgroup
		err = s.file.StartFlush(s.flushed, s.size)
		s.flushed = s.size
	}
	return n, err
}

// ReadAt implements [io.ReaderAt].
func (s *Spool) ReadAt(b []byte, offset int64) (int, error) { return s.file.ReadAt(b, offset) }

// Close frees the disk space.
func (s *Spool) Close() error { return s.file.Close() }
