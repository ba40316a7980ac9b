package keyspace

import (
	"bytes"
	"iter"

	"diskv/internal/data/piece"
	"diskv/internal/state/cold"
	"diskv/kv/internal/blocks"
)

// The item of a sealed list (package blocks) has the entries as its tree, and the summary as its value.
// Its sizes are those of the plain list, so sealing changes no account of bytes.
//
// Outside its list, a block is a string item with the key of the list and the slot of the block. So the files, the cache and
// repair need not know blocks. Such an item is flat at any length, and no shard ever has one.

// sealedKind is the kind of the piece of a sealed list. It lies between those of whole items and of cold ones.
const sealedKind = coldKind

// NewSealed returns the item of a list with blocks. It copies key.
func NewSealed(key []byte, l *blocks.List, expiry int64) Item {
	return Item{piece.Share(sealedKind, bytes.Clone(key), l.Encode(), new(l.Entries), expiry)}
}

// IsSealed reports whether the item is a list with blocks.
func (it Item) IsSealed() bool { return it.Piece.Kind() == sealedKind }

// Sealed returns the list of an item that is sealed.
func (it Item) Sealed() (l blocks.List) {
	l.Entries = *it.Piece.Tree()
	l.Decode(it.Piece.Value())
	return l
}

// BlockItem returns a block of the list at a key as an item. It aliases the key and the value.
func BlockItem(key []byte, b blocks.Block) Item {
	if b.Value != nil {
		return Item{piece.Share(uint8(TypeString), key, b.Value, nil, 0)}.ChangedAt(b.Slot)
	}
	return NewCold(TypeString, key, new(stubOf(b.Ref)), 0).ChangedAt(b.Slot)
}

// MovedTo returns a block whose value is where an equal item has it.
func MovedTo(b blocks.Block, it Item) blocks.Block {
	if it.Cold() {
		b.Ref = it.Stub().Ref()
		b.Value = nil
	} else {
		b.Value = it.Flat()
	}
	return b
}

// Blocks yields the blocks of a sealed list with their positions.
func (it Item) Blocks() iter.Seq2[int, Item] {
	return func(yield func(int, Item) bool) {
		l := it.Sealed()
		for position, b := range l.All(false) {
			if !yield(position, BlockItem(it.Key(), b)) {
				return
			}
		}
	}
}

// BlockAt returns the block at a position, or the zero item. The item may be of any kind.
func (it Item) BlockAt(position int) Item {
	if !it.IsSealed() {
		return Item{}
	}
	l := it.Sealed()
	b, found := l.At(position)
	if !found {
		return Item{}
	}
	return BlockItem(it.Key(), b)
}

// PositionOf returns the position of the block with a name in a sealed list. It may look at all blocks.
func (it Item) PositionOf(name cold.Name) (position int, found bool) {
	l := it.Sealed()
	for position, b := range l.All(false) {
		if b.Slot == name.Slot && b.Ref.Length == name.Length && b.Ref.Sum == name.Sum {
			return position, true
		}
	}
	return 0, false
}

// WithBlock returns a stored list in which an equal block replaces the one at a position. It lacks the access bytes.
func (it Item) WithBlock(position int, block Item) Item {
	l := it.Sealed()
	b, _ := l.At(position)
	l.Exchange(position, MovedTo(b, block))
	return NewSealed(it.Key(), &l, it.Expiry()).ChangedAt(it.Changed())
}

// BlockReader reads the blocks of one list from the files of a view.
type BlockReader struct {
	Files Files
	Key   []byte
	Err   error // of the first block that it could not read
}

// Load is a [blocks.Loader].
func (r *BlockReader) Load(b blocks.Block) []byte {
	if b.Value != nil {
		return b.Value
	}
	f := r.Files.Fetch(BlockItem(r.Key, b))
	f.Run()
	if r.Err == nil {
		r.Err = f.Err
	}
	return f.Value
}
