package image

import (
	"diskv/internal/data/seq"
	"diskv/internal/wire"
	"diskv/kv/internal/keyspace"
)

// Picker takes a few items out of the keys records of an image, and skips the others without an allocation.
type Picker struct {
	Wanted func(key []byte, changed uint64) bool
	Found  func(keyspace.Item) // may get a stub, or a block that aliases the record

	unfinished keyspace.Item // the earlier parts of the next item
	next       int           // position of its next part; 0: there is none
}

// ReadKeys reads the rest of a keys record.
func (k *Picker) ReadKeys(in *wire.Reader, count uint32) {
	for range count {
		changed := in.Uint64()
		p := Part{onlyCounts: true}
		p.read(in)
		if in.Err() != nil {
			return
		}
		if p.IsSealed() {
			k.pickBlocks(&p)
		} else if k.Wanted(p.Key, changed) && p.First == k.next {
			k.add(&p, changed)
		}
	}
}

func (k *Picker) add(p *Part, changed uint64) {
	k.unfinished = p.after(k.unfinished, func(entries *seq.Seq) seq.Seq { return entries.Splice(p.First, p.First, p.decodedEntries()...) })
	k.next = p.Next
	if p.Next == 0 {
		k.Found(k.unfinished.ChangedAt(changed))
	}
}
