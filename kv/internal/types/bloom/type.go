// Package bloom has the scalable Bloom filters of Redis' module bf.
//
// A filter moves between Redis and diskv as its bits, without its items. With another hash or another size it
// would then deny items that it has taken. So hashes, sizes and growth are exactly those of Redis. The bits lie
// in pages of one leaf, and an item touches a page for each hash function, whatever the size of the filter.
//
// Valkey's filters hash differently, and have their own type bloomfltr, which diskv lacks.
package bloom

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"diskv/internal/data/datatype"
	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// Type is the type of Bloom filters.
type Type struct{ value.Defaults }

var _ value.Type = Type{}

// Commands implements [value.Type].
func (Type) Commands() []*command.Spec { return commands }

var errHeader = errors.New("entry 0 is no header of a Bloom filter")

func headerOf(entries *seq.Seq) (header, bool) {
	if entries.Len() == 0 || len(entries.At(0).Key) > 0 {
		return header{}, false
	}
	return parseHeader(entries.At(0).Value)
}

// Check implements [value.Type].
func (Type) Check(p value.Part) error {
	if p.Entries.Form != 0 {
		return p.UnknownForm()
	}
	h, ok := headerOf(p.Entries)
	if !ok {
		return errHeader
	}
	count := p.Entries.Len()
	if want := h.firstPage(len(h.layers)); count > want || p.Last && count < want {
		return fmt.Errorf("the Bloom filter has %d entries instead of %d", count, want)
	}
	first := 1
	for _, l := range h.layers {
		end := min(first+l.pages(), count)
		for i, e := range p.Entries.Forward(min(max(first, p.First), end), end) {
			if len(e.Key) > 0 || len(e.Value) != min(int(l.bytes)-(i-first)*pageBytes, pageBytes) {
				return fmt.Errorf("entry %d is no page of its layer", i)
			}
		}
		first += l.pages()
	}
	return nil
}

// Elements implements [value.Type]. It yields the iterator and the data of BF.LOADCHUNK for each entry.
func (Type) Elements(entries *seq.Seq) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		iterator := int64(1)
		for i, e := range entries.Forward(0, entries.Len()) {
			if i > 0 {
				iterator += int64(len(e.Value))
			}
			if !yield([][]byte{effect.Decimal(iterator), e.Value}) {
				return
			}
		}
	}
}

// Diff implements [value.Type]. Additions have an echo, so it meets only whole filters, such as those of COPY.
// They travel in chunks, because a replica limits the size of an argument.
func (Type) Diff(c *effect.Change) bool {
	if !c.Creates() {
		return false
	}
	entries := c.Next.Entries()
	h, _ := headerOf(&entries)
	iterator := int64(1)
	c.Command("BF.LOADCHUNK", c.Key, effect.Decimal(iterator), entries.At(0).Value)
	for i, l := range h.layers {
		for from := 0; from < int(l.bytes) && c.Going(0); from += chunkBytes {
			to := min(from+chunkBytes, int(l.bytes))
			iterator += int64(to - from)
			c.Begin("BF.LOADCHUNK", 3)
			c.Word(c.Key)
			c.Number(iterator)
			c.BeginWord(to - from)
			for part := range h.bitmap(entries, i, from, to, c.Going) {
				c.Part(part)
			}
			c.EndWord()
		}
	}
	return true
}

// The value in Redis' files has these items:
//
//	items, layers, options, expansion
//	each layer: capacity, error, hashes, bits per item, bits, exponent, bitmap, items
const fileVersion, headerItems, layerItems = 4, 4, 8

func unsigned(n uint64) rdb.ModuleItem { return rdb.ModuleItem{Tag: rdb.ModuleUnsigned, Number: n} }

func double(f float64) rdb.ModuleItem {
	return rdb.ModuleItem{Tag: rdb.ModuleDouble, Number: math.Float64bits(f)}
}

// fileItems returns the value for a file.
func (h *header) fileItems(bitmap func(layer int) rdb.ModuleItem) []rdb.ModuleItem {
	all := []rdb.ModuleItem{unsigned(h.items), unsigned(uint64(len(h.layers))), unsigned(uint64(h.options)), unsigned(uint64(h.expansion))}
	for i, l := range h.layers {
		all = append(all, unsigned(l.capacity), double(l.error), unsigned(uint64(l.hashes)), double(l.bitsPerItem),
			unsigned(l.bits), unsigned(uint64(l.exponent)), bitmap(i), unsigned(l.items))
	}
	return all
}

// Dump implements [value.Type].
func (Type) Dump(c *command.Call, it keyspace.Item, _ rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	f := filterOf(draft.Of(c, it))
	c.Spend(len(f.layers) * layerItems * 64)
	items := f.fileItems(func(layer int) rdb.ModuleItem {
		size := int(f.layers[layer].bytes)
		return rdb.TextInParts(size, f.bitmap(f.Entries, layer, 0, size, c.Spend))
	})
	return rdb.KindModule, func(w *rdb.Writer) { w.Module(datatype.Rows[datatype.Bloom].Name, fileVersion, slices.Values(items)) }
}

// Restore implements [value.Type].
func (Type) Restore(c *command.Call, key []byte, payload rdb.Value, expiry int64) (keyspace.Item, string) {
	return value.RestoreWhole(draft.Replacement(c, key, keyspace.TypeBloom), payload, expiry, func(to *draft.Collection) bool {
		h, bitmaps, ok := readItems(payload.Module)
		if ok {
			f := filter{Collection: *to}
			f.create(h, bitmaps...)
			*to = f.Collection
		}
		return ok
	})
}

func readItems(m *rdb.Module) (h header, bitmaps [][]byte, ok bool) {
	items := m.Items
	if m.Version != fileVersion || len(items)%layerItems != headerItems || len(items) > headerItems+maxLayers*layerItems {
		return h, nil, false
	}
	h = header{items: items[0].Number, options: uint32(items[2].Number), expansion: uint32(items[3].Number)}
	for l := range slices.Chunk(items[headerItems:], layerItems) {
		h.layers = append(h.layers, layer{
			capacity: l[0].Number, error: math.Float64frombits(l[1].Number), hashes: uint32(l[2].Number), bitsPerItem: math.Float64frombits(l[3].Number),
			bits: l[4].Number, exponent: uint8(l[5].Number), bytes: uint64(len(l[6].Text)), items: l[7].Number,
		})
		bitmaps = append(bitmaps, l[6].Text)
	}
	again := h.fileItems(func(int) rdb.ModuleItem { return rdb.ModuleItem{Tag: rdb.ModuleText} })
	same := func(a, b rdb.ModuleItem) bool { return a.Tag == b.Tag && a.Number == b.Number }
	return h, bitmaps, h.valid() && slices.EqualFunc(items, again, same)
}
