package str

import (
	"bytes"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/bitmap"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

type fieldVerb uint8

const (
	fieldGet fieldVerb = iota
	fieldSet
	fieldAdd
)

type overflowRule uint8

const (
	overflowWrap overflowRule = iota
	overflowSaturate
	overflowFail
)

// fieldOp is an operation on an integer within a string.
type fieldOp struct {
	at       int64 // in bits
	operand  int64
	kind     bitmap.Integer
	verb     fieldVerb
	overflow overflowRule
}

// start and end bound the bytes of the integer.
func (op fieldOp) start() int { return int(op.at / 8) }
func (op fieldOp) end() int   { return int((op.at + int64(op.kind.Bits) + 7) / 8) }

// result returns the integer after the operation, and false after a forbidden overflow.
func (op fieldOp) result(old int64) (int64, bool) {
	base := old
	if op.verb == fieldSet {
		base = 0
	}
	sum, exact := op.kind.Add(base, op.operand)
	switch {
	case exact:
	case op.overflow == overflowFail:
		return old, false
	case op.overflow == overflowWrap:
		sum = op.kind.Wrap(base + op.operand)
	case op.verb == fieldSet && !op.kind.Signed:
		sum = op.kind.Max() // Redis reads a negative operand as a large one
	}
	return sum, true
}

// writtenEnd returns the length that a string needs for the writes among ops.
func writtenEnd(ops []fieldOp) (n int) {
	for _, op := range ops {
		if op.verb != fieldGet {
			n = max(n, op.end())
		}
	}
	return n
}

// bitField implements BITFIELD and BITFIELD_RO key [GET type offset | SET type offset value |
// INCRBY type offset n | OVERFLOW rule] ...
func bitField(c *command.Call) {
	ops, ok := fieldOps(c)
	switch n := writtenEnd(ops); {
	case !ok:
	case n > 0 && c.Spec.Flags&command.ReadOnly != 0:
		c.Fail("ERR BITFIELD_RO only supports the GET subcommand")
	case c.Fits(n) && !c.Checking():
		it, _ := c.GetString(c.Args[1])
		c.Array(len(ops))
		runFields(c, it, ops)
	}
}

// fieldOps parses the arguments of BITFIELD.
func fieldOps(c *command.Call) (ops []fieldOp, ok bool) {
	ops = make([]fieldOp, 0, len(c.Args)/3)
	overflow := overflowWrap
	p := value.OptionsFrom(c, 2)
	for p.More() {
		op := fieldOp{overflow: overflow}
		switch {
		case p.Takes("GET", 2):
		case p.Takes("SET", 3):
			op.verb = fieldSet
		case p.Takes("INCRBY", 3):
			op.verb = fieldAdd
		case p.Takes("OVERFLOW", 1):
			overflow, ok = parseOverflowRule(c, p.Bytes())
			p.Check(ok)
			continue
		default:
			p.Fail(command.ErrSyntax)
			continue
		}
		op.kind, op.at, ok = fieldPlace(c, p.Bytes(), p.Bytes())
		p.Check(ok)
		if op.verb != fieldGet {
			op.operand = p.Integer()
		}
		ops = append(ops, op)
		if p.OK() && !c.Checking() {
			c.Budget.Pass(work.Field)
		}
	}
	return ops, p.OK()
}

func parseOverflowRule(c *command.Call, name []byte) (overflowRule, bool) {
	for rule, word := range [...]string{overflowWrap: "WRAP", overflowSaturate: "SAT", overflowFail: "FAIL"} {
		if command.Is(name, word) {
			return overflowRule(rule), true
		}
	}
	c.Fail("ERR Invalid OVERFLOW type specified")
	return 0, false
}

// fieldPlace parses a type and an offset. After #, the offset counts integers of that type.
func fieldPlace(c *command.Call, name, offset []byte) (kind bitmap.Integer, at int64, ok bool) {
	bits, ok := resp.ParseInt(name[min(1, len(name)):])
	ok = ok && bits > 0 && (name[0] == 'i' && bits <= 64 || name[0] == 'u' && bits < 64)
	if !ok {
		c.Fail("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
		return kind, 0, false
	}
	unit := int64(1)
	if index, scaled := bytes.CutPrefix(offset, []byte("#")); scaled {
		offset, unit = index, bits
	}
	at, ok = bitOffset(c, offset, unit)
	return bitmap.Integer{Bits: uint8(bits), Signed: name[0] == 'i'}, at, ok
}

// runFields runs operations on the string of the first key, and appends their replies. Each
// run of neighbours works on one copy of its bytes, so a flat string is stored only once.
func runFields(c *command.Call, it keyspace.Item, ops []fieldOp) {
	key, grows, announce := c.Args[1], writtenEnd(ops) > it.ValueLen(), false
	for len(ops) > 0 {
		n, from, to := nearFields(ops, reach(c))
		if !c.Spend(n*fieldWork(c) + c.Prices().Bytes(to-from)) {
			return
		}
		window, length, changed := make([]byte, to-from), it.ValueLen(), false
		it.AppendRange(window[:0], min(from, length), min(to, length))
		for _, op := range ops[:n] {
			at := op.at - 8*int64(from)
			old := op.kind.Get(window, at)
			v, ok := op.result(old)
			if v != old {
				op.kind.Set(window, at, v)
				changed = true
			}
			switch {
			case !ok:
				c.Null()
			case op.verb == fieldAdd:
				c.Out = resp.AppendInt(c.Out, v)
			default:
				c.Out = resp.AppendInt(c.Out, old)
			}
			c.Budget.Pass(work.Field)
			announce = announce || changed || grows && ok && op.verb != fieldGet
		}
		if end := writtenEnd(ops[:n]); changed || end > length { // even a failed write extends the string
			it = c.Overwrite(key, it, from, window[:end-from])
		}
		ops = ops[n:]
	}
	if announce {
		c.Notify(command.StringEvents, "setbit", key)
	}
}

// fieldWork returns the work of one operation.
func fieldWork(c *command.Call) int {
	if c.Has(release.CheapLoops) {
		return work.Field / 3
	}
	return work.Field
}

// reach returns the largest run of neighbours in bytes. Among private copies, a further edit is cheaper
// than a long run.
func reach(c *command.Call) int {
	if c.Budget.HasEdited() {
		return command.SmallString / 2
	}
	return keyspace.MaxFlat
}

// nearFields returns the number of leading operations that lie within reach, and
// the range of their bytes. A leading read stays alone, which is cheaper.
func nearFields(ops []fieldOp, reach int) (n, from, to int) {
	from, to = ops[0].start(), ops[0].end()
	for n = 1; n < len(ops) && ops[0].verb != fieldGet; n++ {
		low, high := min(from, ops[n].start()), max(to, ops[n].end())
		if high-low > reach {
			break
		}
		from, to = low, high
	}
	return n, from, to
}
