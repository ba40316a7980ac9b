package bloom

import (
	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/kv/internal/work"
)

// In a large filter each bit of an item lies in another page, and a copy of each would take far longer than the item
// takes in a small one. So a filter of several pages sets its bits in place. Only the first change of a page after a snapshot copies it.

// bitWork is the price of a bit in such a filter, with a share for those copies. It belongs to the log format.
const bitWork = 384

// setsInPlace reports whether additions bypass the dirty pages.
func (f *filter) setsInPlace() bool {
	return f.C.Has(release.BitsInPlace) && !f.Entries.Small() && len(f.dirty) == 0
}

// prefetch loads the bits of an item in the last layer, if that outgrows the CPU's cache.
func (f *filter) prefetch(p probes) {
	const cachedBytes = 1 << 20
	l := &f.layers[len(f.layers)-1]
	if l.bytes <= cachedBytes {
		return
	}
	spots := make([]seq.Spot, 0, seq.MaxSpots)
	for i := range min(l.hashes, seq.MaxSpots) {
		page, at, _ := p.bit(l, i)
		spots = append(spots, seq.Spot{Index: f.Len() - l.pages() + page, Offset: at})
	}
	new(seq.Prefetcher).LoadSpots(&f.Entries, spots)
}

// setBit sets a bit of a page. A member may have to copy the page, so all count its memory.
func (f *filter) setBit(page, at int, mask byte) {
	f.C.Spend(bitWork)
	if f.bitsSet < f.Len() {
		f.C.Budget.Hold(pageBytes + work.Entry)
		f.C.Budget.Wrote(pageBytes)
	}
	f.bitsSet++
	*f.Byte(page, at) |= mask
}

// overwriteHeader stores a header in place. It returns false if that has grown.
func (f *filter) overwriteHeader(encoded []byte) bool {
	old := f.At(0).Value
	if len(old) != len(encoded) {
		return false
	}
	for at, b := range encoded {
		if old[at] != b {
			*f.Byte(0, at) = b
		}
	}
	return true
}
