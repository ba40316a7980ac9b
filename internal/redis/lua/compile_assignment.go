package lua

// assign evaluates all parts from the left to the right, then assigns from the
// right to the left.
func (k *compiler) assign(s *assignment) execute {
	if len(s.targets) == 1 && len(s.values) == 1 {
		return k.assignOne(s.targets[0], k.expression(s.values[0]), s.line)
	}
	type target struct {
		object, key eval
		of          *indexed
		set         func(*Call, Value)
	}
	k.steps += len(s.targets)
	targets := make([]target, len(s.targets))
	for i, e := range s.targets {
		if of, ok := e.(*indexed); ok {
			targets[i] = target{object: k.expression(of.object), key: k.expression(of.key), of: of}
		} else {
			targets[i].set = k.setter(e, s.line)
		}
	}
	push := k.list(s.values)
	line := s.line
	return func(c *Call) signal {
		c.vm.spend(len(targets) * c.vm.rules.target)
		th := c.thread
		base := th.top
		for _, t := range targets {
			if t.of != nil {
				v := t.object(c)
				th.push(v)
				v = t.key(c)
				th.push(v)
			}
		}
		first := th.top
		push(c)
		at := first
		for i := len(targets) - 1; i >= 0; i-- {
			v := Nil
			if first+i < th.top {
				v = th.stack[first+i]
			}
			if t := targets[i]; t.of == nil {
				t.set(c, v)
			} else {
				at -= 2
				c.setIndex(th.stack[at], th.stack[at+1], v, t.of.object, line)
			}
		}
		th.top = base
		return proceed
	}
}

func (k *compiler) assignOne(target expression, x eval, line int) execute {
	switch e := target.(type) {
	case *localName:
		if slot := e.v.slot; !e.v.captured {
			return func(c *Call) signal { c.slots[slot] = x(c); return proceed }
		}
	case *indexed:
		object, of := k.expression(e.object), e.object
		if s, ok := constantString(e.key); ok {
			key, hash := String(s), hashString(s)
			return func(c *Call) signal {
				o := object(c)
				v := c.beside(o, x)
				if t, ok := o.ref.(*Table); ok && !t.readOnly {
					if p := t.findString(s, hash); p != nil && (t.meta == nil || !p.IsNil()) {
						*p = v
						return proceed
					}
				}
				c.setIndex(o, key, v, of, line)
				return proceed
			}
		}
		key := k.expression(e.key)
		return func(c *Call) signal {
			o := object(c)
			pin := c.thread.pin(o)
			i := key(c)
			v := c.beside(i, x)
			c.thread.unpin(pin)
			if t, ok := o.ref.(*Table); ok && i.isNumber() && t.meta == nil && !t.readOnly {
				if n := int(Truncate(i.num)); float64(n) == i.num && uint(n-1) < uint(len(t.array)) {
					t.array[n-1] = v
					return proceed
				}
			}
			c.setIndex(o, i, v, of, line)
			return proceed
		}
	}
	set := k.setter(target, line)
	return func(c *Call) signal { set(c, x(c)); return proceed }
}

// setter returns a function that changes a variable.
func (k *compiler) setter(target expression, line int) func(*Call, Value) {
	switch e := target.(type) {
	case *localName:
		slot := e.v.slot
		if e.v.captured {
			return func(c *Call, v Value) { *c.slots[slot].ref.(*Value) = v }
		}
		return func(c *Call, v Value) { c.slots[slot] = v }
	case *upName:
		i := e.index
		return func(c *Call, v Value) { *c.fn.up[i] = v }
	case *globalName:
		name := String(e.name)
		return func(c *Call, v Value) { c.setIndex(c.vm.visible.Value(), name, v, nil, line) }
	}
	panic("lua: assignment to something else than a variable")
}

func constantString(e expression) (string, bool) {
	if k, ok := e.(*constant); ok {
		return k.value.Str()
	}
	return "", false
}
