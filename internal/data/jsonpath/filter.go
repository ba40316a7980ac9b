package jsonpath

import (
	"bytes"

	"diskv/internal/data/jsondoc"
)

// condition is the expression of a filter, or a part of it.
type condition struct {
	operator    string // one of the comparisons, "&&", "||", "!", or "" to ask whether left exists
	parts       []*condition
	left, right operand
	pattern     *pattern // of =~ with a literal
}

// comparisons has each operator before those that are its beginning.
var comparisons = []string{"==", "!=", "<=", ">=", "=~", "<", ">"}

// operand is a literal, or a path from the root or from the present value.
type operand struct {
	origin   byte // '$' or '@'; 0 for a literal
	segments []segment
	literal  jsondoc.Node
}

// matches returns a value of an operand, and their number up to a limit.
func (w *walker) matches(o *operand, present jsondoc.Node, limit int) (value jsondoc.Node, count int) {
	switch o.origin {
	case 0:
		return o.literal.PaidBy(w.root), 1
	case '$':
		present = w.root
	}
	// Most operands are names alone, and need no walk with its allocations.
	segments := o.segments
	for ; len(segments) > 0 && segments[0].isName(); segments = segments[1:] {
		var found bool
		present, found = present.Member(segments[0].selectors[0].name)
		if !found {
			return present, 0
		}
	}
	if len(segments) == 0 {
		return present, 1
	}
	return w.walkMatches(present, segments, limit)
}

func (s *segment) isName() bool {
	return !s.descends && len(s.selectors) == 1 && s.selectors[0].kind == byName
}

func (w *walker) walkMatches(from jsondoc.Node, segments []segment, limit int) (value jsondoc.Node, count int) {
	outer := w.yield
	w.yield = func(n jsondoc.Node, _ jsondoc.Place) bool {
		value, count = n, count+1
		return count < limit
	}
	if w.budget.Spend(3 * stepWork) {
		w.follow(from, segments, nil)
	}
	w.yield = outer
	return value, count
}

func (w *walker) holds(c *condition, present jsondoc.Node) bool {
	if !w.budget.Spend(stepWork) {
		return false
	}
	switch c.operator {
	case "&&", "||":
		decisive := c.operator == "||"
		for _, part := range c.parts {
			if w.holds(part, present) == decisive {
				return decisive
			}
		}
		return !decisive
	case "!":
		return !w.holds(c.parts[0], present)
	case "":
		_, count := w.matches(&c.left, present, 1)
		return count > 0
	}
	a, aCount := w.matches(&c.left, present, 2)
	b, bCount := w.matches(&c.right, present, 2)
	switch {
	case w.valkey && (aCount != 1 || bCount != 1 || !alike(a, b)):
		return false
	case aCount != 1 || bCount != 1: // as in Redis, two absent values are not equal
		return c.operator == "!="
	case c.operator == "==", c.operator == "!=":
		return jsondoc.Equal(a, b, false) == (c.operator == "==")
	case c.operator == "=~":
		return a.Kind() == jsondoc.String && b.Kind() == jsondoc.String && w.patternOf(c, b).finds(a.Text(), w.budget)
	}
	order, ordered := jsondoc.Compare(a, b)
	switch orEqual := len(c.operator) == 2; {
	case !ordered:
		return orEqual && jsondoc.Equal(a, b, false)
	case order == 0:
		return orEqual
	}
	return order < 0 == (c.operator[0] == '<')
}

func (w *walker) patternOf(c *condition, text jsondoc.Node) *pattern {
	if c.right.origin == 0 {
		return c.pattern
	}
	if source := text.Text(); w.pattern == nil || !w.budget.Spend(len(source)/16) || !bytes.Equal(w.pattern.source, source) {
		w.pattern = compilePattern(source, w.budget)
	}
	return w.pattern
}
