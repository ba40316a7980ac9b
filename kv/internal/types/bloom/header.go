package bloom

import (
	"encoding/binary"
	"math"
	"slices"

	"diskv/internal/redis/lua/portable"
)

// header describes a filter. It is stored as BF.SCANDUMP returns it, with little-endian numbers:
//
//	items u64, layers u32, options u32, expansion u32
//	each layer: bytes u64, bits u64, items u64, error f64, bits per item f64, hashes u32, capacity u64, exponent u8
type header struct {
	items              uint64
	options, expansion uint32
	layers             []layer
}

// layer is a plain Bloom filter. Only the last one takes new items.
type layer struct {
	bytes, bits, items uint64
	error, bitsPerItem float64
	hashes             uint32
	capacity           uint64
	exponent           uint8 // 0, or that of bits as a power of two
}

const headerBytes, layerBytes = 20, 53

// The options of all filters since RedisBloom 2: hashes of 64 bits, and sizes that are no power of two.
const (
	scaling    = 5
	nonScaling = 13
)

// The limits of a filter.
const (
	maxBytes  = 512 << 20
	maxLayers = 2048 // the error rate of a later one would be 0
	maxHashes = 2048
	maxItems  = 1<<62 - 1
)

// tightening is the ratio between the error rates of two layers, which keeps their sum below that of the filter.
const tightening = 0.5

func (h *header) append(dst []byte) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint32(le.AppendUint32(le.AppendUint32(le.AppendUint64(dst, h.items), uint32(len(h.layers))), h.options), h.expansion)
	for _, l := range h.layers {
		for _, n := range [...]uint64{l.bytes, l.bits, l.items, math.Float64bits(l.error), math.Float64bits(l.bitsPerItem)} {
			dst = le.AppendUint64(dst, n)
		}
		dst = append(le.AppendUint64(le.AppendUint32(dst, l.hashes), l.capacity), l.exponent)
	}
	return dst
}

// parseHeader returns false unless the bytes are a valid header.
func parseHeader(b []byte) (h header, ok bool) {
	le := binary.LittleEndian
	if len(b) < headerBytes || len(b) > headerBytes+maxLayers*layerBytes || uint64(len(b)) != headerBytes+uint64(le.Uint32(b[8:]))*layerBytes {
		return h, false
	}
	h = header{le.Uint64(b), le.Uint32(b[12:]), le.Uint32(b[16:]), make([]layer, le.Uint32(b[8:]))}
	for i := range h.layers {
		b := b[headerBytes+i*layerBytes:]
		h.layers[i] = layer{le.Uint64(b), le.Uint64(b[8:]), le.Uint64(b[16:]), math.Float64frombits(le.Uint64(b[24:])),
			math.Float64frombits(le.Uint64(b[32:])), le.Uint32(b[40:]), le.Uint64(b[44:]), b[52]}
	}
	return h, h.valid()
}

func (h *header) valid() bool {
	for _, l := range h.layers {
		if l.bytes > maxBytes || l.bits == 0 || l.bits > 8*l.bytes || l.exponent > 0 && l.bits != 1<<l.exponent ||
			!(l.error > 0 && l.error < 1) || l.hashes == 0 || l.hashes > maxHashes || l.capacity == 0 || l.capacity > 1<<48 {
			return false
		}
	}
	return len(h.layers) > 0 && len(h.layers) <= maxLayers && h.bytes() <= maxBytes && h.items <= maxItems &&
		(h.options == nonScaling || h.options == scaling && h.expansion > 0 && h.expansion <= maxExpansion)
}

// bytes returns the size of all bitmaps.
func (h *header) bytes() (n uint64) {
	for _, l := range h.layers {
		n += l.bytes
	}
	return n
}

func (h *header) capacity() (n uint64) {
	for _, l := range h.layers {
		n += l.capacity
	}
	return n
}

// addLayer appends an empty layer with the sizes that Redis gives it. It returns false, and changes nothing,
// if the filter would exceed its limits.
func (h *header) addLayer(capacity uint64, rate float64) bool {
	const ln2Squared = 0.480453013918201 // with these digits the header of a dump equals that of Redis
	l := layer{capacity: capacity, error: rate, bitsPerItem: -portable.Log(rate) / ln2Squared}
	bits := float64(capacity) * l.bitsPerItem
	if !(bits <= 8*maxBytes) || len(h.layers) == maxLayers {
		return false
	}
	l.bits = (max(uint64(bits), 1) + 63) &^ 63
	l.bytes = l.bits / 8
	fraction, exponent := math.Frexp(rate)
	l.hashes = uint32(1 - exponent)
	if fraction == 0.5 { // ⌊−log₂ rate⌋ + 1
		l.hashes++
	}
	if h.bytes()+l.bytes > maxBytes {
		return false
	}
	h.layers = append(h.layers, l)
	return true
}

// grow is addLayer for the successor of the last layer.
func (h *header) grow() bool {
	last := &h.layers[len(h.layers)-1]
	if h.options != scaling {
		return false
	}
	return h.addLayer(last.capacity*uint64(h.expansion), last.error*tightening)
}

// largestCapacity returns the number of items that the filter can ever take.
func (h header) largestCapacity() uint64 {
	h.layers = slices.Clip(h.layers)
	for grown := true; grown; {
		grown = h.grow()
	}
	return h.capacity()
}
