package jsonpath

import (
	"bytes"
	"iter"
	"slices"
	"strconv"

	"diskv/internal/data/jsondoc"
)

// The JSON module of Valkey reads some paths differently. A filter tests the elements of an array, but any other value
// itself. A comparison of two kinds is false, even with !=.

// CompileAsValkey is [Compile] with the meaning of Valkey. known is false for the rare forms whose meaning diskv lacks.
func CompileAsValkey(text []byte, b jsondoc.Budget) (p *Path, known bool) {
	p, err := Compile(text, b)
	if err != nil || bytes.Contains(text, []byte("*][?")) { // Valkey ignores that wildcard
		return nil, false
	}
	for _, s := range p.segments {
		if slices.ContainsFunc(s.selectors, func(one selector) bool { return one.step < 0 || one.filter != nil && !one.filter.knownInValkey() }) {
			return nil, false
		}
	}
	return &Path{segments: p.segments, legacy: p.legacy, valkey: true}, true
}

func (c *condition) knownInValkey() bool {
	switch c.operator {
	case "&&", "||":
		return !slices.ContainsFunc(c.parts, func(part *condition) bool { return !part.knownInValkey() })
	case "!", "=~":
		return false
	case "":
		return c.left.knownInValkey(false)
	}
	ordered := c.operator != "==" && c.operator != "!="
	return c.left.knownInValkey(ordered) && c.right.knownInValkey(ordered)
}

func (o *operand) knownInValkey(ordered bool) bool {
	if o.origin == 0 {
		return !ordered || o.literal.Kind() > jsondoc.Bool
	}
	return (&Path{segments: o.segments}).Single()
}

func (w *walker) testsItself(n jsondoc.Node, s *selector) bool {
	return w.valkey && s.kind == byFilter && n.Kind() != jsondoc.Array
}

func alike(a, b jsondoc.Node) bool {
	return a.IsNumber() && b.IsNumber() || a.Kind() == b.Kind() && a.Kind() < jsondoc.Array
}

// EndsInName reports whether the last step is one name, and none descends. JSON.SET of Valkey adds a member only then.
func (p *Path) EndsInName() bool {
	return !p.IsRoot() && p.segments[len(p.segments)-1].isName() && !slices.ContainsFunc(p.segments, func(s segment) bool { return s.descends })
}

// IsPortable reports whether all steps are single names and indexes that every server reads alike in [Path.PortableText].
func (p *Path) IsPortable() bool { return !slices.ContainsFunc(p.segments, segment.unportable) }

// unportable includes the names with / and ~, which Valkey takes for a JSON Pointer when it adds a member.
func (s segment) unportable() bool {
	special := func(r rune) bool { return r < ' ' || r == '"' || r == '\\' || r == '/' || r == '~' }
	first := &s.selectors[0]
	return s.descends || len(s.selectors) > 1 || first.kind > byIndex || first.kind == byName && (len(first.name) == 0 || bytes.ContainsFunc(first.name, special))
}

// PortablePrefixes yields the beginnings of the path that are portable, from the longest one to the root.
func (p *Path) PortablePrefixes() iter.Seq[*Path] {
	return func(yield func(*Path) bool) {
		n := slices.IndexFunc(p.segments, segment.unportable)
		if n < 0 {
			n = len(p.segments)
		}
		for n >= 0 && yield(&Path{segments: p.segments[:n]}) {
			n--
		}
	}
}

// PortableText returns the text of a portable path.
func (p *Path) PortableText() []byte {
	text := []byte("$")
	for _, s := range p.segments {
		switch step := &s.selectors[0]; {
		case step.kind == byIndex:
			text = append(strconv.AppendInt(append(text, '['), int64(step.start), 10), ']')
		case bytes.ContainsFunc(step.name, func(r rune) bool { return r != '_' && (r|' ' < 'a' || r|' ' > 'z') }):
			text = append(append(append(text, `["`...), step.name...), `"]`...)
		default:
			text = append(append(text, '.'), step.name...)
		}
	}
	return text
}
