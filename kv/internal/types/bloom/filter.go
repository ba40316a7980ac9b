package bloom

import (
	"bytes"
	"iter"
	"maps"
	"slices"

	"diskv/internal/data/hll"
	"diskv/internal/data/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// The first entry has the header as its value. The pages of each layer follow, all full but its last one.
// No entry has a key.

// pageBytes makes the entry of a page fill a leaf.
const pageBytes = seq.LeafBytes - 3

func (l *layer) pages() int { return int(l.bytes+pageBytes-1) / pageBytes }

// firstPage returns the index of the first entry of a layer, or of the end behind the last one.
func (h *header) firstPage(layer int) int {
	index := 1
	for i := range layer {
		index += h.layers[i].pages()
	}
	return index
}

// bitmap yields a range of a layer's bytes, and pays for them.
func (h *header) bitmap(entries seq.Seq, layer, from, to int, spend func(work int) bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		first := h.firstPage(layer)
		for i, e := range entries.Forward(first+from/pageBytes, first+(to+pageBytes-1)/pageBytes) {
			start := (i - first) * pageBytes
			if !spend(2*work.Step) || !yield(e.Value[max(from-start, 0):min(to-start, len(e.Value))]) {
				return
			}
		}
	}
}

// filter is the value of a key during a command. It gathers the changed pages, so that a command with many
// items copies each page once. It is edited in place, so a command must save it after any change.
type filter struct {
	draft.Collection
	header
	dirty   map[int][]byte // by the index of the entry
	bitsSet int            // in place
}

// open returns the filter of the first key. It has no layers for an absent key, and after WRONGTYPE.
func open(c *command.Call) *filter {
	return filterOf(draft.Open(c, c.Args[1], keyspace.TypeBloom))
}

func filterOf(v draft.Collection) *filter {
	f := &filter{Collection: v}
	f.InPlace()
	if f.Existed {
		encoded := f.Entries.At(0).Value
		f.C.Spend(work.Entry + len(encoded))
		f.header, _ = parseHeader(encoded)
	}
	return f
}

var zeros [pageBytes]byte

// create stores a filter with a new header. Its bitmaps are empty, unless there is one for each layer.
func (f *filter) create(h header, bitmaps ...[]byte) {
	f.header = h
	f.Splice(0, 0, seq.Entry{Value: h.append(nil)})
	if !f.C.Budget.Hold(int(h.bytes())) { // so a filter beyond the memory is refused at once
		return
	}
	f.C.Budget.Free(int(h.bytes()))
	for i := range h.layers {
		if bitmaps == nil {
			f.appendPages(&h.layers[i], nil)
		} else {
			f.appendPages(&h.layers[i], bitmaps[i])
		}
	}
}

func (f *filter) appendPages(l *layer, bitmap []byte) {
	out := f.Insert(f.Len())
	for at := 0; at < int(l.bytes) && f.C.Going(); at += pageBytes {
		page := zeros[:min(int(l.bytes)-at, pageBytes)]
		if bitmap != nil {
			page = bitmap[at:][:len(page)]
		}
		out.Add(nil, page)
	}
	out.Finish()
}

// probes are the two hashes of an item. Its bit number i in a layer is first + i*step, modulo the layer's bits.
type probes struct{ first, step uint64 }

func probesOf(c *command.Call, item []byte) (p probes) {
	const seed = 0xc6a4a7935bd1e995
	if c.Spend(work.Step + len(item)) {
		p.first = hll.Murmur(item, seed)
		p.step = hll.Murmur(item, p.first)
	}
	return p
}

// bit returns the page within a layer, the byte and the mask of a probe.
func (p probes) bit(l *layer, i uint32) (page, at int, mask byte) {
	n := (p.first + uint64(i)*p.step) % l.bits
	return int(n / 8 / pageBytes), int(n / 8 % pageBytes), 1 << (n % 8)
}

func (f *filter) page(index int) []byte {
	f.C.Spend(work.Step)
	if page := f.dirty[index]; page != nil {
		return page
	}
	if f.Entries.Small() {
		return f.Entries.At(index).Value
	}
	return f.At(index).Value
}

// has reports whether some layer has all bits of an item.
func (f *filter) has(p probes) bool {
	first := f.Len()
	for n := len(f.layers) - 1; n >= 0 && f.C.Going(); n-- {
		l, all := &f.layers[n], true
		first -= l.pages()
		for i := uint32(0); all && i < l.hashes; i++ {
			page, at, mask := p.bit(l, i)
			all = f.page(first + page)[at]&mask != 0
		}
		if all {
			return true
		}
	}
	return false
}

// add reports whether the item is new. After a refusal it has changed nothing.
func (f *filter) add(item []byte) (added bool, refusal string) {
	p := probesOf(f.C, item)
	f.prefetch(p)
	if f.has(p) || !f.C.Going() {
		return false, ""
	}
	if last := &f.layers[len(f.layers)-1]; last.items >= last.capacity {
		if f.options == nonScaling {
			return false, errFull
		}
		if !f.grow() {
			return false, errTooLarge
		}
		f.appendPages(&f.layers[len(f.layers)-1], nil)
		if !f.C.Going() {
			return false, ""
		}
	}
	l := &f.layers[len(f.layers)-1]
	for i := range l.hashes {
		page, at, mask := p.bit(l, i)
		page += f.Len() - l.pages()
		if f.setsInPlace() {
			f.setBit(page, at, mask)
		} else {
			f.writable(page)[at] |= mask
		}
	}
	l.items++
	f.items = min(f.items+1, maxItems) // a loaded header may claim any number
	return true, ""
}

// writable returns the private copy of a page.
func (f *filter) writable(index int) []byte {
	page := f.page(index)
	if f.dirty[index] == nil {
		if f.dirty == nil {
			f.dirty = map[int][]byte{}
		}
		f.C.Budget.Hold(len(page) + work.Entry)
		f.C.Spend(work.Entry + len(page)/4)
		page = bytes.Clone(page)
		f.dirty[index] = page
	}
	return page
}

// save stores the changed pages and the header, and publishes an event.
func (f *filter) save(event string) {
	if len(f.dirty) > 0 && f.C.Spend(work.Sort(len(f.dirty), 0)/4) {
		for _, index := range slices.Sorted(maps.Keys(f.dirty)) {
			if !f.C.Going() {
				return
			}
			f.Splice(index, index+1, seq.Entry{Value: f.dirty[index]})
			f.C.Budget.Free(len(f.dirty[index]))
			delete(f.dirty, index)
		}
		f.saveHeader()
	} else if f.bitsSet > 0 {
		f.saveHeader()
	}
	f.Save(event)
}

func (f *filter) saveHeader() {
	encoded := f.append(make([]byte, 0, headerBytes+len(f.layers)*layerBytes))
	stored := false
	if f.bitsSet > 0 {
		stored = f.overwriteHeader(encoded)
	}
	if !stored {
		f.Splice(0, 1, seq.Entry{Value: encoded})
	}
}
