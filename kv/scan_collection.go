package kv

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"diskv/internal/resp"
	"diskv/internal/seq"
)

// scanDictionary returns HSCAN or SSCAN key cursor [MATCH pattern] [COUNT n]. A small
// dictionary arrives in one reply.
func scanDictionary(kind Type) func(*call) {
	return func(c *call) {
		v, o, ok := c.beginScan(kind)
		if !ok {
			return
		}
		d := dictionary{v}
		from, to, next := 0, d.len(), uint64(0)
		if d.hashed() {
			from, to, next = d.page(nil, d.len(), o)
		}
		var found [][]byte
		for _, e := range d.forward(from, to) {
			if c.scanned(o, d.name(e)) {
				if found = append(found, d.name(e)); kind == TypeHash {
					found = append(found, e.Value)
				}
			}
		}
		c.endScan(next, found)
	}
}

// beginScan parses a scan of a collection. It returns false if the command is finished. As
// in Redis, an absent key hides wrong options.
func (c *call) beginScan(kind Type) (v collection, o scanOptions, ok bool) {
	if _, ok = c.cursor(2); !ok || c.checking() {
		return v, o, false
	}
	if v = c.collection(c.args[1], kind); !v.existed {
		c.endScan(0, nil)
		return v, o, false
	}
	o, ok = c.scanOptions(2)
	return v, o, ok
}

// page returns the range of entries for one reply, and the next cursor. The scanned keys
// consist of a prefix and a hashed name, and end at an index. Names with equal hashes stay
// together.
func (v *collection) page(prefix []byte, end int, o scanOptions) (from, to int, next uint64) {
	if o.cursor > math.MaxUint32 {
		return 0, 0, 0
	}
	hash := func(e seq.Entry) uint32 { return binary.BigEndian.Uint32(e.Key[len(prefix):]) }
	from, _, _ = v.search(binary.BigEndian.AppendUint32(slices.Clip(prefix), uint32(o.cursor)))
	last, size := uint32(0), 0
	for i, e := range v.forward(from, end) {
		if (int64(i-from) >= o.count || size > scanMaxReply) && hash(e) != last {
			return from, i, uint64(hash(e))
		}
		last, size = hash(e), size+e.Size()
	}
	return from, end, 0
}

// scanned reports whether a name belongs into the reply of a scan.
func (c *call) scanned(o scanOptions, name []byte) bool {
	g := glob{pattern: o.pattern, budget: c.budget}
	return c.spend(workEntry) && (o.pattern == nil || g.match(name))
}

// endScan appends the reply of a scan.
func (c *call) endScan(next uint64, found [][]byte) {
	c.array(2)
	c.out = resp.AppendBulkString(c.out, strconv.FormatUint(next, 10))
	c.array(len(found))
	for _, b := range found {
		c.bytes(b)
	}
}
