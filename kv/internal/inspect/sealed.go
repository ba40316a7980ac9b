package inspect

import (
	"cmp"
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/kv/internal/blocks"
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

// expand returns the elements in some entries of a list, without the blocks that other entries have too. A spill
// changes a row, but not its key.
func (v *Collection) expand(entries, others []seq.Entry) (elements []seq.Entry) {
	if v.sealed == nil {
		return entries
	}
	common := map[string]int{}
	for _, e := range others {
		if blocks.IsRow(e) {
			common[string(e.Key)]++
		}
	}
	for _, e := range entries {
		if blocks.IsRow(e) && common[string(e.Key)] > 0 {
			common[string(e.Key)]--
		} else {
			elements = append(elements, blocks.Expand(e, v.sealed.reader.Load)...)
		}
	}
	return elements
}

// joinSealed completes the collection of a sealed list whose parts have all arrived. It reads the blocks on disk, and leaves out the damaged ones.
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

// narrowed returns the plain list of some elements of a list.
func (v *Collection) narrowed(elements []seq.Entry, other *Collection) *Collection {
	return &Collection{Kind: v.Kind, Entries: new(seq.Seq).Splice(0, 0, elements...), failure: cmp.Or(v.Err(), other.Err())}
}
