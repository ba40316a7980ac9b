package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"diskv/internal/sys/vfs"
)

// ErrDropped reports that a log has dropped records which a [Cursor] had yet to read.
var ErrDropped = errors.New("the log has dropped records that were not read yet")

// The sizes of a cursor's reads. The first one is small, because most calls find few new frames.
const firstChunk, largestChunk = 64 << 10, 1 << 20

// Cursor reads a log that another process may be writing, and can continue later. Unlike [Scan] it reads
// each byte about once, and needs memory only for one record.
type Cursor struct {
	FS  vfs.FS // nil means the real one
	Dir string

	logID, segment uint64
	offset         int64  // of the next frame
	index          uint64 // of the last record
	begun          bool   // a frame was read
	torn           bool
}

// Torn reports whether the last Read has ended at bytes that are no frame. That is normal during a write.
func (c *Cursor) Torn() bool { return c.torn }

// Read visits the frames since the last call, as [Scan] does. The error is one of visit, ErrDropped, a CorruptionError, or an I/O error.
func (c *Cursor) Read(visit func(Record) error) error {
	c.FS = cmp.Or(c.FS, vfs.OS)
	m, err := readManifest(c.FS, c.Dir)
	if err != nil {
		return err
	}
	if c.begun && m.logID != c.logID {
		return ErrDropped
	}
	c.logID = m.logID
	whole := c.segment >= m.first // the cursor has seen the end of each earlier segment
	if !whole {
		c.segment, c.offset = m.first, 0
	}
	for {
		// A segment begins only after the last frame of the previous one is in its file.
		complete, err := c.nextHasBegun(&m)
		if err != nil {
			return err
		}
		err = c.readSegment(whole, visit)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: %w", ErrDropped, err)
		}
		if err != nil || !complete {
			return err
		}
		if c.torn {
			return &CorruptionError{File: segmentPath(c.Dir, c.segment), Index: c.index + 1, Offset: c.offset, Reason: "no valid frame here, though the next segment was begun"}
		}
		c.segment, c.offset = c.segment+1, 0
		whole = true
	}
}

func (c *Cursor) nextHasBegun(m *manifest) (bool, error) {
	if c.segment >= m.newest {
		return false, nil
	}
	first, err := c.readAt(c.segment+1, 0, 1) // the length of a frame, or a preallocated zero
	if errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("%w: %w", ErrDropped, err)
	}
	return !unwritten(first), err
}

func (c *Cursor) readAt(segment uint64, offset int64, n int) ([]byte, error) {
	f, err := vfs.Open(c.FS, segmentPath(c.Dir, segment))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, n)
	n, err = f.ReadAt(b, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b[:n], err
}

// readSegment visits the valid frames of the present segment. whole means that the cursor has skipped no file before it.
func (c *Cursor) readSegment(whole bool, visit func(Record) error) error {
	p := saltOf(c.logID, c.segment)
	for size := firstChunk; ; {
		chunk, err := c.readAt(c.segment, c.offset, size)
		if err != nil {
			return err
		}
		rest := chunk
		f, n, what, problem := p.decode(rest, c.offset)
		for ; what == faultNone; f, n, what, problem = p.decode(rest, c.offset) {
			if err := c.take(&f, whole); err != nil {
				return err
			}
			c.offset += int64(n)
			rest = rest[n:]
			if err := visit(Record{Type: f.typ, Index: f.index, Tag: f.tag, Payload: f.payload}); err != nil {
				return err
			}
		}
		switch {
		case what == faultFormat:
			return fmt.Errorf("%s at offset %d: %w", segmentPath(c.Dir, c.segment), c.offset, problem)
		case len(chunk) < size || what != faultShort && len(rest) > maxPrefix+frameHead:
			c.torn = !unwritten(rest)
			return nil
		case len(rest) == len(chunk): // one frame is larger
			size *= 2
		default:
			size = min(2*size, largestChunk)
		}
	}
}

// take checks that a header continues the records so far, and replaces its payload by its state.
func (c *Cursor) take(f *frame, whole bool) error {
	if f.typ == TypeHeader {
		h, err := decodeHeader(f.payload)
		broken := c.begun && f.index != c.index
		if broken && !whole {
			return ErrDropped
		}
		if broken {
			err = fmt.Errorf("the records up to %d are missing before this segment", f.index)
		}
		if err != nil {
			return &CorruptionError{File: segmentPath(c.Dir, c.segment), Index: c.index + 1, Offset: c.offset, Reason: err.Error()}
		}
		f.payload = h.state
	}
	c.index, c.begun = f.index, true
	return nil
}
