package str

import (
	"encoding/binary"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// cellBytes is the size of a cell. The table is too small for two values of 65,536 bytes.
const cellBytes = 2

// lcs implements LCS key1 key2 [LEN] [IDX] [MINMATCHLEN n] [WITHMATCHLEN]. It
// finds the longest common subsequence of two values.
func lcs(c *command.Call) {
	o, ok := parseLCSOptions(c)
	if !ok || c.Checking() {
		return
	}
	first, _ := c.GetString(c.Args[1])
	second, _ := c.GetString(c.Args[2])
	if c.WrongType && c.Has(release.ValkeyErrors) {
		c.WrongType = false
		c.Fail("ERR The specified keys must contain string values")
		return
	}
	// Values have at most 512 MiB: the product does not overflow.
	cells := int64(first.ValueLen()+1) * int64(second.ValueLen()+1)
	maxTable := c.MaxValue
	if !c.Has(release.LargeLCS) {
		maxTable = min(maxTable, firstMaxTable)
	}
	if cells > int64(maxTable)/4 {
		c.Fail(command.ErrLCSMemory)
		return
	}
	if !c.Spend(int(cells)*work.Cell) || !c.Budget.Hold(int(cells)*cellBytes+first.ValueLen()+second.ValueLen()) {
		return
	}
	t := lcsTable{
		a: c.AppendRange(nil, first, 0, first.ValueLen()), b: c.AppendRange(nil, second, 0, second.ValueLen()), budget: c.Budget,
	}
	t.fill()
	switch {
	case o.ranges:
		lcsRanges(c, &t, o)
	case o.length:
		c.Out = resp.AppendInt(c.Out, int64(t.length()))
	default:
		c.Out = resp.AppendBulk(c.Out, t.common())
	}
}

type lcsOptions struct {
	ranges, length, withLength bool
	shortest                   int64 // smallest length of a range in the reply
}

// parseLCSOptions parses the options of LCS. If they are wrong, it fails the call
// and returns false.
func parseLCSOptions(c *command.Call) (o lcsOptions, ok bool) {
	p := value.OptionsFrom(c, 3)
	for p.More() {
		switch {
		case p.Flag("IDX"):
			o.ranges = true
		case p.Flag("LEN"):
			o.length = true
		case p.Flag("WITHMATCHLEN"):
			o.withLength = true
		case p.Takes("MINMATCHLEN", 1):
			o.shortest = p.Integer()
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	p.Require(!o.ranges || !o.length, command.ErrLCSOptions)
	return o, p.OK()
}

// lcsTable holds the length of the longest common subsequence of every prefix
// of a with every prefix of b.
type lcsTable struct {
	a, b   []byte
	cells  []byte // row by row, without those of the empty prefixes
	budget *work.Budget
}

func (t *lcsTable) at(i, j int) uint16 {
	if i == 0 || j == 0 {
		return 0
	}
	return binary.LittleEndian.Uint16(t.cells[cellBytes*((i-1)*len(t.b)+j-1):])
}

func (t *lcsTable) length() uint16 { return t.at(len(t.a), len(t.b)) }

func (t *lcsTable) fill() {
	const step = 1 << 10 // cells between two chances to pause
	t.cells = t.budget.Grow(nil, cellBytes*len(t.a)*len(t.b))
	for i, x := range t.a {
		var left, diagonal uint16
		for j, y := range t.b {
			above := t.at(i, j+1)
			if x == y {
				left = diagonal + 1
			} else {
				left = max(above, left)
			}
			diagonal = above
			t.cells = binary.LittleEndian.AppendUint16(t.cells, left)
			if len(t.cells)%(cellBytes*step) == 0 {
				t.budget.Pass(step * work.Cell)
			}
		}
	}
}

// walk calls visit with the positions in a and in b of each common byte, last
// byte first. If there are several longest subsequences, it takes the same one
// as Redis.
func (t *lcsTable) walk(visit func(i, j int)) {
	i, j := len(t.a), len(t.b)
	for i > 0 && j > 0 {
		t.budget.Pass(2 * work.Cell)
		switch {
		case t.a[i-1] == t.b[j-1]:
			i--
			j--
			visit(i, j)
		case t.at(i-1, j) > t.at(i, j-1):
			i--
		default:
			j--
		}
	}
}

// common returns the longest common subsequence of a and b.
func (t *lcsTable) common() []byte {
	out := make([]byte, t.length())
	n := len(out)
	t.walk(func(i, _ int) {
		n--
		out[n] = t.a[i]
	})
	return out
}

// lcsRange is a common piece of both values: n bytes at the positions a and b.
type lcsRange struct{ a, b, n int }

// lcsRanges replies with the positions of the common pieces in the two values,
// last piece first.
func lcsRanges(c *command.Call, t *lcsTable, o lcsOptions) {
	var all []lcsRange
	t.walk(func(i, j int) {
		if n := len(all); n > 0 && all[n-1].a == i+1 && all[n-1].b == j+1 {
			all[n-1] = lcsRange{i, j, all[n-1].n + 1}
			return
		}
		all = append(all, lcsRange{i, j, 1})
	})
	all = slices.DeleteFunc(all, func(r lcsRange) bool { return int64(r.n) < o.shortest })
	c.Out = resp.AppendMap(c.Out, 2)
	c.Out = resp.AppendBulkString(c.Out, "matches")
	c.Array(len(all))
	for _, r := range all {
		if o.withLength {
			c.Array(3)
		} else {
			c.Array(2)
		}
		for _, from := range []int{r.a, r.b} {
			c.Array(2)
			c.Out = resp.AppendInt(c.Out, int64(from))
			c.Out = resp.AppendInt(c.Out, int64(from+r.n-1))
		}
		if o.withLength {
			c.Out = resp.AppendInt(c.Out, int64(r.n))
		}
	}
	c.Out = resp.AppendBulkString(c.Out, "len")
	c.Out = resp.AppendInt(c.Out, int64(t.length()))
}
