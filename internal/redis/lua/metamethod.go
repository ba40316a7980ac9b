package lua

import "strings"

// maxChain bounds chains of __index and __newindex, as the reference does.
const maxChain = 100

// metatable returns the metatable of any value.
func (vm *VM) metatable(v Value) *Table {
	switch r := v.ref.(type) {
	case *Table:
		return r.meta
	case string:
		return vm.strings
	}
	return nil
}

// metamethod returns the value's function for an event, or nil.
func (vm *VM) metamethod(v Value, event string) Value {
	if m := vm.metatable(v); m != nil {
		return m.GetString(event)
	}
	return Nil
}

// fail raises an error at a line of the running function.
func (c *Call) fail(line int, message string) {
	c.line = line
	c.thread.throw(message)
}

// index reads o[key] with metamethods. Of is the expression of o, for messages.
func (c *Call) index(o, key Value, of expression, line int) Value {
	for range maxChain {
		var h Value
		if t, ok := o.ref.(*Table); ok {
			if v := t.Get(key); !v.IsNil() || t.meta == nil {
				return v
			}
			h = t.meta.GetString("__index")
			if h.IsNil() {
				return Nil
			}
		} else {
			h = c.vm.metamethod(o, "__index")
			if h.IsNil() {
				c.fail(line, "attempt to index "+describe(of, o))
			}
		}
		c.vm.steps(1)
		if _, ok := h.ref.(*Function); ok {
			c.line = line
			return c.Invoke(h, o, key)
		}
		o, of = h, nil
	}
	c.fail(line, "loop in gettable")
	return Nil
}

// setIndex performs o[key] = v with metamethods.
func (c *Call) setIndex(o, key, v Value, of expression, line int) {
	for range maxChain {
		var h Value
		if t, ok := o.ref.(*Table); ok {
			if t.readOnly {
				c.fail(line, "Attempt to modify a readonly table")
			}
			p := t.find(key)
			if t.meta != nil && (p == nil || p.IsNil()) {
				h = t.meta.GetString("__newindex")
			}
			if h.IsNil() {
				if p == nil {
					c.checkKey(key, line)
					p = t.insert(key)
				}
				*p = v
				return
			}
		} else {
			h = c.vm.metamethod(o, "__newindex")
			if h.IsNil() {
				c.fail(line, "attempt to index "+describe(of, o))
			}
		}
		c.vm.steps(1)
		if _, ok := h.ref.(*Function); ok {
			c.line = line
			c.Invoke(h, o, key, v)
			return
		}
		o, of = h, nil
	}
	c.fail(line, "loop in settable")
}

// checkKey refuses the values that no table takes as a key.
func (c *Call) checkKey(key Value, line int) {
	if key.IsNil() {
		c.fail(line, "table index is nil")
	}
	if key.isNumber() && key.num != key.num {
		c.fail(line, "table index is NaN")
	}
}

// equal is the operator ==.
func (c *Call) equal(a, b Value, line int) bool {
	if c.vm.rawEqual(a, b) {
		return true
	}
	t, u := a.Table(), b.Table()
	if t == nil || u == nil || t.meta == nil || u.meta == nil {
		return false
	}
	f := t.meta.GetString("__eq")
	if f.IsNil() || !c.vm.rawEqual(f, u.meta.GetString("__eq")) {
		return false
	}
	c.line = line
	return c.Invoke(f, a, b).Truth()
}

// less is the operator <.
func (c *Call) less(a, b Value, line int) bool {
	if a.isNumber() && b.isNumber() {
		return a.num < b.num
	}
	if s, ok := a.ref.(string); ok {
		if t, ok := b.ref.(string); ok {
			c.vm.chargeCompare(min(len(s), len(t)))
			return s < t
		}
	}
	f := c.order(a, b, "__lt")
	if f.IsNil() {
		c.failCompare(a, b, line)
	}
	c.line = line
	return c.Invoke(f, a, b).Truth()
}

// lessOrEqual is the operator <=, which falls back to not (b < a).
func (c *Call) lessOrEqual(a, b Value, line int) bool {
	if a.isNumber() && b.isNumber() {
		return a.num <= b.num
	}
	if s, ok := a.ref.(string); ok {
		if t, ok := b.ref.(string); ok {
			c.vm.chargeCompare(min(len(s), len(t)))
			return s <= t
		}
	}
	c.line = line
	if f := c.order(a, b, "__le"); !f.IsNil() {
		return c.Invoke(f, a, b).Truth()
	}
	f := c.order(b, a, "__lt")
	if f.IsNil() {
		c.failCompare(a, b, line)
	}
	return !c.Invoke(f, b, a).Truth()
}

// order returns the metamethod that both values of one type share.
func (c *Call) order(a, b Value, event string) Value {
	if a.Kind() != b.Kind() {
		return Nil
	}
	f := c.vm.metamethod(a, event)
	if f.IsNil() || !c.vm.rawEqual(f, c.vm.metamethod(b, event)) {
		return Nil
	}
	return f
}

func (c *Call) failCompare(a, b Value, line int) {
	x, y := a.Kind().String(), b.Kind().String()
	if x == y {
		c.fail(line, "attempt to compare two "+x+" values")
	}
	c.fail(line, "attempt to compare "+x+" with "+y)
}

// concatenate joins values from the right, as many strings at once as it can. It
// overwrites them.
func (c *Call) concatenate(values []Value, of []expression, line int) Value {
	for len(values) > 1 {
		n := len(values)
		first, size := n, 0
		for first > 0 && isText(values[first-1]) {
			first--
		}
		if n-first >= 2 {
			for i := first; i < n; i++ {
				s, _ := c.vm.toText(values[i])
				size += len(s)
				if values[i].isNumber() {
					values[i] = c.vm.str(s)
				}
			}
			c.vm.steps(n - first)
			c.vm.chargeConcat(size)
			var b strings.Builder
			c.vm.growBuilder(&b, size)
			for _, v := range values[first:] {
				c.vm.write(&b, v.ref.(string))
			}
			values = append(values[:first], c.vm.named(b.String()))
			continue
		}
		a, b := values[n-2], values[n-1]
		f := c.vm.metamethod(a, "__concat")
		if f.IsNil() {
			f = c.vm.metamethod(b, "__concat")
		}
		if f.IsNil() {
			x := a
			i := n - 2
			if isText(a) {
				x, i = b, n-1
			}
			var e expression
			if i < len(of) {
				e = of[i]
			}
			c.fail(line, "attempt to concatenate "+describe(e, x))
		}
		c.line = line
		values = append(values[:n-2], c.Invoke(f, a, b))
	}
	return values[0]
}

func isText(v Value) bool { return v.isNumber() || v.Kind() == KindString }

// describe names a value in a message by its variable, where there is one.
func describe(of expression, v Value) string {
	kind := "a " + v.Kind().String() + " value"
	name := ""
	switch e := of.(type) {
	case *parenthesized:
		return describe(e.x, v)
	case *localName:
		name = "local '" + e.v.name + "'"
	case *upName:
		name = "upvalue '" + e.name + "'"
	case *globalName:
		name = "global '" + e.name + "'"
	case *indexed:
		name = "field '?'"
		if s, ok := constantString(e.key); ok {
			name = "field '" + s + "'"
		}
	case *method:
		s, _ := constantString(e.of.key)
		name = "method '" + s + "'"
	default:
		return kind
	}
	return name + " (" + kind + ")"
}
