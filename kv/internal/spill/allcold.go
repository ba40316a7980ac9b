//go:build allcold

package spill

import (
	"math"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
	"diskv/tests/support/coldtest"
)

// A new mode of the product needs all tests that exist. So with this build tag a store puts each value, however short, on a
// shelf: a value file in memory. The setting values-on-disk stays off, and all tests must get their usual replies, prices and digests.
// A member waits for a value of the shelf as for one of a real file. Its snapshots have whole values, and its figures count no file.
//
// Tests of real files are left alone. When a member gets the setting, it takes all values off its shelf.
//
// These values stay in memory even with the tag: those over 1 MiB, hashes whose fields expire, short strings that a command has edited,
// keys that a shard move has brought, and all that follow the first 256 MiB.

// shelfNumber is the number of the shelf in the table of files. No spill reaches it.
const shelfNumber = math.MaxUint32

// HasShelf reports whether some stubs may refer to a file that no snapshot can name.
func HasShelf(files keyspace.Files) bool { return files[shelfNumber] != nil }

// usesShelf reports whether the shelf takes the place of a member's disk. That member neither spills nor caches.
func (v *Values) usesShelf() bool { return v.config.Disk != nil && HasShelf(v.files.table) }

// wantsShelf reports whether new values go to the shelf.
func (v *Values) wantsShelf() bool {
	switch v.config.Disk.(type) {
	case nil:
		return true
	case *coldtest.Disk:
		return false
	}
	const smallOverflow = 8 << 20 // only a test of a tool's real files sets so little
	if v.config.Overflow > 0 && v.config.Overflow < smallOverflow {
		return false
	}
	return !v.host.Enabled() && v.job == nil && (len(v.files.numbers) == 0 || v.usesShelf())
}

// Committed shelves each value that a command has stored, and empties the cache.
func (v *Values) Committed(space *keyspace.Space) {
	if !v.wantsShelf() {
		v.clearShelf()
		return
	}
	if v.config.Disk == nil {
		v.cache = cache{}
	}
	v.trim()
	for c := range space.Journal.All() {
		if c.Undo != nil || c.Vacated != nil {
			continue
		}
		id := shard.Of(c.Before.Key())
		it, found := c.DB.Get(id, c.Before.Key())
		if !found {
			continue
		}
		if stub, ok := v.shelve(it); ok {
			space.Exchange(space.Mutable(c.DB, id), stub)
		}
	}
}

// shelve copies the value of an item to the shelf, and returns the item with a stub. It returns false if the value must stay.
func (v *Values) shelve(it keyspace.Item) (_ keyspace.Item, ok bool) {
	if !v.wantsShelf() || it.Cold() || it.IsSealed() || it.HasDates() || it.ValueLen() == 0 || it.ValueLen() > cold.MaxValue {
		return it, false
	}
	if it.Edited() && it.ValueLen() < cold.MinValue { // OBJECT ENCODING shows that mark, which no stub has
		return it, false
	}
	if !HasShelf(v.files.table) {
		last := v.files.last
		v.files.add(added{number: shelfNumber, file: new(coldtest.Shelf)})
		v.files.last = last
	}
	value := it.AppendValue(nil)
	offset, ok := v.files.table[shelfNumber].(*coldtest.Shelf).Add(value)
	if !ok {
		return it, false
	}
	stub := it.StubAt(cold.Ref{File: shelfNumber, Offset: offset, Length: uint32(len(value)), Sum: cold.Sum(value)})
	return it.WithStub(&stub), true
}

// clearShelf moves all values of the shelf back into memory, and drops it.
func (v *Values) clearShelf() {
	if !HasShelf(v.files.table) {
		return
	}
	for _, m := range movesOutOf(v.host.Shards(), map[uint32]bool{shelfNumber: true}) {
		whole, err := v.files.table.Whole(m.item)
		if err != nil {
			panic(err)
		}
		space, d := m.shard.Home.Mutable(m.shard.Index)
		owner, _ := d.Lookup(m.item.Key())
		space.Exchange(d, m.replacedIn(owner, whole))
		v.cache.forget(m.ref())
	}
	v.files.release([]uint32{shelfNumber})
}

// hideShelf removes the shelf from the figures. The totals stay, so that tests can prove that values were cold.
func (v *Values) hideShelf(s *cold.Stats) {
	if !v.usesShelf() {
		return
	}
	s.Files = 0
	s.ColdBytes = 0
	s.CachedBytes = 0
	s.HeapBytes = v.host.Memory()
}
