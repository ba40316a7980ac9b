package str

import (
	"diskv/internal/release"
	"diskv/kv/internal/bitmap"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// bitOperator is an operator of BITOP.
type bitOperator struct {
	name  string
	level release.Level
	// fold combines each source with the result.
	fold func(dst, src []byte)
	// last, if set, combines the first source with the folded other ones.
	last func(dst, src []byte)
	// bounded makes the result zero beyond the shortest source, or with last beyond the first one.
	bounded bool
	unary   bool
	lonely  bool // only bits remain that exactly one source has
}

var bitOperators = []bitOperator{
	{name: "AND", fold: bitmap.And, bounded: true},
	{name: "OR", fold: bitmap.Or},
	{name: "XOR", fold: bitmap.Xor},
	{name: "NOT", fold: bitmap.Not, unary: true},
	{name: "DIFF", level: release.SetOperatorsOnBits, fold: bitmap.Or, last: bitmap.NotAnd, bounded: true},
	{name: "DIFF1", level: release.SetOperatorsOnBits, fold: bitmap.Or, last: bitmap.AndNot},
	{name: "ANDOR", level: release.SetOperatorsOnBits, fold: bitmap.Or, last: bitmap.And, bounded: true},
	{name: "ONE", level: release.SetOperatorsOnBits, fold: bitmap.Or, lonely: true},
}

// parseBitOperator returns the operator of BITOP, or fails the call and returns nil.
func parseBitOperator(c *command.Call) *bitOperator {
	for i := range bitOperators {
		switch op := &bitOperators[i]; {
		case !command.Is(c.Args[1], op.name) || !c.Uses(op.level):
		case op.unary && len(c.Args) > 4:
			c.Fail("ERR BITOP NOT must be called with a single source key.")
			return nil
		case op.last != nil && len(c.Args) < 5:
			c.Fail("ERR BITOP " + op.name + " must be called with at least two source keys.")
			return nil
		default:
			return op
		}
	}
	c.Fail(command.ErrSyntax)
	return nil
}

// bitOp implements BITOP operator destination key ... Zeros follow shorter strings.
func bitOp(c *command.Call) {
	op := parseBitOperator(c)
	if op == nil || c.Checking() {
		return
	}
	sources, shortest, longest := make([]keyspace.Item, len(c.Args)-3), command.HardMaxValue, 0
	for i, key := range c.Args[3:] {
		sources[i], _ = c.GetString(key)
		n := sources[i].ValueLen()
		shortest, longest = min(shortest, n), max(longest, n)
	}
	if !c.Spend(c.Prices().Bytes(longest)) || !c.Budget.Hold(longest) {
		return
	}
	result := c.Budget.Grow(nil, longest)
	switch first := sources[0]; {
	case op.lonely:
		result = lonelyBits(c, padded(c, result, longest), sources)
	case op.last != nil:
		result = foldBits(c, padded(c, result, longest), sources[1:], op.fold)
		result = foldBits(c, result, sources[:1], op.last)
		if op.bounded {
			result = padded(c, result[:first.ValueLen()], longest)
		}
	case op.bounded:
		result = foldBits(c, padded(c, c.AppendRange(result, first, 0, shortest), longest), sources[1:], op.fold)
	default:
		result = foldBits(c, padded(c, result, longest), sources, op.fold)
	}
	if longest == 0 {
		c.Del(c.Args[2])
	} else {
		c.Assign(c.Args[2], result, 0)
	}
	c.Number(longest)
}

// padded appends zeros up to a length that is paid.
func padded(c *command.Call, b []byte, length int) []byte {
	for len(b) < length {
		step := min(length-len(b), work.StepBytes)
		b = append(b, make([]byte, step)...)
		c.Budget.Pass(step)
	}
	return b
}

// foldBits combines each source with the start of result.
func foldBits(c *command.Call, result []byte, sources []keyspace.Item, fold func(dst, src []byte)) []byte {
	for _, it := range sources {
		scanBits(c, it, 0, 8*int64(it.ValueLen()), func(first int64, part []byte) bool {
			fold(result[first/8:], part)
			return true
		})
	}
	return result
}

// lonelyBits sets the bits of an empty result that exactly one source has.
func lonelyBits(c *command.Call, result []byte, sources []keyspace.Item) []byte {
	if !c.Spend(len(result)) || !c.Budget.Hold(len(result)) {
		return result
	}
	seen := padded(c, c.Budget.Grow(nil, len(result)), len(result))
	for _, it := range sources {
		scanBits(c, it, 0, 8*int64(it.ValueLen()), func(first int64, part []byte) bool {
			bitmap.One(result[first/8:], seen[first/8:], part)
			return c.Spend(len(part))
		})
	}
	return result
}
