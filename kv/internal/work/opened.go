package work

import (
	"hash/crc32"
	"slices"
)

// With values-on-disk, each member has other values in memory. So prices assume that every value which may spill is on disk.
// Otherwise one script could make a member wait for millions of reads. The numbers belong to the log format.
const (
	// Fetch is the work to wait for one read, 50 µs. Each byte of the value adds a unit.
	Fetch = 32 << 10
	// freeFetches is the number of values that a command opens without that price. Members read them ahead.
	freeFetches = 8
	// OpenedBytes is the size of the values that a command may open again for nothing, because the cache still has them.
	OpenedBytes = 4 << 20
)

// Lack ends a reader for the error of a missing value. The refusal is its reply.
func (b *Budget) Lack(err error, refusal string) {
	b.missing = err
	b.Abandon(refusal)
}

// Missing returns the error of [Budget.Lack], or nil.
func (b *Budget) Missing() error { return b.missing }

// opened remembers the values that a command has opened, by checksums of their keys.
type opened struct {
	first []uint32
	room  [freeFetches]uint32
	later map[uint32]bool
	bytes int // of those in later
}

// Open spends the work to open a value that may spill, and reports whether the command goes on.
func (b *Budget) Open(db uint8, key []byte, length int) bool {
	if b.opened == nil {
		b.opened = new(opened)
		b.opened.first = b.opened.room[:0]
	}
	o, sum := b.opened, crc32.Update(uint32(db), castagnoli, key)
	if slices.Contains(o.first, sum) || o.later[sum] {
		return !b.Overdrawn()
	}
	if len(o.first) < freeFetches {
		o.first = append(o.first, sum)
		return !b.Overdrawn()
	}
	if o.later == nil || o.bytes+length > OpenedBytes {
		o.later = map[uint32]bool{}
		o.bytes = 0
	}
	o.later[sum] = true
	o.bytes += length
	b.Wrote(-Fetch - length)
	return b.Spend(Fetch + length)
}
