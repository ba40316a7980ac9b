package index

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"diskv/internal/quoted"
	"diskv/kv/internal/geo"
	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
)

// plan is a node of a query with the entries of the index that it needs.
type plan struct {
	query.Node
	parts []*plan
	size  int // at least the number of matches; an And begins with its smallest part

	field  int
	in     []bool // by field, where a word counts; nil: everywhere
	lists  []list
	rows   []span             // of the tree numbers
	fits   func(float64) bool // decides on each of these numbers
	vector []byte

	words map[string]*list // see positions
}

func nothing() *plan { return &plan{Node: *query.New(query.Or)} }

// minAffix is the least number of characters beside a star, as in Redis.
const minAffix = 2

// plan returns nil for a node that has only stop words.
func (s *search) plan(n *query.Node) *plan {
	if !s.budget.Spend(seekWork) || !s.budget.Hold(planMemory) {
		return nothing()
	}
	p, docs := &plan{Node: *n}, s.ix.Docs()
	switch n.Kind {
	case query.All:
		p.size = docs
	case query.And, query.Or, query.Not, query.Optional:
		return s.planParts(p)
	case query.Word:
		return s.planWord(p)
	default:
		if !s.planField(p) {
			return nothing()
		}
	}
	return p
}

const planMemory, listMemory = 384, 64

func (s *search) planParts(p *plan) *plan {
	for _, child := range p.Children {
		if part := s.plan(child); part != nil {
			p.parts = append(p.parts, part)
		}
	}
	switch docs := s.ix.Docs(); {
	case len(p.parts) == 0:
		return nil
	case p.Kind == query.Not:
		p.size = docs + 1
	case p.Kind == query.Optional:
		p.size = docs + 3
	case len(p.parts) == 1:
		p.parts[0].Weight *= p.Weight
		return p.parts[0]
	case p.Kind == query.Or:
		for _, part := range p.parts {
			p.size += part.size
		}
	default:
		p.size = slices.MinFunc(p.parts, bySize).size
		if p.Slop < 0 {
			p.Slop = s.req.Slop
		}
		p.InOrder = p.InOrder || s.req.InOrder
	}
	return p
}

func bySize(a, b *plan) int { return a.size - b.size }

// fieldOf returns the number of a field with one of the types, or -1. As in Redis, dialect 1 finds nothing in a wrong field.
func (s *search) fieldOf(name string, types ...schema.Type) int {
	i := s.ix.Def.Find(name)
	switch {
	case i >= 0 && (types == nil || slices.Contains(types, s.ix.Def.Fields[i].Type)):
		return i
	case s.req.Query.Dialect == 1:
	case i < 0:
		s.failf("Unknown field %.64q: FT.INFO lists the attributes of the index", name)
	default:
		s.failf("Expected a %s field, but %.64q is %s", types[0], name, s.ix.Def.Fields[i].Type)
	}
	return -1
}

var typeOfKind = map[query.Kind][]schema.Type{query.Tags: {schema.Tag}, query.Range: {schema.Numeric}, query.Circle: {schema.Geo}, query.Near: {schema.Vector}}

// planField plans a clause on one field, and reports whether it can match.
func (s *search) planField(p *plan) bool {
	p.field = s.fieldOf(p.Fields[0], typeOfKind[p.Kind]...)
	if p.field < 0 {
		return false
	}
	f := &s.ix.Def.Fields[p.field]
	switch p.Kind {
	case query.Tags:
		for _, t := range p.Terms {
			s.budget.Spend(byteWork * len(t.Text))
			if !f.CaseSensitive {
				t.Text = text.Lower(t.Text)
			}
			if t.Text == "" && !f.IndexEmpty {
				s.failEmpty()
			}
			s.expand(p, p.field, t)
		}
	case query.Missing:
		if !f.IndexMissing {
			s.failf("ismissing needs the field %.64q to be defined with INDEXMISSING", f.Name)
		}
		s.addList(p, appendField(nil, missingSpace+p.field), false)
	case query.Range:
		p.fits = func(x float64) bool { return x >= p.Min && x <= p.Max }
		s.addRows(p, p.Min, p.Max)
	case query.Circle:
		s.planCircle(p)
	default:
		s.planVector(p, f)
	}
	return !f.NoIndex
}

func (s *search) planCircle(p *plan) {
	area := &geo.Area{Centre: p.Centre, East: p.Radius, North: p.Radius}
	p.fits = func(score float64) bool {
		_, inside := area.Contains(geo.At(score))
		return inside
	}
	s.budget.Spend(16 * seekWork)
	for _, cell := range area.Spans() {
		s.addRows(p, cell.From, cell.To-1)
	}
}

func (s *search) addRows(p *plan, low, high float64) {
	from, _, _ := s.ix.numbers.Search(appendNumberKey(nil, p.field, ordered(low), 0))
	to, _, _ := s.ix.numbers.Search(appendNumberKey(nil, p.field, ordered(high)+1, 0))
	if s.budget.Spend(2*seekWork) && from < to {
		p.rows, p.size = append(p.rows, span{from, to}), p.size+to-from
	}
}

func (s *search) failEmpty() {
	s.failf("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
}

func (s *search) planWord(p *plan) *plan {
	def, t := s.ix.Def, p.Terms[0]
	if !s.budget.Spend(byteWork*len(t.Text) + hitWork*len(def.Fields) + nextWork*(len(p.Fields)+len(s.req.Fields))) {
		return nothing()
	}
	t.Text, p.in = text.Lower(t.Text), s.textFields(p.Fields)
	if t.Match <= query.Exact && !s.req.NoStopWords && def.StopWords.Has([]byte(t.Text)) {
		return nil
	}
	if t.Text == "" && len(p.Fields) == 1 && def.Find(p.Fields[0]) >= 0 && !def.Fields[def.Find(p.Fields[0])].IndexEmpty {
		s.failEmpty()
	}
	s.hasWords = true
	s.expand(p, wordSpace, t)
	if t.Match != query.Stemmed || s.req.Verbatim || !s.budget.Spend(stemWork+seekWork) {
		return p
	}
	for _, stem := range s.stemsOf(t.Text) {
		s.addDerived(p, stem, t.Text)
	}
	return p
}

// addDerived adds the lists of the words with a stem, except that of the query's own word.
func (s *search) addDerived(p *plan, stem, own string) {
	derive := func(word []byte) {
		if string(word) != own {
			s.addList(p, append(appendField(nil, wordSpace), word...), true)
		}
	}
	derive([]byte(stem))
	if s.ix.Def.LanguageField != "" {
		s.foreignWords(stem, derive)
	}
	prefix := append([]byte(stem), 0)
	from, _, _ := s.ix.stems.Search(prefix)
	for _, e := range s.ix.stems.Forward(from, s.ix.stems.Len()) {
		if !bytes.HasPrefix(e.Key, prefix) {
			break
		}
		derive(e.Key[len(prefix):])
	}
}

// textFields returns the fields that both a clause and INFIELDS allow.
func (s *search) textFields(names []string) (in []bool) {
	for i, list := range [][]string{names, s.req.Fields} {
		if len(list) == 0 || !s.budget.Hold(len(s.ix.Def.Fields)) {
			continue
		}
		both := make([]bool, len(s.ix.Def.Fields))
		for _, name := range list {
			field := s.ix.Def.Find(name)
			if i == 0 {
				field = s.fieldOf(name, schema.Text)
			}
			if field >= 0 {
				both[field] = in == nil || in[field]
			}
		}
		in = both
	}
	return in
}

// counts reports whether a word of a list matches in a field.
func (p *plan) counts(l *list, def *schema.Definition, field int) bool {
	return (p.in == nil || p.in[field]) && (!l.derived || !def.Fields[field].NoStem)
}

func (s *search) addList(p *plan, term []byte, derived bool) {
	if _, value, found := s.ix.terms.Search(term); s.budget.Spend(seekWork) && found {
		s.keepList(p, term, value, derived)
	}
}

func (s *search) keepList(p *plan, term, value []byte, derived bool) {
	l := listOf(term, value)
	l.derived = derived
	s.lists++
	p.lists, p.size = append(p.lists, l), p.size+l.docs
	s.budget.Hold(listMemory)
}

// expand adds the lists of all terms in a space that match. Redis stops at 200 of them, but then a reply would miss documents.
func (s *search) expand(p *plan, space int, t query.Term) {
	start, pattern, price := appendField(nil, space), []byte(t.Text), 1
	var matches func(word []byte) bool
	switch t.Match {
	case query.Stemmed, query.Exact:
		s.addList(p, append(start, pattern...), false)
		return
	case query.Prefix:
		start, matches = append(start, pattern...), func([]byte) bool { return true }
	case query.Suffix:
		matches = func(word []byte) bool { return bytes.HasSuffix(word, pattern) }
	case query.Infix:
		matches = func(word []byte) bool { return bytes.Contains(word, pattern) }
	case query.Wildcard:
		start = append(start, t.Text[:strings.IndexAny(t.Text+"*", `*?\`)]...)
		matches, price = func(word []byte) bool { return text.Wildcard(t.Text, word) }, 2+len(pattern)
	case query.Fuzzy:
		matches, price = text.NewFuzzy(t.Text, t.Distance).Match, 2+len(pattern)
	}
	if t.Match <= query.Infix && utf8.RuneCount(pattern) < minAffix {
		return
	}
	from, _, _ := s.ix.terms.Search(start)
	for _, e := range s.ix.terms.Forward(from, s.ix.terms.Len()) {
		if !bytes.HasPrefix(e.Key, start) || !s.budget.Spend(hitWork+price*len(e.Key)) {
			break
		}
		if matches(e.Key[spaceBytes:]) {
			s.keepList(p, e.Key, e.Value, false)
		}
	}
}

// Tags yields the different tags of a field, in order, and the bytes stay valid.
func (ix *Index) Tags(field int) (n int, all func(yield func([]byte) bool)) {
	from, _, _ := ix.terms.Search(appendField(nil, field))
	to, _, _ := ix.terms.Search(appendField(nil, field+1))
	return to - from, func(yield func([]byte) bool) {
		for _, e := range ix.terms.Forward(from, to) {
			if !yield(e.Key[spaceBytes:]) {
				return
			}
		}
	}
}

func (s *search) failf(format string, args ...any) {
	if s.err == nil {
		s.err = quoted.Errorf(format, args...)
	}
}
