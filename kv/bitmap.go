package kv

import (
	"diskv/internal/bitmap"
	"diskv/internal/resp"
)

var bitmapCommands = []*Spec{
	{"bitcount", -2, ReadOnly, 1, 1, 1, "RO access", short, "bitmap", "2.6.0", "O(N)", "Count the ones in a range of a string", nil, bitCount},
	{"bitfield", -2, Write | DenyOOM, 1, 1, 1, "RW access update variable_flags", short, "bitmap", "3.2.0", "O(log(N)) for each operation.", "Read and change integers within a string", nil, bitField},
	{"bitfield_ro", -2, ReadOnly | Fast, 1, 1, 1, "RO access", short, "bitmap", "6.0.0", "O(log(N)) for each operation.", "Read integers within a string", nil, bitField},
	{"bitop", -4, Write | DenyOOM, 2, -1, 1, "OW update, RO access", short, "bitmap", "2.6.0", "O(N)", "Combine strings bit by bit, and store the result", nil, bitOp},
	{"bitpos", -3, ReadOnly, 1, 1, 1, "RO access", short, "bitmap", "2.8.7", "O(N)", "Return the position of the first one or zero", nil, bitPos},
	{"getbit", 3, ReadOnly | Fast, 1, 1, 1, "RO access", short, "bitmap", "2.2.0", "O(log(N))", "Return one bit of a string", nil, getBit},
	{"setbit", 4, Write | DenyOOM, 1, 1, 1, "RW access update", short, "bitmap", "2.2.0", "O(log(N))", "Change one bit of a string, and return the old bit", nil, setBit},
}

// scannedPerWork is the number of bytes that one unit of work counts, searches or combines.
const scannedPerWork = 3

// bitOffset parses a position in units of some bits, and returns it in bits.
func (c *call) bitOffset(arg []byte, unit int64) (int64, bool) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < 0 || n > (8*int64(c.maxValue)-1)/unit {
		c.fail("ERR bit offset is not an integer or out of range")
		return 0, false
	}
	return n * unit, true
}

// getBit implements GETBIT key offset.
func getBit(c *call) {
	if at, ok := c.bitOffset(c.args[2], 1); ok && !c.checking() {
		it, _ := c.getString(c.args[1])
		c.runFields(it, []fieldOp{{at: at, kind: bitmap.Integer{Bits: 1}}})
	}
}

// setBit implements SETBIT key offset bit.
func setBit(c *call) {
	at, ok := c.bitOffset(c.args[2], 1)
	if !ok {
		return
	}
	bit, ok := resp.ParseInt(c.args[3])
	if !ok || bit&^1 != 0 {
		c.fail("ERR bit is not an integer or out of range")
		return
	}
	op := fieldOp{at: at, kind: bitmap.Integer{Bits: 1}, verb: fieldSet, operand: bit}
	if !c.checking() {
		it, _ := c.getString(c.args[1])
		c.runFields(it, []fieldOp{op})
	}
}

// bitUnit parses the optional argument i, BIT or BYTE, and returns its number of bits.
func (c *call) bitUnit(i int) (int64, bool) {
	switch {
	case i >= len(c.args) || is(c.args[i], "BYTE"):
		return 8, true
	case is(c.args[i], "BIT"):
		return 1, true
	}
	c.fail(errSyntax)
	return 0, false
}

// integerOr is [call.integer] for an optional argument.
func (c *call) integerOr(i int, absent int64) (int64, bool) {
	if i >= len(c.args) {
		return absent, true
	}
	return c.integer(i)
}

// bitRange converts an inclusive range of a command to a range of bits.
func bitRange(it item, start, end, unit int64) (from, to int64) {
	from, to = stringRange(start, end, 8*int64(it.valueLen())/unit)
	return from * unit, to * unit
}

// scanBits visits the parts of a string that cover a range of bits, until visit returns
// false. first is the position of a part's first bit.
func (c *call) scanBits(it item, from, to int64, visit func(first int64, part []byte) bool) {
	for offset, part := range it.parts(int(from/8), int((to+7)/8)) {
		if !c.spend(len(part)/scannedPerWork) || !visit(8*int64(offset), part) {
			return
		}
	}
}

// bitCount implements BITCOUNT key [start end [BYTE | BIT]]. As in Redis, a wrong range is an
// error only if the key exists.
func bitCount(c *call) {
	if c.checking() {
		return
	}
	it, found := c.getString(c.args[1])
	if !found {
		c.number(0)
		return
	}
	if len(c.args) == 3 || len(c.args) > 5 {
		c.fail(errSyntax)
		return
	}
	start, ok := c.integerOr(2, 0)
	if !ok {
		return
	}
	end, ok := c.integerOr(3, -1)
	if !ok {
		return
	}
	if start < 0 && start > end {
		c.number(0)
		return
	}
	unit, ok := c.bitUnit(4)
	if !ok {
		return
	}
	n := int64(0)
	from, to := bitRange(it, start, end, unit)
	c.scanBits(it, from, to, func(first int64, part []byte) bool {
		n += bitmap.Count(part, from-first, to-first)
		return true
	})
	c.out = resp.AppendInt(c.out, n)
}

// bitPos implements BITPOS key bit [start [end [BYTE | BIT]]]. Without an end, zeros follow
// the string.
func bitPos(c *call) {
	bit, ok := c.integer(2)
	if ok && bit&^1 != 0 {
		c.fail("ERR The bit argument must be 1 or 0.")
		return
	}
	if !ok || c.checking() {
		return
	}
	it, found := c.getString(c.args[1])
	if !found {
		c.number(-int(bit))
		return
	}
	if len(c.args) > 6 {
		c.fail(errSyntax)
		return
	}
	start, ok := c.integerOr(3, 0)
	if !ok {
		return
	}
	unit, ok := c.bitUnit(5)
	if !ok {
		return
	}
	end, ok := c.integerOr(4, -1)
	if !ok {
		return
	}
	position := int64(-1)
	from, to := bitRange(it, start, end, unit)
	if bit == 0 && len(c.args) < 5 && from < to {
		position = to
	}
	c.scanBits(it, from, to, func(first int64, part []byte) bool {
		i := bitmap.Find(part, from-first, to-first, bit == 1)
		if i >= 0 {
			position = first + i
		}
		return i < 0
	})
	c.out = resp.AppendInt(c.out, position)
}

// bitOp implements BITOP AND | OR | XOR | NOT destination key ... Zeros follow shorter strings.
func bitOp(c *call) {
	var combine func(dst, src []byte)
	and := is(c.args[1], "AND")
	switch {
	case and:
		combine = bitmap.And
	case is(c.args[1], "OR"):
		combine = bitmap.Or
	case is(c.args[1], "XOR"):
		combine = bitmap.Xor
	case !is(c.args[1], "NOT"):
		c.fail(errSyntax)
	case len(c.args) > 4:
		c.fail("ERR BITOP NOT must be called with a single source key.")
	default:
		combine = bitmap.Not
	}
	if combine == nil || c.checking() {
		return
	}
	sources, shortest, longest := make([]item, len(c.args)-3), hardMaxValue, 0
	for i, key := range c.args[3:] {
		sources[i], _ = c.getString(key)
		n := sources[i].valueLen()
		shortest, longest = min(shortest, n), max(longest, n)
	}
	if !c.spend(longest) {
		return
	}
	result := make([]byte, longest)
	if and { // later bytes stay zero
		sources[0].appendRange(result[:0], 0, shortest)
		sources = sources[1:]
	}
	for _, it := range sources {
		c.scanBits(it, 0, 8*int64(it.valueLen()), func(first int64, part []byte) bool {
			combine(result[first/8:], part)
			return true
		})
	}
	if longest == 0 {
		c.del(c.args[2])
	} else {
		c.assign(c.args[2], result, 0)
	}
	c.number(longest)
}
