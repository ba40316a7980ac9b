package seq

import (
	"encoding/binary"
	"math/bits"
)

// Entry is an element of a sequence. Either part may be empty.
type Entry struct{ Key, Value []byte }

// Size returns the length of the encoded entry.
func (e Entry) Size() int { return SizeOf(len(e.Key), len(e.Value)) }

// SizeOf is [Entry.Size] for the lengths of a key and a value.
func SizeOf(key, value int) int {
	if key|value < 0x80 {
		return 2 + key + value
	}
	return lengthSize(key) + lengthSize(value) + key + value
}

func lengthSize(n int) int { return (bits.Len(uint(n|1)) + 6) / 7 }

// Append encodes the entry: both lengths as unsigned varints, the key, the value.
func (e Entry) Append(dst []byte) []byte {
	return appendEntry(dst, e.Key, e.Value)
}

// appendEntry takes the parts of an entry, because they stay in registers. A whole entry is too
// large for that, and its copies cost more than the encoding.
func appendEntry(dst, key, value []byte) []byte {
	if len(key)|len(value) < 0x80 {
		return append(append(append(dst, byte(len(key)), byte(len(value))), key...), value...)
	}
	dst = binary.AppendUvarint(dst, uint64(len(key)))
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	return append(append(dst, key...), value...)
}

// Joiner copies the entries whose copy is too long for one step.
type Joiner interface {
	// Join returns the concatenation of its arguments, in new memory.
	Join(head, key, value []byte) []byte
}

// longEntry is the size above which a Joiner encodes an entry.
const longEntry = 256 << 10

// encodeAlone encodes an entry in memory of its own. The joiner may be nil.
func encodeAlone(key, value []byte, joiner Joiner) []byte {
	size := SizeOf(len(key), len(value))
	if size <= longEntry || joiner == nil {
		return appendEntry(make([]byte, 0, size), key, value)
	}
	return joiner.Join(binary.AppendUvarint(binary.AppendUvarint(nil, uint64(len(key))), uint64(len(value))), key, value)
}

// bounds returns the offsets of key, value and end of the valid entry at an offset.
func bounds(b []byte, at int) (key, value, end int) {
	k, v := int(b[at]), int(b[at+1])
	if k|v < 0x80 {
		return at + 2, at + 2 + k, at + 2 + k + v
	}
	keyLen, n := binary.Uvarint(b[at:])
	valueLen, m := binary.Uvarint(b[at+n:])
	key = at + n + m
	return key, key + int(keyLen), key + int(keyLen+valueLen)
}

// entryAt returns the valid entry at an offset, and the offset of the next one.
func entryAt(b []byte, at int) (Entry, int) {
	key, value, end := bounds(b, at)
	return Entry{b[key:value:value], b[value:end:end]}, end
}

// skip returns the offset n entries after another one.
func skip(b []byte, at, n int) int {
	for range n {
		if k, v := int(b[at]), int(b[at+1]); k|v < 0x80 { // the compiler does not inline bounds
			at += 2 + k + v
		} else {
			_, _, at = bounds(b, at)
		}
	}
	return at
}

// Decode returns the entries of b, which they alias. It returns false unless [Entry.Append]
// can have written b with at most limit calls.
func Decode(b []byte, limit int) ([]Entry, bool) {
	count, ok := Count(b, limit)
	if !ok {
		return nil, false
	}
	entries, at := make([]Entry, count), 0
	for i := range entries {
		entries[i], at = entryAt(b, at)
	}
	return entries, true
}

// Count is [Decode] for only the number of entries.
func Count(b []byte, limit int) (count int, ok bool) {
	for ; len(b) > 0; count++ {
		keyLen, n := binary.Uvarint(b)
		valueLen, m := binary.Uvarint(b[max(n, 0):])
		if rest := uint64(len(b) - n - m); n <= 0 || m <= 0 || keyLen > rest || valueLen > rest-keyLen {
			return 0, false
		}
		end := n + m + int(keyLen+valueLen)
		if SizeOf(int(keyLen), int(valueLen)) != end || count == limit {
			return 0, false
		}
		b = b[end:]
	}
	return count, true
}
