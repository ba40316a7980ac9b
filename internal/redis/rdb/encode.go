package rdb

import (
	"encoding/binary"
	"slices"
)

// Encode returns the payload of a value. A hash with dates gets the encoding of Valkey.
func (v *Value) Encode() []byte {
	size := 32 + 8*len(v.Scores) + 8*len(v.Dates)
	for _, s := range v.Strings {
		size += 5 + len(s)
	}
	b := v.AppendUnchecked(make([]byte, 0, size))
	b = b[:len(b)-8]
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

// AppendUnchecked appends the payload of a value with the checksum 0, which stands for none. RESTORE takes that from
// [release.Redis88Payloads] on.
func (v *Value) AppendUnchecked(dst []byte) []byte {
	kind := v.Kind
	switch {
	case kind == KindStream:
		kind = AnyDialect.StreamKind(v.Stream)
	case slices.ContainsFunc(v.Dates, func(date int64) bool { return date != 0 }):
		kind = hashDatedValkey
	}
	w := Writer{buffer: append(dst, byte(kind)), whole: true}
	v.write(&w, kind)
	dst = binary.LittleEndian.AppendUint16(w.buffer, firstVersion(kind))
	return binary.LittleEndian.AppendUint64(dst, 0)
}

func (v *Value) write(w *Writer, kind Kind) {
	switch kind {
	case KindString:
	case KindStream, streamRedis72, streamRedis86:
		w.Stream(kind, slices.Values(v.Stream.Entries), v.Stream, func(int) bool { return true })
	case KindModule:
		w.Module(v.Module.Name, v.Module.Version, slices.Values(v.Module.Items))
	case hashDatedValkey:
		w.DatedHash(kind, len(v.Dates), 0, v.fields)
		return
	case KindHash:
		w.Count(len(v.Strings) / 2)
	default:
		w.Count(len(v.Strings))
	}
	for i, s := range v.Strings {
		w.buffer = appendString(w.buffer, s)
		if kind == KindZSet {
			w.Score(v.Scores[i])
		}
	}
}

// fields yields the fields of a hash with dates.
func (v *Value) fields(yield func(Field) bool) {
	for i, date := range v.Dates {
		if !yield(Field{v.Strings[2*i], v.Strings[2*i+1], date}) {
			return
		}
	}
}

// Seal completes an encoded value with the version and the checksum.
func Seal(b []byte) []byte { return seal(b, writtenVersion) }

func seal(b []byte, version uint16) []byte {
	b = binary.LittleEndian.AppendUint16(b, version)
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
