// Package query parses the query language of FT.SEARCH and FT.AGGREGATE. It knows no index, so its trees still have
// stop words, and name their fields.
//
// The dialects differ in their precedence, and dialect 1 has no parameters, vectors or comparisons:
//
//	query              dialect 1              from dialect 2 on
//	a b | "c" d        ((a b) | "c") d        (a b) | ("c" d)
//	-a b               -(a b)                 (-a) b
//	@f:a b | c         @f:((a b) | c)         ((@f:a) b) | c
package query

import (
	"math"
	"strings"

	"diskv/internal/quoted"
	"diskv/kv/internal/geo"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
)

// Query is a parsed query.
type Query struct {
	Filter  *Node
	Nearest *Node // nil, or of the kind Near: only the Count nearest matches of the filter remain
	Dialect int
}

// Kind is the operation of a node.
type Kind uint8

// The kinds.
const (
	All      Kind = iota // every document
	Word                 // a text has the one term
	Tags                 // a tag matches one of the terms
	Range                // a number lies from Min to Max
	Circle               // a place lies within Radius metres of Centre
	Near                 // a vector lies within Radius of Vector
	Missing              // the document lacks the field
	And                  // all children match
	Or                   // some child matches
	Not                  // the one child does not match
	Optional             // the one child only adds to the score
)

// Node is a part of a query.
type Node struct {
	Kind     Kind
	Children []*Node
	Fields   []string // any number for a word, where none means all; otherwise one
	Terms    []Term

	Min, Max float64 // both included
	Excluded [2]bool // the query has named the number before Min, or that after Max
	Centre   geo.Point
	Radius   float64
	Vector   string // as the client has sent it
	Count    int
	As       string  // names the distance of a vector
	Width    int     // EF_RUNTIME; 0: that of the field
	Epsilon  float64 // 0: that of the field
	Policy   Policy

	Weight  float64
	Slop    int // the most words between those of an And; negative: any number
	InOrder bool
}

// Policy is the way in which a query wants its vectors searched.
type Policy uint8

// The policies.
const (
	Fastest Policy = iota
	Scan           // HYBRID_POLICY ADHOC_BF
	Graph          // HYBRID_POLICY BATCHES
)

// Term is a word or a tag, or a pattern of them. It has its case from the query, and no escapes.
type Term struct {
	Text     string
	Match    Match
	Distance int // of Fuzzy
}

// Match tells which words a term stands for.
type Match uint8

// The ways to match.
const (
	Stemmed Match = iota
	Exact
	Prefix
	Suffix
	Infix
	Wildcard // see [text.Wildcard]
	Fuzzy
)

// New returns a node with default attributes.
func New(kind Kind, children ...*Node) *Node {
	return &Node{Kind: kind, Children: children, Weight: 1, Slop: -1}
}

// NewRange returns the node for two bounds, such as 5, (5 or -inf.
func NewRange(field, low, high string) (*Node, error) {
	n, empty := New(Range), false
	n.Fields = []string{field}
	for i, bound := range []string{low, high} {
		number, excluded := strings.CutPrefix(bound, "(")
		x, ok := schema.ParseNumber(number)
		if !ok {
			return nil, quoted.Errorf("the bound %.64q of a range is no number", bound)
		}
		if inward := math.Inf(-i); excluded {
			x, empty = math.Nextafter(x, inward), empty || x == inward
		}
		n.Min, n.Max, n.Excluded[i] = n.Max, x, excluded
	}
	if empty {
		n.Min, n.Max = 1, 0
	}
	return n, nil
}

var metres = map[string]float64{"m": 1, "km": 1000, "mi": 1609.34, "ft": 0.3048}

// NewCircle returns the node for the places around a centre.
func NewCircle(field, longitude, latitude, radius, unit string) (*Node, error) {
	n := New(Circle)
	x, okX := schema.ParseNumber(longitude)
	y, okY := schema.ParseNumber(latitude)
	r, okR := schema.ParseNumber(radius)
	n.Fields, n.Centre, n.Radius = []string{field}, geo.Point{Longitude: x, Latitude: y}, r*metres[text.Lower(unit)]
	if !okX || !okY || !okR || !n.Centre.Valid() || !(n.Radius > 0) || math.IsInf(n.Radius, 0) {
		return nil, quoted.Errorf("a geo filter needs a longitude, a latitude, a positive radius and m, km, mi or ft, not %.32q %.32q %.32q %.32q", longitude, latitude, radius, unit)
	}
	return n, nil
}
