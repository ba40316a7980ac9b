package wal

import (
	"errors"
	"fmt"
	"io"

	"diskv/internal/sys/vfs"
)

// position locates a Data record in its segment.
type position struct {
	tag     uint64
	off     int64 // of the entry
	payload int   // bytes of the payload
}

// positionsOf returns the positions of the Data records in the valid part of a segment, and
// the end of that part.
func positionsOf(data []byte, p salt) (out []position, off int) {
	for off < len(data) {
		f, size, what, _ := p.decode(data[off:], int64(off))
		if what != faultNone {
			break
		}
		if f.typ == TypeData {
			out = append(out, position{tag: f.tag, off: int64(off), payload: len(f.payload)})
		}
		off += size
	}
	return out, off
}

// indexed has the positions of an old segment.
type indexed struct {
	number    uint64
	positions []position
}

// Read returns the durable Data records with from <= Tag <= to, in the order of the log.
// That is not always the order of the tags, because a tag may occur more than once.
//
// Read stops before the record that would take the payloads above maxBytes, but returns at
// least one record if there is one. It does not report dropped records; the caller knows
// its calls of DropThrough.
//
// The caller owns the payloads. Concurrent calls run one after another, and do not delay
// Append. Read returns a CorruptionError for damage that it meets.
func (l *Log) Read(from, to uint64, maxBytes int) ([]Record, error) {
	recs, _, err := l.ReadWhole(from, to, maxBytes)
	return recs, err
}

// ReadWhole is [Log.Read], and also reports whether it has returned all records of the range.
func (l *Log) ReadWhole(from, to uint64, maxBytes int) (recs []Record, whole bool, err error) {
	l.reads.Lock()
	defer l.reads.Unlock()
	l.mu.Lock()
	closing := l.closing
	l.mu.Unlock()
	if closing {
		return nil, false, ErrClosed
	}
	r := reading{from: from, to: to, room: maxBytes}
	for number := uint64(0); !r.full; {
		s, positions, found := l.segmentAfter(number, &r)
		if !found {
			break
		}
		number = s.number
		var err error
		if positions == nil {
			positions, err = l.index(s)
		}
		if err == nil {
			err = l.readAt(&r, s, positions)
		}
		if err != nil && l.holds(s.number) {
			return nil, false, fmt.Errorf("read log: %w", err)
		}
	}
	return r.out, !r.full, nil
}

// reading gathers the records of one Read.
type reading struct {
	from, to uint64
	room     int
	full     bool
	out      []Record
}

// wants reports whether Read returns the record at p. It sets full if only the size of the
// record prevents that.
func (r *reading) wants(p position) bool {
	if p.tag < r.from || p.tag > r.to || r.full {
		return false
	}
	if len(r.out) > 0 && p.payload > r.room {
		r.full = true
		return false
	}
	return true
}

// add decodes the entry b and adds its record, with a copy of the payload.
func (r *reading) add(b []byte, at salt, p position, path string) error {
	f, _, what, _ := at.decode(b, p.off)
	if what != faultNone || f.typ != TypeData || f.tag != p.tag {
		return unreadable(path, p.off)
	}
	r.out = append(r.out, Record{Type: TypeData, Index: f.index, Tag: f.tag, Payload: append([]byte(nil), f.payload...)})
	r.room -= len(f.payload)
	return nil
}

// segmentAfter returns the first segment above number that may hold a tag in the range. For
// the tail it also returns the positions of the records that fit into r.room, and of one
// more.
func (l *Log) segmentAfter(number uint64, r *reading) (s segment, tail []position, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, s := range l.segments {
		if s.number <= number || !s.mayHold(r.from, r.to) {
			continue
		}
		if i < len(l.segments)-1 {
			return s, nil, true
		}
		tail, room := make([]position, 0, 16), r.room
		for _, p := range l.positions {
			if p.tag < r.from || p.tag > r.to {
				continue
			}
			tail = append(tail, p)
			room -= p.payload
			if room < 0 {
				break
			}
		}
		return s, tail, true
	}
	return segment{}, nil, false
}

// holds reports whether the segment number is still in the log.
func (l *Log) holds(number uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return number >= l.segments[0].number
}

// readAt reads records of a segment from its file. The memory of tidwall/wal is not
// reliable after an error.
func (l *Log) readAt(r *reading, s segment, positions []position) error {
	path := segmentPath(l.dir, s.number)
	f, err := vfs.Open(l.o.FS, path)
	if err != nil {
		return err
	}
	defer f.Close()
	at := saltOf(l.id, s.number)
	var run []byte // bytes of the file from offset start
	var start int64
	for i, p := range positions {
		if !r.wants(p) {
			continue
		}
		end := p.off + int64(entrySize(p.payload))
		if end > start+int64(len(run)) {
			// Read nearby records with the same system call.
			for _, next := range positions[i+1:] {
				e := next.off + int64(entrySize(next.payload))
				if next.tag > r.to || next.off-end > maxWrite/16 || e-p.off > maxWrite {
					break
				}
				end = e
			}
			start, run = p.off, make([]byte, end-p.off)
			// Missing bytes stay zero, and add reports them as damage.
			if _, err := f.ReadAt(run, start); err != nil && !errors.Is(err, io.EOF) {
				return fmt.Errorf("%s, offset %d: %w", path, start, err)
			}
		}
		if err := r.add(run[p.off-start:], at, p, path); err != nil {
			return err
		}
	}
	return nil
}

// index returns the positions of an old segment, and caches them for the next Read.
func (l *Log) index(s segment) ([]position, error) {
	if l.cache.number == s.number {
		return l.cache.positions, nil
	}
	data, err := readSegment(l.o.FS, l.dir, s.number)
	if err != nil {
		return nil, err
	}
	positions, end := positionsOf(data, saltOf(l.id, s.number))
	if uint64(len(positions)) != s.data || int64(len(data)) < s.size {
		return nil, unreadable(segmentPath(l.dir, s.number), int64(end))
	}
	l.cache = indexed{s.number, positions}
	return positions, nil
}

func unreadable(path string, off int64) error {
	return &CorruptionError{File: path, Offset: off, Reason: "a durable record cannot be read back"}
}
