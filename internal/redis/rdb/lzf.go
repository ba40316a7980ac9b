package rdb

import "math"

// LZF consists of these tokens:
//
//	000lllll bytes              l+1 literal bytes
//	lllddddd dddddddd           l+2 bytes from the distance d+1
//	111ddddd llllllll dddddddd  l+9 bytes from the distance d+1
const (
	lzfWindow = 1 << 13       // the largest distance
	lzfRatio  = (255 + 9) / 3 // the most bytes that one compressed byte yields
)

// compressed reads a string of a size from its compressed bytes.
func (r *reader) compressed(length, size uint64) []byte {
	input := reader{decoding: r.decoding, rest: r.take(length)}
	if r.more != nil && !r.require(size <= lzfRatio*length && size <= maxString) {
		return nil // no budget would bound the allocation
	}
	return input.inflate(size)
}

// inflate decompresses all remaining bytes.
func (r *reader) inflate(size uint64) []byte {
	if !r.require(size <= math.MaxInt32) || !r.spend(workToken*len(r.rest)) || !r.spend(int(size)) {
		return nil
	}
	if size > partBytes && !r.hold(int(size)) {
		return nil
	}
	out, reported := r.budget.Grow(nil, int(size))[:0:size], 0
	for len(r.rest) > 0 && r.err == nil {
		if len(out)-reported > stepBytes {
			r.pass(len(out) - reported)
			reported = len(out)
		}
		unread := len(r.rest)
		out, r.rest = plainTokens(out, r.rest, reported+stepBytes)
		if len(r.rest) == unread {
			out = r.token(out)
		}
	}
	r.require(len(out) == cap(out))
	return out
}

// plainTokens is a fast path of token, whose copies have a fixed size. It stops when out is longer than a limit, near
// the end of either slice, and before a long, overlapping or invalid reference.
func plainTokens(out, in []byte, limit int) (_, rest []byte) {
	const literal, reference = 32, 8 // the most bytes of a token
	n := len(out)
	out = out[:cap(out)]
	for n <= limit && len(in) > literal && len(out)-n >= literal {
		token := int(in[0])
		if token < literal {
			*(*[literal / 2]byte)(out[n:]) = [literal / 2]byte(in[1:])
			*(*[literal / 2]byte)(out[n+literal/2:]) = [literal / 2]byte(in[1+literal/2:])
			n += token + 1
			in = in[token+2:]
			continue
		}
		length, from := token>>5+2, n-1-(token&31<<8|int(in[1]))
		if length > reference || from < 0 || from+length > n {
			break
		}
		*(*[reference]byte)(out[n:]) = [reference]byte(out[from:])
		n += length
		in = in[2:]
	}
	return out[:n], in
}

// token appends the bytes of one token, which must fit into the capacity of out.
func (r *reader) token(out []byte) []byte {
	token, room := r.byte(), cap(out)-len(out)
	length := int(token >> 5)
	if length == 0 {
		r.require(int(token) < room)
		return append(out, r.take(token+1)...)
	}
	if length == 7 {
		length += int(r.byte())
	}
	from := len(out) - 1 - int(token&31<<8|r.byte())
	for length += 2; length > 0 && r.require(from >= 0 && length <= room); {
		n := min(length, len(out)-from) // the source may overlap its copy
		out, length = append(out, out[from:from+n]...), length-n
	}
	return out
}

// inflateInParts hands over the leading parts of a compressed string in a file, and returns
// the last one.
func (r *reader) inflateInParts(length, size uint64) []byte {
	const capacity = lzfWindow + partBytes + 3*lzfRatio
	start := r.offset()
	out, history := make([]byte, 0, capacity), 0
	for uint64(r.offset()-start) < length && r.err == nil {
		if part := out[history:]; len(part) >= partBytes && r.require(uint64(len(part)) < size) {
			r.handOver(Value{Strings: [][]byte{part}})
			size -= uint64(len(part))
			out, history = append(make([]byte, 0, capacity), out[len(out)-lzfWindow:]...), lzfWindow
		}
		out = r.token(out)
	}
	r.require(uint64(r.offset()-start) == length && uint64(len(out)-history) == size)
	return out[history:]
}
