package aggregate

import (
	"math"
	"strings"

	"diskv/internal/redis/lua/portable"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// expression computes a value from a row. Null stands for a missing property, and makes arithmetic null.
type expression func(e *Env, row Row) Value

// maxOperands bounds the size of an expression, and with it the depth of its calls. The number belongs to the log format.
const maxOperands = 4096

// operators has the binary operators, the weakest first.
var operators = [][]string{{"||"}, {"&&"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/", "%"}}

// compiler reads an expression. After the first error it stands at the end.
type compiler struct {
	s        string
	at       int
	operands int
	uses     []string
	words    *schema.Words // takes the error
}

// compile returns an expression and its properties.
func compile(s string, w *schema.Words) (expression, []string) {
	c := &compiler{s: s, words: w}
	x := c.binary(0)
	c.spaces()
	if c.at < len(s) {
		c.fail("expected an operator")
	}
	return x, c.uses
}

// Condition is an expression outside of a pipeline. Any goroutine may use it.
type Condition struct {
	Uses []string // its properties
	x    expression
}

// NewCondition compiles an expression.
func NewCondition(s string) (*Condition, error) {
	w := schema.NewWords(nil)
	x, uses := compile(s, w)
	return &Condition{uses, x}, w.Err()
}

// Holds reports whether the expression is true for a row. It is false if it fails.
func (c *Condition) Holds(row Row, b *work.Budget) bool {
	e := Env{Budget: b}
	return c.x(&e, row).truth() && e.err == nil
}

func (c *compiler) fail(hint string) expression {
	c.words.Failf("Syntax error at offset %d of the expression %.64q: %s", c.at, c.s, hint)
	c.at = len(c.s)
	return constant(Value{})
}

func constant(v Value) expression { return func(*Env, Row) Value { return v } }

func (c *compiler) spaces() {
	for c.at < len(c.s) && c.s[c.at] <= ' ' {
		c.at++
	}
}

// take consumes one of some signs, and returns it or "".
func (c *compiler) take(signs ...string) string {
	c.spaces()
	for _, sign := range signs {
		if strings.HasPrefix(c.s[c.at:], sign) {
			c.at += len(sign)
			return sign
		}
	}
	return ""
}

func (c *compiler) binary(level int) expression {
	if level == len(operators) {
		return c.unary()
	}
	x := c.binary(level + 1)
	for op := c.take(operators[level]...); op != ""; op = c.take(operators[level]...) {
		x = operation(op, x, c.binary(level+1))
	}
	return x
}

func (c *compiler) unary() expression {
	c.operands++
	if c.operands > maxOperands {
		return c.fail("too many operands")
	}
	switch c.take("!", "-", "+") {
	case "!":
		x := c.unary()
		return func(e *Env, row Row) Value { return truthOf(e.spend(work.Step) && !x(e, row).truth()) }
	case "-":
		return operation("-", constant(NumberOf(0)), c.unary())
	case "+":
		return c.unary()
	}
	x := c.primary()
	if c.take("^") != "" {
		return operation("^", x, c.unary())
	}
	return x
}

func (c *compiler) primary() expression {
	switch sign := c.take("(", "@", "$", `"`, "'"); sign {
	case "(":
		x := c.binary(0)
		if c.take(")") == "" {
			return c.fail("expected )")
		}
		return x
	case "@":
		name := c.until(func(b byte) bool { return !text.InWord(b) })
		c.uses = append(c.uses, name)
		return func(e *Env, row Row) Value {
			e.spend(work.Step + 4*len(row))
			return row.Get(name)
		}
	case "$":
		name := c.until(func(b byte) bool { return !text.InWord(b) })
		return func(e *Env, _ Row) Value {
			e.spend(work.Step + len(name)/8)
			if value, ok := e.Params[name]; ok {
				return TextOf(value)
			}
			return e.failf("no such parameter %.64q: give it after PARAMS", name)
		}
	case `"`, "'":
		s := c.until(func(b byte) bool { return b == sign[0] })
		if c.take(sign) == "" {
			return c.fail("the quote has no end")
		}
		return constant(TextOf(s))
	}
	return c.symbol()
}

// until consumes bytes up to an end that has no backslash, and returns them without their escapes.
func (c *compiler) until(end func(byte) bool) string {
	var b []byte
	for ; c.at < len(c.s); c.at++ {
		if c.s[c.at] == '\\' && c.at+1 < len(c.s) && text.Escapable(c.s[c.at+1]) {
			c.at++
		} else if end(c.s[c.at]) {
			break
		}
		b = append(b, c.s[c.at])
	}
	return string(b)
}

// symbol reads a number, NULL or a call.
func (c *compiler) symbol() expression {
	start := c.at
	word := text.Lower(c.until(func(b byte) bool {
		exponent := (b == '-' || b == '+') && c.at > start && c.s[start] <= '9' && c.s[c.at-1]|0x20 == 'e'
		return !text.InWord(b) && b != '.' && !exponent
	}))
	if x, ok := schema.ParseNumber(word); ok {
		return constant(NumberOf(x))
	}
	if word == "null" {
		return constant(Value{})
	}
	if word == "" || c.take("(") == "" {
		c.at = start
		return c.fail("expected a number, a quoted text, a @property or a function")
	}
	var args []expression
	for c.take(")") == "" {
		if len(args) > 0 && c.take(",") == "" {
			return c.fail("expected , or )")
		}
		args = append(args, c.binary(0))
	}
	f, known := functions[word]
	switch {
	case word == "case" && len(args) == 3:
		return func(e *Env, row Row) Value {
			if e.spend(work.Step) && args[0](e, row).truth() {
				return args[1](e, row)
			}
			return args[2](e, row)
		}
	case !known && word != "case":
		c.words.Failf("diskv does not support the function %.64q", word)
	case !known || len(args) < f.least || len(args) > f.most:
		c.words.Failf("the function %s cannot take %d arguments", word, len(args))
	}
	return f.call(args)
}

func operation(op string, x, y expression) expression {
	if op == "&&" || op == "||" {
		return func(e *Env, row Row) Value {
			if first := x(e, row).truth(); !e.spend(work.Step) || first == (op == "||") {
				return truthOf(first)
			}
			return truthOf(y(e, row).truth())
		}
	}
	relation := strings.ContainsAny(op, "=<>")
	return func(e *Env, row Row) Value {
		a := x(e, row)
		if !e.Budget.Hold(a.size()) {
			return Value{}
		}
		b := y(e, row)
		e.Budget.Free(a.size())
		switch {
		case !e.spend(work.Step + (a.size()+b.size())/8):
			return Value{}
		case relation:
			return truthOf(holds(op, a, b))
		case a.Kind == Null || b.Kind == Null:
			return Value{}
		case op == "^":
			e.spend(work.Distance)
		}
		return NumberOf(arithmetic(op, e.numberOf(a), e.numberOf(b)))
	}
}

// numberOf converts an operand, or ends the run.
func (e *Env) numberOf(v Value) float64 {
	x, ok := v.number()
	if !ok {
		e.failf("Error converting %.64q to a number", v.Text)
	}
	return x
}

// holds decides a comparison. A text beside a number counts as a number if it can. Null only equals null.
func holds(op string, a, b Value) bool {
	x, okX := a.number()
	y, okY := b.number()
	order := 0
	switch {
	case okX && okY && (a.Kind == Number || b.Kind == Number):
		if math.IsNaN(x) || math.IsNaN(y) {
			return op == "!="
		}
		order = compare(NumberOf(x), NumberOf(y))
	case a.Kind == b.Kind:
		order = compare(a, b)
	case a.Kind == Null || b.Kind == Null:
		return op == "!="
	default:
		order = strings.Compare(a.String(), b.String())
	}
	if op == "!=" {
		return order != 0
	}
	return strings.Contains(op, "<=>"[order+1:][:1])
}

// arithmetic follows Redis, where a division by zero gives no number.
func arithmetic(op string, x, y float64) float64 {
	switch {
	case op == "+":
		return x + y
	case op == "-":
		return x - y
	case op == "*":
		return x * y
	case op == "^":
		return portable.Pow(x, y)
	case y == 0:
		return math.NaN()
	case op == "/":
		return x / y
	}
	return math.Mod(x, y)
}
