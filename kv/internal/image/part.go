package image

import (
	"encoding/binary"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/paged"
)

// Images and chunks carry a collection in any number of parts, so that no record needs a copy of a whole
// value. A string takes one part, unless it is long (see typeStringPart):
//
//	expiry i64 (ms, 0: never), type u8, key u32 + bytes, value u32 + bytes
//
// The value of a collection's part is:
//
//	form u8, place uvarint, at least one [seq.Entry]
//
// The place is twice the number of entries in earlier parts, plus 1 if a part follows.

// PartBytes bounds the entries of a part, unless there is only one.
const PartBytes = 64 << 10

// appendPlainPart appends the part of an item that begins at an entry, with up to limit bytes of
// entries. It returns the first entry of the next part, or 0 after the last part.
func appendPlainPart(dst []byte, it *keyspace.Item, first, limit int) (out []byte, next int) {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(it.Expiry()))
	dst = wire.AppendBytes(append(dst, byte(it.Kind())), it.Key())
	if it.Kind() == keyspace.TypeString {
		n := it.ValueLen()
		return it.AppendRange(slices.Grow(binary.LittleEndian.AppendUint32(dst, uint32(n)), n), 0, n), 0
	}
	entries, start := it.Entries(), len(dst)+4
	dst = binary.AppendUvarint(append(dst, 0, 0, 0, 0, entries.Form), 2*uint64(first))
	if packed := it.Flat(); first == 0 && it.Large() == nil && entries.Bytes() <= limit {
		dst, first = append(dst, packed[seq.PackedHead:]...), entries.Len()
	}
	for i, e := range entries.Forward(first, entries.Len()) {
		limit -= e.Size()
		if limit < 0 && i > first {
			dst[start+1] |= 1
			next = i
			break
		}
		dst = e.Append(dst)
	}
	binary.LittleEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst, next
}

// Part is a decoded part. Its bytes alias the input.
type Part struct {
	Expiry     int64
	Type       keyspace.Type
	Key, Value []byte

	Form        uint8
	First, Next int // as in [AppendPart]
	Entries     []seq.Entry
	Stub        *keyspace.Stub // replaces the value; see stub.go

	encoded    []byte // the entries
	count      int    // their number
	onlyCounts bool   // the decoder leaves Entries empty
}

// ReadPart is the inverse of [AppendPart].
func ReadPart(in *wire.Reader) Part {
	p := ReadPartOrStub(in)
	if p.Stub != nil {
		in.Fail(ErrEntry)
	}
	return p
}

// ReadPartOrStub is ReadPart for the keys of a snapshot.
func ReadPartOrStub(in *wire.Reader) (p Part) {
	p.read(in)
	return p
}

func (p *Part) read(in *wire.Reader) {
	p.Expiry = in.Int64()
	p.Type = keyspace.Type(in.Uint8())
	p.Key = in.Bytes(keyspace.MaxKey)
	p.Value = in.Bytes(command.HardMaxValue)
	if in.Err() == nil && (p.Expiry < 0 || !p.decode()) {
		in.Fail(ErrEntry)
	}
}

func (p *Part) decode() (ok bool) {
	if p.Type == typeStringPart {
		return p.decodeString()
	}
	if p.Type&stubMark != 0 {
		return p.decodeStub()
	}
	return p.Type == keyspace.TypeString || p.Type.String() != "" && p.decodeEntries()
}

func (p *Part) decodeEntries() (ok bool) {
	place, n := binary.Uvarint(p.Value[min(1, len(p.Value)):])
	if n <= 0 || place >= withinString {
		return false
	}
	p.Form, p.First = p.Value[0], int(place/2)
	p.encoded = p.Value[1+n:]
	if p.onlyCounts {
		p.count, ok = seq.Count(p.encoded, PartBytes/2)
	} else {
		p.Entries, ok = seq.Decode(p.encoded, PartBytes/2)
		p.count = len(p.Entries)
	}
	if place&1 != 0 {
		p.Next = p.First + p.count
	}
	return ok && len(p.encoded) > 0
}

// decodedEntries returns the entries of a part whose decoder has only counted them.
func (p *Part) decodedEntries() []seq.Entry {
	entries, _ := seq.Decode(p.encoded, p.count)
	return entries
}

// after returns the item with a part, given the item of its earlier parts. extend adds the entries of the part to a sequence.
func (p *Part) after(before keyspace.Item, extend func(*seq.Seq) seq.Seq) keyspace.Item {
	switch {
	case p.First == 0 && (p.Stub != nil || p.Type == keyspace.TypeString):
		return p.wholeItem()
	case p.First == 0:
		return keyspace.NewCollection(p.Type, p.Key, extend(&seq.Seq{Form: p.Form}), p.Expiry)
	case p.Type == keyspace.TypeString:
		return keyspace.NewLarge(p.Type, p.Key, p.extend(before.Large()), before.Expiry())
	}
	return keyspace.NewCollection(before.Kind(), p.Key, extend(new(before.Entries())), before.Expiry())
}

// Receive adds a part to a shard of a space, and returns the item so far. The
// caller has checked the order of the parts, and indexes the deadline.
func Receive(s *keyspace.Space, d *keyspace.ShardData, p *Part, changed uint64, now int64) keyspace.Item {
	var before keyspace.Item
	if p.First > 0 {
		before, _ = d.Items.Max()
	}
	it := p.after(before, func(entries *seq.Seq) seq.Seq { return entries.Splice(p.First, p.First, p.Entries...) })
	it = it.ChangedAt(changed)
	it.Touch(now)
	old, replaced := d.SetItem(it)
	if replaced != (p.First > 0) {
		panic("kv: the parts of a shard are out of order")
	}
	s.Recount(d, old, it)
	return it
}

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

// AppendPart appends the part of an item that begins at a position, with up to limit bytes of entries. It
// returns the position of the next part, or 0 after the last one. splitsStrings needs [release.StringParts].
func AppendPart(dst []byte, it *keyspace.Item, first, limit int, splitsStrings bool) (out []byte, next int) {
	if it.Kind() != keyspace.TypeString || first == 0 && (!splitsStrings || it.ValueLen() <= stringPartBytes) {
		return appendPlainPart(dst, it, first, limit)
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
func (p *Part) decodeString() (ok bool) {
	place, n := binary.Uvarint(p.Value)
	if n <= 0 || place == 0 || place > 2*command.HardMaxValue {
		return false
	}
	p.Type, p.Value = keyspace.TypeString, p.Value[n:]
	from, more := int(place/2), place&1 != 0
	if from > 0 {
		p.First = withinString + from
	}
	if more {
		p.Next = withinString + from + len(p.Value)
	}
	// The first part must make a string in pages.
	return len(p.Value) > 0 && from+len(p.Value) <= command.HardMaxValue && (from > 0 || len(p.Value) > keyspace.MaxFlat)
}

// extend returns the pages of a string's earlier parts with the bytes of p.
func (p *Part) extend(pages *seq.Seq) *seq.Seq {
	return paged.Write(pages, paged.Len(pages), p.Value)
}

// EndOf returns the position after the last entry or byte of an item.
func EndOf(it keyspace.Item) int {
	if it.Kind() == keyspace.TypeString {
		return withinString + it.ValueLen()
	}
	return it.Count()
}

// Within reports whether a part of an item can begin at a position other than 0.
func Within(it keyspace.Item, position int) bool {
	return position < EndOf(it) && (it.Kind() != keyspace.TypeString || position > withinString)
}

// StringJoiner joins the parts of one string at a time.
type StringJoiner struct {
	value []byte
	next  int // position of the next part; 0: no string is unfinished
}

// Join takes any part, and returns the string so far. ok is false if the part is out of order.
func (j *StringJoiner) Join(p *Part) (value []byte, ok bool) {
	switch {
	case p.Type != keyspace.TypeString:
		return nil, j.next == 0
	case p.First != j.next:
		return nil, false
	case p.First == 0 && p.Next == 0:
		return p.Value, true
	}
	value = append(j.value, p.Value...)
	*j = StringJoiner{}
	if p.Next != 0 {
		*j = StringJoiner{value, p.Next}
	}
	return value, true
}
