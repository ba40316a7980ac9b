package query

import (
	"errors"
	"fmt"
	"strings"

	"diskv/internal/quoted"
	"diskv/internal/release"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// maxDepth bounds the nesting of a query. The number belongs to the log format.
const maxDepth = 512

// parser reads a query from left to right. After the first error it stands at the end.
type parser struct {
	s       string
	at      int
	dialect int
	strict  bool // dialect 2 or later, from [release.StrictQueries] on
	params  map[string]string
	budget  *work.Budget
	depth   int
	err     error
}

// Parse reads a query, and puts in the values of its parameters. The budget pays for those, and the caller for the text.
func Parse(s string, dialect int, level release.Level, params map[string]string, b *work.Budget) (*Query, error) {
	p := &parser{s: s, dialect: dialect, params: params, budget: b}
	p.strict = dialect > 1 && level >= release.StrictQueries
	q := &Query{Filter: New(Or), Dialect: dialect} // a query without words finds nothing
	p.skip()
	if p.at < len(s) {
		q.Filter = p.expression(nil)
	}
	p.skip()
	if p.take("=>") {
		q.Nearest = p.nearest()
	}
	p.skip()
	if p.at < len(s) {
		p.fail("")
	}
	if q.Filter.Kind == All && strings.Contains(s, "(") {
		p.modern("a star in parentheses")
	}
	if p.err != nil {
		return nil, p.err
	}
	return q, nil
}

// fail ends the parsing with a syntax error, and an optional hint.
func (p *parser) fail(hint string) { p.failBecause(errors.New(hint)) }

// failBecause is fail with the text of an error as the hint.
func (p *parser) failBecause(hint error) {
	if p.err != nil {
		return
	}
	colon := ""
	if hint.Error() != "" {
		colon = ": "
	}
	p.failWith(quoted.Errorf("Syntax error at offset %d near %.24q%s%v", p.at, p.s[p.at:], colon, hint))
}

func (p *parser) failWith(err error) {
	if p.err == nil && err != nil {
		p.err, p.at = err, len(p.s)
	}
}

// modern refuses a feature in dialect 1.
func (p *parser) modern(feature string) {
	if p.dialect == 1 {
		p.fail(feature + " needs DIALECT 2")
	}
}

func (p *parser) peek() byte {
	if p.at == len(p.s) {
		return 0
	}
	return p.s[p.at]
}

func (p *parser) has(prefix string) bool { return strings.HasPrefix(p.s[p.at:], prefix) }

// take consumes a sign, and the spaces before it.
func (p *parser) take(sign string) bool {
	start := p.at
	p.spaces()
	if p.has(sign) {
		p.at += len(sign)
		return true
	}
	p.at = start
	return false
}

// takeStar consumes a star that follows without a space.
func (p *parser) takeStar() bool { return p.peek() == '*' && p.take("*") }

func (p *parser) expect(sign string) {
	if !p.take(sign) {
		p.fail("expected " + sign)
	}
}

func (p *parser) spaces() {
	for p.at < len(p.s) && p.s[p.at] <= ' ' {
		p.at++
	}
}

// skip passes the bytes that only separate words.
func (p *parser) skip() {
	for ; p.at < len(p.s); p.at++ {
		if p.atWord() || strings.IndexByte(`()|-~@"%*${}[]:;`, p.peek()) >= 0 || p.has("=>") || p.atSingleQuote() {
			return
		}
	}
}

// atSingleQuote tells the beginning of a phrase from an apostrophe.
func (p *parser) atSingleQuote() bool {
	return p.peek() == '\'' && p.dialect > 1 && (p.at == 0 || !text.InWord(p.s[p.at-1])) && strings.Contains(p.s[p.at+1:], "'")
}

func (p *parser) atEscape() bool {
	return p.peek() == '\\' && p.at+1 < len(p.s) && text.Escapable(p.s[p.at+1])
}

func (p *parser) atWord() bool { return text.InWord(p.peek()) || p.atEscape() }

// word consumes a word, and returns it without its escapes.
func (p *parser) word() string {
	var b []byte
	for ; p.atWord(); p.at++ {
		if p.atEscape() {
			p.at++
		}
		b = append(b, p.peek())
	}
	if b == nil {
		p.fail("expected a word")
	}
	return string(b)
}

// quoted consumes a text between two equal quotes, and returns it with its escapes.
func (p *parser) quoted() string {
	quote, start := p.peek(), p.at+1
	for end := start; end < len(p.s); end++ {
		switch p.s[end] {
		case quote:
			p.at = end + 1
			return p.s[start:end]
		case '\\':
			end++
		}
	}
	p.fail("the quote has no end")
	return ""
}

// The price of a byte of a parameter, each time that the query names it. The numbers belong to the log format.
const paramWork, paramMemory = 8, 2

var errOverdrawn = errors.New("the parameters of the query exceed its budget")

// param returns the value of a parameter.
func (p *parser) param(name string) string {
	p.modern("a parameter")
	value, ok := p.params[name]
	if !ok {
		p.failWith(quoted.Errorf("no such parameter %.64q: give it after PARAMS", name))
	}
	if !p.budget.Spend(paramWork*len(value)) || !p.budget.Hold(paramMemory*len(value)) {
		p.failWith(errOverdrawn)
		return ""
	}
	return value
}

// wordOrParam consumes a word, or a parameter in its place.
func (p *parser) wordOrParam() string {
	if p.peek() != '$' {
		return p.word()
	}
	p.at++
	value := p.param(p.word())
	if p.strict {
		return unescape(value)
	}
	return value
}

func joined(kind Kind, parts []*Node) *Node {
	if len(parts) == 1 {
		return parts[0]
	}
	return New(kind, parts...)
}

// expression reads everything up to a closing parenthesis. Its words are searched in some fields.
func (p *parser) expression(fields []string) *Node {
	if p.dialect == 1 {
		return p.intersection(func() *Node { return p.operand(fields) })
	}
	return p.union(func() *Node { return p.intersection(func() *Node { return p.unary(fields) }) })
}

func (p *parser) intersection(part func() *Node) *Node {
	parts := []*Node{part()}
	for p.skip(); p.at < len(p.s) && p.peek() != ')' && p.peek() != '|' && !p.has("=>"); p.skip() {
		parts = append(parts, part())
	}
	return joined(And, parts)
}

func (p *parser) union(part func() *Node) *Node {
	parts := []*Node{part()}
	for p.skip(); p.take("|"); p.skip() {
		parts = append(parts, part())
	}
	return joined(Or, parts)
}

// operand reads the part to which -, ~ or a field applies.
func (p *parser) operand(fields []string) *Node {
	if p.dialect == 1 {
		return p.union(func() *Node { return p.unary(fields) })
	}
	return p.unary(fields)
}

func (p *parser) unary(fields []string) *Node {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxDepth {
		p.fail(fmt.Sprintf("a query has at most %d levels", maxDepth))
		return New(All)
	}
	p.skip()
	switch {
	case p.numberEnd() == 0 && p.take("-"):
		return New(Not, p.operand(fields))
	case p.take("~"):
		return New(Optional, p.operand(fields))
	}
	n := p.primary(fields)
	p.attributes(n)
	return n
}

func (p *parser) primary(fields []string) *Node {
	switch {
	case p.take("("):
		n := p.expression(fields)
		p.expect(")")
		return n
	case p.take("@"):
		if fields != nil && p.dialect > 1 {
			p.fail("a field cannot stand within the clause of another one")
		}
		return p.field()
	case len(fields) == 1 && p.take("{"): // LangChain writes @f:({a}|{b})
		return p.tags(fields)
	case p.atQuotedTerm():
		return quotedWords(p.quotedTerm(), fields)
	case p.peek() == '"' || p.peek() == '\'':
		return phrase(p.quoted(), fields)
	case p.dialect > 1 && p.has("ismissing(") && p.take("ismissing("):
		n := New(Missing)
		p.expect("@")
		n.Fields = []string{p.attributeName()}
		p.expect(")")
		return n
	case p.peek() == '*':
		p.at++
		if !p.atWord() && p.peek() != '$' {
			if p.strict && fields != nil {
				p.fail("a star alone cannot follow a field; use w'*' for any word")
			}
			return New(All)
		}
		p.at--
	}
	words := []*Node{newWord(p.term(), fields)}
	for p.dialect == 1 && words[0].Terms[0].Match == Stemmed { // plain words in a row are one operand
		start := p.at
		p.skip()
		if !p.atWord() {
			break
		}
		t := p.term()
		if t.Match != Stemmed && p.err == nil {
			p.at = start
			break
		}
		words = append(words, newWord(t, fields))
	}
	return joined(And, words)
}

func newWord(t Term, fields []string) *Node {
	n := New(Word)
	n.Terms, n.Fields = []Term{t}, fields
	return n
}

func phrase(s string, fields []string) *Node {
	n := New(And)
	n.Slop, n.InOrder = 0, true
	for word, rest := text.Next(nil, []byte(s)); len(word) > 0; word, rest = text.Next(word[:0], rest) {
		n.Children = append(n.Children, newWord(Term{Text: string(word), Match: Exact}, fields))
	}
	if s == "" {
		return newWord(Term{Match: Exact}, fields)
	}
	return n
}

// term reads a word or a pattern.
func (p *parser) term() Term {
	const maxDistance = 3
	if end := p.numberEnd(); end > 0 {
		t := Term{Text: p.s[p.at:end]}
		p.at = end
		if p.strict && p.takeStar() {
			t.Match = Prefix
		}
		return t
	}
	if p.dialect > 1 && p.has("w'") && strings.Contains(p.s[p.at+2:], "'") {
		p.at++
		return p.wildcard()
	}
	if p.peek() == '%' {
		t := Term{Match: Fuzzy}
		for t.Distance < maxDistance && p.take("%") {
			t.Distance++
		}
		p.spaces()
		t.Text = p.wordOrParam()
		for range t.Distance {
			p.expect("%")
		}
		return t
	}
	before := p.take("*")
	t := Term{Text: p.wordOrParam()}
	after := p.takeStar()
	t.Match = affix(before, after, Stemmed)
	return t
}

// wildcard reads the pattern after a w.
func (p *parser) wildcard() Term { return p.wildcardOf(p.quoted()) }

func (p *parser) wildcardOf(pattern string) Term {
	if name, ok := strings.CutPrefix(pattern, "$"); ok {
		pattern = p.param(name)
	}
	return Term{Text: pattern, Match: Wildcard}
}

// affix returns the match of a term with stars before or after it.
func affix(before, after bool, neither Match) Match {
	switch {
	case before && after:
		return Infix
	case before:
		return Suffix
	case after:
		return Prefix
	}
	return neither
}

// numberEnd returns the end of a number with a sign or a fraction, which counts as one word, or 0.
func (p *parser) numberEnd() int {
	digits := func(from int) int { return len(p.s) - len(strings.TrimLeft(p.s[from:], "0123456789")) }
	start := p.at
	if p.peek() == '-' {
		start++
	}
	whole := digits(start)
	end := whole
	if whole < len(p.s) && p.s[whole] == '.' && digits(whole+1) > whole+1 {
		end = digits(whole + 1)
	}
	if whole == start || start == p.at && end == whole || end < len(p.s) && text.InWord(p.s[end]) {
		return 0
	}
	return end
}
