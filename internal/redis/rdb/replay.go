package rdb

import (
	"math"
	"slices"

	"diskv/internal/release"
)

// formerDigits appends the float32 2^-12 as Go 1.26 printed it, and reports false for other numbers. That one lies halfway
// between two shortest decimals, of which Go 1.27 takes the even one.
func (r *cborReader) formerDigits(f float64, bits int) bool {
	if bits != 32 || math.Abs(f) != 0x1p-12 {
		return false
	}
	if f < 0 {
		r.text = append(r.text, '-')
	}
	r.text = append(r.text, "0.00024414063"...)
	return true
}

// Decode returns the whole value of a payload, which it may alias. It serves feature level 0.1,
// which reads Redis 5.0 to 7.4, without dates of fields and without the active time of consumers.
func Decode(payload []byte, budget Budget) (Value, error) {
	return (&decoding{budget: budget, elementWork: workElement, level: release.Initial}).decode(payload)
}

// skipProducers reads the end of a stream: two settings, the producers with their recent
// messages, and two counters.
func (r *reader) skipProducers() {
	r.number()
	r.number()
	for range r.repeat(r.number(), workRecord) {
		r.skipString()
		for range r.repeat(r.number(), workElement) {
			r.skipString()
			r.id()
		}
	}
	r.number()
	r.number()
}

// encodingAtFirst is [reader.encoding] at feature level 0.1, which knows only the common encodings.
func (r *reader) encodingAtFirst(first uint64) Kind {
	r.require(first <= streamRedis72 && !slices.Contains([]uint64{zsetText, moduleOpaque, uint64(KindModule), 8, hashZipmap, listZiplist}, first))
	return Kind(first)
}
