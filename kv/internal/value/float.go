package value

import (
	"bytes"
	"math/big"
	"strings"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/work"
)

// Floating-point numbers have the format of Redis on x86: 64 bits of mantissa
// and 15 bits of exponent. This package computes them in decimals and
// big.Float, which give the same bits on every machine.
const (
	floatMantissa    = 64
	floatMaxExponent = 16384  // for numbers m * 2^exponent with 0.5 <= m < 1
	floatMinExponent = -16445 // 2^floatMinExponent is the smallest number
	FloatDigits      = 17     // after the point, in a reply

	maxFloatText = 5*1024 - 1 // bytes, as in Redis

	// floatMaxDecimals limits the digits before the point and the zeros after
	// it. Any number beyond is out of range, so its exponent need not be
	// computed.
	floatMaxDecimals = 5000
)

// LargestFloat returns the largest finite number.
func LargestFloat() *big.Float {
	mantissa := new(big.Float).SetPrec(floatMantissa).SetUint64(1<<floatMantissa - 1)
	return mantissa.SetMantExp(mantissa, floatMaxExponent-floatMantissa)
}

// ParseFloat parses a number as C's strtold does. The number is decimal or
// hexadecimal, with an optional fraction and exponent, or an infinity. ok is
// false if b is no number or is out of range.
func ParseFloat(b []byte) (f *big.Float, ok bool) {
	if len(b) == 0 || len(b) > maxFloatText {
		return nil, false
	}
	negative := b[0] == '-'
	if negative || b[0] == '+' {
		b = b[1:]
	}
	switch {
	case command.Is(b, "INF"), command.Is(b, "INFINITY"):
		return new(big.Float).SetInf(negative), true
	case len(b) > 2 && b[0] == '0' && (b[1] == 'x' || b[1] == 'X'):
		f, ok = parseHex(b[2:])
	default:
		f, ok = parseDecimal(b)
	}
	if !ok {
		return nil, false
	}
	if negative {
		f.Neg(f)
	}
	return f, true
}

// parseDecimal parses decimal digits with an optional point and an optional
// exponent of ten.
func parseDecimal(b []byte) (*big.Float, bool) {
	digits, decimals, exponent, ok := splitNumber(b, "eE", "0123456789")
	if !ok {
		return nil, false
	}
	if digits == "" {
		return new(big.Float).SetPrec(floatMantissa), true
	}
	shift := exponent - decimals
	if size := int64(len(digits)) + shift; size > floatMaxDecimals || size < -floatMaxDecimals {
		return nil, false
	}
	n, _ := new(big.Int).SetString(digits, 10)
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(max(shift, -shift)), nil)
	// Both operands are exact, so that the result is rounded only once.
	x, y := new(big.Float).SetInt(n), new(big.Float).SetInt(power)
	f := new(big.Float).SetPrec(floatMantissa)
	if shift < 0 {
		f.Quo(x, y)
	} else {
		f.Mul(x, y)
	}
	return f, inFormat(f)
}

// parseHex parses hexadecimal digits with an optional point and an optional
// exponent of two.
func parseHex(b []byte) (*big.Float, bool) {
	digits, decimals, exponent, ok := splitNumber(b, "pP", "0123456789abcdefABCDEF")
	if !ok {
		return nil, false
	}
	f := new(big.Float).SetPrec(floatMantissa)
	if digits == "" {
		return f, true
	}
	n, _ := new(big.Int).SetString(digits, 16)
	f.SetMantExp(f.SetInt(n), int(exponent-4*decimals))
	return f, inFormat(f)
}

// inFormat reports whether a nonzero number of the right precision is neither
// too large nor rounded to zero.
func inFormat(f *big.Float) bool {
	e := f.MantExp(nil)
	if e == floatMinExponent {
		return f.MinPrec() > 1 // half of the smallest number is rounded to zero
	}
	return e > floatMinExponent && e <= floatMaxExponent
}

// splitNumber splits a number into its digits, the count of those after the point, and its exponent.
// The digits have no leading zeros and no point. Zero has no digits.
func splitNumber(b []byte, exponentMarks, allowed string) (digits string, decimals, exponent int64, ok bool) {
	if i := bytes.IndexAny(b, exponentMarks); i >= 0 {
		exponent, ok = parseExponent(b[i+1:])
		if !ok {
			return "", 0, 0, false
		}
		b = b[:i]
	}
	whole, fraction, _ := strings.Cut(string(b), ".")
	digits = whole + fraction
	if digits == "" || strings.Trim(digits, allowed) != "" {
		return "", 0, 0, false
	}
	return strings.TrimLeft(digits, "0"), int64(len(fraction)), exponent, true
}

// parseExponent parses an exponent. It replaces an exponent far out of range by
// a smaller one, which is still out of range whatever the digits before it.
func parseExponent(b []byte) (int64, bool) {
	const far = 1_000_000
	negative := len(b) > 0 && b[0] == '-'
	if negative || len(b) > 0 && b[0] == '+' {
		b = b[1:]
	}
	if len(b) == 0 {
		return 0, false
	}
	n := int64(0)
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = min(n*10+int64(c-'0'), far)
	}
	if negative {
		n = -n
	}
	return n, true
}

// FloatWork returns the work to parse a number and to format it.
func FloatWork(f *big.Float) int { return work.Digit * max(f.MantExp(nil), -f.MantExp(nil)) }

// AddFloats adds two numbers. ok is false if the sum is not finite.
func AddFloats(a, b *big.Float) (sum *big.Float, ok bool) {
	if a.IsInf() || b.IsInf() {
		return nil, false
	}
	sum = new(big.Float).SetPrec(floatMantissa).Add(a, b)
	return sum, sum.MantExp(nil) <= floatMaxExponent
}

// AppendFloat appends a finite number as Redis formats it: 17 digits after the
// point, without trailing zeros, and never with an exponent.
func AppendFloat(dst []byte, f *big.Float) []byte {
	if f.MantExp(nil) < -4*FloatDigits {
		return append(dst, '0') // Append would compute thousands of digits first
	}
	start := len(dst)
	dst = f.Append(dst, 'f', FloatDigits)
	dst = bytes.TrimRight(dst, "0")
	dst = bytes.TrimSuffix(dst, []byte("."))
	if string(dst[start:]) == "-0" {
		dst = append(dst[:start], '0')
	}
	return dst
}

// ParseLongFloat parses a number and spends the work for it. It returns false if the call has
// failed or must stop.
func ParseLongFloat(c *command.Call, text []byte, refusal string) (*big.Float, bool) {
	f, ok := ParseFloat(text)
	cost := 3 * work.Digit * min(len(text), maxFloatText)
	if ok {
		cost += FloatWork(f)
		if c.Has(release.CheapLoops) {
			cost += work.BigFloat
		}
	} else {
		cost += work.NoFloat
		c.Fail(refusal)
	}
	return f, (c.Checking() || c.Spend(cost)) && ok
}
