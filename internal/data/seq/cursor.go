package seq

import "bytes"

// Cursor reads a range of a sequence forward, at the pace of its caller.
type Cursor struct {
	// Entry is the present entry, while Valid reports true.
	Entry
	s         *Seq
	index, to int
	rest      []byte // of the present leaf, after Entry
}

// Cursor returns a cursor at index from that ends before index to. s must not be reassigned
// while the cursor is in use.
func (s *Seq) Cursor(from, to int) Cursor {
	s.check(from, to)
	c := Cursor{s: s, index: from - 1, to: to}
	c.Next()
	return c
}

// Valid reports whether the cursor is at an entry.
func (c *Cursor) Valid() bool { return c.index < c.to }

// Next moves to the next entry.
func (c *Cursor) Next() {
	c.index++
	if !c.Valid() {
		return
	}
	if len(c.rest) == 0 {
		n, i := &c.s.root, c.index
		for n.children != nil {
			var k int
			k, i = n.locate(i)
			n = n.children[k].node
		}
		c.rest = n.leaf[skip(n.leaf, 0, i):]
	}
	key, value, end := bounds(c.rest, 0)
	c.Key = c.rest[key:value:value]
	c.Value = c.rest[value:end:end]
	c.rest = c.rest[end:]
}

// nearEntries is the distance up to which steps are faster than a search from the root.
const nearEntries = 32

// Seek moves forward to the first entry at or after a key, in a sequence sorted by
// [bytes.Compare]. It reports whether that entry has the key.
func (c *Cursor) Seek(key []byte) bool {
	for steps := 0; c.Valid(); steps++ {
		if order := bytes.Compare(c.Key, key); order >= 0 {
			return order == 0
		}
		if steps == nearEntries {
			index, _, _ := c.s.Search(key)
			c.index, c.rest = index-1, nil
		}
		c.Next()
	}
	return false
}
