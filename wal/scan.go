package wal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"diskv/internal/release"
	"diskv/internal/sys/vfs"
)

// walk reads a log from its first segment to its end and checks everything. It changes no
// file.
type walk struct {
	fsys     vfs.FS
	dir      string
	manifest manifest
	// visit receives every valid frame. The payload of a header is its state. Payloads
	// alias a buffer with the whole segment, which nobody changes later.
	visit func(segment uint64, f *frame, off int64) error

	segments   []segment // segments with valid frames
	last       uint64    // index of the last valid record
	state      []byte
	stateIndex uint64
	cut        *Cut
	suspect    bool
	cutBytes   []byte // the bytes after the cut
	tailBytes  []byte // the valid bytes of the last segment
	padding    int    // zeros after tailBytes, which are not part of the log
	blank      int    // zeros in the prepared segment
	leftovers  []uint64
	report     Report
}

// newWalk reads MANIFEST and lists dir. The error is ErrNoLog, a CorruptionError, or an I/O
// error.
func newWalk(fsys vfs.FS, dir string, visit func(uint64, *frame, int64) error) (*walk, error) {
	numbers, err := listSegments(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w", dir, ErrNoLog)
	}
	if err != nil {
		return nil, err
	}
	if err := refuseStrays(fsys, dir); err != nil {
		return nil, err
	}
	m, err := readManifest(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		ok, err := unfinished(fsys, dir, numbers)
		if err != nil {
			return nil, err
		}
		if ok {
			return nil, fmt.Errorf("%s: %w", dir, ErrNoLog)
		}
		return nil, &CorruptionError{File: filepath.Join(dir, manifestName), Reason: "the file is missing though there are segments"}
	}
	if err != nil {
		return nil, err
	}
	w := &walk{fsys: fsys, dir: dir, manifest: m, visit: visit}
	w.report.LogID, w.report.Suspect = m.logID, m.suspect
	for _, n := range numbers {
		if n >= m.first && n <= m.newest {
			continue
		}
		if n > m.newest && !hasSuccessorMark(fsys, dir, n) {
			// Any other segment above newest must be empty, because only an interrupted preparation
			// leaves one.
			used, err := segmentUsed(fsys, dir, n)
			if vfs.FromMedium(err) {
				return nil, err
			}
			if err != nil || used {
				return nil, errors.Join(err, &CorruptionError{
					File:   segmentDir(dir, n),
					Reason: fmt.Sprintf("%s names segment %d as the newest, so this one belongs to another log or %s is an old copy", manifestName, m.newest, manifestName),
				})
			}
		}
		w.leftovers = append(w.leftovers, n)
	}
	return w, nil
}

// unfinished reports whether a directory without MANIFEST holds nothing but the remains of
// an interrupted Create. These are at most a segment 1 with only its header.
func unfinished(fsys vfs.FS, dir string, numbers []uint64) (bool, error) {
	if len(numbers) == 0 {
		return true, nil
	}
	if len(numbers) > 1 || numbers[0] != 1 {
		return false, nil
	}
	data, err := readSegment(fsys, dir, 1)
	if _, ok := errors.AsType[*CorruptionError](err); ok {
		return true, nil // no file yet
	}
	return bytes.Count(data, []byte(frameMagic)) <= 1, err
}

// segmentUsed reports whether a segment exists and was written to.
func segmentUsed(fsys vfs.FS, dir string, number uint64) (bool, error) {
	data, err := readFile(fsys, segmentPath(dir, number), maxSegmentFile)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return !unwritten(data), err
}

// trimZeros returns b without the zeros at its end. Preallocated bytes read as zeros until
// they are written.
func trimZeros(b []byte) []byte {
	for len(b) >= len(zeros) && bytes.Equal(b[len(b)-len(zeros):], zeros[:]) {
		b = b[:len(b)-len(zeros)]
	}
	return bytes.TrimRight(b, "\x00")
}

var zeros [4096]byte // one block for the comparison in trimZeros

// unwritten reports whether b holds only zeros.
func unwritten(b []byte) bool { return len(trimZeros(b)) == 0 }

// readSegment returns the bytes of a segment. A missing segment is a CorruptionError.
func readSegment(fsys vfs.FS, dir string, number uint64) ([]byte, error) {
	sub, path := segmentDir(dir, number), segmentPath(dir, number)
	_, err := fsys.Stat(sub)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &CorruptionError{File: sub, Reason: "the segment is missing"}
	}
	if err != nil {
		return nil, err
	}
	data, err := readFile(fsys, path, maxSegmentFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &CorruptionError{File: path, Reason: "the segment's file is missing"}
	}
	return data, err
}

// readFile returns the content of a regular file of at most limit bytes. It refuses all
// others, because opening a pipe could block forever.
func readFile(fsys vfs.FS, path string, limit int64) ([]byte, error) {
	switch info, err := fsys.Stat(path); {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, &CorruptionError{File: path, Reason: "not a regular file: " + info.Mode().String()}
	case info.Size() > limit:
		return nil, &CorruptionError{File: path, Reason: fmt.Sprintf("the file has %d bytes, the limit is %d", info.Size(), limit)}
	}
	return vfs.ReadFile(fsys, path)
}

// run reads and checks all segments.
func (w *walk) run() error {
	defer w.summarize()
	for n := w.manifest.first; n <= w.manifest.newest; n++ {
		data, err := readSegment(w.fsys, w.dir, n)
		if err != nil {
			return err
		}
		if n == w.manifest.newest && n > w.manifest.first && unwritten(data) {
			w.blank = len(data)
			break // the prepared segment
		}
		if w.cut != nil {
			c := w.cut
			w.cut, w.suspect = nil, false
			return w.damage(c.Segment, c.Offset, fmt.Sprintf("%s, though segment %d was begun", c.Reason, n))
		}
		if err := w.segment(n, data); err != nil {
			return err
		}
	}
	if w.last < w.manifest.durable {
		tail := w.segments[len(w.segments)-1]
		return w.damage(tail.number, tail.size, fmt.Sprintf("the log ends here, though %s says that record %d was durable", manifestName, w.manifest.durable))
	}
	return nil
}

// segment checks segment n, whose file holds data.
func (w *walk) segment(n uint64, data []byte) error {
	p := saltOf(w.manifest.logID, n)
	s := segment{number: n}
	var off int64
	var f frame // outside the loop, because visit makes it escape to the heap
	for off < int64(len(data)) || off == 0 {
		var size int
		var what fault
		var err error
		f, size, what, err = p.decode(data[off:], off)
		if what != faultNone {
			if off > 0 && unwritten(data[off:]) {
				break // the rest is preallocated
			}
			if errors.Is(err, release.ErrOther) {
				return fmt.Errorf("%s at offset %d: %w", segmentPath(w.dir, n), off, err)
			}
			if what == faultFormat {
				return w.damage(n, off, err.Error())
			}
			if err := w.end(p, n, data, off, what); err != nil {
				return err
			}
			break
		}
		switch f.typ {
		case TypeHeader:
			err = w.header(n, off, &f)
		case TypeMark:
			err = w.expect(n, off, &f, w.last)
		default:
			err = w.record(n, off, &f)
		}
		if err != nil {
			return err
		}
		s.note(&f)
		if err := w.visit(n, &f, off); err != nil {
			return err
		}
		off += int64(size)
	}
	if n == w.manifest.cleanSegment && off < w.manifest.cleanSize {
		return w.damage(n, off, fmt.Sprintf("the file ends here, but had %d bytes when the log was closed", w.manifest.cleanSize))
	}
	s.size = off
	if off > 0 {
		w.segments = append(w.segments, s)
		w.tailBytes = data[:off]
		w.padding = len(data) - int(off)
	}
	return nil
}

// expect checks that a valid frame has the index that follows from its position in the log.
func (w *walk) expect(n uint64, off int64, f *frame, index uint64) error {
	if off == 0 || f.index != index {
		return w.damage(n, off, fmt.Sprintf("a %s with index %d is out of place", f.typ, f.index))
	}
	return nil
}

// record checks the index of a frame with data or a state, and counts it.
func (w *walk) record(n uint64, off int64, f *frame) error {
	if err := w.expect(n, off, f, w.last+1); err != nil {
		return err
	}
	w.last++
	if f.typ == TypeState {
		w.state, w.stateIndex = f.payload, f.index
		w.report.States++
	} else {
		w.report.Data++
	}
	return nil
}

// header checks the header f of segment n and adopts its state. It replaces the payload of
// f by the state.
func (w *walk) header(n uint64, off int64, f *frame) error {
	h, err := decodeHeader(f.payload)
	if err != nil {
		return w.damage(n, off, err.Error())
	}
	if off != 0 || h.logID != w.manifest.logID || h.segment != n || h.stateIndex > f.index {
		return w.damage(n, off, "a segment header is out of place")
	}
	f.payload = h.state
	if n == w.manifest.first {
		w.last = f.index
		w.state = h.state
		w.stateIndex = h.stateIndex
		w.report.FirstIndex = f.index + 1
		return nil
	}
	if f.index != w.last {
		return w.damage(n-1, w.segments[len(w.segments)-1].size,
			fmt.Sprintf("records up to %d are missing before segment %d", f.index, n))
	}
	if h.stateIndex != w.stateIndex || !bytes.Equal(h.state, w.state) {
		return w.damage(n, off, fmt.Sprintf("the state in the header is not the one of record %d", w.stateIndex))
	}
	return nil
}

// damage returns a CorruptionError for the record after the last valid one.
func (w *walk) damage(n uint64, off int64, reason string) error {
	return &CorruptionError{File: segmentPath(w.dir, n), Index: w.last + 1, Offset: off, Reason: reason}
}

// faultReasons describes each fault for messages.
var faultReasons = map[fault]string{
	faultShort:   "the file ends inside a frame",
	faultHead:    "no valid frame here",
	faultPayload: "the checksum of the payload is wrong",
}

// end classifies the first fault in the log. It returns an error for damage to a durable
// record, and sets cut for a torn or suspect end.
//
// The fault is damage if anything proves that the next record or the frame at off was
// durable. The proof is a later segment in use (run checks that, too), MANIFEST, or a frame
// after the fault.
//
// Otherwise the end is torn if a power cut explains it, in one of three ways. The file ends
// inside the frame. The written bytes end inside the frame's head. Or one sector of the
// written range, from the fault on, still reads as zeros. Every other end is suspect.
func (w *walk) end(p salt, n uint64, data []byte, off int64, what fault) error {
	m := &w.manifest
	reason := faultReasons[what]
	if off == 0 {
		reason = "no valid segment header"
		if other := foreign(data, m.logID, n); other != "" {
			return w.damage(n, off, other)
		}
	}
	next := w.last + 1
	switch {
	case off == 0 && n == m.first:
		return w.damage(n, off, reason+", though every log begins with one")
	case n < m.newest-1, off == 0 && n < m.newest:
		return w.damage(n, off, reason+", though later segments were begun")
	case m.durable >= next, n == m.cleanSegment && off < m.cleanSize:
		return w.damage(n, off, reason+", though "+manifestName+" says that it was durable")
	}
	if at, ok := claimed(p, data, off, next); ok {
		return w.damage(n, off, reason+fmt.Sprintf(", though the frame at offset %d says that it was durable", at))
	}
	short := what == faultShort || halfHead(data[off:])
	data = data[:p.intended(data, off)]
	w.suspect = !short && !zeroSector(data, int(off))
	switch {
	case w.suspect:
		reason += ", and no later sector is empty"
	case !short:
		reason += ", and a later sector was not written"
	case what != faultShort:
		reason += ", and the written bytes end inside its head"
	}
	w.cut = &Cut{
		File: segmentPath(w.dir, n), Segment: n, Offset: off, Bytes: int64(len(data)) - off,
		Index: next, Reason: reason,
	}
	w.cutBytes = data[off:]
	return nil
}

// halfHead reports whether b holds less than one whole head before its zeros begin.
func halfHead(b []byte) bool {
	b = trimZeros(b)
	_, k := binary.Uvarint(b[:min(maxPrefix, len(b))])
	if k <= 0 || !bytes.HasPrefix(b[k:], []byte(frameMagic)) {
		k = 1 // the shortest prefix
	}
	return len(b) < k+frameHead
}

// intended estimates the end of the written range, given a fault at off. The range includes
// the last byte that is not zero, and the whole frame at off if its head is valid. Zeros
// after the range are preallocated.
func (p salt) intended(data []byte, off int64) int {
	b := data[off:]
	end := 0
	if n, k := binary.Uvarint(b[:min(maxPrefix, len(b))]); k > 0 {
		if h, ok := p.decodeHead(b[k:], off); ok && n == uint64(frameHead+h.length) {
			end = k + int(n)
		}
	}
	return int(off) + max(len(trimZeros(b)), min(end, len(b)))
}

// claimed searches after off for a frame that states that record index was durable, and
// returns its offset. A valid head is enough: the statement was true when the frame was
// encoded, whatever happened to the payload.
func claimed(p salt, data []byte, off int64, index uint64) (int64, bool) {
	for at := int(off) + 1; ; at++ {
		i := bytes.Index(data[at:], []byte(frameMagic))
		if i < 0 {
			return 0, false
		}
		at += i
		for k := 1; k <= maxPrefix && k <= at; k++ {
			if h, ok := p.decodeHead(data[at:], int64(at-k)); ok && (h.problem != nil || h.durable >= index) {
				return int64(at - k), true
			}
		}
	}
}

// zeroSector reports whether a sector holds only zeros from offset from on. The first
// sector counts from that offset, and the last one may be short.
func zeroSector(data []byte, from int) bool {
	const sector = 512 // the smallest unit that a disk writes atomically
	for start := from; start < len(data); {
		end := min((start/sector+1)*sector, len(data))
		if len(bytes.Trim(data[start:end], "\x00")) == 0 {
			return true
		}
		start = end
	}
	return false
}

// foreign describes the owner of data if it is a valid segment, but not segment n of the
// log.
func foreign(data []byte, logID, n uint64) string {
	if id, number, ok := owner(data); ok {
		return fmt.Sprintf("this is segment %d of log %016x, not segment %d of log %016x", number, id, n, logID)
	}
	return ""
}

// summarize completes the report.
func (w *walk) summarize() {
	r, m := &w.report, &w.manifest
	r.LastIndex = w.last
	for _, s := range w.segments {
		r.Bytes += s.size
	}
	if len(w.segments) > 0 {
		tail := w.segments[len(w.segments)-1]
		r.FirstSegment, r.LastSegment = w.segments[0].number, tail.number
		r.CleanClose = w.cut == nil && w.padding == 0 && m.cleanSegment == tail.number && m.cleanSize == tail.size
	}
	r.Cut, r.Torn = w.cut, w.cut != nil && !w.suspect
	r.Suspect = r.Suspect || w.suspect
}

// Scan reads the log in dir as Open would, but changes nothing. It truncates no end and
// removes no leftovers; the report describes what Open would do.
//
// Scan calls visit, unless nil, for every valid frame, with its segment and its offset in
// the segment file. Beside State and Data records, visit receives each TypeMark, and each
// TypeHeader with the state as its payload. Payloads alias memory that nobody changes
// later.
//
// If another process has the log open, the log may look torn or damaged. A block that the disk
// cannot read counts like one with a wrong checksum.
//
// The error is one of visit, ErrNoLog, a CorruptionError, or an I/O error. Before it
// returns a CorruptionError, Scan visits and counts all frames before the damage. For damage
// to MANIFEST these are the frames of the segments that chain correctly; see [Report.Unlisted].
func Scan(fsys vfs.FS, dir string, visit func(segment uint64, r Record, offset int64) error) (Report, error) {
	fsys = cmp.Or(fsys, vfs.OS)
	rescue := &vfs.Rescue{FS: fsys}
	report, err := scan(rescue, dir, visit)
	blameBadBlocks(rescue, &report, err)
	return report, err
}

func scan(fsys vfs.FS, dir string, visit func(segment uint64, r Record, offset int64) error) (Report, error) {
	each := func(n uint64, f *frame, off int64) error {
		if visit == nil {
			return nil
		}
		return visit(n, Record{Type: f.typ, Index: f.index, Tag: f.tag, Payload: f.payload}, off)
	}
	w, err := newWalk(fsys, dir, each)
	if errors.As(err, new(*CorruptionError)) {
		return scanUnlisted(fsys, dir, each, err)
	}
	if err != nil {
		return Report{}, err
	}
	err = w.run()
	return w.report, err
}
