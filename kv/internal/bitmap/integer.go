package bitmap

import "math"

// Integer is a type of integers with 1 to 63 bits, or with 64 if it is signed.
type Integer struct {
	Bits   uint8
	Signed bool
}

// Get returns the integer that begins at a bit.
func (t Integer) Get(b []byte, at int64) int64 {
	v := int64(0)
	for i := at; i < at+int64(t.Bits); i++ {
		v = v<<1 | int64(b[i>>3]>>(7-i&7)&1)
	}
	return t.Wrap(v)
}

// Set is the inverse of Get.
func (t Integer) Set(b []byte, at, v int64) {
	for i := at + int64(t.Bits) - 1; i >= at; i, v = i-1, v>>1 {
		b[i>>3] = b[i>>3]&^(0x80>>(i&7)) | byte(v&1)<<(7-i&7)
	}
}

// Wrap returns the integer that has the lowest bits of v.
func (t Integer) Wrap(v int64) int64 {
	if t.Signed {
		return v << (64 - t.Bits) >> (64 - t.Bits)
	}
	return v & t.Max()
}

// Max returns the largest integer.
func (t Integer) Max() int64 {
	if t.Signed {
		return math.MaxInt64 >> (64 - t.Bits)
	}
	return math.MaxInt64 >> (63 - t.Bits)
}

// Add returns the integer that is nearest to v+n, and whether it is exact. v has the type t.
func (t Integer) Add(v, n int64) (sum int64, exact bool) {
	least := t.Wrap(t.Max() + 1)
	sum = v + n
	switch {
	case n > 0 && (sum < v || sum > t.Max()):
		return t.Max(), false
	case n < 0 && (sum > v || sum < least):
		return least, false
	}
	return sum, true
}
