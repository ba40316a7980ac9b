package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	tidwall "github.com/tidwall/wal"

	"diskv/internal/sys/vfs"
)

// segmentFile is the name that tidwall/wal gives to the first file of a log. The names of
// this file and of the segment directories are on disk.
const segmentFile = "00000000000000000001"

// rewriteTemp is the name of an incomplete segment file. tidwall/wal ignores names shorter
// than 20 characters.
const rewriteTemp = "rewrite"

// segmentDir returns the directory of a segment of the log in dir.
func segmentDir(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%020d", number))
}

func segmentPath(dir string, number uint64) string {
	return filepath.Join(segmentDir(dir, number), segmentFile)
}

// segmentNumber parses the name of a segment directory.
func segmentNumber(name string) (uint64, bool) {
	if len(name) != 20 {
		return 0, false
	}
	n, err := strconv.ParseUint(name, 10, 64)
	return n, err == nil && n > 0
}

// segment describes a segment that holds records.
type segment struct {
	number   uint64
	prior    uint64 // index of the last record before it
	last     uint64 // index of the last record in it; prior if it has no records
	data     uint64 // number of Data records
	firstTag uint64 // of the first one
	minTag   uint64 // the range of their tags
	maxTag   uint64
	entries  uint64 // number of frames, including the header and marks
	size     int64  // in bytes
	marked   bool   // the last frame is a sync mark
	ending   int64  // bytes of the last frame after the header; 0: none
}

// note adds f, the next frame, to the description.
func (s *segment) note(f *frame) {
	s.entries++
	s.marked = f.typ == TypeMark
	if f.typ != TypeHeader {
		s.ending = int64(entrySize(f.size()))
	}
	switch f.typ {
	case TypeHeader:
		s.prior, s.last = f.index, f.index
	case TypeState:
		s.last = f.index
	case TypeData:
		s.last = f.index
		if s.data == 0 {
			s.firstTag = f.tag
			s.minTag, s.maxTag = f.tag, f.tag
		}
		s.minTag, s.maxTag = min(s.minTag, f.tag), max(s.maxTag, f.tag)
		s.data++
	}
}

// mayHold reports whether s may hold a record with a tag in the range.
func (s *segment) mayHold(from, to uint64) bool {
	return s.data > 0 && s.minTag <= to && s.maxTag >= from
}

// tail is a segment that is open for writing. After an error it must not be
// used again: tidwall/wal then remembers bytes that are not in the file.
//
// The writer preallocates the file where the file system can do that without
// writing: a sync then writes the batch and no metadata. Preallocated bytes read as
// zeros. The writer truncates an idle or closed segment to its frames.
type tail struct {
	number uint64
	path   string
	salt   salt
	file   vfs.File
	opened fs.FileInfo // identifies file
	buf    []byte      // one encoded frame

	// tidwall/wal writes the entries through a descriptor of its own. It can only open real
	// files, so on other file systems log is nil, and flush writes the same bytes from raw.
	log   *tidwall.Log
	cache *[]byte // see cacheOf
	batch tidwall.Batch
	raw   []byte

	entries   uint64 // number of frames, including the staged ones
	size      int64  // bytes of frames in the file, without the staged ones
	full      int64  // largest preallocated size
	allocated int64  // preallocated size; 0 if the file has only its frames
	grows     bool   // the file system cannot preallocate
	fs        vfs.FS // tells the free space; may be nil
	staged    int    // bytes that wait for flush
}

// createTail durably creates the directory and the file of a segment. It preallocates ahead
// bytes, but at most the segment size.
func createTail(o Options, dir string, number, logID uint64, ahead int64) (*tail, error) {
	if err := o.FS.Mkdir(segmentDir(dir, number)); err != nil && !errors.Is(err, fs.ErrExist) { // foreign files may have kept it
		return nil, err
	}
	t, err := openTail(o, dir, segment{number: number}, logID, os.O_CREATE)
	if err != nil {
		return nil, err
	}
	err = t.allocate(ahead)
	if err == nil {
		err = t.file.Sync()
	}
	if err == nil {
		err = o.FS.SyncDir(dir)
	}
	if err != nil {
		t.abandon()
		return nil, err
	}
	return t, nil
}

// openTail opens a checked segment, which must still match s. It makes the name of the file
// durable, because a killed process may have renamed the file without a sync.
func openTail(o Options, dir string, s segment, logID uint64, flag int) (*tail, error) {
	t := &tail{
		number: s.number, path: segmentPath(dir, s.number), salt: saltOf(logID, s.number),
		entries: s.entries, size: s.size, full: o.SegmentBytes, grows: o.grows, fs: o.FS,
	}
	// Open the file before the first write: only files that are already open learn of a
	// later write-back error.
	var err error
	t.file, err = o.FS.OpenFile(t.path, os.O_RDWR|flag)
	if err != nil {
		return nil, err
	}
	t.opened, err = t.file.Stat()
	if err == nil {
		err = o.FS.SyncDir(filepath.Dir(t.path))
	}
	if err == nil && vfs.IsReal(t.file) {
		err = t.openLog()
	}
	if err != nil {
		t.abandon()
		return nil, fmt.Errorf("open segment %d: %w", t.number, err)
	}
	return t, nil
}

// openLog opens the file with tidwall/wal.
func (t *tail) openLog() (err error) {
	t.log, err = tidwall.Open(filepath.Dir(t.path), &tidwall.Options{
		NoSync:      true, // flush syncs once for each batch
		SegmentSize: math.MaxInt,
		NoCopy:      true,
	})
	if err != nil {
		return err
	}
	t.cache = cacheOf(t.log)
	info, err := t.file.Stat()
	if err != nil {
		return err
	}
	if n, err := t.log.LastIndex(); err != nil || n != t.entries || info.Size() != t.size {
		return fmt.Errorf("%s changed while it was opened: %d entries, %d bytes, expected %d and %d (is another process using it?)",
			t.path, n, info.Size(), t.entries, t.size)
	}
	return nil
}

// allocate preallocates ahead bytes after the staged ones, unless the file still has room
// for the staged ones. If the file system lacks support or space, the file grows with each
// write, and allocate returns no error.
func (t *tail) allocate(ahead int64) error {
	need := t.size + int64(t.staged)
	size := min(need+ahead, t.full)
	if t.grows || size <= max(need, t.allocated) || t.allocated > 0 && need <= t.allocated {
		return nil
	}
	if t.isTight() {
		t.grows = true
		return nil
	}
	switch err := t.file.Allocate(size); {
	case err == nil:
		t.allocated = size
		return nil
	case !noRoom(err) && !errors.Is(err, syscall.EFBIG) && !errors.Is(err, errors.ErrUnsupported):
		return err
	}
	t.grows = true
	// The failed call may have allocated part of the size.
	if err := t.file.Truncate(max(t.size, t.allocated)); !noRoom(err) {
		return err
	}
	return nil
}

// isTight reports whether the disk has space for only a few segments. The bytes that one file takes in advance would then be
// missing for the other one, or for MANIFEST.
func (t *tail) isTight() bool {
	const fewSegments = 4
	if t.fs == nil {
		return false
	}
	free, err := t.fs.FreeBytes(filepath.Dir(t.path))
	return err == nil && free/fewSegments < t.full
}

// trim truncates the file to its frames. All of them must be synced. After a power cut
// the file may have its preallocated bytes again, until the next sync.
func (t *tail) trim() error {
	if t.allocated <= t.size {
		return nil
	}
	err := t.file.Truncate(t.size)
	switch {
	case noRoom(err): // Some file systems need free space to truncate. The longer file is harmless.
		return nil
	case err == nil:
		t.allocated = 0
	}
	return err
}

// noRoom reports whether err means a full disk or quota.
func noRoom(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// stage adds a frame to the next flush. It copies the payload.
func (t *tail) stage(f frame) {
	t.buf = t.salt.appendFrame(t.buf[:0], f, t.size+int64(t.staged))
	t.entries++
	if t.log != nil {
		t.batch.Write(t.entries, t.buf)
	} else {
		t.raw = append(binary.AppendUvarint(t.raw, uint64(len(t.buf))), t.buf...)
	}
	t.staged += entrySize(f.size())
	if cap(t.buf) > maxWrite {
		t.buf = nil
	}
}

// flush writes the staged frames with one system call and syncs them. If the file has no
// room for them, flush preallocates ahead bytes more.
func (t *tail) flush(ahead int64) error {
	if err := t.allocate(ahead); err != nil {
		return err
	}
	var err error
	if t.log != nil {
		err = t.log.WriteBatch(&t.batch)
		*t.cache = (*t.cache)[:0]
	} else {
		_, err = t.file.WriteAt(t.raw, t.size)
		t.raw = nil
	}
	if err != nil {
		return fmt.Errorf("write %d bytes at offset %d: %w", t.staged, t.size, err)
	}
	if t.staged > 4*maxWrite {
		t.batch = tidwall.Batch{} // frees the memory of a large batch
	}
	t.size += int64(t.staged)
	t.staged = 0
	return t.file.SyncData()
}

// close truncates the file to its frames, all of which are synced, and closes it.
// tidwall/wal syncs once more, but has nothing to write.
func (t *tail) close() (err error) {
	if t.allocated > t.size {
		err = t.trim()
		if err == nil {
			err = t.file.Sync()
		}
	}
	if err == nil && t.log != nil {
		err = t.log.Close()
	}
	t.file.DropCache() // only a member that lags far behind needs these pages, and the next segment reuses them
	return errors.Join(err, t.file.Close())
}

// abandon gives up the file after an error. tidwall/wal cannot close without a sync, and a
// failed sync must not be repeated. The garbage collector therefore closes the file of
// tidwall/wal.
func (t *tail) abandon() {
	t.log = nil
	_ = t.file.Close()
}
