package image

import (
	"diskv/internal/record"
	"diskv/internal/wire"
)

// aheadBytes bounds the average size of the records in an [Ahead]. One record may be far larger.
const aheadBytes = 4 * recordTarget

// Ahead passes the records of an image on in their order. It reads some of them early, and lets other goroutines decode the keys.
type Ahead struct {
	source record.Source
	reader *Reader

	ring         []waiting
	first, count int // the waiting records in ring
	bytes        int // their size
	ended        bool
	current      *waiting // the result of Next
	side         func()   // waits for the job of Beside; nil: there is none
}

// waiting is a result of the source.
type waiting struct {
	record []byte
	err    error
	keys   Decoded
	wait   func() // for keys; nil: nobody decodes them
}

// NewAhead returns the records of a source, for a caller that passes each of them to reader.
func NewAhead(source record.Source, reader *Reader) *Ahead {
	return &Ahead{source: source, reader: reader, ring: make([]waiting, source.Keeps+1)}
}

// Next returns the next record, which is valid until the next call. No call may follow an error.
func (a *Ahead) Next() ([]byte, error) {
	for a.count == 0 || a.mayRead() {
		a.read()
	}
	w := &a.ring[a.first]
	a.first = (a.first + 1) % len(a.ring)
	a.count--
	a.bytes -= len(w.record)
	a.current = w
	if w.wait != nil {
		w.wait()
	}
	b := w.record
	w.record = nil
	return b, w.err
}

// hasHeader reports whether the reader has all that the decoding of keys needs.
func (a *Ahead) hasHeader() bool { return a.reader.section != beforeState }

func (a *Ahead) mayRead() bool {
	return a.hasHeader() && !a.ended && a.count < len(a.ring) && a.bytes < len(a.ring)*aheadBytes
}

func (a *Ahead) read() {
	w := &a.ring[(a.first+a.count)%len(a.ring)]
	w.record, w.err = a.source.Next()
	w.wait = nil
	a.count++
	a.bytes += len(w.record)
	a.ended = w.err != nil
	in := wire.NewReader(w.record)
	kind, count := record.ReadHead(in)
	if kind == Keys && !a.ended && a.hasHeader() && a.source.Start != nil {
		h := a.reader.Header
		w.wait = a.source.Start(func() { w.keys.Decode(in, count, h) })
	}
}

// Keys returns the content of the last result of Next, or nil if nobody has decoded it.
func (a *Ahead) Keys() *Decoded {
	if a.current.wait == nil {
		return nil
	}
	return &a.current.keys
}

// Beside starts a job that runs beside the further records, unless there already is one, or the source has no goroutines.
func (a *Ahead) Beside(job func()) {
	if a.side == nil && a.source.Start != nil {
		a.side = a.source.Start(job)
	}
}

// Close waits until all jobs have ended.
func (a *Ahead) Close() {
	if a.side != nil {
		a.side()
	}
	for i := range a.count {
		if wait := a.ring[(a.first+i)%len(a.ring)].wait; wait != nil {
			wait()
		}
	}
}
