package lua

// condition compiles an expression of which only the truth matters.
func (k *compiler) condition(e expression) test {
	switch e := e.(type) {
	case *parenthesized:
		return k.condition(e.x)
	case *unary:
		if e.op == "not" {
			k.down(e.line)
			defer k.up()
			x := k.condition(e.x)
			return func(c *Call) bool { return !x(c) }
		}
	case *binary:
		switch e.op {
		case "and", "or":
			k.down(e.line)
			defer k.up()
			x, y, or := k.condition(e.x), k.condition(e.y), e.op == "or"
			return func(c *Call) bool {
				if x(c) == or {
					return or
				}
				return y(c)
			}
		case "==", "~=", "<", "<=", ">", ">=":
			return k.comparison(e)
		}
	}
	x := k.expression(e)
	return func(c *Call) bool { return x(c).Truth() }
}

func (k *compiler) comparison(e *binary) test {
	k.down(e.line)
	defer k.up()
	x, y, line := k.expression(e.x), k.expression(e.y), e.line
	switch e.op {
	case "==", "~=":
		want := e.op == "=="
		return func(c *Call) bool {
			a := x(c)
			b := c.beside(a, y)
			if a.isNumber() && b.isNumber() {
				return (a.num == b.num) == want
			}
			return c.equal(a, b, line) == want
		}
	case "<":
		return func(c *Call) bool {
			a := x(c)
			b := c.beside(a, y)
			if a.isNumber() && b.isNumber() {
				return a.num < b.num
			}
			return c.less(a, b, line)
		}
	case ">":
		return func(c *Call) bool {
			a := x(c)
			b := c.beside(a, y)
			if a.isNumber() && b.isNumber() {
				return a.num > b.num
			}
			return c.less(b, a, line)
		}
	case "<=":
		return func(c *Call) bool {
			a := x(c)
			b := c.beside(a, y)
			if a.isNumber() && b.isNumber() {
				return a.num <= b.num
			}
			return c.lessOrEqual(a, b, line)
		}
	}
	return func(c *Call) bool {
		a := x(c)
		b := c.beside(a, y)
		if a.isNumber() && b.isNumber() {
			return a.num >= b.num
		}
		return c.lessOrEqual(b, a, line)
	}
}
