package query

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"diskv/internal/quoted"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
)

// field reads a clause after its @.
func (p *parser) field() *Node {
	fields := []string{p.attributeName()}
	if n := p.comparison(fields[0]); n != nil {
		return n
	}
	for p.take("|") {
		p.spaces()
		fields = append(fields, p.attributeName())
	}
	p.expect(":")
	switch {
	case len(fields) == 1 && p.take("{"):
		return p.tags(fields)
	case len(fields) == 1 && p.take("["):
		return p.bracket(fields[0])
	}
	return p.operand(fields)
}

// attributeName reads the name of a field. Redis needs a backslash before each dot in it, which LangChain leaves out.
func (p *parser) attributeName() string {
	parts := []string{p.word()}
	for p.peek() == '.' {
		p.at++
		parts = append(parts, p.word())
	}
	return strings.Join(parts, ".")
}

// tags reads a list of tags after its {.
func (p *parser) tags(fields []string) *Node {
	n := New(Tags)
	n.Fields, n.Terms = fields, []Term{p.tag()}
	for p.take("|") {
		n.Terms = append(n.Terms, p.tag())
	}
	p.expect("}")
	return n
}

// comparison reads a clause such as @n>=5 after its field, or returns nil.
func (p *parser) comparison(field string) *Node {
	for _, operator := range []string{"==", "!=", ">=", "<=", ">", "<"} {
		if !p.take(operator) {
			continue
		}
		p.modern("a comparison")
		low := p.value()
		p.refuseExclusion(low)
		high := low
		switch operator {
		case ">=":
			high = "inf"
		case "<=":
			low = "-inf"
		case ">":
			low, high = "("+low, "inf"
		case "<":
			low, high = "-inf", "("+high
		case "!=":
			return New(Not, p.checked(NewRange(field, low, high)))
		}
		return p.checked(NewRange(field, low, high))
	}
	return nil
}

// refuseExclusion refuses a parenthesis before a number that is no bound of a range.
func (p *parser) refuseExclusion(number string) {
	if p.strict && strings.HasPrefix(number, "(") {
		p.fail("only a range of two numbers can exclude one; use > or <")
	}
}

func (p *parser) checked(n *Node, err error) *Node {
	if err != nil {
		p.failBecause(err)
		return New(All)
	}
	return n
}

// tag reads up to the next | or }.
func (p *parser) tag() Term {
	p.spaces()
	switch {
	case p.atQuotedTerm():
		return quotedTag(p.quotedTerm())
	case p.peek() == '"' || p.atSingleQuote():
		return Term{Text: unescape(p.quoted()), Match: Exact}
	case p.dialect > 1 && p.has("w'") && strings.Contains(p.s[p.at+2:], "'"):
		p.at++
		return p.wildcard()
	}
	before, after := p.take("*"), false
	if p.dialect > 1 && p.peek() == '$' {
		return Term{Text: p.wordOrParam(), Match: affix(before, p.take("*"), Exact)}
	}
	start, end := p.at, p.at // without the last spaces and a last star
	for ; p.at < len(p.s) && p.peek() != '|' && p.peek() != '}'; p.at++ {
		switch c := p.peek(); {
		case p.atEscape():
			p.at++
			end, after = p.at+1, false
		case c == '*':
			end, after = p.at, true
		case c > ' ':
			end, after = p.at+1, false
		}
	}
	if start == end {
		p.fail(`expected a tag; the empty one is ""`)
	}
	if p.strict {
		p.refuseOperators(start, end)
	}
	return Term{Text: unescape(p.s[start:end]), Match: affix(before, after, Exact)}
}

// refuseOperators refuses an unquoted tag that looks like a pattern or an expression. As a literal it would silently find nothing.
func (p *parser) refuseOperators(start, end int) {
	tag := p.s[start:end]
	for i := 0; i < len(tag) && p.err == nil; i++ {
		if tag[i] == '\\' {
			i++
		} else if hint := p.operatorAt(tag, i); hint != "" {
			p.at = start + i
			p.fail(hint + ", and a literal tag needs quotes")
		}
	}
}

// operatorAt explains why a byte of an unquoted tag cannot be an operator, or returns "" for an ordinary byte.
func (p *parser) operatorAt(tag string, i int) (hint string) {
	switch c := tag[i]; {
	case c == '*':
		return "a star within a tag needs w'...'"
	case c == '$' && p.beginsWithParam(tag[i+1:]):
		return "a parameter must be the whole tag"
	case i > 0:
		return ""
	case c == '%' && len(tag) > 2 && strings.HasSuffix(tag, "%"):
		return "tags have no fuzzy matching"
	case c == '(' && !strings.Contains(tag, ")"):
		return "a list of tags has no parentheses"
	}
	return ""
}

func (p *parser) beginsWithParam(s string) bool {
	end := 0
	for end < len(s) && text.InWord(s[end]) {
		end++
	}
	_, given := p.params[s[:end]]
	return given
}

func unescape(s string) string {
	b := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+1 < len(s) && text.Escapable(s[i+1]) {
			i++
		}
		b = append(b, s[i])
	}
	return string(b)
}

// value reads a number, a name or a parameter. A parenthesis and a sign may precede it.
func (p *parser) value() string {
	prefix := ""
	if p.take("(") {
		prefix = "("
	}
	switch {
	case p.take("-$"):
		s := p.param(p.word())
		if positive, ok := strings.CutPrefix(s, "-"); ok {
			return prefix + positive
		}
		return prefix + "-" + strings.TrimPrefix(s, "+")
	case p.take("$"), p.take("+$"):
		return prefix + p.param(p.word())
	}
	p.spaces()
	start := p.at
	for ; p.atWord() || p.peek() == '.' || p.peek() == '-' || p.peek() == '+'; p.at++ {
		if p.atEscape() {
			p.at++
		}
	}
	if p.at == start {
		p.fail("expected a value")
		return ""
	}
	return prefix + unescape(p.s[start:p.at])
}

// bracket reads a range of numbers, places or vectors after its [.
func (p *parser) bracket(field string) *Node {
	const most = 4
	values := []string{p.value()}
	for p.take(","); len(values) < most && p.err == nil; p.take(",") {
		p.spaces()
		if p.peek() == ']' {
			break
		}
		values = append(values, p.value())
	}
	p.expect("]")
	switch first := text.Lower(values[0]); {
	case first == "vector_range" && len(values) == 3:
		p.modern("VECTOR_RANGE")
		n := New(Near)
		n.Fields, n.Radius, n.Vector = []string{field}, p.number(values[1]), values[2]
		return n
	case first == "within" || first == "contains" || first == "intersects" || first == "disjoint":
		p.failWith(fmt.Errorf("diskv does not support GEOSHAPE and its %s; use a GEO field", values[0]))
	case len(values) == 1:
		p.modern("a range of one number")
		p.refuseExclusion(values[0])
		return p.checked(NewRange(field, values[0], values[0]))
	case len(values) == 2:
		return p.checked(NewRange(field, values[0], values[1]))
	case len(values) == 4:
		return p.checked(NewCircle(field, values[0], values[1], values[2], values[3]))
	}
	p.fail("a range has 1, 2 or 4 values")
	return New(All)
}

// number converts a value that must not be negative.
func (p *parser) number(value string) float64 {
	x, ok := schema.ParseNumber(value)
	if !ok || x < 0 {
		p.failBecause(quoted.Errorf("%.32q is no number from 0 on", value))
	}
	return x
}

func (p *parser) count(value string) int {
	n, err := strconv.Atoi(value)
	if err != nil || n < 0 {
		p.failBecause(quoted.Errorf("%.32q is no integer from 0 on", value))
	}
	return min(n, math.MaxInt32)
}

// nearest reads [KNN count @field $vector ...] after its arrow.
func (p *parser) nearest() *Node {
	p.modern("KNN")
	n := New(Near)
	p.expect("[")
	if text.Lower(p.value()) != "knn" {
		p.fail("expected KNN")
	}
	n.Count = p.count(p.value())
	p.expect("@")
	n.Fields = []string{p.attributeName()}
	p.expect("$")
	n.Vector = p.param(p.word())
	for p.err == nil && !p.take("]") {
		name := text.Lower(p.value())
		if name == "as" {
			name = "yield_distance_as"
		}
		p.attribute(n, name, p.value())
	}
	p.attributes(n)
	if n.As == "" {
		n.As = "__" + n.Fields[0] + "_score"
	}
	return n
}

// attributes reads =>{$name: value; ...}, if that follows.
func (p *parser) attributes(n *Node) {
	start := p.at
	if !p.take("=>") || !p.take("{") {
		p.at = start
		return
	}
	for p.err == nil && !p.take("}") {
		p.expect("$")
		name := text.Lower(p.word())
		p.expect(":")
		p.attribute(n, name, p.value())
		p.take(";")
	}
}

func (p *parser) attribute(n *Node, name, value string) {
	const maxWeight = 1e9
	switch near := n.Kind == Near; {
	case name == "weight":
		n.Weight = min(n.Weight*p.number(value), maxWeight)
	case name == "slop":
		n.Slop = p.count(value)
	case name == "inorder" && (text.Lower(value) == "true" || text.Lower(value) == "false"):
		n.InOrder = text.Lower(value) == "true"
	case name == "phonetic" && text.Lower(value) == "false":
	case near && name == "yield_distance_as":
		n.As = value
	case near && name == "ef_runtime":
		n.Width = p.count(value)
	case near && name == "epsilon":
		n.Epsilon = p.number(value)
	case near && name == "hybrid_policy" && text.Lower(value) == "adhoc_bf":
		n.Policy = Scan
	case near && name == "hybrid_policy" && text.Lower(value) == "batches":
		n.Policy = Graph
	case near && name == "batch_size": // a search sizes its batches by the matches that it finds
		p.count(value)
	case near && name == "shard_k_ratio": // there is one shard
		p.number(value)
	default:
		p.failWith(quoted.Errorf("diskv does not support the attribute %.64s with the value %.64q here; leave it out", name, value))
	}
}
