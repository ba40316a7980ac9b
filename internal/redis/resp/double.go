package resp

import (
	"bytes"
	"math"
	"strconv"
)

// AppendShortest appends the fewest digits that identify a number, in the notation of Redis 7.2.
func AppendShortest(dst []byte, f float64) []byte {
	const plainInteger = 1 << 62
	if f == 0 || math.IsInf(f, 0) || math.IsNaN(f) {
		return AppendDoubleText(dst, f)
	}
	if math.Abs(f) <= plainInteger && f == math.Trunc(f) {
		return strconv.AppendInt(dst, int64(f), 10)
	}
	if f < 0 {
		dst = append(dst, '-')
	}
	var buffer [32]byte
	mantissa, power, _ := bytes.Cut(strconv.AppendFloat(buffer[:0], math.Abs(f), 'e', -1, 64), []byte("e"))
	exponent := 0
	for _, digit := range power[1:] {
		exponent = 10*exponent + int(digit-'0')
	}
	last := max(len(mantissa)-2, 0) // the digits after the point
	zeros := exponent - last        // after the last digit; negative: the digits of the fraction
	if power[0] == '-' {
		zeros = -exponent - last
	}
	if zeros >= 0 && zeros < 8 || zeros < 0 && (zeros > -7 || exponent < 4) {
		return strconv.AppendFloat(dst, math.Abs(f), 'f', -1, 64)
	}
	return strconv.AppendInt(append(append(dst, mantissa...), 'e', power[0]), int64(exponent), 10)
}
