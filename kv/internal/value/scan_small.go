package value

import (
	"iter"
	"slices"

	"diskv/internal/release"
	"diskv/internal/seq"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/work"
)

// Redis answers a scan in one reply only for a listpack or an intset, and applications count on pages for all other
// collections. The small forms of diskv hold more than those. Their pages have the order and the cursors of the hashed
// form, so a scan goes on when the collection grows into it.

// Compact reports whether Redis would keep the first n entries in a listpack or an intset.
type Compact func(entries seq.Seq, n int, by EncodingRules) bool

// SmallPage returns the entries for one reply, and the next cursor, like [Page] for a small form.
func SmallPage(v *draft.Collection, compact Compact, nameOf func(seq.Entry) []byte, o ScanOptions) (_ iter.Seq2[int, seq.Entry], next uint64) {
	c, n := v.C, v.Len()
	if !c.Has(release.PagedSmallForms) {
		return v.Forward(0, n), 0
	}
	c.Spend(c.Prices().Step * n)
	if compact(v.Entries, n, EncodingRules{Settings: c.Settings, Level: c.Level}) {
		return v.Forward(0, n), 0
	}
	entries := make([]seq.Entry, 0, n)
	order := make([]uint64, 0, n) // the hash of each name, and below it the index of its entry
	for _, e := range v.Forward(0, n) {
		name := nameOf(e)
		c.Spend(work.Entry + len(name)/8)
		if hash := uint64(draft.HashOf(name)); hash >= o.Cursor {
			order = append(order, hash<<32|uint64(len(entries)))
			entries = append(entries, e)
		}
	}
	slices.Sort(order)
	c.Spend(work.Order / 2 * len(order))
	page := make([]seq.Entry, 0, min(int64(len(order)), o.Count))
	for i, place := range order {
		if int64(i) >= o.Count && place>>32 != order[i-1]>>32 {
			return slices.All(page), place >> 32
		}
		page = append(page, entries[uint32(place)])
	}
	return slices.All(page), 0
}
