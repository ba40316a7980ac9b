package rdb

import (
	"encoding/binary"
	"slices"
)

const (
	packedEnd    = 0xff   // the last byte of a ziplist or listpack
	unknownCount = 0xffff // in their heads

	listpackHead = 4 + 2
)

// intset reads a string with: width (4) | count (4) | numbers.
func (r *reader) intset() (members [][]byte) {
	p := r.nested()
	width, count := p.little(4), p.little(4)
	p.require((width == 2 || width == 4 || width == 8) && width*count == uint64(len(p.rest)))
	for range p.repeat(count, p.elementWork) {
		members = p.add(members, decimal(p.signed(width)))
	}
	return members
}

// zipmap reads a string with: count (1) | length, field, length, gap (1), value, gap bytes ... | ff.
func (r *reader) zipmap() (pairs [][]byte) {
	const long = 254 // as a length: four bytes follow; as a count: unknown
	p, n := r.nested(), uint64(0)
	length := func() uint64 {
		if n := p.byte(); n < long || !p.require(n == long) {
			return n
		}
		return p.little(4)
	}
	count := p.byte()
	for ; len(p.rest) > 1 && p.spend(2*p.elementWork); n++ {
		pairs = p.add(pairs, p.take(length()))
		size, gap := length(), p.byte()
		pairs = p.add(pairs, p.take(size))
		p.take(gap)
	}
	p.require(p.byte() == packedEnd && (count == n || count >= long))
	return pairs
}

// openPacked begins a string with: size (4) | skipped bytes | count (2) | elements | ff.
func (r *reader) openPacked(skipped uint64) (p reader, count int) {
	p = r.nested()
	size := uint64(len(p.rest))
	p.require(p.little(4) == size)
	p.take(skipped)
	count = int(p.little(2))
	return p, count
}

// closePacked reads the end of such a string after n elements.
func (r *reader) closePacked(count, n int) {
	r.require(r.byte() == packedEnd && (count == n || count == unknownCount))
}

// packed appends the elements of such a string.
func (r *reader) packed(dst [][]byte, skipped uint64, element func(*reader) []byte) [][]byte {
	p, count := r.openPacked(skipped)
	n := 0
	if dst == nil && p.kind != KindStream { // the growth of a stream's node has a price
		dst = p.newStrings(min(count, len(p.rest)/2, 128))
	}
	for ; len(p.rest) > 1 && p.spend(p.elementWork); n++ {
		dst = p.add(dst, element(&p))
	}
	p.closePacked(count, n)
	return dst
}

// ziplist ignores the offsets for reading backwards.
func (r *reader) ziplist(dst [][]byte) [][]byte { return r.packed(dst, 4, (*reader).ziplistElement) }

func (r *reader) listpack(dst [][]byte) [][]byte { return r.packed(dst, 0, (*reader).listpackElement) }

// ziplistWidths has the sizes of the integers that follow a tag.
var ziplistWidths = [256]uint8{0xfe: 1, 0xc0: 2, 0xf0: 3, 0xd0: 4, 0xe0: 8}

// ziplistElement reads: size of the previous element (1, or fe and 4) | tag | content.
func (r *reader) ziplistElement() []byte {
	if previous := r.byte(); r.require(previous != packedEnd) && previous == 0xfe {
		r.take(4)
	}
	tag := r.byte()
	if tag <= number32 {
		return r.take(r.numberAfter(tag))
	}
	if width := ziplistWidths[tag]; width > 0 {
		return decimal(r.signed(uint64(width)))
	}
	const zero, twelve = 0xf1, 0xfd
	r.require(tag >= zero && tag <= twelve)
	return decimal(int64(tag) - zero)
}

// The tags of a listpack's elements. Lower ones are the numbers 0 to 127. The bits between two
// tags belong to the length or integer.
const (
	tagString6  = 0x80
	tagInt13    = 0xc0
	tagString12 = 0xe0
	tagString32 = 0xf0
	tagInt16    = 0xf1 // the next two have 24 and 32 bits
	tagInt64    = 0xf4
)

// listpackElement reads: tag | content | size of both.
func (r *reader) listpackElement() (element []byte) {
	if in := r.rest; len(in) > 0 && in[0] >= tagString6 && in[0] < tagInt13 && r.err == nil { // most are short strings
		if size := 1 + int(in[0]-tagString6); size < len(in) && int(in[size]) == size {
			r.rest = r.rest[size+1:]
			return in[1:size:size]
		}
	}
	before := len(r.rest)
	switch tag := r.byte(); {
	case tag < tagString6:
		element = decimal(int64(tag))
	case tag < tagInt13:
		element = r.take(tag - tagString6)
	case tag < tagString12:
		element = decimal(extendSign(tag<<8|r.byte(), 13))
	case tag < tagString32:
		element = r.take((tag-tagString12)<<8 | r.byte())
	case tag == tagString32:
		element = r.take(r.little(4))
	case tag < tagInt64:
		element = decimal(r.signed(2 + tag - tagInt16))
	case r.require(tag == tagInt64):
		element = decimal(r.signed(8))
	}
	r.backSize(before - len(r.rest))
	return element
}

// listpackWriter builds one listpack after each call of begin.
type listpackWriter struct {
	b     []byte
	count int

	short    bool // it writes the short form of disputed sizes
	disputed bool // it has written such a size
}

func (w *listpackWriter) begin() { w.b, w.count = append(w.b[:0], make([]byte, listpackHead)...), 0 }

func (w *listpackWriter) integers(numbers ...int64) {
	for _, n := range numbers {
		start := len(w.b)
		switch {
		case n >= 0 && n < tagString6:
			w.b = append(w.b, byte(n))
		case n == int64(int16(n)):
			w.b = binary.LittleEndian.AppendUint16(append(w.b, tagInt16), uint16(n))
		default:
			w.b = binary.LittleEndian.AppendUint64(append(w.b, tagInt64), uint64(n))
		}
		w.endElement(start)
	}
}

// strings adds every step-th string.
func (w *listpackWriter) strings(all [][]byte, step int) {
	for part := range slices.Chunk(all, step) {
		s, start := part[0], len(w.b)
		if len(s) < 1<<6 {
			w.b = append(w.b, tagString6|byte(len(s)))
		} else {
			w.b = binary.LittleEndian.AppendUint32(append(w.b, tagString32), uint32(len(s)))
		}
		w.b = append(w.b, s...)
		w.endElement(start)
	}
}

func (w *listpackWriter) endElement(start int) {
	size := len(w.b) - start
	w.b = appendBackSize(w.b, size, w.short)
	w.disputed = w.disputed || isDisputed(size)
	w.count++
}

func (w *listpackWriter) finish() []byte {
	w.b = append(w.b, packedEnd)
	binary.LittleEndian.PutUint32(w.b, uint32(len(w.b)))
	binary.LittleEndian.PutUint16(w.b[4:], uint16(min(w.count, unknownCount)))
	return w.b
}
