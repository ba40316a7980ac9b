package str

import (
	"math"
	"math/big"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// boundedIncrement has the options of INCREX. The texts of numbers are nil if they are absent.
type boundedIncrement struct {
	by, lower, upper []byte
	float, saturate  bool
	nx, xx           bool

	unit            string // see setOptions
	given           []byte
	persist, onlyIf bool // onlyIf: an existing expiry stays
}

// parse reads the options, and reports whether they fit together.
func (o *boundedIncrement) parse(c *command.Call) bool {
	p := value.OptionsFrom(c, 2)
	text := func() []byte { // never nil
		if b := p.Bytes(); b != nil {
			return b
		}
		return []byte{}
	}
	for p.More() {
		switch unit, timed := timeUnit(p.Peek()), o.persist || o.unit != ""; {
		case !o.nx && !o.xx && (p.Is("NX") || p.Is("XX")) && c.Uses(release.ExistenceOptions):
			o.nx = command.Is(p.Bytes(), "NX")
			o.xx = !o.nx
		case !o.saturate && p.Flag("SATURATE"):
			o.saturate = true
		case !timed && !o.onlyIf && p.Flag("PERSIST"):
			o.persist = true
		case !o.persist && !o.onlyIf && p.Flag("ENX"):
			o.onlyIf = true
		case o.by == nil && p.Takes("BYINT", 1):
			o.by = text()
		case o.by == nil && p.Takes("BYFLOAT", 1):
			o.by, o.float = text(), true
		case o.lower == nil && p.Takes("LBOUND", 1):
			o.lower = text()
		case o.upper == nil && p.Takes("UBOUND", 1):
			o.upper = text()
		case unit != "" && !timed && p.Takes(unit, 1):
			o.unit, o.given = unit, text()
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	p.Require(!o.onlyIf || o.unit != "", "ERR ENX flag requires an expiration")
	return p.OK()
}

// exactSum is a precision in bits that holds the sum of any two integers of a command.
const exactSum = 66

// number parses a text as the kind of number that the command adds. subject begins the error.
func (o *boundedIncrement) number(c *command.Call, text []byte, subject string) (*big.Float, bool) {
	if o.float {
		return value.ParseLongFloat(c, text, "ERR "+subject+" is not a valid float")
	}
	n, ok := resp.ParseInt(text)
	if !ok {
		c.Fail("ERR " + subject + " is not an integer or out of range")
	}
	return new(big.Float).SetPrec(exactSum).SetInt64(n), ok
}

// operands returns the increment and both bounds. After a fault it fails the call.
func (o *boundedIncrement) operands(c *command.Call) (by, lower, upper *big.Float, ok bool) {
	defaults := [...]string{"1", strconv.Itoa(math.MinInt64), strconv.Itoa(math.MaxInt64)}
	if o.float {
		defaults[1], defaults[2] = "-inf", "inf"
	}
	var numbers [3]*big.Float
	for i, text := range [...][]byte{o.by, o.lower, o.upper} {
		if text == nil {
			text = []byte(defaults[i])
		}
		numbers[i], ok = o.number(c, text, [...]string{"Increment", "LBOUND", "UBOUND"}[i])
		if !ok {
			return nil, nil, nil, false
		}
	}
	by, lower, upper = numbers[0], numbers[1], numbers[2]
	finite := o.float && c.Has(release.FiniteBounds)
	if finite && o.lower == nil {
		lower = new(big.Float).Neg(value.LargestFloat())
	}
	if finite && o.upper == nil {
		upper = value.LargestFloat()
	}
	switch {
	case by.IsInf():
		c.Fail("ERR BYFLOAT increment cannot be Infinity")
	case lower.Cmp(upper) > 0:
		c.Fail("ERR LBOUND can't be greater than UBOUND")
	default:
		return by, lower, upper, true
	}
	return nil, nil, nil, false
}

// add returns a sum, which may be infinite, or an integer out of range. a must be finite.
func (o *boundedIncrement) add(a, b *big.Float) *big.Float {
	if !o.float {
		return new(big.Float).SetPrec(exactSum).Add(a, b)
	}
	if sum, ok := value.AddFloats(a, b); ok {
		return sum
	}
	return new(big.Float).SetInf(b.Signbit())
}

// text formats a number. It returns nil for one that the command cannot store or report.
func (o *boundedIncrement) text(c *command.Call, f *big.Float) []byte {
	if o.float && !f.IsInf() && c.Spend(value.FloatWork(f)) {
		return value.AppendFloat(nil, f)
	}
	if n, accuracy := f.Int64(); !o.float && accuracy == big.Exact {
		return strconv.AppendInt(nil, n, 10)
	}
	return nil
}

func (o *boundedIncrement) reply(c *command.Call, value, applied []byte) {
	kind := resp.KindInt
	if o.float {
		kind = resp.KindDouble
	}
	c.Array(2)
	for _, text := range [...][]byte{value, applied} {
		if c.Room(len(text) + 3) {
			c.Out = append(append(append(c.Out, byte(kind)), text...), '\r', '\n')
		}
	}
}

// present returns the number in a string, which is 0 for an absent key.
func (o *boundedIncrement) present(c *command.Call, it keyspace.Item, found bool) (*big.Float, bool) {
	if !found {
		return new(big.Float), true
	}
	old, ok := o.number(c, it.Flat(), "value")
	if ok && old.IsInf() {
		c.Fail("ERR value cannot be Infinity")
		return nil, false
	}
	return old, ok
}

// incrEx implements INCREX key [NX | XX] [BYINT n | BYFLOAT x] [LBOUND low] [UBOUND high] [SATURATE]
// [EX n | PX n | EXAT n | PXAT n | PERSIST] [ENX]. It replies with the value and its change.
func incrEx(c *command.Call) {
	var o boundedIncrement
	if !o.parse(c) {
		return
	}
	by, lower, upper, ok := o.operands(c)
	if !ok {
		return
	}
	expiry, ok := expiryOf(c, o.unit, o.given)
	if !ok || c.Checking() {
		return
	}
	it, found := c.GetString(c.Args[1])
	old, ok := o.present(c, it, found)
	if !ok {
		return
	}
	sum := o.add(old, by)
	switch below, above := sum.Cmp(lower) < 0, sum.Cmp(upper) > 0; {
	case o.nx && found, o.xx && !found, (below || above || sum.IsInf()) && !o.saturate:
		o.reply(c, o.text(c, old), []byte("0"))
		return
	case below:
		sum = lower
	case above:
		sum = upper
	}
	value, applied := o.text(c, sum), o.text(c, o.add(new(big.Float).Neg(old), sum))
	switch fails := value == nil || applied == nil; {
	case fails && o.float && c.Has(release.FiniteBounds):
		c.Fail("ERR applied increment would be Infinity")
	case fails:
		c.Fail("ERR applied increment would overflow")
	case c.Fits(len(value)):
		o.store(c, value, it.Expiry(), expiry)
		o.reply(c, value, applied)
	}
}

// store writes the new value. before and wanted are the expiries of the key and of the options.
func (o *boundedIncrement) store(c *command.Call, value []byte, before, wanted int64) {
	key, event := c.Args[1], "incrby"
	if o.float {
		event = "incrbyfloat"
	}
	c.Store(key, value, before)
	c.Notify(command.StringEvents, event, key)
	if o.persist || o.unit != "" && (before == 0 || !o.onlyIf) {
		if it, stored := c.Get(key); stored {
			c.SetExpiry(it, wanted)
		}
	}
}
