package kv

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"strconv"

	"diskv/internal/resp"
)

const (
	scoreBytes = 8
	workScore  = 96 // to parse or format a usual score
)

// scoreOrder maps scores to integers of the same order. Both zeros become one.
func scoreOrder(score float64) uint64 {
	if score < 0 {
		return ^math.Float64bits(score)
	}
	return math.Float64bits(score) | 1<<63
}

// readScore returns the score whose big-endian scoreOrder begins b.
func readScore(b []byte) float64 {
	order := binary.BigEndian.Uint64(b)
	if order>>63 == 0 {
		return math.Float64frombits(^order)
	}
	return math.Float64frombits(order &^ (1 << 63))
}

// score appends a score to the reply.
func (c *call) score(score float64) {
	const longest = 32
	if c.spend(workScore) && c.room(longest) {
		c.out = resp.AppendDouble(c.out, score)
	}
}

// parseDouble accepts the numbers of C's strtod, except NaN. A number out of range becomes
// zero or an infinity, and is clipped.
func parseDouble(text []byte) (f float64, clipped, ok bool) {
	if len(text) > maxFloatText || bytes.IndexByte(text, '_') >= 0 {
		return 0, false, false
	}
	marks, suffix := "eE", ""
	if bytes.IndexByte(text, 'x') >= 0 || bytes.IndexByte(text, 'X') >= 0 {
		if marks = "pP"; !bytes.ContainsAny(text, marks) {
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

// parseDouble also spends the work. Exact rounding can take the square of the exponent.
func (c *call) parseDouble(text []byte) (f float64, clipped, ok bool) {
	f, clipped, ok = parseDouble(text)
	digits := min(len(text), maxFloatText)
	work := workScore + 4*digits
	if _, exponent := math.Frexp(f); ok && (clipped || digits > 15 || max(exponent, -exponent) > 52) {
		if exponent = max(exponent, -exponent) + 64; clipped {
			exponent += 1024
		}
		work += exponent * (exponent + 4*min(digits, 800)) / 32
	}
	return f, clipped, (c.checking() || c.spend(work)) && ok
}

// double parses argument i as a score. It returns false if the call has failed.
func (c *call) double(i int, refusal string) (float64, bool) {
	f, clipped, ok := c.parseDouble(c.args[i])
	if !ok || clipped {
		c.fail(refusal)
		return 0, false
	}
	return f, true
}

// lenientDouble is parseDouble for bounds of ranges and for SORT. There Redis accepts
// leading spaces, stops at a zero byte, and takes an empty text for 0.
func (c *call) lenientDouble(text []byte) (f float64, clipped, ok bool) {
	if len(text) > maxFloatText || !c.checking() && !c.spend(len(text)) {
		return 0, false, false
	}
	if text, _, _ = bytes.Cut(text, []byte{0}); len(text) == 0 {
		return 0, false, true
	}
	return c.parseDouble(bytes.TrimLeft(text, " \t\n\v\f\r"))
}
