package rdb

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
)

// Writer encodes a payload in pieces, so that no memory holds all of it. After the kind, a
// string is one String. A list, set, hash or sorted set is the Count of its elements, and for
// each one a String, two of them, or a String and a Score.
type Writer struct {
	emit   func(piece []byte) // nil: the writer only measures
	whole  bool               // the buffer keeps all bytes
	buffer []byte
	size   int // bytes before the buffer
	sum    uint64

	reader       Dialect // see [Writer.For]
	leastVersion uint16  // that the bytes so far need, whatever their encoding
}

// Size returns the length of the payload whose value write encodes.
func Size(write func(*Writer)) int {
	var w Writer
	write(&w)
	return 1 + w.size + len(w.buffer) + footerSize
}

// Write passes the payload whose value write encodes to emit, in pieces of at most about
// 128 KiB. A piece is valid only during the call.
func Write(kind Kind, write func(*Writer), emit func(piece []byte)) {
	writePayload(kind, firstVersion(kind), write, emit)
}

// WriteForRedis62 is [Write] with a version that Redis 6.2 accepts, if that has the encoding.
func WriteForRedis62(kind Kind, write func(*Writer), emit func(piece []byte)) {
	version := firstVersion(kind)
	if kind <= streamRedis5 {
		version = VersionRedis5
	}
	writePayload(kind, version, write, emit)
}

func writePayload(kind Kind, version uint16, write func(*Writer), emit func(piece []byte)) {
	w := Writer{emit: emit, buffer: []byte{byte(kind)}}
	write(&w)
	w.buffer = binary.LittleEndian.AppendUint16(w.buffer, max(version, w.leastVersion))
	emit(binary.LittleEndian.AppendUint64(w.buffer, checksum(w.sum, w.buffer)))
}

// Count writes a number of elements, or the length of a string.
func (w *Writer) Count(n int) { w.buffer = appendCount(w.buffer, n) }

// List adds a value of [KindList] with n elements.
func (w *Writer) List(n int, elements iter.Seq[[]byte]) {
	w.Count(n)
	for element := range elements {
		w.String(element)
	}
}

// String writes a length and its bytes.
func (w *Writer) String(s []byte) {
	w.Count(len(s))
	w.Bytes(s)
}

// Score writes the score of the last member.
func (w *Writer) Score(score float64) {
	w.buffer = binary.LittleEndian.AppendUint64(w.buffer, math.Float64bits(score))
}

// Field is a field of a hash. Date is its expiry in Unix milliseconds, or 0 for none.
type Field struct {
	Name, Value []byte
	Date        int64
}

// DatedHash writes the value of a hash of n fields, in the encoding of [Dialect.DatedHashKind].
// smallest is the first of their dates.
func (w *Writer) DatedHash(kind Kind, n int, smallest int64, fields iter.Seq[Field]) {
	smallest = min(smallest, MaxFieldDate)
	if kind == hashDated {
		w.buffer = binary.LittleEndian.AppendUint64(w.buffer, uint64(smallest))
	}
	w.Count(n)
	for f := range fields {
		switch {
		case kind != hashDated:
		case f.Date == 0:
			w.Count(0)
		default:
			w.buffer = appendNumbers(w.buffer, uint64(min(f.Date, MaxFieldDate)-smallest+1))
		}
		w.String(f.Name)
		w.String(f.Value)
		if kind != hashDated {
			w.buffer = binary.LittleEndian.AppendUint64(w.buffer, uint64(cmp.Or(f.Date, -1)))
		}
	}
}

// Bytes writes bytes of a string whose length Count has written.
func (w *Writer) Bytes(b []byte) {
	if w.emit == nil && !w.whole {
		w.size, w.buffer = w.size+len(w.buffer)+len(b), w.buffer[:0]
		return
	}
	for {
		n := min(len(b), stepBytes/2)
		w.buffer, b = append(w.buffer, b[:n]...), b[n:]
		w.flushIfFull()
		if len(b) == 0 {
			return
		}
	}
}

func (w *Writer) flushIfFull() {
	if len(w.buffer) < stepBytes/2 || w.whole {
		return
	}
	if w.emit != nil {
		w.sum = checksum(w.sum, w.buffer)
		w.emit(w.buffer)
	}
	w.size, w.buffer = w.size+len(w.buffer), w.buffer[:0]
}
