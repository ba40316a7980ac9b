//go:build allcold

package spill

import (
	"diskv/internal/cold"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
	"diskv/tests/coldtest"
)

// Committed spills each value that a command has stored, however short, and empties the cache. The setting stays off, so all
// tests must get their usual replies, prices and digests. A store with a disk of its own is left alone.
func (v *Values) Committed(space *keyspace.Space) {
	if v.config.Disk != nil {
		return
	}
	v.cache = cache{}
	for c := range space.Journal.All() {
		if c.Undo != nil || c.Vacated != nil {
			continue
		}
		id := shard.Of(c.Before.Key())
		it, found := c.DB.Get(id, c.Before.Key())
		if !found || it.Cold() || it.HasDates() || it.ValueLen() == 0 || it.ValueLen() > cold.MaxValue {
			continue
		}
		if it.Edited() && it.ValueLen() < cold.MinValue { // OBJECT ENCODING shows that mark, which no stub has
			continue
		}
		if len(v.files.numbers) == 0 {
			v.files.add(added{number: 1, file: new(coldtest.Shelf)})
		}
		value := it.AppendValue(nil)
		offset, ok := v.files.table[1].(*coldtest.Shelf).Add(value)
		if ok {
			stub := it.StubAt(cold.Ref{File: 1, Offset: offset, Length: uint32(len(value)), Sum: cold.Sum(value)})
			space.Exchange(space.Mutable(c.DB, id), it.WithStub(&stub))
		}
	}
}
