package value

import (
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/release"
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
	order := make([]uint64, 0, n) // the hash of each name, and below it the index of its entry
	price, step := 0, c.Prices().Step
	for i, e := range v.Entries.Forward(0, n) {
		name := nameOf(e)
		price += step*draft.WalkSteps(e) + work.Entry + len(name)/8
		if hash := uint64(draft.HashOf(name)); hash >= o.Cursor {
			order = append(order, hash<<32|uint64(i))
		}
	}
	c.Spend(v.SeekWork() + price + work.Order/2*len(order))
	order, next = firstPage(order, o.Cursor, o.Count)
	places := make([]int32, n) // by index: 1 plus the place of the entry in the page
	for place, hashed := range order {
		places[uint32(hashed)] = int32(place) + 1
	}
	page := make([]seq.Entry, len(order))
	for i, e := range v.Entries.Forward(0, n) {
		if places[i] > 0 {
			page[places[i]-1] = e
		}
	}
	return slices.All(page), next
}

// firstPage sorts the numbers with the count lowest hashes to the front, and returns them and the next hash. Equal hashes
// stay together. No hash is below the cursor.
func firstPage(order []uint64, cursor uint64, count int64) (page []uint64, next uint64) {
	if count >= int64(len(order)) {
		slices.Sort(order)
		return order, 0
	}
	// Hashes are spread evenly, so the page nearly always ends below this one, and the others need no sort.
	likelyEnd := cursor + (1<<32-cursor)*uint64(2*count+4)/uint64(len(order))
	sorted := 0
	for i, hashed := range order {
		if hashed>>32 < likelyEnd {
			order[i], order[sorted] = order[sorted], hashed
			sorted++
		}
	}
	slices.Sort(order[:sorted])
	for i := range order {
		if i == sorted {
			slices.Sort(order[sorted:])
		}
		if int64(i) >= count && order[i]>>32 != order[i-1]>>32 {
			return order[:i], order[i] >> 32
		}
	}
	return order, 0
}
