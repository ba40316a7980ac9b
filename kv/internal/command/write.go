package command

import (
	"bytes"

	"diskv/internal/data/seq"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/paged"
	"diskv/kv/internal/work"
)

// OutOfMemory is the error reply to a growing command above the memory limit.
const OutOfMemory = verdict.OutOfMemory

// LimitGrowth ends a command that has grown the state beyond the reserve for scripts.
// before is the result of [Env.Memory] before the growth.
func (c *Call) LimitGrowth(before int64) {
	if c.Going() && c.Env.Memory() > before && c.Env.Overfull() {
		c.Budget.Abandon(OutOfMemory)
	}
}

// LimitMove is LimitGrowth for a command that has moved an element, and so may use the reserve for workers.
func (c *Call) LimitMove(before int64) {
	if c.Going() && c.Env.Memory() > before && c.Env.BeyondDrainReserve() {
		c.Budget.Abandon(OutOfMemory)
	}
}

// SmallString is the size up to which a copy of a string is about as cheap as an edit in place.
const SmallString = 2 << 10

// Overwrite stores the string old, which may be the zero item, with b at an offset. Zero
// bytes fill a gap. The caller has checked the new length. It returns the new string, or old
// if the command must stop. The bytes of old may change.
func (c *Call) Overwrite(key []byte, old keyspace.Item, offset int, b []byte) keyspace.Item {
	length := old.ValueLen()
	n := max(length, offset+len(b))
	first, last := work.Whole, work.Whole
	if n > keyspace.MaxFlat {
		first, last = offset/paged.PageBytes, (offset+max(len(b), 1)-1)/paged.PageBytes
	}
	edit := c.editCopy
	if length > SmallString && c.Budget.Private(key, first, last) && (n == length || first == work.Whole) {
		edit = c.editInPlace
	}
	if length >= work.ColdBytes && offset < length && c.Has(release.CheapLoops) {
		c.Spend(c.Prices().Pages)
	}
	it, ok := edit(key, old, offset, b)
	if !ok {
		return old
	}
	c.Space.AddEffect(keyspace.Checksum(nil, b) ^ uint64(offset)<<32)
	c.putEdited(it, (*keyspace.Space).Put)
	if n > SmallString && len(b) > 0 && last-first <= 1 && c.Has(release.CheapLoops) {
		c.Budget.NoteCopy(key, first, last)
	}
	return it
}

// editCopy returns the result of [Call.Overwrite] as a copy of the string, or of the pages that change.
func (c *Call) editCopy(key []byte, old keyspace.Item, offset int, b []byte) (it keyspace.Item, ok bool) {
	length, prices := old.ValueLen(), c.Prices()
	n := max(length, offset+len(b))
	bytes, cost, again := n, prices.Bytes(n), work.Again
	if n > keyspace.MaxFlat {
		copied := len(old.Flat()) + max(offset-length, 0) + len(b)
		bytes, cost = 2*paged.PageBytes+copied, prices.Pages+prices.Bytes(copied)
	}
	if c.Has(release.CheapLoops) {
		again = prices.Again
	}
	c.Budget.Wrote(bytes - cost)
	if !c.Spend(again+len(key)+cost) || !c.Budget.Hold(min(n, bytes)) {
		return old, false
	}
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
	return it, true
}

// editInPlace is editCopy for private bytes. Only a flat string may grow.
func (c *Call) editInPlace(key []byte, it keyspace.Item, offset int, b []byte) (_ keyspace.Item, ok bool) {
	const copies = 2 // the work for a byte, while a value grows by a quarter at a time
	added := max(offset+len(b)-it.ValueLen(), 0)
	if !c.Spend(c.Prices().Again+len(key)+c.Prices().Bytes(len(b))+copies*added) || it.Paged() && !c.Spend(2*c.Prices().Seek) {
		return it, false
	}
	if added > 0 {
		it = keyspace.Item{Piece: it.Piece.Append(make([]byte, added))}
	}
	for at, part := range it.Parts(offset, offset+len(b)) {
		copy(part, b[at-offset:])
	}
	return it, true
}

// SpendBytes is [Call.Spend] for a copy of n bytes that may become a stored string.
func (c *Call) SpendBytes(n int) bool {
	cost := c.Prices().Bytes(n)
	c.Budget.Wrote(n - cost)
	return c.Spend(cost)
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
		if !bytes.HasPrefix(b[offset:], part) || c.Has(release.PaidComparisons) && !c.Spend(len(part)/comparedPerWork) {
			return false
		}
	}
	return true
}
