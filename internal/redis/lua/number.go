package lua

import (
	"math"
	"strconv"
	"strings"
)

// formatNumber writes a number like C's %g, with up to 17 digits.
func (m *meter) formatNumber(n float64, digits int) string {
	if i := Truncate(n); digits >= 14 && float64(i) == n && i > -1e14 && i < 1e14 && (i != 0 || !math.Signbit(n)) {
		m.charge(4, 16)
		return strconv.FormatInt(i, 10)
	}
	m.charge(16, 32)
	return string(appendFloat(make([]byte, 0, 32), n, 'g', digits, false))
}

// chargeDigits charges an exact conversion between a number and decimal digits. Its
// time grows with the square of the exponent.
func (m *meter) chargeDigits(n float64, digits int) {
	exponent := int(math.Float64bits(n)>>52&0x7ff) - 1023
	exponent = max(exponent, -exponent) + 64
	m.steps(exponent * (exponent + 4*digits) / 256)
}

// parseNumber reads a number and charges the work.
func (m *meter) parseNumber(s string) (float64, bool) {
	if len(s) > m.rules.maxNumeral {
		return 0, false
	}
	m.spend(m.rules.numeral*m.rules.step + max(len(s)-m.rules.shortNumeral, 0)*m.rules.digit)
	if n, ok := readDigits(s); ok {
		return n, true
	}
	n, ok := readNumber(s)
	if !ok {
		m.charge(8, 64)
	} else if len(s) > 15 || strings.ContainsAny(s, "eE") {
		m.chargeDigits(n, min(len(s), 800))
	}
	return n, ok
}

// appendFloat writes a number as C's printf does with %e, %f or %g. Alternate is
// the flag #.
func appendFloat(b []byte, n float64, verb byte, precision int, alternate bool) []byte {
	switch {
	case n != n:
		return append(b, "nan"...) // Redis shows -nan for some; a member must not depend on its processor
	case n > math.MaxFloat64:
		return append(b, "inf"...)
	case n < -math.MaxFloat64:
		return append(b, "-inf"...)
	}
	if verb != 'g' {
		b = strconv.AppendFloat(b, n, verb, precision, 64)
		if alternate && precision == 0 {
			if i := strings.IndexByte(string(b), 'e'); i >= 0 {
				return append(append(b[:i:i], '.'), b[i:]...)
			}
			return append(b, '.')
		}
		return b
	}
	if precision == 0 {
		precision = 1
	}
	if !alternate {
		return strconv.AppendFloat(b, n, 'g', precision, 64)
	}
	// %#g keeps the zeros of %e or %f, as the exponent decides.
	_, e, _ := strings.Cut(strconv.FormatFloat(n, 'e', precision-1, 64), "e")
	if exponent, _ := strconv.Atoi(e); exponent >= -4 && exponent < precision {
		return appendFloat(b, n, 'f', precision-1-exponent, true)
	}
	return appendFloat(b, n, 'e', precision-1, true)
}

// readDigits is a short cut of readNumber for natural numbers of up to 15 digits.
func readDigits(s string) (float64, bool) {
	if s == "" || len(s) > 15 {
		return 0, false
	}
	var n int64
	for i := range len(s) {
		if !isDigit(s[i]) {
			return 0, false
		}
		n = 10*n + int64(s[i]-'0')
	}
	return float64(n), true
}

// readNumber reads a number as C's strtod does, with spaces around it.
func readNumber(s string) (float64, bool) {
	for s != "" && isSpace(s[0]) {
		s = s[1:]
	}
	for s != "" && isSpace(s[len(s)-1]) {
		s = s[:len(s)-1]
	}
	digits := s
	if digits != "" && (digits[0] == '-' || digits[0] == '+') {
		digits = digits[1:]
	}
	if digits == "" {
		return 0, false
	}
	switch c := digits[0]; {
	case c >= '0' && c <= '9' || c == '.':
	case len(digits) <= 8 && (strings.EqualFold(digits, "inf") || strings.EqualFold(digits, "infinity")):
		if s[0] == '-' {
			return math.Inf(-1), true
		}
		return math.Inf(1), true
	case len(digits) == 3 && strings.EqualFold(digits, "nan"):
		return math.NaN(), true
	default:
		return 0, false
	}
	if len(digits) > 1 && digits[0] == '0' && (digits[1] == 'x' || digits[1] == 'X') {
		return parseHex(digits[2:], s[0] == '-')
	}
	if strings.IndexByte(digits, '_') >= 0 {
		return 0, false
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil && !math.IsInf(n, 0) {
		return 0, false
	}
	return n, true
}

// parseHex reads the part after 0x: hexadecimal digits, a fraction and a binary exponent.
func parseHex(s string, negative bool) (float64, bool) {
	text := "0x" + s
	if strings.IndexByte(s, '_') >= 0 || s == "" {
		return 0, false
	}
	if !strings.ContainsAny(s, "pP") {
		text += "p0"
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil && !math.IsInf(n, 0) {
		return 0, false
	}
	if negative {
		n = -n
	}
	return n, true
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }
func isDigit(c byte) bool { return c >= '0' && c <= '9' }
func isLetter(c byte) bool {
	return c|0x20 >= 'a' && c|0x20 <= 'z'
}
func isHexDigit(c byte) bool { return isDigit(c) || c|0x20 >= 'a' && c|0x20 <= 'f' }
