package value

import (
	"cmp"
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
	type hashed struct {
		hash uint64
		seq.Entry
	}
	var rest []hashed
	for _, e := range v.Forward(0, n) {
		c.Spend(work.Entry + len(nameOf(e))/8)
		if hash := uint64(draft.HashOf(nameOf(e))); hash >= o.Cursor {
			rest = append(rest, hashed{hash, e})
		}
	}
	slices.SortStableFunc(rest, func(a, b hashed) int { return cmp.Compare(a.hash, b.hash) })
	c.Spend(work.Order / 2 * len(rest))
	var page []seq.Entry
	for i, e := range rest {
		if int64(i) >= o.Count && e.hash != rest[i-1].hash {
			return slices.All(page), e.hash
		}
		page = append(page, e.Entry)
	}
	return slices.All(page), 0
}
