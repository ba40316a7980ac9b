package kv

import (
	"encoding/binary"

	"diskv/internal/paged"
	"diskv/internal/seq"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// From feature level 0.2 on, images and chunks carry a long string in parts, so that no record
// needs a copy of the whole string. Such a part has the type typeStringPart, and the value:
//
//	place uvarint, at least one byte of the string
//
// The place is twice the number of bytes in earlier parts, plus 1 if a part follows.
const (
	typeStringPart  = 0x80
	stringPartBytes = 128 * paged.PageBytes
	// withinString plus an offset is a position within a string. No collection has that many
	// entries, so a part can never continue an item of the other sort.
	withinString = 1 << 40
)

// appendItemPart is appendPart for a reader that may know the parts of strings.
func appendItemPart(dst []byte, it *keyspace.Item, first, limit int, splitsStrings bool) (out []byte, next int) {
	if it.Kind() != TypeString || first == 0 && (!splitsStrings || it.ValueLen() <= stringPartBytes) {
		return appendPart(dst, it, first, limit)
	}
	from := max(first-withinString, 0)
	to, place := min(from+stringPartBytes, it.ValueLen()), 2*uint64(from)
	if to < it.ValueLen() {
		place, next = place+1, withinString+to
	}
	dst = binary.LittleEndian.AppendUint64(dst, uint64(it.Expiry()))
	dst = wire.AppendBytes(append(dst, typeStringPart), it.Key())
	start := len(dst) + 4
	dst = it.AppendRange(binary.AppendUvarint(append(dst, 0, 0, 0, 0), place), from, to)
	binary.LittleEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst, next
}

// decodeString turns a part of the type typeStringPart into one of a string.
func (p *itemPart) decodeString() (ok bool) {
	place, n := binary.Uvarint(p.value)
	if n <= 0 || place == 0 || place > 2*command.HardMaxValue {
		return false
	}
	p.kind, p.value = TypeString, p.value[n:]
	from, more := int(place/2), place&1 != 0
	if from > 0 {
		p.first = withinString + from
	}
	if more {
		p.next = withinString + from + len(p.value)
	}
	// The first part must make a string in pages.
	return len(p.value) > 0 && from+len(p.value) <= command.HardMaxValue && (from > 0 || len(p.value) > keyspace.MaxFlat)
}

// extend returns the pages of a string's earlier parts with the bytes of p.
func (p *itemPart) extend(pages *seq.Seq) *seq.Seq {
	return paged.Write(pages, paged.Len(pages), p.value)
}

// endOf returns the position after the last entry or byte of an item.
func endOf(it keyspace.Item) int {
	if it.Kind() == TypeString {
		return withinString + it.ValueLen()
	}
	return it.Count()
}

// within reports whether a part of an item can begin at a position other than 0.
func within(it keyspace.Item, position int) bool {
	return position < endOf(it) && (it.Kind() != TypeString || position > withinString)
}

// stringJoiner joins the parts of one string at a time.
type stringJoiner struct {
	value []byte
	next  int // position of the next part; 0: no string is unfinished
}

// join takes any part, and returns the string so far. ok is false if the part is out of order.
func (j *stringJoiner) join(p *itemPart) (value []byte, ok bool) {
	switch {
	case p.kind != TypeString:
		return nil, j.next == 0
	case p.first != j.next:
		return nil, false
	case p.first == 0 && p.next == 0:
		return p.value, true
	}
	value = append(j.value, p.value...)
	*j = stringJoiner{}
	if p.next != 0 {
		*j = stringJoiner{value, p.next}
	}
	return value, true
}
