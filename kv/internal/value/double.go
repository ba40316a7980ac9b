package value

import (
	"bytes"
	"errors"
	"math"
	"strconv"

	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/work"
)

// ParseDouble accepts the numbers of C's strtod, except NaN. A number out of range becomes
// zero or an infinity, and is clipped.
func ParseDouble(text []byte) (f float64, clipped, ok bool) {
	if f, ok := parseShortInteger(text); ok {
		return f, false, true
	}
	if len(text) > maxFloatText || bytes.IndexByte(text, '_') >= 0 {
		return 0, false, false
	}
	marks, suffix := "eE", ""
	if bytes.IndexByte(text, 'x') >= 0 || bytes.IndexByte(text, 'X') >= 0 {
		marks = "pP"
		if !bytes.ContainsAny(text, marks) {
			suffix = "p0" // Go requires an exponent
		}
	}
	f, err := strconv.ParseFloat(string(text)+suffix, 64)
	if err != nil {
		return f, true, errors.Is(err, strconv.ErrRange)
	}
	if f == 0 {
		rest := bytes.TrimLeft(text, "+-0.xX")
		clipped = len(rest) > 0 && !bytes.ContainsAny(rest[:1], marks)
	}
	return f, clipped, !math.IsNaN(f)
}

// parseShortInteger is the fast way for up to 15 digits, which a float64 holds exactly.
func parseShortInteger(text []byte) (f float64, ok bool) {
	sign, n := 1.0, int64(0)
	if len(text) > 0 && text[0] == '-' {
		sign, text = -1, text[1:]
	}
	if len(text) == 0 || len(text) > 15 {
		return 0, false
	}
	for _, digit := range text {
		if digit < '0' || digit > '9' {
			return 0, false
		}
		n = 10*n + int64(digit-'0')
	}
	return sign * float64(n), true
}

// paidDouble also spends the work. Exact rounding can take the square of the exponent.
func paidDouble(c *command.Call, text []byte) (f float64, clipped, ok bool) {
	f, ok = parseShortInteger(text)
	if ok && draft.MayBatch(c) {
		return f, false, c.Checking() || c.Spend(len(text))
	}
	f, clipped, ok = ParseDouble(text)
	digits := min(len(text), maxFloatText)
	work := work.Score + 4*digits
	if _, exponent := math.Frexp(f); ok && (clipped || digits > 15 || max(exponent, -exponent) > 52) {
		exponent = max(exponent, -exponent) + 64
		if clipped {
			exponent += 1024
		}
		work += exponent * (exponent + 4*min(digits, 800)) / 32
	}
	return f, clipped, (c.Checking() || c.Spend(work)) && ok
}

// ParseDoubleAt parses argument i as a score. It returns false if the call has failed.
func ParseDoubleAt(c *command.Call, i int, refusal string) (float64, bool) {
	f, clipped, ok := paidDouble(c, c.Args[i])
	if !ok || clipped {
		c.Fail(refusal)
		return 0, false
	}
	return f, true
}

// LenientDouble is paidDouble for bounds of ranges and for SORT. There Redis accepts
// leading spaces, stops at a zero byte, and takes an empty text for 0.
func LenientDouble(c *command.Call, text []byte) (f float64, clipped, ok bool) {
	if len(text) > maxFloatText || !c.Checking() && !c.Spend(len(text)) {
		return 0, false, false
	}
	if end := bytes.IndexByte(text, 0); end >= 0 {
		text = text[:end]
	}
	if len(text) == 0 {
		return 0, false, true
	}
	if text[0] <= ' ' {
		text = bytes.TrimLeft(text, " \t\n\v\f\r")
	}
	return paidDouble(c, text)
}
