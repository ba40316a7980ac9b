// Package dated has the layout of a hash in which some fields expire.
//
// Such a hash is one sequence, sorted by bytes. It begins with the entries of a hashed dictionary,
// so the first date converts a hash without a copy of its fields. Three sections follow:
//
//	key                                     value
//	hash u32, name                          the field's value
//	ff ff ff ff, 0, name                    the same, for a name with the hash ffffffff
//	ff ff ff ff, 1, name                    stamp
//	ff ff ff ff, 2, stamp, name             nothing
//	ff ff ff ff, 3                          shift varint
//
// A field with a date has a row in section 1 and one in section 2. At least one field has a date.
// The date is the time of the stamp plus the shift, in ms of log time. A stamp has 8 bytes and sorts
// the later time first, so the next field to expire precedes the last row. A hash that moves to
// another group changes only its shift.
package dated

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"iter"
	"math"
	"slices"

	"diskv/internal/data/seq"
)

// Form is the [seq.Seq.Form] of a hash with dates.
const Form = 2

// The beginnings of keys.
const (
	lastHash     = "\xff\xff\xff\xff"
	fieldSection = lastHash + "\x00"
	nameSection  = lastHash + "\x01"
	timeSection  = lastHash + "\x02"
	endKey       = lastHash + "\x03"

	hashBytes    = len(lastHash)
	sectionBytes = len(endKey)
	stampBytes   = 8
)

// maxShift keeps the difference between a log time and a shift in range.
const maxShift = 1 << 61

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Hash reads a whole sequence of this form.
type Hash struct {
	entries seq.Seq
	Fields  int // the first entries
	Dates   int // fields with a date
	shift   int64
}

// Read returns the reader of a sequence.
func Read(entries seq.Seq) Hash {
	fields, _, _ := entries.Search([]byte(nameSection))
	shift, _ := binary.Varint(entries.At(entries.Len() - 1).Value)
	return Hash{entries, fields, (entries.Len() - 1 - fields) / 2, shift}
}

// First returns the earliest date of a sequence of this form. It returns 0 for a sequence whose
// end has not arrived yet.
func First(entries *seq.Seq) int64 {
	var next seq.Entry
	for _, e := range entries.Forward(max(entries.Len()-2, 0), entries.Len()) {
		if string(e.Key) == endKey && isTimeRow(next) {
			shift, _ := binary.Varint(e.Value)
			return dateOf(next.Key[sectionBytes:], shift)
		}
		next = e
	}
	return 0
}

func isTimeRow(e seq.Entry) bool {
	return len(e.Key) >= sectionBytes+stampBytes && string(e.Key[:sectionBytes]) == timeSection
}

func appendStamp(dst []byte, time int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(time)^math.MaxInt64)
}

// dateOf returns the date of a stamp. It is at least 1, because 0 means never.
func dateOf(stamp []byte, shift int64) int64 {
	return max(sum(int64(binary.BigEndian.Uint64(stamp)^math.MaxInt64), shift), 1)
}

// sum returns a + b, or the nearest number in range.
func sum(a, b int64) int64 {
	if b > 0 {
		return min(a, math.MaxInt64-b) + b
	}
	return max(a, math.MinInt64-b) + b
}

// Stamp returns the stamp for a date.
func (h *Hash) Stamp(date int64) []byte { return appendStamp(nil, sum(date, -h.shift)) }

// Date returns the date of a stamp, or 0 for nil.
func (h *Hash) Date(stamp []byte) int64 {
	if stamp == nil {
		return 0
	}
	return dateOf(stamp, h.shift)
}

// DateOf returns the date of a field, or 0. The zero Hash has no dates.
func (h *Hash) DateOf(name []byte) int64 {
	if h.Dates == 0 {
		return 0
	}
	_, stamp, _ := h.entries.Search(NameKey(name))
	return h.Date(stamp)
}

// FieldKey converts the key of a field in a hashed dictionary to its key in this form.
func FieldKey(hashed []byte) []byte {
	if string(hashed[:hashBytes]) != lastHash {
		return hashed
	}
	return append([]byte(fieldSection), hashed[hashBytes:]...)
}

func fieldKeyOf(name []byte) []byte {
	key := binary.BigEndian.AppendUint32(make([]byte, 0, hashBytes+len(name)), crc32.Checksum(name, castagnoli))
	return FieldKey(append(key, name...))
}

// NameKey returns the key of the row that has the stamp of a field.
func NameKey(name []byte) []byte { return slices.Concat([]byte(nameSection), name) }

// TimeKey returns the key of a field in the order of time.
func TimeKey(stamp, name []byte) []byte { return slices.Concat([]byte(timeSection), stamp, name) }

// Name returns the name in the entry of a field.
func Name(field seq.Entry) []byte {
	if string(field.Key[:hashBytes]) == lastHash {
		return field.Key[sectionBytes:]
	}
	return field.Key[hashBytes:]
}

// Owner returns the field whose value or stamp has a key. ok is false for the other rows.
func Owner(key []byte) (name []byte, ok bool) {
	return Name(seq.Entry{Key: key}), string(key) < timeSection
}

// Expired returns the number of fields with a date at or before a log time, and the latest of these dates.
func (h *Hash) Expired(now int64) (n int, latest int64) {
	first, _, _ := h.entries.Search(TimeKey(h.Stamp(now), nil))
	n = h.entries.Len() - 1 - first
	if n <= 0 {
		return 0, 0
	}
	return n, h.Date(h.entries.At(first).Key[sectionBytes:])
}

// Earliest yields the names and stamps of the n fields that expire first, in that order.
func (h *Hash) Earliest(n int) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, stamp []byte) bool) {
		end := h.entries.Len() - 1
		for _, e := range h.entries.Backward(end-n, end) {
			if !yield(e.Key[sectionBytes+stampBytes:], e.Key[sectionBytes:][:stampBytes]) {
				return
			}
		}
	}
}

// CheckEntry checks an entry of a sorted sequence. It refers only to earlier entries.
func CheckEntry(entries *seq.Seq, e seq.Entry) error {
	switch {
	case len(e.Key) < hashBytes || string(e.Key) == lastHash:
		return errors.New("has a wrong hash")
	case bytes.Compare(e.Key, []byte(nameSection)) < 0:
		if !bytes.Equal(e.Key, fieldKeyOf(Name(e))) {
			return errors.New("has a wrong hash")
		}
	case bytes.HasPrefix(e.Key, []byte(nameSection)):
		if _, _, found := entries.Search(fieldKeyOf(e.Key[sectionBytes:])); !found || len(e.Value) != stampBytes {
			return errors.New("is not the date of a field")
		}
	case isTimeRow(e):
		_, stamp, _ := entries.Search(NameKey(e.Key[sectionBytes+stampBytes:]))
		if !bytes.Equal(stamp, e.Key[sectionBytes:][:stampBytes]) || len(e.Value) > 0 {
			return errors.New("disagrees with the date of its field")
		}
	default:
		shift, _ := binary.Varint(e.Value)
		if string(e.Key) != endKey || shift < -maxShift || shift > maxShift || !bytes.Equal(e.Value, endRow(shift).Value) {
			return errors.New("is no row of a hash with dates")
		}
	}
	return nil
}

// CheckEnd checks a whole sequence whose entries have passed [CheckEntry].
func CheckEnd(entries *seq.Seq) error {
	if First(entries) == 0 {
		return errors.New("the dates of the fields are missing")
	}
	// Each row of time has a row of its own among the names, so equal numbers leave none over.
	names, _, _ := entries.Search([]byte(nameSection))
	times, _, _ := entries.Search([]byte(timeSection))
	if times-names != entries.Len()-1-times {
		return errors.New("a date is missing in the order of time")
	}
	return nil
}
