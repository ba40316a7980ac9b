package lua

// precedence has the priorities to the left and to the right of each operator.
var precedence = map[token][2]int{
	"+": {6, 6}, "-": {6, 6}, "*": {7, 7}, "/": {7, 7}, "%": {7, 7},
	"^": {10, 9}, "..": {5, 4}, // right associative
	"==": {3, 3}, "~=": {3, 3}, "<": {3, 3}, "<=": {3, 3}, ">": {3, 3}, ">=": {3, 3},
	"and": {2, 2}, "or": {1, 1},
}

const unaryPrecedence = 8

func (p *parser) expressions() []expression {
	list := []expression{p.expression()}
	for p.accept(",") {
		list = append(list, p.expression())
	}
	return list
}

func (p *parser) expression() expression { return p.operators(0) }

// operators reads an expression whose operators bind more tightly than limit.
func (p *parser) operators(limit int) expression {
	p.deeper()
	var x expression
	switch line := p.line; p.token {
	case "not", "-", "#":
		op := p.token
		p.advance()
		x = p.operators(unaryPrecedence)
		if c, ok := x.(*constant); ok && op == "-" && c.value.isNumber() {
			x = &constant{Number(-c.value.num)}
		} else {
			x = &unary{op, x, line}
		}
	default:
		x = p.simple()
	}
	for {
		op := p.token
		binds, ok := precedence[op]
		if !ok || binds[0] <= limit {
			break
		}
		line := p.line
		p.advance()
		x = &binary{op, x, p.operators(binds[1]), line}
	}
	p.levels--
	return x
}

func (p *parser) simple() expression {
	var e expression
	switch p.token {
	case tokenNumber:
		e = &constant{Number(p.number)}
	case tokenString:
		e = p.textConstant(p.text)
	case "nil":
		e = &constant{}
	case "true", "false":
		e = &constant{Bool(p.token == "true")}
	case "...":
		if !p.f.vararg {
			p.fail("cannot use '...' outside a vararg function")
		}
		e, p.f.arg = &varargs{}, nil
	case "{":
		return p.constructor()
	case "function":
		line := p.line
		p.advance()
		return p.functionBody(false, line)
	default:
		return p.suffixed()
	}
	p.advance()
	return e
}

// suffixed reads a name or a parenthesis with all that follows it.
func (p *parser) suffixed() expression {
	var e expression
	switch line := p.line; p.token {
	case "(":
		p.advance()
		e = &parenthesized{p.expression()}
		p.closing(")", "(", line)
	case tokenName:
		name := p.text
		p.advance()
		e = p.resolve(name)
	default:
		p.fail("unexpected symbol")
	}
	for {
		switch p.token {
		case ".":
			p.advance()
			e = &indexed{e, p.textConstant(p.requireName()), p.ended}
		case "[":
			p.advance()
			key := p.expression()
			p.require("]")
			e = &indexed{e, key, p.ended}
		case ":":
			p.advance()
			method := p.requireName()
			c := p.arguments(e)
			c.method = method
			e = c
		case "(", "{", tokenString:
			e = p.arguments(e)
		default:
			return e
		}
	}
}

func (p *parser) arguments(f expression) *call {
	c := &call{function: f, line: p.line}
	switch p.token {
	case tokenString:
		c.args = []expression{p.textConstant(p.text)}
		p.advance()
	case "{":
		c.args = []expression{p.constructor()}
	case "(":
		if p.line != p.ended {
			p.fail("ambiguous syntax (function call x new statement)")
		}
		p.advance()
		if p.token != ")" {
			c.args = p.expressions()
		}
		p.closing(")", "(", c.line)
	default:
		p.fail("function arguments expected")
	}
	return c
}

func (p *parser) constructor() expression {
	c := &constructor{line: p.line}
	p.require("{")
	for p.token != "}" {
		var item tableItem
		switch {
		case p.token == tokenName && p.peek() == "=":
			item.key = p.textConstant(p.requireName())
			p.require("=")
		case p.token == "[":
			p.advance()
			item.key = p.expression()
			p.require("]")
			p.require("=")
		}
		item.value = p.expression()
		c.items = append(c.items, item)
		if !p.accept(",") && !p.accept(";") {
			break
		}
	}
	p.closing("}", "{", c.line)
	return c
}

// functionBody reads the parameters and the body of a function.
func (p *parser) functionBody(method bool, line int) *function {
	p.openFunction(line)
	f := p.f
	if method {
		f.params = append(f.params, p.newVariable("self"))
	}
	p.require("(")
	for more := p.token != ")"; more; more = p.accept(",") {
		if p.accept("...") {
			f.vararg, f.arg = true, p.newVariable("arg")
			break
		}
		if p.token != tokenName {
			p.fail("<name> or '...' expected")
		}
		f.params = append(f.params, p.newVariable(p.requireName()))
	}
	p.require(")")
	p.show(f.params...)
	arg := f.arg
	if arg != nil {
		p.show(arg)
	}
	body := p.block()
	if arg != nil && arg.used {
		first := &localStatement{vars: []*variable{arg}}
		if f.arg != nil {
			first.values = []expression{&argTable{}}
		}
		body.list = append([]statement{first}, body.list...)
	}
	p.closing("end", "function", line)
	return p.closeFunction(body)
}
