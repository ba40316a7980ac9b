package str

import (
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/bitmap"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

var bitmapCommands = command.Group("bitmap", []command.Entry{
	{Name: "bitcount", Arity: -2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: bitCount,
		Syntax: "@key [#start [#end [BYTE|BIT]]]", Since: "2.6.0", Complexity: "O(N)", Summary: "Count the ones in a range of a string"},
	{Name: "bitfield", Arity: -2, Flags: command.Write | command.DenyOOM | command.FieldOperations, Keys: command.OneKey("RW access update variable_flags"),
		Run: bitField, Echo: command.AsGiven,
		Syntax: "@key [(GET:(encoding #offset)|([OVERFLOW:(WRAP|SAT|FAIL)] (SET:(encoding #offset #value)|INCRBY:(encoding #offset #increment))))...]",
		Since:  "3.2.0", Complexity: "O(log(N)) for each operation.", Summary: "Read and change integers within a string"},
	{Name: "bitfield_ro", Arity: -2, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"), Run: bitField,
		Syntax: "@key [GET:(encoding #offset)+]", Since: "6.0.0", Complexity: "O(log(N)) for each operation.", Summary: "Read integers within a string"},
	{Name: "bitop", Arity: -4, Flags: command.Write | command.DenyOOM, Keys: command.Keys{First: 2, Last: -1, Step: 1, Use: "OW update, RO access"},
		Run:    bitOp,
		Syntax: "(AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE) @destkey @key...",
		Since:  "2.6.0", Complexity: "O(N)", Summary: "Combine strings bit by bit, and store the result"},
	{Name: "bitpos", Arity: -3, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: bitPos,
		Syntax: "@key #bit [#start [#end [BYTE|BIT]]]", Since: "2.8.7", Complexity: "O(N)", Summary: "Return the position of the first one or zero"},
	{Name: "getbit", Arity: 3, Flags: command.ReadOnly | command.Fast, Keys: command.OneKey("RO access"), Run: getBit,
		Syntax: "@key #offset", Since: "2.2.0", Complexity: "O(log(N))", Summary: "Return one bit of a string"},
	{Name: "setbit", Arity: 4, Flags: command.Write | command.DenyOOM, Keys: command.OneKey("RW access update"), Run: setBit, Echo: command.AsGiven, Idle: setsBitToOne,
		Syntax: "@key #offset #value", Since: "2.2.0", Complexity: "O(log(N))", Summary: "Change one bit of a string, and return the old bit"},
})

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
func bitRange(it keyspace.Item, s bitSpan) (from, to int64) {
	from, to = stringRange(s.start, s.end, 8*int64(it.ValueLen())/s.unit)
	return from * s.unit, to * s.unit
}

// scanBits visits the parts of a string that cover a range of bits, until visit returns
// false. first is the position of a part's first bit.
func scanBits(c *command.Call, it keyspace.Item, from, to int64, visit func(first int64, part []byte) bool) {
	perWork := scannedPerWork(c, it)
	for offset, part := range it.Parts(int(from/8), int((to+7)/8)) {
		if !c.Spend(len(part)/perWork) || !visit(8*int64(offset), part) {
			return
		}
	}
}

// scannedPerWork returns the bytes of a string that one unit of work scans.
func scannedPerWork(c *command.Call, it keyspace.Item) int {
	if it.Paged() && it.ValueLen() >= work.ColdBytes/4 {
		return min(c.Prices().Scanned, 4)
	}
	return c.Prices().Scanned
}

// bitSpan is the range of BITCOUNT or BITPOS: [start [end [BYTE | BIT]]].
type bitSpan struct{ start, end, unit int64 }

// parseBitSpan parses the last arguments from i on.
func parseBitSpan(c *command.Call, i int) (s bitSpan, ok bool) {
	if len(c.Args) > i+3 {
		c.Fail(command.ErrSyntax)
		return s, false
	}
	s.start, ok = integerOr(c, i, 0)
	if ok {
		s.unit, ok = bitUnit(c, i+2)
	}
	if ok {
		s.end, ok = integerOr(c, i+1, -1)
	}
	return s, ok
}

func (s bitSpan) reversed() bool { return s.start < 0 && s.start > s.end }

// openBits returns the string and the range of a command. If it returns false, the command has
// replied: with an error, or with ifAbsent.
func openBits(c *command.Call, ifAbsent int, parse func() (bitSpan, bool)) (it keyspace.Item, s bitSpan, ok bool) {
	if !c.Has(release.OpenBitRanges) {
		return openBitsAtFirst(c, ifAbsent, parse)
	}
	s, ok = parse()
	if !ok {
		return it, s, false
	}
	it, ok = c.GetString(c.Args[1])
	if !ok {
		c.Number(ifAbsent)
	}
	return it, s, ok
}

// bitCount implements BITCOUNT key [start [end [BYTE | BIT]]].
func bitCount(c *command.Call) {
	it, s, ok := openBits(c, 0, func() (bitSpan, bool) {
		if c.Has(release.OpenBitRanges) {
			return parseBitSpan(c, 2)
		}
		return parseFirstCountSpan(c)
	})
	if !ok {
		return
	}
	if s.reversed() {
		c.Number(0)
		return
	}
	n := int64(0)
	from, to := bitRange(it, s)
	if !c.Logged {
		c.Budget.Expect(int((to-from)/8) / scannedPerWork(c, it))
	}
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
	it, s, ok := openBits(c, -int(bit), func() (bitSpan, bool) { return parseBitSpan(c, 3) })
	if !ok {
		return
	}
	position := int64(-1)
	from, to := bitRange(it, s)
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

// setsBitToOne reports whether a SETBIT sets its bit.
func setsBitToOne(args [][]byte) bool { return len(args) == 4 && string(args[3]) == "1" }
