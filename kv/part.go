package kv

import (
	"encoding/binary"
	"slices"

	"diskv/internal/seq"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// Images and chunks carry a collection in any number of parts, and a string in one, unless it is
// long (part_string.go):
//
//	expiry i64 (ms, 0: never), type u8, key u32 + bytes, value u32 + bytes
//
// The value of a collection's part is:
//
//	form u8, place uvarint, at least one [seq.Entry]
//
// The place is twice the number of entries in earlier parts, plus 1 if a part follows.
const (
	partBytes = 64 << 10 // of the entries, unless there is only one
)

// appendPart appends the part of an item that begins at an entry, with up to limit bytes of
// entries. It returns the first entry of the next part, or 0 after the last part.
func appendPart(dst []byte, it *keyspace.Item, first, limit int) (out []byte, next int) {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(it.Expiry()))
	dst = wire.AppendBytes(append(dst, byte(it.Kind())), it.Key())
	if it.Kind() == TypeString {
		n := it.ValueLen()
		return it.AppendRange(slices.Grow(binary.LittleEndian.AppendUint32(dst, uint32(n)), n), 0, n), 0
	}
	entries, start := it.Entries(), len(dst)+4
	dst = binary.AppendUvarint(append(dst, 0, 0, 0, 0, entries.Form), 2*uint64(first))
	if packed := it.Flat(); first == 0 && it.Large() == nil && entries.Bytes() <= limit {
		dst, first = append(dst, packed[seq.PackedHead:]...), entries.Len()
	}
	for i, e := range entries.Forward(first, entries.Len()) {
		if limit -= e.Size(); limit < 0 && i > first {
			dst[start+1] |= 1
			next = i
			break
		}
		dst = e.Append(dst)
	}
	binary.LittleEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
	return dst, next
}

// itemPart is a decoded part. Its bytes alias the input.
type itemPart struct {
	expiry     int64
	kind       Type
	key, value []byte

	form        uint8
	first, next int // as in appendPart
	entries     []seq.Entry
}

// readPart is the inverse of appendPart.
func readPart(in *wire.Reader) itemPart {
	p := itemPart{expiry: in.Int64(), kind: Type(in.Uint8()), key: in.Bytes(MaxKey), value: in.Bytes(command.HardMaxValue)}
	if in.Err() == nil && (p.expiry < 0 || !p.decode()) {
		in.Fail(errEntry)
	}
	return p
}

func (p *itemPart) decode() (ok bool) {
	if p.kind == typeStringPart {
		return p.decodeString()
	}
	return p.kind == TypeString || p.kind.String() != "" && p.decodeEntries()
}

func (p *itemPart) decodeEntries() (ok bool) {
	place, n := binary.Uvarint(p.value[min(1, len(p.value)):])
	if n <= 0 || place >= withinString {
		return false
	}
	p.form, p.first = p.value[0], int(place/2)
	body := p.value[1+n:]
	if p.entries, ok = seq.Decode(body, partBytes/2); place&1 != 0 {
		p.next = p.first + len(p.entries)
	}
	return ok && len(body) > 0
}

// receive adds a part to the shard, and returns the item so far and its growth in bytes. The
// caller has checked the order of the parts, and indexes the deadline.
func receive(d *keyspace.ShardData, p *itemPart, changed uint64, now int64) (it keyspace.Item, grown int64) {
	switch {
	case p.kind == TypeString && p.first == 0:
		it = keyspace.NewItem(p.kind, p.key, p.value, p.expiry)
	case p.kind == TypeString:
		before, _ := d.Items.Max()
		p.expiry, grown = before.Expiry(), -before.Size()
		it = keyspace.NewLarge(p.kind, p.key, p.extend(before.Large()), p.expiry)
	default:
		entries := seq.Seq{Form: p.form}
		if p.first > 0 {
			before, _ := d.Items.Max()
			entries, p.kind, p.expiry, grown = before.Entries(), before.Kind(), before.Expiry(), -before.Size()
		}
		it = keyspace.NewCollection(p.kind, p.key, entries.Splice(p.first, p.first, p.entries...), p.expiry)
	}
	it = it.ChangedAt(changed)
	it.Touch(now)
	if _, replaced := d.Items.ReplaceOrInsert(it); replaced != (p.first > 0) {
		panic("kv: the parts of a shard are out of order")
	}
	grown += it.Size()
	d.Bytes += grown
	return it, grown
}
