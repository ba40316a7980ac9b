package hll

import (
	"bytes"
	"encoding/binary"
	"strconv"
)

// Registers is a decoded sketch. Each value is below 64. The zero value has no elements.
type Registers [registers]uint8

// A sparse sketch consists of runs of equal registers. Lengths and values are stored less one.
//
//	00llllll           zeros
//	01llllll llllllll  zeros
//	1vvvvvll           another value
const (
	longZeros = 0x40
	valueRun  = 0x80

	maxShortZeros = 64
	maxRunValue   = 32
	maxRunLength  = 4
)

// run is a number of registers with one value. Its encoding has size bytes.
type run struct {
	value        uint8
	length, size int
}

// runs visits the runs of a sparse sketch. It reports whether they cover exactly all registers.
func (s Sketch) runs(visit func(first int, r run)) bool {
	first := 0
	for b := s[headSize:]; len(b) > 0; {
		r := run{length: int(b[0]) + 1, size: 1}
		if b[0] >= valueRun {
			r.value, r.length = b[0]>>2&31+1, int(b[0]&3)+1
		} else if b[0] >= longZeros {
			if len(b) < 2 {
				return false
			}
			r.length, r.size = int(binary.BigEndian.Uint16(b)%registers)+1, 2
		}
		if first+r.length > registers {
			return false
		}
		visit(first, r)
		first, b = first+r.length, b[r.size:]
	}
	return first == registers
}

// Describe returns the runs of a sparse sketch in the words of PFDEBUG DECODE.
func (s Sketch) Describe() (text []byte, ok bool) {
	ok = s.runs(func(_ int, r run) {
		switch {
		case r.value > 0:
			text = append(strconv.AppendInt(append(text, " v:"...), int64(r.value), 10), ',')
		case r.size == 1:
			text = append(text, " z:"...)
		default:
			text = append(text, " Z:"...)
		}
		text = strconv.AppendInt(text, int64(r.length), 10)
	})
	return bytes.TrimSpace(text), ok
}

// Merge adds the elements of a sketch. It returns false if the sketch is corrupt.
func (r *Registers) Merge(s Sketch) bool {
	if !s.Dense() {
		return s.runs(func(first int, next run) {
			for i := first; next.value > 0 && i < first+next.length; i++ {
				r[i] = max(r[i], next.value)
			}
		})
	}
	// Eight registers at a time. Each load begins two bytes early, so the last one ends with the sketch.
	for i, b := 0, s[headSize-2:]; i < registers; i, b = i+8, b[6:] {
		const high = 0x8080808080808080
		x, y := binary.LittleEndian.Uint64(r[i:]), spread(binary.LittleEndian.Uint64(b)>>16)
		keep := ((x | high) - y) & high // in each byte where x is not below y
		keep -= keep >> 7
		binary.LittleEndian.PutUint64(r[i:], x&keep|y&^keep)
	}
	return true
}

// spread gives each of eight dense registers a byte.
func spread(x uint64) uint64 {
	x = x&0xffffff | x>>24<<32
	x = x&0x00000fff00000fff | x&0x00fff00000fff000<<4
	return x&0x003f003f003f003f | x&0x0fc00fc00fc00fc0<<2
}

// gather is the inverse of spread.
func gather(x uint64) uint64 {
	x = x&0x003f003f003f003f | x&0x3f003f003f003f00>>2
	x = x&0x00000fff00000fff | x&0x0fff00000fff0000>>4
	return x&0xffffff | x>>32<<24
}

// readQuad returns four dense registers, the first one in the lowest bits.
func readQuad(b []byte) uint32 { return uint32(b[2])<<16 | uint32(b[1])<<8 | uint32(b[0]) }

func writeQuad(b []byte, quad uint32) { b[2], b[1], b[0] = byte(quad>>16), byte(quad>>8), byte(quad) }

// Encode returns the sketch that replaces old. It is sparse if that is possible within
// sparseLimit bytes.
func (r *Registers) Encode(old Sketch, sparseLimit int) Sketch {
	s := append(make(Sketch, 0, min(len(old), denseSize)+8), old[:headSize]...)
	s[headSize-1] |= staleBit
	if short, ok := r.appendSparse(s, sparseLimit); ok {
		short[encodingAt] = sparse
		return short
	}
	s = append(s, make([]byte, denseSize-headSize)...)
	s[encodingAt] = dense
	for i, b := 0, s[headSize:]; i < registers; i, b = i+8, b[6:] {
		x := gather(binary.LittleEndian.Uint64(r[i:]))
		binary.LittleEndian.PutUint32(b, uint32(x))
		binary.LittleEndian.PutUint16(b[4:], uint16(x>>32))
	}
	return s
}

func (r *Registers) appendSparse(dst []byte, limit int) ([]byte, bool) {
	for i := 0; i < registers && len(dst) <= limit; {
		first, value := i, r[i]
		switch {
		case value > maxRunValue:
			return nil, false
		case value == 0:
			i = r.skipZeros(i)
			dst = appendZeros(dst, i-first)
		default:
			for i < min(registers, first+maxRunLength) && r[i] == value {
				i++
			}
			dst = append(dst, valueRun|(value-1)<<2|byte(i-first-1))
		}
	}
	return dst, len(dst) <= limit
}

// skipZeros returns the end of the zeros that begin at register i.
func (r *Registers) skipZeros(i int) int {
	for i+8 <= registers && binary.LittleEndian.Uint64(r[i:]) == 0 {
		i += 8
	}
	for i < registers && r[i] == 0 {
		i++
	}
	return i
}

func appendZeros(dst []byte, n int) []byte {
	if n <= maxShortZeros {
		return append(dst, byte(n-1))
	}
	return binary.BigEndian.AppendUint16(dst, longZeros<<8|uint16(n-1))
}
