package spill

import (
	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// cache holds the values of cold items by their places. It evicts by the CLOCK algorithm. A value earns its second
// chance only by a use after its arrival, so one pass over many keys does not displace the hot ones. The zero value is empty.
type cache struct {
	entries map[address]*entry
	pinned  map[*cold.Fetch]*entry
	hand    *entry // the next candidate in the ring of all entries
	bytes   int64
}

// address is the file and the offset of a value.
type address uint64

func addressOf(ref cold.Ref) address { return address(ref.File)<<32 | address(ref.Offset) }

type entry struct {
	item       keyspace.Item // zero until the first use of value
	value      []byte        // as read from the file
	at         address
	prev, next *entry
	bytes      int32
	pins       int32
	used       bool // since the hand has passed
	stale      bool // it goes with its last pin
}

// entryBytes is the memory of an entry besides key and value, with its item and its place in the map.
const entryBytes = 160

// get returns a cold item with its value, if the cache has that.
func (c *cache) get(stub keyspace.Item) (keyspace.Item, bool) {
	e := c.entries[addressOf(stub.Stub().Ref())]
	if e == nil {
		return keyspace.Item{}, false
	}
	e.used = e.value == nil
	if e.value != nil {
		e.item = stub.WithValue(e.value)
		e.value = nil
	}
	if e.item.Changed() != stub.Changed() || e.item.Expiry() != stub.Expiry() {
		e.item = e.item.WithExpiry(stub.Expiry()).ChangedAt(stub.Changed())
	}
	copy(e.item.Piece.Access(), stub.Piece.Access())
	return e.item, true
}

// expect marks a value that a command is about to use, and reports whether the cache has it.
func (c *cache) expect(ref cold.Ref) bool {
	e := c.entries[addressOf(ref)]
	if e != nil {
		e.used = true
	}
	return e != nil
}

// add makes an empty entry the last candidate.
func (c *cache) add(ref cold.Ref, key []byte) *entry {
	if c.entries == nil {
		c.entries = map[address]*entry{}
		c.pinned = map[*cold.Fetch]*entry{}
	}
	e := &entry{at: addressOf(ref), bytes: int32(entryBytes + len(key) + int(ref.Length))}
	c.entries[e.at] = e
	c.bytes += int64(e.bytes)
	if c.hand == nil {
		c.hand = e
		e.prev = e
	}
	e.prev = c.hand.prev
	e.next = c.hand
	e.prev.next = e
	e.next.prev = e
	return e
}

// keep adds an item that has just been written to a place.
func (c *cache) keep(ref cold.Ref, it keyspace.Item) { c.add(ref, it.Key()).item = it }

// pin adds the value of a fetch, and protects it until unpin.
func (c *cache) pin(f *cold.Fetch, value []byte) {
	e := c.entries[addressOf(f.Ref)]
	if e == nil {
		e = c.add(f.Ref, f.Key)
		e.value = value
	}
	if c.pinned[f] == nil {
		c.pinned[f] = e
		e.pins++
	}
}

func (c *cache) unpin(f *cold.Fetch) {
	e := c.pinned[f]
	if e == nil {
		return
	}
	delete(c.pinned, f)
	e.pins--
	if e.pins == 0 && e.stale {
		c.remove(e)
	}
}

// move follows a value to another file.
func (c *cache) move(from, to cold.Ref) {
	if e := c.entries[addressOf(from)]; e != nil {
		delete(c.entries, e.at)
		e.at = addressOf(to)
		c.entries[e.at] = e
	}
}

// forget drops a value whose key has changed. An undo may bring the key back, so a pinned value stays until its release.
func (c *cache) forget(ref cold.Ref) {
	e := c.entries[addressOf(ref)]
	switch {
	case e == nil:
	case e.pins == 0:
		c.remove(e)
	default:
		e.stale = true
	}
}

func (c *cache) remove(e *entry) {
	delete(c.entries, e.at)
	c.bytes -= int64(e.bytes)
	e.prev.next = e.next
	e.next.prev = e.prev
	if len(c.entries) == 0 {
		*c = cache{} // a map never shrinks
	} else if c.hand == e {
		c.hand = e.next
	}
}

// maxTrimSteps bounds the time of one trim. It is enough to make room for the longest value among the shortest ones.
const maxTrimSteps = 8 << 10

// trim evicts values above a limit in bytes.
func (c *cache) trim(limit int64) {
	for steps := min(maxTrimSteps, 2*len(c.entries)); steps > 0 && c.bytes > limit && len(c.entries) > len(c.pinned); steps-- {
		e := c.hand
		c.hand = e.next
		if e.used || e.pins > 0 {
			e.used = false
		} else {
			c.remove(e)
		}
	}
}
