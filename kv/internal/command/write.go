package command

import (
	"diskv/internal/paged"
	"diskv/internal/seq"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// OutOfMemory is the error reply to a growing command above the memory limit.
const OutOfMemory = "OOM command not allowed when used memory > 'maxmemory'."

// LimitGrowth ends a command that has grown the state beyond the reserve for scripts.
// before is the result of [Env.Memory] before the growth.
func (c *Call) LimitGrowth(before int64) {
	if c.Going() && c.Env.Memory() > before && c.Env.Overfull() {
		c.Budget.Abandon(OutOfMemory)
	}
}

// Overwrite stores the string old, which may be the zero item, with b at an offset. Zero
// bytes fill a gap. The caller has checked the new length. It returns the new string, or old
// if the command must stop.
func (c *Call) Overwrite(key []byte, old keyspace.Item, offset int, b []byte) keyspace.Item {
	length := old.ValueLen()
	n := max(length, offset+len(b))
	cost := n
	if n > keyspace.MaxFlat {
		cost = work.Pages + len(old.Flat()) + max(offset-length, 0) + len(b)
	}
	if !c.Spend(work.Again + len(key) + cost) {
		return old
	}
	var it keyspace.Item
	if n <= keyspace.MaxFlat {
		it = keyspace.NewItemOf(keyspace.TypeString, key, n, old.Expiry())
		copy(it.Flat(), old.Flat())
		copy(it.Flat()[offset:], b)
	} else {
		pages := old.Large()
		if pages == nil {
			pages = paged.Write(new(seq.Seq), 0, old.Flat())
		}
		it = keyspace.NewLarge(keyspace.TypeString, key, paged.Write(pages, offset, b), old.Expiry())
	}
	it.Piece.MarkEdited()
	c.Space.NoteEffect(keyspace.Witness(nil, b) ^ uint64(offset)<<32)
	c.Put(it)
	return it
}
