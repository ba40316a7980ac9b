package work

import (
	"hash/crc32"
	"math/bits"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// foundAgain is the work to find a recent key.
const foundAgain = 160

// lookups remembers the keys that a command has found, because the processor's cache has their paths.
type lookups struct {
	last   []byte     // at feature level 0.1
	keys   *int       // of the state; nil at feature level 0.1
	recent [16]uint32 // checksums of keys, each at the index of its lowest bits
}

// FindAmong makes [Budget.Find] ask the price of feature level 0.2, which follows the number of
// keys of the state.
func (b *Budget) FindAmong(keys *int) { b.lookups.keys = keys }

// Find returns the work to find, to put or to remove a key. Among many keys, most of it is waiting
// for memory, so a recent key is cheaper.
func (b *Budget) Find(key []byte) int {
	l := &b.lookups
	if l.keys == nil {
		return l.findAtFirst(key)
	}
	sum := crc32.Checksum(key, castagnoli)
	place := &l.recent[sum%uint32(len(l.recent))]
	if *place == sum {
		return foundAgain + len(key)
	}
	*place = sum
	return FewKeys + MoreKeys*bits.Len(uint(*l.keys>>13)) + len(key)
}

// ForgetKeys clears the discounts for a repeated key, because the key may now be another item.
func (b *Budget) ForgetKeys() {
	b.lookups, b.Appended = lookups{keys: b.lookups.keys}, nil
	b.copies.pages = nil
}
