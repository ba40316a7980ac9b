package lua

import "strings"

func (vm *VM) openBase() {
	for _, f := range []struct {
		name string
		run  func(*Call)
	}{
		{"assert", baseAssert}, {"collectgarbage", baseCollect}, {"error", baseError}, {"gcinfo", baseCollect},
		{"getmetatable", baseGetMetatable}, {"ipairs", baseIpairs}, {"load", baseLoad}, {"loadstring", baseLoadString},
		{"next", baseNext}, {"pairs", basePairs}, {"pcall", basePcall}, {"rawequal", baseRawEqual}, {"rawget", baseRawGet},
		{"rawset", baseRawSet}, {"select", baseSelect}, {"setmetatable", baseSetMetatable}, {"tonumber", baseToNumber},
		{"tostring", baseToString}, {"type", baseType}, {"unpack", baseUnpack}, {"xpcall", baseXpcall},
	} {
		vm.globals.Register(f.name, f.run)
	}
	vm.next = vm.newFunction("next", baseNext)
	vm.step = vm.newFunction("ipairs", baseStep)
}

func baseAssert(c *Call) {
	if !c.Any(1).Truth() {
		c.Errorf("%s", c.OptionalString(2, "assertion failed!"))
	}
	c.thread.pushAll(c.args)
}

// baseCollect reports no memory: the result must not depend on the collector.
func baseCollect(c *Call) { c.PushNumber(0) }

func baseError(c *Call) {
	v, level := c.Arg(1), c.OptionalInt(2, 1)
	if s, ok := c.vm.toText(v); ok && level > 0 {
		v = c.vm.str(c.thread.where(level) + s)
	}
	c.Raise(v)
}

func baseGetMetatable(c *Call) {
	m := c.vm.metatable(c.Any(1))
	if m == nil {
		c.Push(Nil)
	} else if hidden := m.GetString("__metatable"); !hidden.IsNil() {
		c.Push(hidden)
	} else {
		c.Push(m.Value())
	}
}

func baseSetMetatable(c *Call) {
	t := c.Table(1)
	m := c.Arg(2)
	if !m.IsNil() && m.Table() == nil || c.Len() < 2 {
		c.ArgError(2, "nil or table expected")
	}
	if t.meta != nil && !t.meta.GetString("__metatable").IsNil() {
		c.Errorf("cannot change a protected metatable")
	}
	c.writable().meta = m.Table()
	c.Push(t.Value())
}

func baseIpairs(c *Call) {
	t := c.Table(1)
	c.Push(c.vm.step.Value())
	c.Push(t.Value())
	c.Push(Int(0))
}

func baseStep(c *Call) {
	i := c.Int(2) + 1
	if v := c.Table(1).GetInt(i); !v.IsNil() {
		c.Push(Int(i))
		c.Push(v)
	} else {
		c.Push(Nil)
	}
}

func basePairs(c *Call) {
	t := c.Table(1)
	c.Push(c.vm.next.Value())
	c.Push(t.Value())
	c.Push(Nil)
}

func baseNext(c *Call) {
	k, v, ok := c.Table(1).Next(c.Arg(2))
	if !ok {
		c.thread.throw("invalid key to 'next'")
	}
	c.Push(k)
	if !k.IsNil() {
		c.Push(v)
	}
}

func baseRawEqual(c *Call) { c.Push(Bool(c.vm.rawEqual(c.Any(1), c.Any(2)))) }

func baseRawGet(c *Call) { c.Push(c.Table(1).Get(c.Any(2))) }

func baseRawSet(c *Call) {
	t, k, v := c.writable(), c.Any(2), c.Any(3)
	c.RawSet(t, k, v)
	c.Push(t.Value())
}

func baseSelect(c *Call) {
	if s, _ := c.Arg(1).Str(); strings.HasPrefix(s, "#") {
		c.Push(Int(c.Len() - 1))
		return
	}
	n := c.Int(1)
	if n < 0 {
		n += c.Len()
	} else if n > c.Len() {
		n = c.Len()
	}
	if n < 1 {
		c.ArgError(1, "index out of range")
	}
	c.thread.pushAll(c.args[n:])
}

func baseToNumber(c *Call) {
	base := c.OptionalInt(2, 10)
	if base == 10 {
		v := c.Any(1)
		if n, ok := c.vm.toNumber(v); ok {
			c.PushNumber(n)
		} else {
			c.Push(Nil)
		}
		return
	}
	s := c.String(1)
	if base < 2 || base > 36 {
		c.ArgError(2, "base out of range")
	}
	if len(s) > c.vm.rules.maxNumeral {
		c.Push(Nil)
		return
	}
	c.Charge(4+len(s), 0)
	if n, ok := parseBase(strings.Trim(s, " \t\n\v\f\r"), uint64(base)); ok {
		c.PushNumber(n)
	} else {
		c.Push(Nil)
	}
}

// parseBase reads an integer as C's strtoul does: it stops growing at the largest
// value, and a minus wraps around.
func parseBase(s string, base uint64) (float64, bool) {
	negative := strings.HasPrefix(s, "-")
	s = strings.TrimPrefix(s, "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	if base == 16 && len(s) > 2 && (s[:2] == "0x" || s[:2] == "0X") {
		s = s[2:]
	}
	var n uint64
	full := false
	for i := range len(s) {
		d := uint64(99)
		if isDigit(s[i]) {
			d = uint64(s[i] - '0')
		} else if isLetter(s[i]) {
			d = uint64(s[i]|0x20-'a') + 10
		}
		if d >= base {
			return 0, false
		}
		if n > (1<<64-1-d)/base {
			full = true
		}
		n = n*base + d
	}
	if full {
		n = 1<<64 - 1
	} else if negative {
		n = -n
	}
	return float64(n), s != ""
}

func baseToString(c *Call) { c.Push(c.ToString(c.Any(1))) }

// ToString converts any value as Lua's function does.
func (c *Call) ToString(v Value) Value {
	if f := c.vm.metamethod(v, "__tostring"); !f.IsNil() {
		return c.Invoke(f, v)
	}
	if _, ok := v.Str(); ok {
		return v
	}
	if s, ok := c.vm.toText(v); ok {
		return c.vm.str(s)
	}
	c.Charge(16, 0)
	return c.vm.str(display(v))
}

func baseType(c *Call) { c.PushString(c.Any(1).Kind().String()) }

// maxResults is the largest number of values that unpack and string.byte return.
const maxResults = 8000

func baseUnpack(c *Call) {
	t := c.Table(1)
	first := c.OptionalInt(2, 1)
	last := 0
	if c.Arg(3).IsNil() {
		last = t.Len()
	} else {
		last = c.Int(3)
	}
	if first > last {
		return
	}
	if n := uint(last) - uint(first); n >= maxResults {
		c.Errorf("too many results to unpack")
	}
	c.Charge((last-first)>>c.vm.rules.runShift, 0)
	for i := first; i <= last; i++ {
		c.Push(t.GetInt(i))
	}
}

// basePcall returns the text of an error reply instead of its table, as in Redis.
func basePcall(c *Call) {
	f := c.Any(1)
	c.Charge(4, 0)
	th := c.thread
	base := th.top
	c.Push(Bool(true))
	c.use = passesOn
	if fault := th.protect(func() { c.callInPlace(f, c.args[1:]) }); fault != nil {
		th.top = base
		if t := fault.Value.Table(); t != nil && isText(t.GetString("err")) {
			fault.Value = t.GetString("err")
		}
		c.Push(Bool(false))
		c.Push(fault.Value)
	}
}

// callInPlace calls a function and leaves its results on the stack.
func (c *Call) callInPlace(f Value, args []Value) {
	r := c.call(f, args...)
	c.thread.pushAll(r)
}

// baseXpcall calls the handler after the stack is unwound, not before.
func baseXpcall(c *Call) {
	f, handler := c.Any(1), c.Any(2)
	c.Charge(4, 0)
	th := c.thread
	base := th.top
	c.Push(Bool(true))
	c.use = passesOn
	fault := th.protect(func() { c.callInPlace(f, nil) })
	if fault == nil {
		return
	}
	th.top = base
	c.Push(Bool(false))
	if fault := th.protect(func() { c.Push(c.Invoke(handler, fault.Value)) }); fault != nil {
		th.top = base + 1
		c.Push(fault.Value)
	}
}

func baseLoadString(c *Call) {
	c.load(c.String(1), c.OptionalString(2, ""))
}

func baseLoad(c *Call) {
	f := c.Function(1)
	b := c.NewBuffer()
	for {
		r := c.call(f.Value())
		if len(r) == 0 || r[0].IsNil() {
			break
		}
		s, ok := r[0].Str()
		if !ok {
			c.Errorf("reader function must return a string")
		}
		if s == "" || b.Len() > c.vm.rules.maxSource {
			break
		}
		b.Add(s)
	}
	c.load(b.text.String(), c.OptionalString(2, "=(load)"))
}

// load compiles a source and pushes its function, or nil and the error.
func (c *Call) load(source, name string) {
	var chunk *Chunk
	r := recovered(func() { chunk = compile(strings.Clone(sourceName(source, name)), source, &c.vm.meter) })
	switch r := r.(type) {
	case nil:
		c.Push(c.Load(chunk))
	case syntaxError:
		c.Push(Nil)
		c.PushString(r.text)
	default:
		panic(r)
	}
}

// sourceName shortens the name of a source for messages, as the reference does.
func sourceName(source, name string) string {
	const most = 60
	if name == "" {
		name = source
	}
	switch {
	case name != "" && name[0] == '=':
		return name[1:min(len(name), most)]
	case name != "" && name[0] == '@':
		name = name[1:]
		if len(name) > most-8 {
			name = "..." + name[len(name)-(most-8):]
		}
		return name
	}
	line, _, cut := strings.Cut(name[:min(len(name), most)], "\n")
	if room := most - len(`[string "..."]`) - 1; len(line) > room {
		line, cut = line[:room], true
	}
	if cut {
		line += "..."
	}
	return `[string "` + line + `"]`
}
