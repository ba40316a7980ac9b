package family

import (
	"diskv/internal/bitmap"
	"diskv/internal/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

var bitmapCommands = []*command.Spec{
	command.New("bitcount", -2, ReadOnly, 1, 1, 1, "RO access", short, "bitmap", "2.6.0", "O(N)", "Count the ones in a range of a string", nil, bitCount),
	command.New("bitfield", -2, Write|DenyOOM|fieldOperations, 1, 1, 1, "RW access update variable_flags", short, "bitmap", "3.2.0", "O(log(N)) for each operation.", "Read and change integers within a string", nil, bitField, asGiven),
	command.New("bitfield_ro", -2, ReadOnly|Fast, 1, 1, 1, "RO access", short, "bitmap", "6.0.0", "O(log(N)) for each operation.", "Read integers within a string", nil, bitField),
	command.New("bitop", -4, Write|DenyOOM, 2, -1, 1, "OW update, RO access", short, "bitmap", "2.6.0", "O(N)", "Combine strings bit by bit, and store the result", nil, bitOp),
	command.New("bitpos", -3, ReadOnly, 1, 1, 1, "RO access", short, "bitmap", "2.8.7", "O(N)", "Return the position of the first one or zero", nil, bitPos),
	command.New("getbit", 3, ReadOnly|Fast, 1, 1, 1, "RO access", short, "bitmap", "2.2.0", "O(log(N))", "Return one bit of a string", nil, getBit),
	command.New("setbit", 4, Write|DenyOOM, 1, 1, 1, "RW access update", short, "bitmap", "2.2.0", "O(log(N))", "Change one bit of a string, and return the old bit", nil, setBit, asGiven),
}

// scannedPerWork is the number of bytes that a command counts, searches or combines for one
// unit of work.
const scannedPerWork = 3

// bitOffset parses a position in units of some bits, and returns it in bits.
func bitOffset(c *command.Call, arg []byte, unit int64) (int64, bool) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < 0 || n > (8*int64(c.MaxValue)-1)/unit {
		c.Fail("ERR bit offset is not an integer or out of range")
		return 0, false
	}
	return n * unit, true
}

// getBit implements GETBIT key offset.
func getBit(c *command.Call) {
	if at, ok := bitOffset(c, c.Args[2], 1); ok && !c.Checking() {
		it, _ := c.GetString(c.Args[1])
		runFields(c, it, []fieldOp{{at: at, kind: bitmap.Integer{Bits: 1}}})
	}
}

// setBit implements SETBIT key offset bit.
func setBit(c *command.Call) {
	at, ok := bitOffset(c, c.Args[2], 1)
	if !ok {
		return
	}
	bit, ok := resp.ParseInt(c.Args[3])
	if !ok || bit&^1 != 0 {
		c.Fail("ERR bit is not an integer or out of range")
		return
	}
	op := fieldOp{at: at, kind: bitmap.Integer{Bits: 1}, verb: fieldSet, operand: bit}
	if !c.Checking() {
		it, _ := c.GetString(c.Args[1])
		runFields(c, it, []fieldOp{op})
	}
}

// bitUnit parses the optional argument i, BIT or BYTE, and returns its number of bits.
func bitUnit(c *command.Call, i int) (int64, bool) {
	switch {
	case i >= len(c.Args) || command.Is(c.Args[i], "BYTE"):
		return 8, true
	case command.Is(c.Args[i], "BIT"):
		return 1, true
	}
	c.Fail(command.ErrSyntax)
	return 0, false
}

// integerOr is [command.Call.Integer] for an optional argument.
func integerOr(c *command.Call, i int, absent int64) (int64, bool) {
	if i >= len(c.Args) {
		return absent, true
	}
	return c.Integer(i)
}

// bitRange converts an inclusive range of a command to a range of bits.
func bitRange(it keyspace.Item, start, end, unit int64) (from, to int64) {
	from, to = stringRange(start, end, 8*int64(it.ValueLen())/unit)
	return from * unit, to * unit
}

// scanBits visits the parts of a string that cover a range of bits, until visit returns
// false. first is the position of a part's first bit.
func scanBits(c *command.Call, it keyspace.Item, from, to int64, visit func(first int64, part []byte) bool) {
	for offset, part := range it.Parts(int(from/8), int((to+7)/8)) {
		if !c.Spend(len(part)/scannedPerWork) || !visit(8*int64(offset), part) {
			return
		}
	}
}

// bitCount implements BITCOUNT key [start end [BYTE | BIT]]. As in Redis, a wrong range is an
// error only if the key exists.
func bitCount(c *command.Call) {
	if c.Checking() {
		return
	}
	it, found := c.GetString(c.Args[1])
	if !found {
		c.Number(0)
		return
	}
	if len(c.Args) == 3 || len(c.Args) > 5 {
		c.Fail(command.ErrSyntax)
		return
	}
	start, ok := integerOr(c, 2, 0)
	if !ok {
		return
	}
	end, ok := integerOr(c, 3, -1)
	if !ok {
		return
	}
	if start < 0 && start > end {
		c.Number(0)
		return
	}
	unit, ok := bitUnit(c, 4)
	if !ok {
		return
	}
	n := int64(0)
	from, to := bitRange(it, start, end, unit)
	scanBits(c, it, from, to, func(first int64, part []byte) bool {
		n += bitmap.Count(part, from-first, to-first)
		return true
	})
	c.Out = resp.AppendInt(c.Out, n)
}

// bitPos implements BITPOS key bit [start [end [BYTE | BIT]]]. Without an end, zeros follow
// the string.
func bitPos(c *command.Call) {
	bit, ok := c.Integer(2)
	if ok && bit&^1 != 0 {
		c.Fail("ERR The bit argument must be 1 or 0.")
		return
	}
	if !ok || c.Checking() {
		return
	}
	it, found := c.GetString(c.Args[1])
	if !found {
		c.Number(-int(bit))
		return
	}
	if len(c.Args) > 6 {
		c.Fail(command.ErrSyntax)
		return
	}
	start, ok := integerOr(c, 3, 0)
	if !ok {
		return
	}
	unit, ok := bitUnit(c, 5)
	if !ok {
		return
	}
	end, ok := integerOr(c, 4, -1)
	if !ok {
		return
	}
	position := int64(-1)
	from, to := bitRange(it, start, end, unit)
	if bit == 0 && len(c.Args) < 5 && from < to {
		position = to
	}
	scanBits(c, it, from, to, func(first int64, part []byte) bool {
		i := bitmap.Find(part, from-first, to-first, bit == 1)
		if i >= 0 {
			position = first + i
		}
		return i < 0
	})
	c.Out = resp.AppendInt(c.Out, position)
}

// bitOp implements BITOP AND | OR | XOR | NOT destination key ... Zeros follow shorter strings.
func bitOp(c *command.Call) {
	var combine func(dst, src []byte)
	and := command.Is(c.Args[1], "AND")
	switch {
	case and:
		combine = bitmap.And
	case command.Is(c.Args[1], "OR"):
		combine = bitmap.Or
	case command.Is(c.Args[1], "XOR"):
		combine = bitmap.Xor
	case !command.Is(c.Args[1], "NOT"):
		c.Fail(command.ErrSyntax)
	case len(c.Args) > 4:
		c.Fail("ERR BITOP NOT must be called with a single source key.")
	default:
		combine = bitmap.Not
	}
	if combine == nil || c.Checking() {
		return
	}
	sources, shortest, longest := make([]keyspace.Item, len(c.Args)-3), command.HardMaxValue, 0
	for i, key := range c.Args[3:] {
		sources[i], _ = c.GetString(key)
		n := sources[i].ValueLen()
		shortest, longest = min(shortest, n), max(longest, n)
	}
	if !c.Spend(longest) || !c.Budget.Hold(longest) {
		return
	}
	result := c.Budget.Grow(nil, longest)
	if and { // later bytes stay zero
		result = c.AppendRange(result, sources[0], 0, shortest)
		sources = sources[1:]
	}
	for len(result) < longest {
		step := min(longest-len(result), work.StepBytes)
		result = append(result, make([]byte, step)...)
		c.Budget.Pass(step)
	}
	for _, it := range sources {
		scanBits(c, it, 0, 8*int64(it.ValueLen()), func(first int64, part []byte) bool {
			combine(result[first/8:], part)
			return true
		})
	}
	if longest == 0 {
		c.Del(c.Args[2])
	} else {
		c.Assign(c.Args[2], result, 0)
	}
	c.Number(longest)
}
