package lua

// call compiles a call. The results lie on the stack above the caller's top.
func (k *compiler) call(e *call) func(*Call) []Value {
	if e.discarded {
		return k.discardedCall(e)
	}
	prepare := k.callee(e)
	line, method := e.line, e.method != ""
	return func(c *Call) []Value {
		th := c.thread
		base := th.top
		f := prepare(c)
		c.line, c.method = line, method
		return th.call(f, base)
	}
}

// tailCall compiles the return of a call. A script function replaces its caller.
func (k *compiler) tailCall(e *call) execute {
	k.down(e.line)
	defer k.up()
	prepare := k.callee(e)
	line, method := e.line, e.method != ""
	return func(c *Call) signal {
		th := c.thread
		base := th.top
		f := prepare(c)
		c.line, c.method = line, method
		if f.run != nil {
			c.use = passesOn
			c.results = th.call(f, base)
			return returned
		}
		c.next, c.results = f, th.stack[base:th.top]
		return tailCall
	}
}

// callee compiles the code that finds the function and pushes its arguments.
func (k *compiler) callee(e *call) func(*Call) *Function {
	k.steps += 2
	object := k.expression(e.function)
	line := e.line
	if e.method != "" {
		push := k.list(e.args)
		name, hash := String(e.method), hashString(e.method)
		of := &indexed{object: e.function, key: &constant{name}}
		return func(c *Call) *Function {
			th := c.thread
			base := th.top
			o := object(c)
			var f Value
			if t, ok := o.ref.(*Table); ok {
				if p := t.findString(e.method, hash); p != nil {
					f = *p
				}
			}
			if f.IsNil() {
				f = c.index(o, name, e.function, line)
			}
			th.push(o)
			pin := th.pin(f)
			push(c)
			th.unpin(pin)
			if fn, ok := f.ref.(*Function); ok {
				return fn
			}
			c.line = line
			return c.callable(f, base, &method{of})
		}
	}
	var args []eval
	var last spread
	for i, a := range e.args {
		if i == len(e.args)-1 {
			switch a.(type) {
			case *call, *varargs:
				last = k.spread(a)
				continue
			}
		}
		args = append(args, k.expression(a))
	}
	of := e.function
	return func(c *Call) *Function {
		th := c.thread
		base := th.top
		f := object(c)
		pin := th.pin(f)
		for _, x := range args {
			v := x(c)
			th.push(v)
		}
		if last != nil {
			last(c)
		}
		th.unpin(pin)
		if fn, ok := f.ref.(*Function); ok {
			return fn
		}
		c.line = line
		return c.callable(f, base, of)
	}
}

// method marks an expression that messages call a method.
type method struct{ of *indexed }

// callable finds the function that __call gives for a value, and puts the value
// in front of the arguments.
func (c *Call) callable(v Value, base int, of expression) *Function {
	f, ok := c.vm.metamethod(v, "__call").ref.(*Function)
	if !ok {
		c.fail(c.line, "attempt to call "+describe(of, v))
	}
	th := c.thread
	th.push(Nil)
	c.vm.steps((th.top - base) >> 2)
	copy(th.stack[base+1:th.top], th.stack[base:th.top-1])
	th.stack[base] = v
	return f
}
