package legacy

import (
	"slices"

	"diskv/internal/redis/resp"
)

const (
	maxLCSTable  = 64 << 20 // bytes
	errLCSMemory = "ERR Insufficient memory, transient memory for LCS exceeds max-value-bytes"
)

// match is a run of n bytes that two values have in common, at a and at b.
type match struct{ a, b, n int }

// lcs is LCS key1 key2 [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN].
func lcs(c *call) {
	a, b := c.bytes(1), c.bytes(2)
	if int64(len(a)+1)*int64(len(b)+1) > int64(min(c.limit, maxLCSTable))/4 {
		c.fail(errLCSMemory)
		return
	}
	matches := commonRuns(a, b)
	var common []byte
	for _, m := range slices.Backward(matches) {
		common = append(common, a[m.a:m.a+m.n]...)
	}
	switch {
	case c.has("IDX"):
		c.out = resp.AppendMap(c.out, 2)
		c.text("matches")
		c.matches(matches)
		c.text("len")
		c.int(int64(len(common)))
	case c.has("LEN"):
		c.int(int64(len(common)))
	default:
		c.bulk(common)
	}
}

// commonRuns returns the runs of the longest common subsequence that Redis chooses, the last
// one first.
func commonRuns(a, b []byte) (runs []match) {
	width := len(b) + 1
	table := make([]uint32, (len(a)+1)*width)
	for i := 1; i <= len(a); i++ {
		for j, at := 1, i*width+1; j < width; j, at = j+1, at+1 {
			if a[i-1] == b[j-1] {
				table[at] = table[at-width-1] + 1
			} else {
				table[at] = max(table[at-width], table[at-1])
			}
		}
	}
	for i, j := len(a), len(b); i > 0 && j > 0; {
		switch last := len(runs) - 1; {
		case a[i-1] != b[j-1] && table[(i-1)*width+j] > table[i*width+j-1]:
			i--
		case a[i-1] != b[j-1]:
			j--
		case last >= 0 && runs[last].a == i && runs[last].b == j:
			i, j = i-1, j-1
			runs[last] = match{i, j, runs[last].n + 1}
		default:
			i, j = i-1, j-1
			runs = append(runs, match{i, j, 1})
		}
	}
	return runs
}

// matches answers the positions of the runs that MINMATCHLEN allows.
func (c *call) matches(runs []match) {
	shortest := int64(0)
	for i := 3; i < len(c.args); i++ {
		if word(c.args[i]) == "MINMATCHLEN" {
			shortest = c.integer(i + 1)
		}
	}
	runs = slices.DeleteFunc(runs, func(m match) bool { return int64(m.n) < shortest })
	withLength := c.has("WITHMATCHLEN")
	c.array(len(runs))
	for _, m := range runs {
		if withLength {
			c.array(3)
		} else {
			c.array(2)
		}
		for _, from := range []int{m.a, m.b} {
			c.array(2)
			c.int(int64(from))
			c.int(int64(from + m.n - 1))
		}
		if withLength {
			c.int(int64(m.n))
		}
	}
}
