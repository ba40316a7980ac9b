package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"diskv/internal/sys/vfs"
)

// SegmentReport is the result of ScanSegment.
type SegmentReport struct {
	// LogID and Number come from the segment's header.
	LogID, Number uint64
	// FirstIndex and LastIndex number its records. The segment has none if LastIndex is
	// FirstIndex-1.
	FirstIndex, LastIndex uint64
	// Bytes is the size of the valid part. Rest is the number of bytes after it, without
	// the preallocated zeros at the end.
	Bytes, Rest int64
	// Behind is the same as Rest, under its name before release 0.1.
	Behind int64
	// Problem describes the first fault after the valid part. It is empty if there is none.
	Problem string
}

// ScanSegment reads one segment on the real file system, given as its directory or its file.
// It calls visit for every valid frame, as [Scan] does, and stops at the first invalid one.
// Only the whole log shows whether that is damage, so ScanSegment puts it into the report
// and returns no error.
//
// The error is one of visit, an I/O error, or a CorruptionError if the file does not begin
// with a segment header. The error for an unused segment, prepared in advance, wraps
// io.EOF.
func ScanSegment(path string, visit func(r Record, offset int64) error) (SegmentReport, error) {
	data, file, err := readLoneSegment(path)
	if err != nil {
		return SegmentReport{}, err
	}
	if unwritten(data) {
		return SegmentReport{}, fmt.Errorf("%s is an empty segment: %w", file, io.EOF)
	}
	id, number, ok := owner(data)
	if !ok {
		return SegmentReport{Rest: int64(len(data)), Behind: int64(len(data))}, &CorruptionError{File: file, Reason: "it does not begin with the header of a segment"}
	}
	p := saltOf(id, number)
	report := SegmentReport{LogID: id, Number: number}
	for off := int64(0); off < int64(len(data)); {
		f, size, what, err := p.decode(data[off:], off)
		if what == faultNone {
			what, err = report.take(&f, off)
		}
		if what != faultNone {
			if unwritten(data[off:]) {
				break
			}
			if err == nil {
				err = errors.New(faultReasons[what])
			}
			report.Problem = err.Error()
			report.Rest = int64(p.intended(data, off)) - off
			report.Behind = report.Rest
			break
		}
		if err := visit(Record{Type: f.typ, Index: f.index, Tag: f.tag, Payload: f.payload}, off); err != nil {
			return report, err
		}
		off += int64(size)
		report.Bytes = off
	}
	return report, nil
}

// take checks and counts the next valid frame. It replaces the payload of a header by its
// state.
func (r *SegmentReport) take(f *frame, off int64) (fault, error) {
	want := r.LastIndex
	switch {
	case off == 0: // owner has checked that this is a header
		h, err := decodeHeader(f.payload)
		if err != nil {
			return faultFormat, err
		}
		f.payload = h.state
		r.FirstIndex, want = f.index+1, f.index
	case f.typ == TypeState, f.typ == TypeData:
		want++
	case f.typ == TypeHeader:
		return faultFormat, errors.New("a segment header is out of place")
	}
	if f.index != want {
		return faultFormat, fmt.Errorf("a %s with index %d is out of place", f.typ, f.index)
	}
	r.LastIndex = want
	return faultNone, nil
}

// readLoneSegment returns the content and the path of a segment file. path names the file
// or its directory.
func readLoneSegment(path string) (data []byte, file string, err error) {
	info, err := vfs.OS.Stat(path)
	if err != nil {
		return nil, path, err
	}
	file = path
	if info.IsDir() {
		file = filepath.Join(path, segmentFile)
	}
	data, err = readFile(&vfs.Rescue{FS: vfs.OS}, file, maxSegmentFile)
	if info.IsDir() && errors.Is(err, fs.ErrNotExist) {
		err = &CorruptionError{File: file, Reason: "the segment's file is missing"}
	}
	return data, file, err
}

// owner returns the log and the segment number of data, if data begins with a valid header.
func owner(data []byte) (logID, number uint64, ok bool) {
	const start = frameHead + 1 // smallest offset of the payload
	for k := 0; k < maxPrefix && len(data) >= start+k+headerFixed; k++ {
		id, n := headerOwner(data[start+k:])
		if f, _, what, _ := saltOf(id, n).decode(data, 0); what == faultNone && f.typ == TypeHeader {
			return id, n, true
		}
	}
	return 0, 0, false
}
