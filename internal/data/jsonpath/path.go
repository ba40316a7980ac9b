// Package jsonpath finds the values of a document that a path names, as Redis' JSON commands do.
//
// The language is that of RFC 9535 without its functions, and with Redis' additions: the operator =~, a dot
// before a bracket, and more characters in a bare name. A path that does not begin with the root $ is a
// legacy path. It has the same matches, but commands answer it with one value.
//
// A short path can have a vast number of matches, so each step is paid from the budget of the document.
package jsonpath

import (
	"math"

	"diskv/internal/data/jsondoc"
)

// Path is a compiled path. It never changes.
type Path struct {
	segments []segment
	legacy   bool
	valkey   bool // its filters have the meaning of valkey-json
}

// segment leads from a value to those of its children that the selectors name.
type segment struct {
	descends  bool // also from each value within it
	selectors []selector
}

type selectorKind uint8

const (
	byName selectorKind = iota
	byIndex
	bySlice
	byFilter
	wildcard
)

type selector struct {
	kind             selectorKind
	name             []byte
	start, end, step int // start is also the index
	filter           *condition
}

// unbounded is the start or the end that a slice omits.
const unbounded = math.MinInt

// stepWork is the price of a selector or a condition, besides the work of the document.
const stepWork = 32

// Legacy reports whether the path has the syntax of the first RedisJSON.
func (p *Path) Legacy() bool { return p.legacy }

// IsRoot reports whether the path names the whole document.
func (p *Path) IsRoot() bool { return len(p.segments) == 0 }

// Single reports whether the path has only single names and indexes, and so at most one match.
func (p *Path) Single() bool {
	for _, s := range p.segments {
		if s.descends || len(s.selectors) > 1 || s.selectors[0].kind > byIndex {
			return false
		}
	}
	return true
}

// CutName separates the last name from a path other than the root. ok is false if it ends otherwise.
// The path must be [Path.Single], or [Path.EndsInName].
func (p *Path) CutName() (parent *Path, name []byte, ok bool) {
	last := len(p.segments) - 1
	s := &p.segments[last].selectors[0]
	return &Path{p.segments[:last], p.legacy, p.valkey}, s.name, s.kind == byName
}

// Each yields the matches. They are paid from the budget of the root.
func (p *Path) Each(root jsondoc.Node, yield func(jsondoc.Node) bool) {
	w := walker{root: root, budget: root.Budget(), valkey: p.valkey, yield: func(n jsondoc.Node, _ jsondoc.Place) bool { return yield(n) }}
	w.follow(root, p.segments, nil)
}

// AppendMatches appends the matches until dst has a length of most. It spends the work of Each, but allocates nothing for a
// path of plain names.
func (p *Path) AppendMatches(dst []jsondoc.Node, n jsondoc.Node, most int) []jsondoc.Node {
	for _, s := range p.segments {
		if s.descends || len(s.selectors) != 1 || s.selectors[0].kind != byName {
			return p.appendEach(dst, n, most)
		}
	}
	for _, s := range p.segments {
		if n.Kind() < jsondoc.Array || !n.Budget().Spend(stepWork) {
			return dst
		}
		child, found := n.Member(s.selectors[0].name)
		if !found {
			return dst
		}
		n = child
	}
	return append(dst, n)
}

func (p *Path) appendEach(dst []jsondoc.Node, root jsondoc.Node, most int) []jsondoc.Node {
	p.Each(root, func(n jsondoc.Node) bool {
		dst = append(dst, n)
		return len(dst) < most
	})
	return dst
}

// EachPlace is Each with the place of each match, which is valid during the call.
func (p *Path) EachPlace(root jsondoc.Node, yield func(jsondoc.Node, jsondoc.Place) bool) {
	w := walker{root: root, budget: root.Budget(), valkey: p.valkey, yield: yield}
	w.follow(root, p.segments, make(jsondoc.Place, 0, 32))
}

// walker's methods return false when the walk ends. A nil place means that nobody needs places.
type walker struct {
	root    jsondoc.Node
	budget  jsondoc.Budget
	yield   func(jsondoc.Node, jsondoc.Place) bool
	pattern *pattern // the last one that stood in the document
	valkey  bool     // as in Path
}

func (w *walker) follow(n jsondoc.Node, segments []segment, at jsondoc.Place) bool {
	if len(segments) == 0 {
		return w.yield(n, at)
	}
	s := &segments[0]
	if n.Kind() < jsondoc.Array && (s.descends || !w.testsItself(n, &s.selectors[0])) {
		return true
	}
	for i := range s.selectors {
		if !w.budget.Spend(stepWork) || !w.choose(n, &s.selectors[i], segments[1:], at) {
			return false
		}
	}
	return !s.descends || w.children(n, nil, segments, at)
}

func (w *walker) choose(n jsondoc.Node, s *selector, rest []segment, at jsondoc.Place) bool {
	switch {
	case s.kind == byName:
		child, found := n.Member(s.name)
		return !found || w.follow(child, rest, w.named(at, s.name))
	case w.testsItself(n, s):
		return !w.holds(s.filter, n) || w.follow(n, rest, at)
	case s.kind >= byFilter:
		return w.children(n, s.filter, rest, at)
	case n.Kind() != jsondoc.Array:
		return true
	case s.kind == bySlice:
		return w.slice(n, s, rest, at)
	case s.start < 0:
		return w.element(n, s.start+n.Len(), rest, at)
	}
	return w.element(n, s.start, rest, at)
}

func (w *walker) named(at jsondoc.Place, name []byte) jsondoc.Place {
	if at == nil {
		return nil
	}
	w.budget.Spend(len(name) / 4)
	return at.Name(name)
}

func indexed(at jsondoc.Place, i int) jsondoc.Place {
	if at == nil {
		return nil
	}
	return at.Index(i)
}

func (w *walker) element(n jsondoc.Node, i int, rest []segment, at jsondoc.Place) bool {
	child, found := n.At(i)
	return !found || w.follow(child, rest, indexed(at, i))
}

// children follows the children that pass a filter, which may be nil.
func (w *walker) children(n jsondoc.Node, filter *condition, rest []segment, at jsondoc.Place) bool {
	for i, child := range n.Elements() {
		if (filter == nil || w.holds(filter, child)) && !w.follow(child, rest, indexed(at, i)) {
			return false
		}
	}
	for name, child := range n.Members() {
		if (filter == nil || w.holds(filter, child)) && !w.follow(child, rest, w.named(at, name)) {
			return false
		}
	}
	return w.budget.Spend(0)
}

func (w *walker) slice(n jsondoc.Node, s *selector, rest []segment, at jsondoc.Place) bool {
	length := n.Len()
	bound := func(i, omitted, lowest int) int {
		if i == unbounded {
			return omitted
		}
		if i < 0 {
			i += length
		}
		return min(max(i, lowest), length+lowest)
	}
	if s.step == 1 {
		for i, child := range n.Range(bound(s.start, 0, 0), bound(s.end, length, 0)) {
			if !w.follow(child, rest, indexed(at, i)) {
				return false
			}
		}
		return true
	}
	i, end := bound(s.start, 0, 0), bound(s.end, length, 0)
	if s.step < 0 {
		i, end = bound(s.start, length-1, -1), bound(s.end, -1, -1)
	}
	for ; s.step > 0 && i < end || s.step < 0 && i > end; i += s.step {
		if !w.budget.Spend(stepWork) || !w.element(n, i, rest, at) {
			return false
		}
	}
	return true
}
