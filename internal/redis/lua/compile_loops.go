package lua

func (k *compiler) while(s *whileLoop) execute {
	before := k.steps
	condition := k.condition(s.condition)
	body := k.block(s.body, k.steps-before)
	return func(c *Call) signal {
		for condition(c) {
			if r := body(c); r != proceed {
				if r == broken {
					break
				}
				return r
			}
		}
		return proceed
	}
}

func (k *compiler) repeat(s *repeatLoop) execute {
	before := k.steps
	condition := k.condition(s.condition)
	body := k.block(s.body, k.steps-before)
	return func(c *Call) signal {
		for {
			if r := body(c); r != proceed {
				if r == broken {
					break
				}
				return r
			}
			if condition(c) {
				break
			}
		}
		return proceed
	}
}

func (k *compiler) numericFor(s *numericFor) execute {
	start, stop, step := k.expression(s.start), k.expression(s.stop), k.expression(s.step)
	set, body, line := declare(s.v), k.block(s.body, 1), s.line
	return func(c *Call) signal {
		a := start(c)
		pin := c.thread.pin(a)
		b := stop(c)
		d := c.beside(b, step)
		c.thread.unpin(pin)
		i := c.forNumber(a, "initial value", line)
		last := c.forNumber(b, "limit", line)
		by := c.forNumber(d, "step", line)
		for ; by > 0 && i <= last || by <= 0 && last <= i; i += by {
			set(c, Number(i))
			if r := body(c); r != proceed {
				if r == broken {
					break
				}
				return r
			}
		}
		return proceed
	}
}

func (c *Call) forNumber(v Value, what string, line int) float64 {
	n, ok := c.vm.toNumber(v)
	if !ok {
		c.fail(line, "'for' "+what+" must be a number")
	}
	return n
}

func (k *compiler) genericFor(s *genericFor) execute {
	push := k.list(s.values)
	vars := make([]func(*Call, Value), len(s.vars))
	for i, v := range s.vars {
		vars[i] = declare(v)
	}
	body, line := k.block(s.body, 2+len(vars)), s.line
	loop := func(c *Call, f, state, control Value) signal {
		th := c.thread
		base, pin := th.top, th.pin(control)
		next, _ := f.ref.(*Function)
		t := state.Table()
		direct := next != nil && next == c.vm.next && t != nil
		for {
			var values []Value
			if direct {
				// The loop of pairs() needs no call.
				key, value, ok := t.Next(control)
				if !ok {
					c.fail(line, "invalid key to 'next'")
				}
				th.push(key)
				th.push(value)
				values = th.stack[base:th.top]
			} else {
				th.push(state)
				th.push(control)
				c.line = line
				if next == nil {
					values = th.call(c.callable(f, base, nil), base)
				} else {
					values = th.call(next, base)
				}
			}
			if len(values) == 0 || values[0].IsNil() {
				th.top = base
				return proceed
			}
			control = values[0]
			th.pins[pin] = control
			for i, set := range vars {
				if i < len(values) {
					set(c, values[i])
				} else {
					set(c, Nil)
				}
			}
			th.top = base
			if r := body(c); r != proceed {
				if r == broken {
					return proceed
				}
				return r
			}
		}
	}
	return func(c *Call) signal {
		th := c.thread
		base := th.top
		push(c)
		for th.top < base+3 {
			th.push(Nil)
		}
		f, state, control := th.stack[base], th.stack[base+1], th.stack[base+2]
		th.top = base
		pin := th.pin(f)
		th.pin(state)
		r := loop(c, f, state, control)
		th.unpin(pin)
		return r
	}
}
