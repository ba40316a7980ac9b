package lua

import "fmt"

// Limits of a source, as in the reference.
const (
	maxLevels   = 200
	maxLocals   = 200
	maxUpvalues = 60
)

// parser reads a source in one pass, as the reference does, with the same messages.
type parser struct {
	lexer
	levels int
	f      *functionState
}

// functionState is the function that is being parsed.
type functionState struct {
	*function
	outer   *functionState
	visible []*variable
	free    int // the next slot
	loops   int
}

// parse returns the main function of a source.
func parse(name, source string, m *meter) *function {
	m.steps(256)
	if len(source) > m.rules.maxSource {
		panic(syntaxError{fmt.Sprintf("%s: the script has %d bytes; at most %d are allowed", name, len(source), m.rules.maxSource)})
	}
	m.reserve(len(source))
	m.steps(len(source))
	p := &parser{lexer: lexer{meter: m, source: source, name: name, line: 1}}
	p.openFunction(0)
	p.f.vararg = true
	p.advance()
	body := p.block()
	if p.token != tokenEnd {
		p.expected(tokenEnd)
	}
	return p.closeFunction(body)
}

func (e syntaxError) Error() string { return e.text }

func (p *parser) openFunction(line int) {
	p.f = &functionState{function: &function{line: line}, outer: p.f}
}

func (p *parser) closeFunction(body *block) *function {
	f := p.f
	f.body = body
	p.f = f.outer
	return f.function
}

// textConstant copies its text, because the value may outlive the source.
func (p *parser) textConstant(text string) *constant { return &constant{p.named(p.clone(text))} }

func (p *parser) expected(t token) { p.fail("'" + string(t) + "' expected") }

// accept passes a token if it is the current one.
func (p *parser) accept(t token) bool {
	if p.token != t {
		return false
	}
	p.advance()
	return true
}

func (p *parser) require(t token) {
	if !p.accept(t) {
		p.expected(t)
	}
}

// closing requires the end of something that began with another token.
func (p *parser) closing(t, opened token, line int) {
	if p.accept(t) {
		return
	}
	if line == p.line {
		p.expected(t)
	}
	p.fail(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", t, opened, line))
}

func (p *parser) requireName() string {
	name := p.text
	if p.token != tokenName {
		p.expected(tokenName)
	}
	p.advance()
	return name
}

// deeper counts the levels of nesting; the caller subtracts.
func (p *parser) deeper() {
	p.levels++
	if p.levels > maxLevels {
		p.failNear("chunk has too many syntax levels", "")
	}
}

// newVariable gives a variable a slot. It becomes visible later.
func (p *parser) newVariable(name string) *variable {
	f := p.f
	if f.free >= maxLocals {
		p.limit("local variables", maxLocals)
	}
	v := &variable{name: name, slot: f.free}
	f.free++
	f.slots = max(f.slots, f.free)
	return v
}

func (p *parser) limit(what string, most int) {
	where := "main function has"
	if p.f.line > 0 {
		where = fmt.Sprintf("function at line %d has", p.f.line)
	}
	p.failNear(fmt.Sprintf("%s more than %d %s", where, most, what), "")
}

func (p *parser) show(vars ...*variable) { p.f.visible = append(p.f.visible, vars...) }

// scoped parses a block whose variables end with it.
func (p *parser) scoped(vars ...*variable) *block {
	visible, free := len(p.f.visible), p.f.free
	p.show(vars...)
	b := p.block()
	p.f.visible, p.f.free = p.f.visible[:visible], free
	return b
}

func (p *parser) blockEnds() bool {
	switch p.token {
	case "else", "elseif", "end", "until", tokenEnd:
		return true
	}
	return false
}

func (p *parser) block() *block {
	b := &block{}
	p.deeper()
	for last := false; !last && !p.blockEnds(); {
		var s statement
		s, last = p.statement()
		b.list = append(b.list, s)
		p.accept(";")
	}
	p.levels--
	return b
}

// statement returns the next statement, and whether it must be the last.
func (p *parser) statement() (s statement, last bool) {
	line := p.line
	switch p.token {
	case "if":
		return p.parseIf(line), false
	case "while":
		p.advance()
		condition := p.expression()
		p.require("do")
		p.f.loops++
		body := p.scoped()
		p.f.loops--
		p.closing("end", "while", line)
		return &whileLoop{condition, body}, false
	case "do":
		p.advance()
		body := p.scoped()
		p.closing("end", "do", line)
		return &doStatement{body}, false
	case "for":
		return p.parseFor(line), false
	case "repeat":
		return p.parseRepeat(line), false
	case "function":
		return p.parseFunctionStatement(line), false
	case "local":
		p.advance()
		if p.accept("function") {
			v := p.newVariable(p.requireName())
			p.show(v)
			return &localFunction{v, p.functionBody(false, p.line)}, false
		}
		return p.parseLocal(), false
	case "return":
		p.advance()
		r := &returnStatement{line: line}
		if !p.blockEnds() && p.token != ";" {
			r.values = p.expressions()
		}
		return r, true
	case "break":
		p.advance()
		if p.f.loops == 0 {
			p.fail("no loop to break")
		}
		return &breakStatement{}, true
	}
	return p.parseExpressionStatement(), false
}

func (p *parser) parseIf(line int) statement {
	s := &ifStatement{}
	for {
		p.advance() // if or elseif
		s.conditions = append(s.conditions, p.expression())
		p.require("then")
		s.bodies = append(s.bodies, p.scoped())
		if p.token != "elseif" {
			break
		}
	}
	if p.accept("else") {
		s.bodies = append(s.bodies, p.scoped())
	}
	p.closing("end", "if", line)
	return s
}

func (p *parser) parseRepeat(line int) statement {
	p.advance()
	visible, free := len(p.f.visible), p.f.free
	p.f.loops++
	body := p.block()
	p.f.loops--
	p.closing("until", "repeat", line)
	condition := p.expression() // sees the variables of the body
	p.f.visible, p.f.free = p.f.visible[:visible], free
	return &repeatLoop{body, condition}
}

func (p *parser) parseFor(line int) statement {
	p.advance()
	first := p.requireName()
	free := p.f.free
	defer func() { p.f.free = free }()
	switch p.token {
	case "=":
		p.advance()
		s := &numericFor{line: line, step: &constant{Number(1)}}
		s.start = p.expression()
		p.require(",")
		s.stop = p.expression()
		if p.accept(",") {
			s.step = p.expression()
		}
		s.v = p.newVariable(first)
		s.body = p.loopBody(line, s.v)
		return s
	case ",", "in":
		names := []string{first}
		for p.accept(",") {
			names = append(names, p.requireName())
		}
		p.require("in")
		s := &genericFor{line: p.line}
		s.values = p.expressions()
		for _, n := range names {
			s.vars = append(s.vars, p.newVariable(n))
		}
		s.body = p.loopBody(line, s.vars...)
		return s
	}
	p.fail("'=' or 'in' expected")
	return nil
}

func (p *parser) loopBody(line int, vars ...*variable) *block {
	p.require("do")
	p.f.loops++
	body := p.scoped(vars...)
	p.f.loops--
	p.closing("end", "for", line)
	return body
}

func (p *parser) parseLocal() statement {
	var names []string
	for {
		names = append(names, p.requireName())
		if !p.accept(",") {
			break
		}
	}
	s := &localStatement{}
	if p.accept("=") {
		s.values = p.expressions()
	}
	for _, n := range names {
		s.vars = append(s.vars, p.newVariable(n))
	}
	p.show(s.vars...)
	return s
}

func (p *parser) parseFunctionStatement(line int) statement {
	p.advance()
	name := p.requireName()
	target := p.resolve(name)
	method := false
	for !method && (p.token == "." || p.token == ":") {
		method = p.token == ":"
		p.advance()
		key := p.requireName()
		target = &indexed{target, p.textConstant(key), p.ended}
	}
	f := p.functionBody(method, line)
	return &assignment{[]expression{target}, []expression{f}, line}
}

func (p *parser) parseExpressionStatement() statement {
	e := p.suffixed()
	if c, ok := e.(*call); ok {
		return &callStatement{c}
	}
	s := &assignment{}
	for {
		switch e.(type) {
		case *localName, *upName, *globalName, *indexed:
		default:
			p.fail("syntax error")
		}
		s.targets = append(s.targets, e)
		if len(s.targets) > maxLevels {
			p.fail("too many variables in assignment")
		}
		if !p.accept(",") {
			break
		}
		e = p.suffixed()
	}
	p.require("=")
	s.values = p.expressions()
	s.line = p.ended
	return s
}

// resolve finds the variable of a name.
func (p *parser) resolve(name string) expression {
	if v := p.local(p.f, name); v != nil {
		return &localName{v}
	}
	if i := p.upvalue(p.f, name); i >= 0 {
		return &upName{i, name}
	}
	return &globalName{name, p.ended}
}

func (p *parser) local(f *functionState, name string) *variable {
	p.steps(1 + (len(f.visible)+len(f.upvalues))*(1+len(name)>>6)/3)
	for i := len(f.visible) - 1; i >= 0; i-- {
		if f.visible[i].name == name {
			f.visible[i].used = true
			return f.visible[i]
		}
	}
	return nil
}

// upvalue returns the index of an upvalue of f, or -1 for a global name.
func (p *parser) upvalue(f *functionState, name string) int {
	if f.outer == nil {
		return -1
	}
	for i, u := range f.upvalues {
		if u.name == name {
			return i
		}
	}
	u := upvalue{name: name, local: p.local(f.outer, name)}
	if u.local != nil {
		u.local.captured = true
	} else {
		u.index = p.upvalue(f.outer, name)
		if u.index < 0 {
			return -1
		}
	}
	if len(f.upvalues) == maxUpvalues {
		p.limit("upvalues", maxUpvalues)
	}
	f.upvalues = append(f.upvalues, u)
	return len(f.upvalues) - 1
}
