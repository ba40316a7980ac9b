package lua

import "fmt"

// The part of Call that Go functions use. Arguments are numbered from 1. A wrong
// argument raises the error that Lua's own libraries raise.

// Len returns the number of arguments.
func (c *Call) Len() int { return len(c.args) }

// Arg returns an argument, or nil.
func (c *Call) Arg(i int) Value {
	if i > len(c.args) {
		return Nil
	}
	return c.args[i-1]
}

// String returns an argument that must be a string or a number.
func (c *Call) String(i int) string {
	v := c.Arg(i)
	if s, ok := v.ref.(string); ok {
		return s
	}
	s, ok := c.vm.toText(v)
	if !ok {
		c.wrongType(i, "string")
	}
	return s
}

// Number returns an argument that must be a number, or a string that holds one.
func (c *Call) Number(i int) float64 {
	v := c.Arg(i)
	if v.isNumber() {
		return v.num
	}
	n, ok := c.vm.toNumber(v)
	if !ok {
		c.wrongType(i, "number")
	}
	return n
}

// Int returns a number without its fraction. It is at most 2^53 from zero, so that
// sums and prices do not overflow.
func (c *Call) Int(i int) int { return int(max(-1<<53, min(Truncate(c.Number(i)), 1<<53))) }

// OptionalInt is Int with a default for nil.
func (c *Call) OptionalInt(i, otherwise int) int {
	if c.Arg(i).IsNil() {
		return otherwise
	}
	return c.Int(i)
}

// OptionalString is String with a default for nil.
func (c *Call) OptionalString(i int, otherwise string) string {
	if c.Arg(i).IsNil() {
		return otherwise
	}
	return c.String(i)
}

// Table returns an argument that must be a table.
func (c *Call) Table(i int) *Table {
	t := c.Arg(i).Table()
	if t == nil {
		c.wrongType(i, "table")
	}
	return t
}

// Function returns an argument that must be a function.
func (c *Call) Function(i int) *Function {
	f, ok := c.Arg(i).ref.(*Function)
	if !ok {
		c.wrongType(i, "function")
	}
	return f
}

// Any returns an argument that must be present.
func (c *Call) Any(i int) Value {
	if i > len(c.args) {
		c.ArgError(i, "value expected")
	}
	return c.args[i-1]
}

func (c *Call) wrongType(i int, want string) {
	got := "no value"
	if i <= len(c.args) {
		got = c.args[i-1].Kind().String()
	}
	c.ArgError(i, want+" expected, got "+got)
}

// ArgError raises an error about an argument.
func (c *Call) ArgError(i int, message string) {
	name := "?"
	if th := c.thread; th.depth > 1 && th.calls[th.depth-2].fn.proto != nil && c.fn.name != "" {
		name = c.fn.name
		if th.calls[th.depth-2].method {
			i--
		}
	}
	c.Errorf("bad argument #%d to '%s' (%s)", i, name, message)
}

// Errorf raises an error with the position of the caller. Scripts can catch it.
func (c *Call) Errorf(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	c.ChargeFlat(32, 3*len(message))
	c.thread.raise(c.vm.str(c.thread.where(1) + message))
}

// Raise raises a value as an error.
func (c *Call) Raise(v Value) { c.thread.raise(v) }

// Charge takes from the budget, before the work: one step for about 12 ns, and
// the bytes that the function is about to allocate. It does not return if the
// budget is exhausted.
func (c *Call) Charge(steps, bytes int) { c.vm.charge(steps, bytes) }

// ChargeCommand charges the list of a command with n arguments.
func (c *Call) ChargeCommand(n int) { c.vm.chargeAt(n*c.vm.rules.argument, 4, n*valueBytes) }

// ChargeFlat is Charge for bytes of text, which cost less than values.
func (c *Call) ChargeFlat(steps, bytes int) { c.vm.chargeFlat(steps, bytes) }

// ChargeCopy is ChargeFlat for bytes that need no new memory.
func (c *Call) ChargeCopy(steps, bytes int) {
	c.vm.spend(steps*c.vm.rules.step + c.vm.flat(bytes))
}

// ChargeDigest charges the SHA-1 of some bytes.
func (c *Call) ChargeDigest(bytes int) {
	const fixed = 192 // the padding, and the text of the result
	c.ChargeCopy((fixed+bytes)*c.vm.rules.digest/64, bytes)
}

// ChargeErrorReply charges the checks of an error in a reply.
func (c *Call) ChargeErrorReply() { c.vm.steps(c.vm.rules.errorReply) }

// Pass reports progress in a long loop that has paid in advance. A unit is about a nanosecond.
func (c *Call) Pass(work int) { c.vm.pass(work) }

// Settle brings the budget up to date. It comes before and after other code uses the budget.
func (c *Call) Settle() { c.vm.settle() }

// Reserve counts memory that belongs to no value, until Release or the end of the run.
func (c *Call) Reserve(bytes int) { c.vm.reserve(bytes) }

// Release takes back a Reserve.
func (c *Call) Release(bytes int) { c.vm.release(bytes) }

// Pin counts a value that only Go refers to as alive, until the function or its [Call.Nest] returns.
func (c *Call) Pin(v Value) { c.thread.pin(v) }

// Push adds a result.
func (c *Call) Push(v Value) { c.thread.push(v) }

// PushNumber adds a number to the results.
func (c *Call) PushNumber(n float64) { c.thread.push(Number(n)) }

// PushString charges a string that Go has just made, and adds it to the results. Work in
// proportion to more than its length is charged before.
func (c *Call) PushString(s string) { c.thread.push(c.vm.str(s)) }

// NewTable returns a pinned table with room for an array and for other keys. Tables charge
// their own growth.
func (c *Call) NewTable(array, other int) *Table {
	t := c.vm.NewTable(array, other)
	c.Pin(t.Value())
	return t
}

// call calls a function. The results are valid until the next call or Push.
func (c *Call) call(f Value, args ...Value) []Value {
	th := c.thread
	base := th.top
	c.Charge(3, 0)
	th.pushAll(args)
	fn, ok := f.ref.(*Function)
	if !ok {
		fn = c.callable(f, base, nil)
	}
	r := th.call(fn, base)
	th.top = base
	return r
}

// Invoke calls a function and returns its first result.
func (c *Call) Invoke(f Value, args ...Value) Value {
	if r := c.call(f, args...); len(r) > 0 {
		return r[0]
	}
	return Nil
}

// Try calls f and returns the error that it raised, or nil.
func (c *Call) Try(f func()) *Error { return c.thread.protect(f) }

// Load returns the main function of a chunk.
func (c *Call) Load(chunk *Chunk) Value {
	c.Charge(1, functionBytes)
	return c.vm.instantiate(chunk.main).Value()
}

// UseGlobals makes a sealed table resolve all global names, for the rest of the run.
func (c *Call) UseGlobals(t *Table) { c.vm.visible = t }

// Text converts a string or a number to a string.
func (c *Call) Text(v Value) (string, bool) { return c.vm.toText(v) }

// FormatNumber formats a number like C's %g, with up to 17 digits.
func (c *Call) FormatNumber(n float64, digits int) string { return c.vm.formatNumber(n, digits) }

// ParseNumber converts a string like Lua's tonumber.
func (c *Call) ParseNumber(s string) (float64, bool) { return c.vm.parseNumber(s) }

// Nest calls f as a level of a recursion in Go. It raises an error before the stack
// becomes too large.
func (c *Call) Nest(f func()) {
	c.Charge(2, 0)
	c.thread.descend(goWeight)
	pins := len(c.thread.pins)
	f()
	c.thread.unpin(pins)
	c.thread.native -= goWeight
}

// RawSet is [Table.Set] with an error for a key that is nil or NaN.
func (c *Call) RawSet(t *Table, key, v Value) {
	c.checkKey(key, 0)
	t.Set(key, v)
}
