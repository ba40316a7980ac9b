package rdb

import "math"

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
