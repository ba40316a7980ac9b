package image

import (
	"bytes"
	"encoding/binary"

	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/blocks"
	"diskv/kv/internal/keyspace"
)

// An image has the entries of a sealed list as they are, in parts with [blocks.Form]. Even a backup keeps the blocks, because the log
// after it depends on them. Only a member's own snapshot may have rows of blocks on disk. A chunk has plain elements, because
// its receiver has other slots, and perhaps other settings.

// IsSealed reports whether the part belongs to a sealed list.
func (p *Part) IsSealed() bool { return p.Type == keyspace.TypeList && p.Form == blocks.Form }

// appendEncoded appends a part with some encoded entries, after first earlier ones.
func appendEncoded(dst []byte, it keyspace.Item, form uint8, first int, entries []byte, more bool) []byte {
	place := 2 * uint64(first)
	if more {
		place++
	}
	head := binary.AppendUvarint([]byte{form}, place)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(it.Expiry()))
	dst = wire.AppendBytes(append(dst, byte(it.Kind())), it.Key())
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(head)+len(entries)))
	return append(append(dst, head...), entries...)
}

// AppendElements is [AppendPart] for a sealed list in a chunk. Its positions count elements.
func AppendElements(dst []byte, it keyspace.Item, first, limit int, files keyspace.Files) (out []byte, next int, _ error) {
	list, reader := it.Sealed(), keyspace.BlockReader{Files: files, Key: it.Key()}
	var entries []byte
	next = first
	for element := range list.Forward(first, list.Len(), reader.Load) {
		e := seq.Entry{Key: element}
		if next > first && len(entries)+e.Size() > limit {
			break
		}
		entries = e.Append(entries)
		next++
	}
	if next == list.Len() {
		next = 0
	}
	return appendEncoded(dst, it, 0, first, entries, next > 0), next, reader.Err
}

// sealedList adds the parts of a sealed list. It holds one block at a time.
func (w *Writer) sealedList(it keyspace.Item) {
	list, reader := it.Sealed(), keyspace.BlockReader{Files: w.files, Key: it.Key()}
	var entries []byte
	first := 0
	addPart := func(next int) {
		w.Entry(Keys)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, it.Changed())
		w.Buf = appendEncoded(w.Buf, it, blocks.Form, first, entries, next < list.Entries.Len())
		first, entries = next, entries[:0]
	}
	for i, e := range list.Entries.Forward(0, list.Entries.Len()) {
		if w.files != nil && blocks.IsRow(e) {
			e.Value = reader.Load(blocks.Decode(e))
			w.Fail(reader.Err)
		}
		if w.err != nil {
			return
		}
		if i > first && len(entries)+e.Size() > PartBytes {
			addPart(i)
		}
		entries = e.Append(entries)
	}
	addPart(list.Entries.Len())
}

// sealedList is a sealed list whose parts are arriving.
type sealedList struct {
	key     []byte
	expiry  int64
	entries *seq.Builder
	hasRows bool // also if a repair has left them all out
}

// addSealedPart is [Reader.addPart] for a sealed list. It spills each block at once, because the list may be far larger than the memory.
func (r *Reader) addSealedPart(s *span, place Place) error {
	p := s.part
	if p.First == 0 && r.nextEntry == 0 {
		r.sealed = &sealedList{key: bytes.Clone(p.Key), expiry: p.Expiry, entries: new(seq.Seq).Insert(0, nil)}
	}
	l := r.sealed
	if l == nil || !p.IsSealed() || p.First != r.nextEntry || !bytes.Equal(p.Key, l.key) {
		return ErrOrder
	}
	if r.Level < release.SealedLists || r.section == InIncoming {
		return ErrEntry
	}
	for _, e := range p.decodedEntries() {
		if !blocks.IsRow(e) {
			l.entries.Add(e.Key, nil)
		} else if err := r.addRow(e, s.changed); err != nil {
			return err
		}
	}
	r.nextEntry = p.Next
	if p.Next > 0 {
		return nil
	}
	r.sealed = nil
	if !l.hasRows {
		return ErrEntry
	}
	return r.addSealedList(l, s, place)
}

// addRow checks the next block of a list that has last changed at a slot, and adds it unless a repair leaves it out.
func (r *Reader) addRow(row seq.Entry, changed uint64) error {
	if err := blocks.CheckRow(row); err != nil {
		return err
	}
	l, b := r.sealed, blocks.Decode(row)
	l.hasRows = true
	if b.Slot > changed || b.Value == nil && (r.Values == nil || !r.Values.Holds(b.Ref)) {
		return ErrEntry
	}
	if r.Values != nil {
		it := keyspace.BlockItem(l.key, b)
		if omits := r.Values.Omit(); omits != nil && it.Cold() && omits(it) {
			return nil
		}
		if !it.Cold() && r.Values.Spills() {
			row = keyspace.MovedTo(b, r.Values.Spill(it)).Row()
		}
	}
	l.entries.Add(row.Key, row.Value)
	return nil
}

// addSealedList adds a list after its last part. A repair may have left it without blocks, or without elements.
func (r *Reader) addSealedList(l *sealedList, s *span, place Place) error {
	switch list := blocks.Of(l.entries.Seq()); {
	case list.Blocks > 0:
		s.run.Add(r.stored(keyspace.NewSealed(l.key, &list, l.expiry), s.changed))
	case list.Len() > 0:
		s.run.Add(r.stored(keyspace.NewCollection(keyspace.TypeList, l.key, list.Entries, l.expiry), s.changed))
	default:
		r.items++
	}
	s.run.Seal()
	return r.addRun(s, place)
}

// pickBlocks passes the wanted blocks of a part to Found.
func (k *Picker) pickBlocks(p *Part) {
	for _, e := range p.decodedEntries() {
		if !blocks.IsRow(e) || blocks.CheckRow(e) != nil {
			continue
		}
		if b := blocks.Decode(e); k.Wanted(p.Key, b.Slot) {
			k.Found(keyspace.BlockItem(p.Key, b))
		}
	}
}
