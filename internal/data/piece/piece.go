// Package piece keeps a key, its value and their attributes behind one pointer.
//
// A small piece is one allocation without pointers, which the collector need not scan:
//
//	word u64, access 4 bytes, key, [expiry i64], value, [slot u64]
//
// From its lowest bit on, the word has:
//
//	key length 8, value length 11, kind 5, has an expiry 1, edited 1, stamp 38
//
// Any other piece is a box, a struct that begins with the same word and access bytes.
//
// Only pointer.go uses package unsafe. It relies on one rule: the fields of the word that
// give the size of a piece never change after the allocation.
package piece

import (
	"bytes"
	"encoding/binary"

	"diskv/internal/data/seq"
)

const (
	accessBytes = 4
	headBytes   = 8 + accessBytes

	boxed      = 1<<8 - 1 // in place of the key length
	valueShift = 8
	maxValue   = 1<<11 - 1
	kindShift  = 19
	maxKind    = 1<<5 - 1
	hasExpiry  = 1 << 24
	edited     = 1 << 25
	attributes = maxKind<<kindShift | edited

	// The stamp is 0 in a new piece, and later the slot plus 1. With longStamp, the slot has
	// a field of its own, which costs 8 bytes and a copy of the piece. A log gets there after
	// 16 days at 200,000 slots a second, or 10 months at 10,000. No stored format has the stamp.
	stampShift = 26
	longStamp  = 1<<38 - 1

	// minGrowing is the length from which Append keeps room after a value.
	minGrowing = 128

	cacheLine = 64 // bytes
)

type head struct {
	word   [8]byte // an array, because small pieces need not be aligned
	access [accessBytes]byte
}

type box struct {
	head
	key, value []byte
	tree       *seq.Seq
	expiry     int64
	slot       uint64
	note       int64 // fills the size class of the allocator
}

// Piece is a key with its value. After [Piece.Stamp] only its access bytes may change, so
// other goroutines can read the rest. The zero Piece is empty, and has no access bytes.
type Piece struct{ head *head }

// word describes the layout of a piece.
type word uint64

func (w word) boxed() bool   { return uint8(w) == boxed }
func (w word) keyEnd() int   { return headBytes + int(uint8(w)) }
func (w word) valueAt() int  { return w.keyEnd() + int(w/hasExpiry&1)*8 }
func (w word) valueEnd() int { return w.valueAt() + int(w>>valueShift&maxValue) }

// size returns the bytes of a small piece.
func (w word) size() int {
	if w>>stampShift == longStamp {
		return w.valueEnd() + 8
	}
	return w.valueEnd()
}

func (p Piece) word() word {
	if p.head == nil {
		return 0
	}
	return word(binary.LittleEndian.Uint64(p.head.word[:]))
}

func (h *head) set(w word) { binary.LittleEndian.PutUint64(h.word[:], uint64(w)) }

// New returns a piece with a copy of key and a value of n zero bytes, which the caller may
// fill. The kind is at most 31.
func New(kind uint8, key []byte, n int, expiry int64) Piece {
	if len(key) >= boxed || uint(n) > maxValue {
		return newBox(kindWord(kind), box{key: bytes.Clone(key), value: make([]byte, n), expiry: expiry})
	}
	return newSmall(kindWord(kind), key, n, expiry)
}

// NewTree returns a piece with a copy of key, and a tree in place of a value.
func NewTree(kind uint8, key []byte, tree *seq.Seq, expiry int64) Piece {
	return newBox(kindWord(kind), box{key: bytes.Clone(key), tree: tree, expiry: expiry})
}

// Share returns a piece that aliases a key, a value and a tree. The tree may be nil.
func Share(kind uint8, key, value []byte, tree *seq.Seq, expiry int64) Piece {
	return newBox(kindWord(kind), box{key: key, value: value, tree: tree, expiry: expiry})
}

// WithTree returns a new piece with the key and kind of p, which has a tree, and with a copy of
// another root. It uses the memory of spare, or takes one allocation if that is the zero Piece.
func (p Piece) WithTree(tree *seq.Seq, expiry int64, spare Piece) Piece {
	if spare.head == nil {
		both := new(struct {
			box
			root seq.Seq
		})
		both.tree, spare.head = &both.root, &both.head
	}
	b := spare.box()
	b.key = p.box().key
	*b.tree = *tree
	b.expiry = expiry
	b.set(kindWord(p.Kind()) | boxed)
	return spare
}

// Recycle empties a piece with a tree, as a spare for [Piece.WithTree]. Nobody may use the piece or its root any more.
func (p Piece) Recycle() Piece {
	b := p.box()
	root := b.tree
	*b = box{}
	*root = seq.Seq{}
	b.tree = root
	b.set(boxed)
	return p
}

func kindWord(kind uint8) word {
	if kind > maxKind {
		panic("piece: the kind is out of range")
	}
	return word(kind) << kindShift
}

func newSmall(w word, key []byte, n int, expiry int64) Piece {
	w |= word(len(key)) | word(n)<<valueShift
	if expiry != 0 {
		w |= hasExpiry
	}
	b := make([]byte, w.size())
	copy(b[headBytes:], key)
	if expiry != 0 {
		binary.LittleEndian.PutUint64(b[w.keyEnd():], uint64(expiry))
	}
	return small(b, w)
}

func newBox(w word, b box) Piece {
	b.set(w | boxed)
	return Piece{&b.head}
}

// Key returns the key.
func (p Piece) Key() []byte {
	if p.head == nil {
		return nil
	}
	key := p.key()
	return key[:len(key):len(key)]
}

func (p Piece) key() []byte {
	if n := p.head.word[0]; n != boxed {
		return p.bytes(headBytes + int(n))[headBytes:]
	}
	return p.box().key
}

// Less compares the keys of two pieces, neither of which is the zero Piece.
func Less(a, b Piece) bool { return bytes.Compare(a.key(), b.key()) < 0 }

// Compare compares a key with that of a piece other than the zero Piece.
func Compare(key []byte, p Piece) int { return bytes.Compare(key, p.key()) }

// Prefetch loads some small pieces into the processor's cache. In such a short loop the loads
// overlap. The result only keeps the compiler from removing them.
//
//go:noinline
func Prefetch[T ~struct{ Piece Piece }](items []T) (sum byte) {
	for _, it := range items {
		sum += struct{ Piece Piece }(it).Piece.head.word[0]
	}
	for _, it := range items {
		if p := (struct{ Piece Piece })(it).Piece; !p.word().boxed() {
			value := p.Value()
			for at := len(value) - 1; at >= 0; at -= cacheLine {
				sum += value[at]
			}
		}
	}
	return sum
}

// Value returns the value. Beside a tree, only [Share] can give it one.
func (p Piece) Value() []byte {
	switch w := p.word(); {
	case p.head == nil:
		return nil
	case w.boxed():
		value := p.box().value
		return value[:len(value):len(value)]
	default:
		return p.bytes(w.valueEnd())[w.valueAt():]
	}
}

// Tree returns the tree, or nil.
func (p Piece) Tree() *seq.Seq {
	if p.word().boxed() {
		return p.box().tree
	}
	return nil
}

// SetNote keeps a number in a new piece with a tree. Derived pieces inherit it.
func (p Piece) SetNote(note int64) {
	if p.Tree() == nil || p.word()>>stampShift != 0 {
		panic("piece: a note needs a new piece with a tree")
	}
	p.box().note = note
}

// Note returns the argument of [Piece.SetNote], or 0.
func (p Piece) Note() int64 {
	if p.word().boxed() {
		return p.box().note
	}
	return 0
}

// Kind returns the kind.
func (p Piece) Kind() uint8 { return uint8(p.word() >> kindShift & maxKind) }

// Expiry returns the expiry. An expiry of 0 takes no memory.
func (p Piece) Expiry() int64 {
	switch w := p.word(); {
	case w.boxed():
		return p.box().expiry
	case w&hasExpiry != 0:
		return int64(binary.LittleEndian.Uint64(p.bytes(w.valueAt())[w.keyEnd():]))
	}
	return 0
}

// Slot returns the argument of [Piece.Stamp], or 0 for a new piece.
func (p Piece) Slot() uint64 {
	switch w := p.word(); {
	case w>>stampShift != longStamp:
		return max(uint64(w>>stampShift), 1) - 1
	case w.boxed():
		return p.box().slot
	default:
		return binary.LittleEndian.Uint64(p.bytes(w.valueEnd() + 8)[w.valueEnd():])
	}
}

// Access returns 4 bytes that the owner of the piece may change at any time. Only the owner
// may derive other pieces, which inherit them.
func (p Piece) Access() []byte { return p.head.access[:] }

// Edited reports whether the piece comes from MarkEdited or Append.
func (p Piece) Edited() bool { return p.word()&edited != 0 }

// MarkEdited marks a new piece.
func (p Piece) MarkEdited() {
	if p.word()>>stampShift != 0 {
		panic("piece: change of a stamped piece")
	}
	p.head.set(p.word() | edited)
}

// Stamp returns the piece with a slot. It copies a piece that already has one.
func (p Piece) Stamp(slot uint64) Piece {
	if slot < longStamp-1 {
		if p.word()>>stampShift != 0 {
			p = p.derive(0, 0, p.Expiry())
		}
		p.head.set(p.word() | word(slot+1)<<stampShift)
		return p
	}
	p = p.derive(longStamp<<stampShift, 0, p.Expiry())
	if w := p.word(); w.boxed() {
		p.box().slot = slot
	} else {
		binary.LittleEndian.PutUint64(p.bytes(w.valueEnd() + 8)[w.valueEnd():], slot)
	}
	return p
}

// WithExpiry returns a new piece with another expiry. Both share a value of 2 KiB or more.
func (p Piece) WithExpiry(expiry int64) Piece { return p.derive(0, 0, expiry) }

// derive returns a copy with further bits in its word. A small value grows by extra bytes.
func (p Piece) derive(w word, extra int, expiry int64) Piece {
	w |= p.word() & attributes
	if p.word().boxed() {
		b := *p.box()
		b.expiry = expiry
		return newBox(w, b)
	}
	value := p.Value()
	q := newSmall(w, p.key(), len(value)+extra, expiry)
	q.head.access = p.head.access
	copy(q.Value(), value)
	return q
}

// Append returns a new, edited piece with a longer value. Like the built-in append, it may
// use room after the old value. That leaves p intact, but not an earlier result for p.
func (p Piece) Append(more []byte) Piece {
	var b box
	switch value := p.Value(); {
	case p.word().boxed():
		b = *p.box()
	case len(value)+len(more) < minGrowing || len(more) == 0:
		q := p.derive(edited, len(more), p.Expiry())
		copy(q.Value()[len(value):], more)
		return q
	default:
		b = box{head: *p.head, key: bytes.Clone(p.key()), value: value, expiry: p.Expiry()}
	}
	b.value = append(b.value, more...)
	return newBox(p.word()&attributes|edited, b)
}

// At returns a piece for comparisons with a key, which it aliases.
func At(key []byte) Piece { return newBox(0, box{key: key}) }

// Probe is memory for one comparison key at a time.
type Probe struct{ memory [headBytes + boxed]byte }

// At is the function At, without an allocation for a short key. The result is valid until
// the next call.
func (p *Probe) At(key []byte) Piece {
	if len(key) >= boxed {
		return At(key)
	}
	copy(p.memory[headBytes:], key)
	return small(p.memory[:], word(len(key)))
}
