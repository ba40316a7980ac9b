package lua

import (
	"fmt"
	"slices"
)

// expression compiles an expression to its first value.
func (k *compiler) expression(e expression) eval {
	k.down(0)
	defer k.up()
	switch e := e.(type) {
	case *constant:
		v := e.value
		return func(*Call) Value { return v }
	case *localName:
		slot := e.v.slot
		if e.v.captured {
			return func(c *Call) Value { return *c.slots[slot].ref.(*Value) }
		}
		return func(c *Call) Value { return c.slots[slot] }
	case *upName:
		i := e.index
		return func(c *Call) Value { return *c.fn.up[i] }
	case *globalName:
		return k.global(e)
	case *parenthesized:
		return k.expression(e.x)
	case *indexed:
		return k.index(e)
	case *call:
		f := k.call(e)
		return func(c *Call) Value {
			top := c.thread.top
			r := f(c)
			c.thread.top = top
			if len(r) == 0 {
				return Nil
			}
			return r[0]
		}
	case *varargs:
		return func(c *Call) Value {
			if len(c.extra) == 0 {
				return Nil
			}
			return c.extra[0]
		}
	case *argTable:
		return func(c *Call) Value {
			t := c.vm.NewTable(len(c.extra), 1)
			t.store(0, c.extra)
			t.SetString("n", Int(len(c.extra)))
			return t.Value()
		}
	case *function:
		return k.closure(e)
	case *constructor:
		return k.table(e)
	case *unary:
		return k.unary(e)
	case *binary:
		return k.binary(e)
	}
	panic(fmt.Sprintf("lua: unknown expression %T", e))
}

// list compiles expressions whose last one gives all its values.
func (k *compiler) list(list []expression) spread {
	if len(list) == 0 {
		return func(*Call) {}
	}
	last := k.spread(list[len(list)-1])
	if len(list) == 1 {
		return last
	}
	first := make([]eval, len(list)-1)
	for i := range first {
		first[i] = k.expression(list[i])
	}
	return func(c *Call) {
		for _, x := range first {
			v := x(c)
			c.thread.push(v)
		}
		last(c)
	}
}

func (k *compiler) spread(e expression) spread {
	switch e := e.(type) {
	case *call:
		k.down(e.line)
		defer k.up()
		f := k.call(e)
		return func(c *Call) {
			th := c.thread
			top := th.top
			r := f(c)
			c.vm.steps(len(r) >> 2)
			th.top = top + copy(th.stack[top:], r)
		}
	case *varargs:
		k.steps++
		return func(c *Call) {
			c.thread.pushAll(c.extra)
		}
	}
	x := k.expression(e)
	return func(c *Call) {
		v := x(c)
		c.thread.push(v)
	}
}

func (th *thread) pushAll(values []Value) {
	th.vm.steps(len(values) >> 1)
	if th.top+len(values) > len(th.stack) {
		th.room(len(values))
	}
	th.top += copy(th.stack[th.top:], values)
}

func (k *compiler) global(e *globalName) eval {
	if i := slices.Index(k.chunk.watched, e.name); i >= 0 {
		k.chunk.read |= 1 << i
	}
	name, hash := String(e.name), hashString(e.name)
	return func(c *Call) Value {
		if p := c.vm.visible.findString(e.name, hash); p != nil && !p.IsNil() {
			return *p
		}
		return c.index(c.vm.visible.Value(), name, nil, e.line)
	}
}

func (k *compiler) index(e *indexed) eval {
	object, of, line := k.expression(e.object), e.object, e.line
	if s, ok := constantString(e.key); ok {
		key, hash := String(s), hashString(s)
		return func(c *Call) Value {
			o := object(c)
			if t, ok := o.ref.(*Table); ok {
				if p := t.findString(s, hash); p != nil && !p.IsNil() {
					return *p
				} else if t.meta == nil {
					return Nil
				}
			}
			return c.index(o, key, of, line)
		}
	}
	key := k.expression(e.key)
	return func(c *Call) Value {
		o := object(c)
		i := c.beside(o, key)
		if t, ok := o.ref.(*Table); ok {
			if i.isNumber() {
				if n := int(Truncate(i.num)); float64(n) == i.num && uint(n-1) < uint(len(t.array)) {
					if v := t.array[n-1]; !v.IsNil() {
						return v
					}
				}
			}
			if v := t.Get(i); !v.IsNil() || t.meta == nil {
				return v
			}
		}
		return c.index(o, i, of, line)
	}
}

// closure compiles the creation of a function.
func (k *compiler) closure(f *function) eval {
	p := k.function(f)
	sources := p.upvalues
	return func(c *Call) Value {
		c.vm.charge(3, functionBytes+8*len(sources))
		fn := c.vm.instantiate(p)
		fn.up = make([]*Value, len(sources))
		for i, u := range sources {
			if u.local != nil {
				fn.up[i] = c.slots[u.local.slot].ref.(*Value)
			} else {
				fn.up[i] = c.fn.up[u.index]
			}
		}
		return Value{ref: fn}
	}
}

// table compiles a constructor. The array part is filled in groups of 50, which
// decides the order of pairs() in some tables.
func (k *compiler) table(e *constructor) eval {
	type field struct {
		key, value eval
	}
	const group = 50
	fields := make([]field, len(e.items))
	positions := 0
	var last spread
	for i, item := range e.items {
		if item.key != nil {
			fields[i] = field{k.expression(item.key), k.expression(item.value)}
			continue
		}
		positions++
		if i == len(e.items)-1 {
			switch item.value.(type) {
			case *call, *varargs:
				last = k.spread(item.value)
				fields = fields[:i]
				positions--
				continue
			}
		}
		fields[i] = field{value: k.expression(item.value)}
	}
	array, other, line := sizeHint(positions), sizeHint(len(fields)-positions), e.line
	return func(c *Call) Value {
		t := c.vm.NewTable(array, other)
		th := c.thread
		base, stored, pin := th.top, 0, th.pin(t.Value())
		for _, f := range fields {
			if th.top-base == group {
				stored = t.store(stored, th.stack[base:th.top])
				th.top = base
			}
			if f.key != nil {
				key := f.key(c)
				v := c.beside(key, f.value)
				c.checkKey(key, line)
				t.Set(key, v)
				continue
			}
			v := f.value(c)
			th.push(v)
		}
		if last != nil {
			last(c)
		}
		t.store(stored, th.stack[base:th.top])
		th.top = base
		th.unpin(pin)
		return t.Value()
	}
}

// store appends values to the n first ones, and returns the new number.
func (t *Table) store(n int, values []Value) int {
	if len(values) == 0 {
		return n
	}
	end := n + len(values)
	if end > len(t.array) {
		t.resize(end, len(t.nodes))
	}
	t.vm.steps(len(values) >> 4)
	copy(t.array[n:], values)
	return end
}

// sizeHint rounds as the reference's instruction for a new table does.
func sizeHint(n int) int {
	e := 0
	for n >= 16 {
		n = (n + 1) >> 1
		e++
	}
	return n << e
}
