package inspect

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/kv/internal/blocks"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
)

// A sealed list may be far larger than the memory of a tool. So its collection reads one block at a time, during each
// iteration. An iteration ends early at a block that it cannot read, so a reader must then ask [Collection.Err].

// sealedList takes the place of the entries of a collection.
type sealedList struct {
	blocks.List
	reader keyspace.BlockReader
}

// CollectionOf returns the value of an item that is neither cold nor a string. The files must have its blocks.
func CollectionOf(it keyspace.Item, files keyspace.Files) *Collection {
	if !it.IsSealed() {
		return &Collection{Kind: it.Kind(), Entries: it.Entries()}
	}
	return &Collection{Kind: it.Kind(), sealed: &sealedList{it.Sealed(), keyspace.BlockReader{Files: files, Key: it.Key()}}}
}

// Err returns the error that has ended an iteration early, or has left a result incomplete. Only a list with a middle on disk can have one.
func (v *Collection) Err() error {
	if v.sealed == nil {
		return v.failure
	}
	return v.sealed.reader.Err
}

// IsSealed reports whether the collection is a list that may be larger than the memory.
func (v *Collection) IsSealed() bool { return v.sealed != nil }

// ListLen returns the number of the elements of a list. It reads no block.
func (v *Collection) ListLen() int {
	if v.sealed == nil {
		return v.Entries.Len()
	}
	return v.sealed.Len()
}

func (l *sealedList) elements(fromRight bool) iter.Seq[[]byte] {
	if fromRight {
		return l.Backward(l.reader.Load)
	}
	return l.Forward(0, l.Len(), l.reader.Load)
}

// listEntries returns the entries of any list, with its rows.
func (v *Collection) listEntries() *seq.Seq {
	if v.sealed == nil {
		return &v.Entries
	}
	return &v.sealed.Entries
}

// withoutRowsOf returns some entries of a list without the blocks that other entries have too. A spill changes a row, but not its key.
func withoutRowsOf(entries, others []seq.Entry) (rest []seq.Entry) {
	common := map[string]int{}
	for _, e := range others {
		if blocks.IsRow(e) {
			common[string(e.Key)]++
		}
	}
	if len(common) == 0 {
		return entries
	}
	for _, e := range entries {
		if blocks.IsRow(e) && common[string(e.Key)] > 0 {
			common[string(e.Key)]--
		} else {
			rest = append(rest, e)
		}
	}
	return rest
}

// mostExpanded is the number of blocks that [Collection.Narrow] reads into memory. With more, its result is sealed too.
const mostExpanded = 64

// expand replaces the rows among some entries of a list by their elements, unless they are too many.
func (v *Collection) expand(entries []seq.Entry) (elements []seq.Entry) {
	rows := 0
	for _, e := range entries {
		if blocks.IsRow(e) {
			rows++
		}
	}
	if rows == 0 || rows > mostExpanded {
		return entries
	}
	for _, e := range entries {
		elements = append(elements, blocks.Expand(e, v.sealed.reader.Load)...)
	}
	return elements
}

func sameElement(a, b seq.Entry) bool {
	return !blocks.IsRow(a) && !blocks.IsRow(b) && bytes.Equal(a.Key, b.Key)
}

// joinSealed completes a collection that has entries of a sealed list. It reads the blocks on disk, and leaves out the damaged ones.
func (r *ImageReader) joinSealed(rec *ImageRecord, v *Collection) error {
	key := slices.Clone(r.key)
	intact := new(seq.Seq).Insert(0, nil)
	for _, e := range v.Entries.Forward(0, v.Entries.Len()) {
		if !blocks.IsRow(e) {
			intact.Add(e.Key, nil)
			continue
		}
		if err := blocks.CheckRow(e); err != nil {
			return err
		}
		b := blocks.Decode(e)
		if b.Value == nil && !r.files.Holds(b.Ref) {
			return blocks.ErrRow
		}
		_, err := r.files.Whole(keyspace.BlockItem(key, b))
		if damaged := rec.addDamage(err, b.Elements); !damaged {
			intact.Add(e.Key, e.Value)
		}
	}
	list := blocks.Of(intact.Seq())
	v.Entries = list.Entries
	if list.Blocks > 0 {
		*v = *CollectionOf(keyspace.NewSealed(key, &list, 0), r.files)
	}
	return nil
}

// narrowed returns the list of some entries of a list.
func (v *Collection) narrowed(entries []seq.Entry, other *Collection) *Collection {
	failure := cmp.Or(v.Err(), other.Err())
	list := blocks.Of(new(seq.Seq).Splice(0, 0, entries...))
	if list.Blocks == 0 {
		return &Collection{Kind: v.Kind, Entries: list.Entries, failure: failure}
	}
	reader := v.sealed.reader
	reader.Err = failure
	return &Collection{Kind: v.Kind, sealed: &sealedList{list, reader}}
}

// readSealedPart adds one part of a sealed list to a record, as an item of its own.
func (r *ImageReader) readSealedPart(rec *ImageRecord, p *image.Part, it Item) error {
	if r.unfinished != nil || p.First != r.nextEntry || p.First > 0 && !bytes.Equal(p.Key, r.key) {
		return errPartOrder
	}
	r.key = append(r.key[:0], p.Key...)
	r.nextEntry = p.Next
	it.Continued = p.First > 0
	it.Unfinished = p.Next > 0
	it.Collection = &Collection{Kind: p.Type, Entries: new(seq.Seq).Splice(0, 0, p.Entries...)}
	if err := r.joinSealed(rec, it.Collection); err != nil {
		return err
	}
	if it.Collection.ListLen() > 0 { // otherwise all its blocks are damaged
		rec.Items = append(rec.Items, it)
	}
	return nil
}

// SparedOfList estimates the part of a list that does not count toward the data limit while clients push it into a group
// with values-on-disk, and with a value of list-spill-bytes. The list is plain until it has that size.
func SparedOfList(bytes, listSpillBytes int64) int64 {
	sealed := bytes - listSpillBytes
	if listSpillBytes == 0 || sealed <= 0 {
		return 0
	}
	count := sealed / int64(blocks.BytesFor(listSpillBytes))
	return keyspace.Spillable{Values: count, Bytes: sealed, Blocks: count, BlockBytes: sealed}.Spared()
}
