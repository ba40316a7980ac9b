package jsonpath

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"diskv/internal/data/jsondoc"
)

// The limits of a path.
const (
	MaxBytes   = 64 << 10
	maxNesting = 64 // of filters, parentheses and negations
)

// compileByteWork is the price of a byte of a path, and about the memory for it.
const compileByteWork = 32

var root, legacyRoot = &Path{}, &Path{legacy: true}

// Compile parses a path. Its errors have the form of Redis'.
func Compile(text []byte, b jsondoc.Budget) (*Path, error) {
	switch {
	case string(text) == "$":
		return root, nil
	case string(text) == ".":
		return legacyRoot, nil
	case len(text) > MaxBytes:
		return nil, fmt.Errorf("ERR the path has more than %d bytes", MaxBytes)
	case !b.Spend(compileByteWork*(len(text)+4)) || !b.Hold(compileByteWork*len(text)):
		return nil, jsondoc.ErrStopped
	case !utf8.Valid(text): // its names can enter a document
		return nil, errors.New("ERR the path is not valid UTF-8")
	}
	p := parser{text: Rooted(text), at: 1, budget: b}
	path := &Path{segments: p.segments(), legacy: IsLegacy(text)}
	if p.at < len(p.text) {
		p.fail(". or [")
	}
	if p.err != nil {
		return nil, p.err
	}
	return path, nil
}

// IsLegacy is [Path.Legacy] for a text.
func IsLegacy(text []byte) bool {
	return len(text) == 0 || text[0] != '$' || len(text) > 1 && text[1] != '.' && text[1] != '['
}

// Rooted returns a copy of a path that begins with $.
func Rooted(text []byte) []byte {
	out := make([]byte, 0, len(text)+2)
	switch {
	case !IsLegacy(text):
	case len(text) > 0 && text[0] == '.':
		out = append(out, '$')
	default:
		out = append(out, "$."...)
	}
	return append(out, text...)
}

// parser moves to the end of its text with the first error, so that all loops end.
type parser struct {
	text    []byte
	at      int
	nesting int
	budget  jsondoc.Budget
	err     error
}

func (p *parser) fail(expected string) {
	const shown = 64
	if p.err == nil {
		//nolint:staticcheck,revive // the words of Redis
		p.err = fmt.Errorf(`Error occurred on position %d, "%s ---->>>> %s", expected %s`,
			p.at+1, p.text[max(p.at-shown, 0):p.at], p.text[p.at:min(p.at+shown, len(p.text))], expected)
	}
	p.at = len(p.text)
}

// peek returns the next byte, or 0.
func (p *parser) peek() byte {
	if p.at == len(p.text) {
		return 0
	}
	return p.text[p.at]
}

func (p *parser) skipSpace() {
	for c := p.peek(); c == ' ' || c == '\t' || c == '\n' || c == '\r'; c = p.peek() {
		p.at++
	}
}

func (p *parser) take(word string) bool {
	found := len(p.text)-p.at >= len(word) && string(p.text[p.at:p.at+len(word)]) == word
	if found {
		p.at += len(word)
	}
	return found
}

// token is take after white space.
func (p *parser) token(word string) bool {
	p.skipSpace()
	return p.take(word)
}

func (p *parser) segments() (all []segment) {
	for {
		var s segment
		switch {
		case p.token(".."):
			s = segment{true, p.afterDot()}
		case p.take("."):
			s.selectors = p.afterDot()
		case p.take("["):
			s.selectors = p.bracket()
		default:
			return all
		}
		all = append(all, s)
	}
}

func (p *parser) afterDot() []selector {
	switch c := p.peek(); {
	case p.take("["):
		return p.bracket()
	case p.take("*"):
		return []selector{{kind: wildcard}}
	case c == '"' || c == '\'':
		return []selector{{name: p.quoted(false)}}
	}
	return []selector{{name: p.word("a name, * or [")}}
}

// word reads a bare name or literal.
func (p *parser) word(expected string) []byte {
	start := p.at
	for c := p.peek(); c > ' ' && strings.IndexByte(`.[](),*'"?<>=!&|`, c) < 0; c = p.peek() {
		p.at++
	}
	if p.at == start {
		p.fail(expected)
	}
	return p.text[start:p.at]
}

// quoted reads a string. An unknown escape stays as it is. In a regular expression, so do all but those of
// quotes and the backslash.
func (p *parser) quoted(forPattern bool) (text []byte) {
	quote := p.peek()
	for p.at++; p.at < len(p.text); p.at++ {
		c := p.text[p.at]
		if c == quote {
			p.at++
			return text
		}
		if c == '\\' && p.at+1 < len(p.text) {
			if next := p.text[p.at+1]; next == '\\' || next == '\'' || next == '"' {
				c, p.at = next, p.at+1
			} else if r, size, fault := jsondoc.Unescape(p.text[p.at:]); fault == "" && !forPattern {
				text, p.at = utf8.AppendRune(text, r), p.at+size-1
				continue
			}
		}
		text = append(text, c)
	}
	p.fail("the end of the string")
	return nil
}

func (p *parser) bracket() (all []selector) {
	for more := true; more; more = p.token(",") {
		all = append(all, p.selector())
	}
	if !p.take("]") {
		p.fail(", or ]")
	}
	return all
}

func (p *parser) selector() selector {
	switch {
	case p.token("*"):
		return selector{kind: wildcard}
	case p.take("?"):
		return selector{kind: byFilter, filter: p.chain("||")}
	case p.peek() == '"' || p.peek() == '\'':
		return selector{name: p.quoted(false)}
	}
	s := selector{kind: byIndex, start: p.integer(), step: 1}
	if !p.token(":") {
		if s.start == unbounded {
			p.fail("a quoted name, an index, a slice, * or a filter")
		}
		return s
	}
	s.kind, s.end = bySlice, p.integer()
	if p.token(":") {
		if step := p.integer(); step != unbounded {
			s.step = step
		}
	}
	return s
}

// integer returns unbounded if there is none. A vast one becomes one that is still beyond every array.
func (p *parser) integer() int {
	p.skipSpace()
	start := p.at
	p.take("-")
	for c := p.peek(); c >= '0' && c <= '9'; c = p.peek() {
		p.at++
	}
	if digits := string(p.text[start:p.at]); digits != "" && digits != "-" {
		n, _ := strconv.ParseInt(digits, 10, 31)
		return int(n)
	}
	p.at = start
	return unbounded
}

// chain reads the conditions that || or && joins. The second binds more tightly.
func (p *parser) chain(operator string) *condition {
	c := &condition{operator: operator}
	for more := true; more; more = p.token(operator) {
		if operator == "||" {
			c.parts = append(c.parts, p.chain("&&"))
		} else {
			c.parts = append(c.parts, p.condition())
		}
	}
	if len(c.parts) == 1 {
		return c.parts[0]
	}
	return c
}

func (p *parser) condition() *condition {
	p.nesting++
	if p.nesting > maxNesting {
		p.fail(fmt.Sprintf("at most %d filters and parentheses within each other", maxNesting))
	}
	defer func() { p.nesting-- }()
	p.budget.Spend(16 * stepWork)
	switch {
	case p.token("!"):
		return &condition{operator: "!", parts: []*condition{p.condition()}}
	case p.take("("):
		c := p.chain("||")
		if !p.token(")") {
			p.fail("an operator or )")
		}
		return c
	}
	c := &condition{left: p.operand(false)}
	for _, operator := range comparisons {
		if p.token(operator) {
			c.operator, c.right = operator, p.operand(operator == "=~")
			break
		}
	}
	if c.operator == "=~" && c.right.origin == 0 && p.err == nil {
		c.pattern = compilePattern(c.right.literal.Text(), p.budget)
		if c.pattern.expected != "" {
			p.fail(c.pattern.expected)
		}
	}
	return c
}

func (p *parser) operand(forPattern bool) operand {
	const expected = "@, $, a string, a number, true, false or null"
	p.skipSpace()
	switch c := p.peek(); c {
	case '@', '$':
		p.at++
		return operand{origin: c, segments: p.segments()}
	case '"', '\'':
		return operand{literal: jsondoc.StringValue(p.quoted(forPattern)).Node(jsondoc.Free)}
	}
	start := p.at
	for more := true; more; more = p.take(".") {
		p.word(expected)
	}
	v, err := jsondoc.Parse(bytes.ToLower(p.text[start:p.at]), p.budget)
	if err != nil || v.Kind() > jsondoc.Float {
		p.at = start
		p.fail(expected)
		return operand{}
	}
	return operand{literal: v.Node(jsondoc.Free)}
}
