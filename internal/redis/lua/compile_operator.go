package lua

import "math"

func (k *compiler) unary(e *unary) eval {
	line := e.line
	if e.op == "not" {
		x := k.condition(e.x)
		return func(c *Call) Value { return Bool(!x(c)) }
	}
	x, of := k.expression(e.x), e.x
	if e.op == "-" {
		return func(c *Call) Value {
			v := x(c)
			if v.isNumber() {
				return Number(-v.num)
			}
			return c.arithmetic("__unm", v, v, of, of, line)
		}
	}
	return func(c *Call) Value {
		v := x(c)
		switch r := v.ref.(type) {
		case string:
			return Int(len(r))
		case *Table:
			return Int(r.Len())
		}
		c.fail(line, "attempt to get length of "+describe(of, v))
		return Nil
	}
}

func (k *compiler) binary(e *binary) eval {
	switch e.op {
	case "and", "or":
		x, y, or := k.expression(e.x), k.expression(e.y), e.op == "or"
		return func(c *Call) Value {
			if v := x(c); v.Truth() == or {
				return v
			}
			return y(c)
		}
	case "==", "~=", "<", "<=", ">", ">=":
		t := k.comparison(e)
		return func(c *Call) Value { return Bool(t(c)) }
	case "..":
		return k.concatenation(e)
	}
	x, y := k.expression(e.x), k.expression(e.y)
	slow := func(event string) func(*Call, Value, Value) Value {
		return func(c *Call, a, b Value) Value { return c.arithmetic(event, a, b, e.x, e.y, e.line) }
	}
	switch e.op {
	case "+":
		slow := slow("__add")
		if n, ok := e.y.(*constant); ok && n.value.isNumber() {
			n := n.value.num
			return func(c *Call) Value {
				a := x(c)
				if a.isNumber() {
					return Number(a.num + n)
				}
				return slow(c, a, Number(n))
			}
		}
		return func(c *Call) Value {
			a := x(c)
			b := c.beside(a, y)
			if a.isNumber() && b.isNumber() {
				return Number(a.num + b.num)
			}
			return slow(c, a, b)
		}
	case "-":
		slow := slow("__sub")
		return func(c *Call) Value {
			a := x(c)
			b := c.beside(a, y)
			if a.isNumber() && b.isNumber() {
				return Number(a.num - b.num)
			}
			return slow(c, a, b)
		}
	case "*":
		slow := slow("__mul")
		return func(c *Call) Value {
			a := x(c)
			b := c.beside(a, y)
			if a.isNumber() && b.isNumber() {
				return c.vm.product(a.num, b.num, a.num*b.num)
			}
			return slow(c, a, b)
		}
	}
	k.steps++
	op, slowly := e.op[0], slow(map[token]string{"/": "__div", "%": "__mod", "^": "__pow"}[e.op])
	return func(c *Call) Value {
		a := x(c)
		b := c.beside(a, y)
		switch numbers := a.isNumber() && b.isNumber(); {
		case numbers && op == '/':
			return c.vm.product(a.num, b.num, a.num/b.num)
		case numbers && op == '%':
			return c.vm.product(a.num, b.num, modulo(a.num, b.num))
		}
		return slowly(c, a, b)
	}
}

// product charges a multiplication or a division for subnormal numbers, on which many CPUs are 30 times slower. It returns the result.
func (m *meter) product(a, b, result float64) Value {
	if isSubnormal(a) || isSubnormal(b) || isSubnormal(result) {
		m.spend(m.rules.subnormal)
	}
	return Number(result)
}

// isSubnormal drops the sign, and lets zero wrap around.
func isSubnormal(x float64) bool { return math.Float64bits(x)<<1-1 < 1<<53-1 }

// calculate applies an operator to two numbers.
func (vm *VM) calculate(event string, a, b float64) float64 {
	switch event {
	case "__add":
		return a + b
	case "__sub":
		return a - b
	case "__mul":
		return a * b
	case "__div":
		return a / b
	case "__mod":
		return modulo(a, b)
	case "__pow":
		return vm.power(a, b)
	}
	return -a
}

// modulo is a - floor(a/b)*b, rounded as the reference does after each step.
func modulo(a, b float64) float64 {
	q := math.Floor(float64(a / b))
	p := float64(q * b)
	return a - p
}

// arithmetic is the general form of all operators on numbers.
func (c *Call) arithmetic(event string, a, b Value, x, y expression, line int) Value {
	n, ok := c.vm.toNumber(a)
	m, ok2 := c.vm.toNumber(b)
	if ok && ok2 {
		return Number(c.vm.calculate(event, n, m))
	}
	f := c.vm.metamethod(a, event)
	if f.IsNil() {
		f = c.vm.metamethod(b, event)
	}
	if f.IsNil() {
		if ok {
			x, a = y, b
		}
		c.fail(line, "attempt to perform arithmetic on "+describe(x, a))
	}
	c.line = line
	return c.Invoke(f, a, b)
}

// concatenation compiles a chain of ".." as one operation, so that its time is
// linear.
func (k *compiler) concatenation(e *binary) eval {
	var parts []eval
	var of []expression
	var x expression = e
	for {
		b, ok := x.(*binary)
		if !ok || b.op != ".." {
			break
		}
		parts, of = append(parts, k.expression(b.x)), append(of, b.x)
		x = b.y
	}
	parts, of = append(parts, k.expression(x)), append(of, x)
	line := e.line
	return func(c *Call) Value {
		th := c.thread
		base := th.top
		for _, x := range parts {
			v := x(c)
			th.push(v)
		}
		v := c.concatenate(th.stack[base:th.top], of, line)
		th.top = base
		return v
	}
}
