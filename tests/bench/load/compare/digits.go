package main

import (
	"math"
	"strconv"
)

// Rounds on one machine differ by a tenth and more, so a third digit would be noise that
// readers compare. The page rounds its figures, and performance.json keeps them whole.

// rounded formats a measured number with two significant digits.
func rounded(x float64) string {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'e', 1, 64), 64) // it reads what it has written
	if x >= 10 || x <= 0 {
		return count(x)
	}
	return strconv.FormatFloat(x, 'f', 1-int(math.Floor(math.Log10(x)+1e-9)), 64)
}

// count formats a number with commas and without a fraction.
func count(x float64) string {
	digits := strconv.FormatFloat(x, 'f', 0, 64)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

func mib(bytes int64) string { return rounded(float64(bytes) / (1 << 20)) }

// narrow is the widest range of the rounds that supports the second decimal of a ratio.
const narrow = 0.05

// decimal formats a ratio of this spread. A single round has no range, and so supports one
// decimal only. A ratio below a tenth gets two, because one would leave nothing of it.
func (s spread) decimal(x float64) string {
	decimals := 1
	if width := s.High - s.Low; width > 0 && width <= narrow || x < 0.1 {
		decimals = 2
	}
	return strconv.FormatFloat(x, 'f', decimals, 64)
}

// times formats the median of some ratios.
func (s spread) times() string { return s.decimal(s.Median) + "×" }

// timesWithRange adds the lowest and the highest ratio, if they differ on the page.
func (s spread) timesWithRange() string {
	low, high := s.decimal(s.Low), s.decimal(s.High)
	if low == high {
		return s.times()
	}
	return s.times() + " (" + low + "–" + high + ")"
}
