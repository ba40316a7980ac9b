package command

import (
	"bytes"

	"diskv/internal/paged"
	"diskv/internal/release"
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
	if !c.Spend(work.Again+len(key)+cost) || !c.Budget.Hold(min(n, cost)) {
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
		it = keyspace.NewLarge(keyspace.TypeString, key, c.writePages(pages, offset, b), old.Expiry())
	}
	it.Piece.MarkEdited()
	c.Space.NoteEffect(keyspace.Witness(nil, b) ^ uint64(offset)<<32)
	c.Put(it)
	return it
}

// NewString is [keyspace.NewItem] for a string that is paid. It pauses in a long one.
func (c *Call) NewString(key, value []byte, expiry int64) keyspace.Item {
	if len(value) <= keyspace.MaxFlat {
		return keyspace.NewItem(keyspace.TypeString, key, value, expiry)
	}
	return keyspace.NewLarge(keyspace.TypeString, key, c.writePages(new(seq.Seq), 0, value), expiry)
}

// writePages is [paged.Write] for bytes that are paid, with pauses.
func (c *Call) writePages(pages *seq.Seq, offset int, b []byte) *seq.Seq {
	const step = work.StepBytes / paged.PageBytes * paged.PageBytes
	for end := paged.Len(pages) + step; end < offset; end += step {
		pages = paged.Write(pages, end, nil)
		c.Budget.Pass(step)
	}
	for len(b) > step {
		pages = paged.Write(pages, offset, b[:step])
		offset, b = offset+step, b[step:]
		c.Budget.Pass(step)
	}
	return paged.Write(pages, offset, b)
}

// AppendRange is [keyspace.Item.AppendRange] for bytes that are paid, with pauses.
func (c *Call) AppendRange(dst []byte, it keyspace.Item, from, to int) []byte {
	dst = c.Budget.Grow(dst, to-from)
	for _, part := range it.Parts(from, to) {
		dst = append(dst, part...)
		c.Budget.Pass(len(part))
	}
	return dst
}

// Equals reports whether a string has the bytes of b. At feature level 0.1 that costs no work.
func (c *Call) Equals(it keyspace.Item, b []byte) bool {
	const comparedPerWork = 8
	if it.ValueLen() != len(b) {
		return false
	}
	for offset, part := range it.Parts(0, len(b)) {
		if !bytes.HasPrefix(b[offset:], part) || c.Has(release.Second) && !c.Spend(len(part)/comparedPerWork) {
			return false
		}
	}
	return true
}
