package rdb

import (
	"encoding/binary"
	"math"
)

// Encode returns the payload of a value.
func (v *Value) Encode() []byte {
	size := 32 + 8*len(v.Scores)
	for _, s := range v.Strings {
		size += 5 + len(s)
	}
	b := append(make([]byte, 0, size), byte(v.Kind))
	switch v.Kind {
	case KindString:
	case KindStream:
		b = appendStream(b, v.Stream)
	case KindHash:
		b = appendCount(b, len(v.Strings)/2)
	default:
		b = appendCount(b, len(v.Strings))
	}
	for i, s := range v.Strings {
		b = appendString(b, s)
		if v.Kind == KindZSet {
			b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v.Scores[i]))
		}
	}
	return Seal(b)
}

// Seal completes an encoded value with the version and the checksum.
func Seal(b []byte) []byte {
	b = binary.LittleEndian.AppendUint16(b, writtenVersion)
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		switch {
		case n < 1<<6:
			dst = append(dst, byte(n))
		case n < 1<<14:
			dst = append(dst, number14|byte(n>>8), byte(n))
		case n < 1<<32:
			dst = binary.BigEndian.AppendUint32(append(dst, number32), uint32(n))
		default:
			dst = binary.BigEndian.AppendUint64(append(dst, number64), n)
		}
	}
	return dst
}

func appendCount(dst []byte, n int) []byte { return appendNumbers(dst, uint64(n)) }

func appendString(dst, s []byte) []byte { return append(appendCount(dst, len(s)), s...) }
