package wal

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"diskv/internal/sys/vfs"
)

// Checker compares the files of an open log with what the log has written. The writer cannot notice their loss: an
// fsync of a deleted file succeeds. A Checker reads through descriptors of its own, so it delays no write.
//
// Its methods return a [*CorruptionError], [ErrStray] or an I/O error. One goroutine at a time may use a Checker.
type Checker struct {
	log  *Log
	fsys vfs.FS
	in   *bufio.Reader

	// The last frame that CheckEnd has verified.
	segment uint64
	offset  int64
}

// NewChecker returns a checker that reads through fsys.
func NewChecker(l *Log, fsys vfs.FS) *Checker {
	fsys = cmp.Or(fsys, vfs.OS)
	_, open := l.view()
	return &Checker{log: l, fsys: fsys, segment: open[0].number, in: bufio.NewReaderSize(nil, 32<<10)}
}

// view returns the durable segments, and the open files among those that MANIFEST names.
func (l *Log) view() (segments []segment, open []*tail) {
	l.mu.Lock()
	defer l.mu.Unlock()
	open = append(open, l.current)
	if l.next != nil {
		open = append(open, l.next)
	}
	return slices.Clone(l.segments), open
}

// recentBytes is about the most that one call of CheckEnd verifies.
const recentBytes = 4 << 20

// CheckEnd checks MANIFEST and the open segments. It also verifies the frames since its last call, because the next
// write gives a shortened file its length again, with a hole. Under heavy writes it falls behind, and catches up later.
func (c *Checker) CheckEnd() error {
	if err := c.checkManifest(); err != nil {
		return err
	}
	segments, open := c.log.view()
	for _, t := range open {
		if err := c.checkOpen(t); err != nil && c.log.holds(t.number) {
			return err
		}
	}
	if err := c.checkTail(segments[len(segments)-1]); err != nil {
		return err
	}
	budget := int64(recentBytes)
	for _, s := range segments {
		if s.number < c.segment || budget <= 0 {
			continue
		}
		if s.number > c.segment {
			c.segment, c.offset = s.number, 0
		}
		last, err := c.verify(s, extent{from: c.offset, to: s.size})
		if err != nil && c.log.holds(s.number) {
			return err
		}
		budget -= s.size - c.offset
		c.offset = last
	}
	return nil
}

// CheckAll checks the length and both ends of every segment, and looks for stray files.
func (c *Checker) CheckAll() error {
	segments, _ := c.log.view()
	for _, s := range segments {
		if err := c.checkEnds(s); err != nil {
			return err
		}
	}
	return c.checkNames()
}

// checkTail is checkEnds for the tail. While the writer rests, it also looks for bytes behind the last frame.
func (c *Checker) checkTail(s segment) error {
	if err := c.checkEnds(s); err != nil || !s.marked && s.entries > 1 { // a mark may follow at any time
		return err
	}
	_, err := c.verify(s, extent{from: s.size, closed: true})
	if err != nil && c.log.LastIndex() == s.last && c.log.holds(s.number) {
		return err
	}
	return nil
}

// checkNames looks for names in the directory that would end the next start.
func (c *Checker) checkNames() error {
	if err := refuseStrays(c.fsys, c.log.dir); err != nil {
		return err
	}
	numbers, err := listSegments(c.fsys, c.log.dir)
	m, resting := c.log.restingManifest()
	if err != nil || !resting || len(numbers) == 0 || slices.Max(numbers) <= m.newest || c.log.Err() != nil {
		return err
	}
	return &CorruptionError{File: segmentDir(c.log.dir, slices.Max(numbers)), Reason: "the log has not created this segment"}
}

// checkEnds checks the length and both ends of a segment, unless the log has dropped it meanwhile.
func (c *Checker) checkEnds(s segment) error {
	if _, err := c.verify(s, extent{to: 1, ending: true}); err != nil && c.log.holds(s.number) {
		return err
	}
	return nil
}

// Scrub verifies every durable frame, past the page cache where the system allows.
func (c *Checker) Scrub() error {
	segments, _ := c.log.view()
	for i, s := range segments {
		all := extent{to: s.size, uncached: true, closed: i < len(segments)-1}
		if _, err := c.verify(s, all); err != nil && c.log.holds(s.number) {
			return err
		}
	}
	vfs.DropCache(c.fsys, filepath.Join(c.log.dir, manifestName))
	if err := c.CheckEnd(); err != nil {
		return err
	}
	return c.checkNames()
}

// restingManifest returns the content of MANIFEST, unless the log is changing its files.
func (l *Log) restingManifest() (m manifest, resting bool) {
	if !l.files.TryLock() {
		return m, false
	}
	defer l.files.Unlock()
	return l.manifest, true
}

func (c *Checker) checkManifest() error {
	path := filepath.Join(c.log.dir, manifestName)
	before, _ := c.log.restingManifest()
	content, err := readFile(c.fsys, path, maxManifest)
	if after, resting := c.log.restingManifest(); !resting || after != before {
		return nil // the log replaces the file anyway
	}
	if err == nil && !bytes.Equal(content, before.encode()) {
		return &CorruptionError{File: path, Reason: "the file was changed or replaced"}
	}
	return err
}

// checkOpen checks that the path of a segment still leads to the file that the writer has open.
func (c *Checker) checkOpen(t *tail) error {
	now, err := c.fsys.Stat(t.path)
	if err == nil && !vfs.SameFile(now, t.opened) {
		return &CorruptionError{File: t.path, Reason: "another file has replaced the open one"}
	}
	return err
}

// extent selects the frames of a segment that begin in [from, to).
type extent struct {
	from, to int64
	uncached bool // read them from the disk
	ending   bool // also check the head of the last frame, which an earlier copy of the file lacks
	closed   bool // only zeros may follow them
}

// verify checks the length of a segment and some of its frames. It returns the offset of the last one.
func (c *Checker) verify(s segment, e extent) (last int64, _ error) {
	path := segmentPath(c.log.dir, s.number)
	info, err := c.fsys.Stat(path)
	if err != nil {
		return 0, err
	}
	if !info.Mode().IsRegular() || info.Size() < s.size {
		return 0, shortened(path, info, s.size)
	}
	f, err := vfs.Open(c.fsys, path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	if e.uncached {
		f.DropCache()
		defer f.DropCache()
	}
	c.in.Reset(io.NewSectionReader(f, e.from, math.MaxInt64))
	at := saltOf(c.log.id, s.number)
	for off := e.from; off < e.to; {
		size, err := at.skipFrame(c.in, off)
		if errors.Is(err, errBadFrame) || errors.Is(err, io.EOF) {
			return 0, unreadable(path, off)
		}
		if err != nil {
			return 0, err
		}
		last = off
		off += size
	}
	if e.ending && s.ending > 0 {
		front := make([]byte, maxPrefix+frameHead)
		if _, err := f.ReadAt(front, s.size-s.ending); err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if _, _, what := at.decodeFront(front, s.size-s.ending); what != faultNone {
			return 0, unreadable(path, s.size-s.ending)
		}
	}
	if e.closed {
		return last, c.checkZeros(path, s.size)
	}
	return last, nil
}

func shortened(path string, info fs.FileInfo, durable int64) error {
	if !info.Mode().IsRegular() {
		return &CorruptionError{File: path, Reason: "not a regular file: " + info.Mode().String()}
	}
	return &CorruptionError{File: path, Offset: info.Size(), Reason: fmt.Sprintf("the file ends here, but %d bytes were durable", durable)}
}

// checkZeros reads the rest of a segment, which begins at off.
func (c *Checker) checkZeros(path string, off int64) error {
	for {
		b, err := c.in.Peek(c.in.Size())
		switch {
		case bytes.Count(b, []byte{0}) < len(b):
			return &CorruptionError{File: path, Offset: off, Reason: "bytes follow the last frame"}
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		_, _ = c.in.Discard(len(b)) // Peek has buffered them
	}
}

var errBadFrame = errors.New("no valid frame")

// skipFrame reads and verifies the frame at off, and returns its size. A payload of any size needs no memory.
func (p salt) skipFrame(in *bufio.Reader, off int64) (int64, error) {
	front, err := in.Peek(maxPrefix + frameHead)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	h, prefix, what := p.decodeFront(front, off)
	if what != faultNone {
		return 0, errBadFrame
	}
	_, _ = in.Discard(prefix + frameHead) // Peek has buffered them
	sum := uint32(0)
	for left := h.length; left > 0; {
		part, err := in.Peek(min(left, in.Size()))
		if err != nil {
			return 0, err
		}
		sum = crc32.Update(sum, castagnoli, part)
		left -= len(part)
		_, _ = in.Discard(len(part))
	}
	if sum != h.sum {
		return 0, errBadFrame
	}
	return int64(prefix + frameHead + h.length), nil
}
