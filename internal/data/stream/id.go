package stream

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
)

// ID identifies an entry. No entry has the zero ID.
type ID struct{ Millis, Seq uint64 }

// MaxID is the largest ID.
var MaxID = ID{math.MaxUint64, math.MaxUint64}

// Compare orders IDs.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Millis, other.Millis), cmp.Compare(id.Seq, other.Seq))
}

// Less reports whether id precedes other.
func (id ID) Less(other ID) bool { return id.Compare(other) < 0 }

// Next returns the following ID, and false for MaxID.
func (id ID) Next() (ID, bool) {
	id.Seq++
	if id.Seq == 0 {
		id.Millis++
	}
	return id, id != ID{}
}

// Previous returns the preceding ID, and false for the zero ID.
func (id ID) Previous() (ID, bool) {
	id.Seq--
	if id.Seq == math.MaxUint64 {
		id.Millis--
	}
	return id, id != MaxID
}

// Append appends the ID as text.
func (id ID) Append(dst []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(dst, id.Millis, 10), '-'), id.Seq, 10)
}

func (id ID) String() string { return string(id.Append(nil)) }

// maxText is Redis' limit on the length of an ID.
const maxText = 127

// ParseID parses "millis-seq", or "millis" with a default for the second part.
func ParseID(text []byte, defaultSeq uint64) (id ID, ok bool) {
	if len(text) > maxText {
		return id, false
	}
	millis, seq, complete := bytes.Cut(text, []byte("-"))
	id.Seq = defaultSeq
	id.Millis, ok = parseNumber(millis)
	if ok && complete {
		id.Seq, ok = parseNumber(seq)
	}
	return id, ok
}

// parseNumber accepts leading spaces, a plus sign and zeros, as Redis does in IDs.
func parseNumber(text []byte) (uint64, bool) {
	text = bytes.TrimPrefix(bytes.TrimLeft(text, " \t\n\v\f\r"), []byte("+"))
	n, err := strconv.ParseUint(string(text), 10, 64)
	return n, err == nil
}
