package family

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// scanDictionary returns HSCAN or SSCAN key cursor [MATCH pattern] [COUNT n] [NOVALUES]. A
// small dictionary arrives in one reply.
func scanDictionary(kind keyspace.Type) func(*command.Call) {
	return func(c *command.Call) {
		v, o, ok := beginScan(c, kind)
		if !ok {
			return
		}
		h := draft.AsHash(v) // a set is like a hash without dates
		d := h.Stored()
		from, to, next := 0, d.Len(), uint64(0)
		if d.Hashed() {
			from, to, next = page(&d.Collection, nil, d.Len(), o)
		}
		var found [][]byte
		for _, e := range d.Forward(from, to) {
			if scanned(c, o, d.Name(e)) && !h.Expired(d.Name(e)) {
				found = append(found, d.Name(e))
				if kind == keyspace.TypeHash && !o.bare {
					found = append(found, e.Value)
				}
			}
		}
		endScan(c, next, found)
	}
}

// beginScan parses a scan of a collection. It returns false if the command is finished. As
// in Redis, an absent key hides wrong options.
func beginScan(c *command.Call, kind keyspace.Type) (v draft.Collection, o scanOptions, ok bool) {
	if _, ok = parseCursor(c, 2); !ok || c.Checking() {
		return v, o, false
	}
	v = draft.Open(c, c.Args[1], kind)
	if !v.Existed {
		endScan(c, 0, nil)
		return v, o, false
	}
	o, ok = parseScanOptions(c, 2, kind)
	return v, o, ok
}

// page returns the range of entries for one reply, and the next cursor. The scanned keys
// consist of a prefix and a hashed name, and end at an index. Names with equal hashes stay
// together.
func page(v *draft.Collection, prefix []byte, end int, o scanOptions) (from, to int, next uint64) {
	if o.cursor > math.MaxUint32 {
		return 0, 0, 0
	}
	hash := func(e seq.Entry) uint32 { return binary.BigEndian.Uint32(e.Key[len(prefix):]) }
	from, _, _ = v.Search(binary.BigEndian.AppendUint32(slices.Clip(prefix), uint32(o.cursor)))
	last, size := uint32(0), 0
	for i, e := range v.Forward(from, end) {
		if (int64(i-from) >= o.count || size > o.maxBytes) && hash(e) != last {
			return from, i, uint64(hash(e))
		}
		last, size = hash(e), size+e.Size()
	}
	return from, end, 0
}

// scanned reports whether a name belongs into the reply of a scan.
func scanned(c *command.Call, o scanOptions, name []byte) bool {
	g := work.Glob{Pattern: o.pattern, Budget: c.Budget}
	const gathered = 64 // bytes for a name and its value in a slice
	return c.Spend(work.Entry) && (o.pattern == nil || g.Match(name)) && c.Budget.Hold(gathered)
}

// endScan appends the reply of a scan.
func endScan(c *command.Call, next uint64, found [][]byte) {
	c.Array(2)
	c.Out = resp.AppendBulkString(c.Out, strconv.FormatUint(next, 10))
	c.Array(len(found))
	for _, b := range found {
		c.Bytes(b)
	}
}
