package index

import (
	"bytes"
	"cmp"
	"math/bits"
	"slices"

	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// Request is a query with the options of its command.
type Request struct {
	Query                 *query.Query
	Language              text.Language // of the query; empty: that of the index
	Verbatim, NoStopWords bool
	Fields                []string // INFIELDS
	Keys                  []string // INKEYS; nil: all
	Slop                  int      // negative: any
	InOrder               bool

	Scorer     Scorer
	TanhFactor float64
	Payload    []byte // for Hamming
	Scores     bool   // the caller needs them
	ByScore    bool   // they decide on the order, unless SortBy does

	SortBy     string // a field or a distance
	Descending bool
	Limit      int // the most matches in the result

	Approximate bool // result and work may depend on the graphs
	Walks       bool // a SortBy on a number may stop at the Limit; see sorted.go
	NoCount     bool // the total may then be too low
}

// Source has the keys behind an index.
type Source struct {
	Open    func(key []byte) Document
	Hidden  [][]byte              // keys that have expired
	Allowed func(key []byte) bool // nil: all
	// Loads says that Open may read a document from the disk. A reference to any of its bytes would keep it in memory.
	Loads bool
}

// Result is the answer to a request.
type Result struct {
	Total     int
	Matches   []Match  // the first ones
	Distances []string // the names that the query has given

	measured [][]hit // by name
	root     *plan
}

// Match is a found document.
type Match struct {
	Key   []byte
	Score float64
	Sort  Value // of SortBy: a Number, a String or None

	id, slot uint64
}

const matchMemory = 96

// Distance returns the i-th named distance of a match, if it has that one.
func (r *Result) Distance(i int, m *Match) (float64, bool) {
	if hits := skipTo(r.measured[i], m.id); len(hits) > 0 && hits[0].id == m.id {
		return hits[0].score, true
	}
	return 0, false
}

// search is the state of one request.
type search struct {
	ix     *Index
	req    Request
	src    Source
	budget *work.Budget
	held   int // bytes of sets

	knn        *plan                 // nil: none
	setSortKey func(*Match, *record) // nil without SortBy
	hidden     []hit                 // the documents that have expired
	window     *window               // nil: the whole index

	hasWords, hasVectors, scoring bool
	lists                         int // in the whole plan
	result                        Result
	err                           error
}

// Search answers a request. After an overdrawn budget the result has no meaning.
func (ix *Index) Search(req Request, src Source, b *work.Budget) (*Result, error) {
	s := ix.prepare(req, src, b)
	if s.err != nil || b.Overdrawn() {
		return &s.result, s.err
	}
	s.findFirst()
	return &s.result, nil
}

// prepare plans a request.
func (ix *Index) prepare(req Request, src Source, b *work.Budget) *search {
	req.Language = cmp.Or(req.Language, ix.Def.Language)
	s := &search{ix: ix, req: req, src: src, budget: b}
	s.result.root = s.planFilter()
	if req.Query.Nearest != nil {
		s.knn = s.plan(req.Query.Nearest)
	}
	s.setSortKey = s.sortKey()
	if s.err != nil || b.Overdrawn() {
		return s
	}
	s.scoring = req.Scores || req.ByScore && req.SortBy == "" && (s.hasWords || req.Scorer == Hamming || ix.Def.ScoreField != "" && req.Scorer == DocScore)
	s.hidden = s.idsOf(src.Hidden)
	return s
}

// findFirst puts the total and the first matches into the result.
func (s *search) findFirst() {
	root := s.result.root
	if root.isOneList() && s.unrestricted() && !s.scoring && s.setSortKey == nil {
		s.result.Total = s.count()
		s.result.Matches = s.rank(s.beginning(root, s.hidden), s.req.Limit, nil, nil)
		return
	}
	hits, total, walked := s.walkInOrder()
	if !walked {
		hits = s.hits()
		total = len(hits)
	}
	s.result.Total = total
	s.result.Matches = s.rank(hits, s.req.Limit, s.order(), s.setSortKey)
}

func (p *plan) isOneList() bool {
	return p.Kind == query.All || p.Kind == query.Tags && len(p.lists) == 1
}

// unrestricted reports whether each living match of the filter belongs to the result.
func (s *search) unrestricted() bool {
	return s.knn == nil && s.req.Keys == nil && s.src.Allowed == nil
}

// filter returns the living matches of the filter that the user may read.
func (s *search) filter(in scope) []hit {
	return s.visible(without(s.match(s.result.root, in), s.hidden))
}

// hits returns all matches in the present window, with their scores.
func (s *search) hits() []hit {
	in := s.firstScope()
	if s.knn != nil && in.all {
		in = s.likelyNearest(s.knn, s.result.root.size, s.filter)
	}
	hits := s.filter(in)
	if s.knn != nil {
		hits = s.nearest(s.knn, hits)
	}
	if s.scoring {
		s.weigh(hits)
	}
	return hits
}

func (s *search) firstScope() scope {
	if s.req.Keys == nil {
		return scope{all: true}
	}
	keys := make([][]byte, len(s.req.Keys))
	for i, key := range s.req.Keys {
		keys[i] = []byte(key)
	}
	return scope{hits: s.idsOf(keys)}
}

// idsOf returns the documents among some keys.
func (s *search) idsOf(keys [][]byte) (hits []hit) {
	for i := 0; i < len(keys) && s.budget.Spend(3*seekWork+len(keys[i])); i++ {
		if id := s.ix.find(keys[i]); id != 0 {
			hits = append(hits, hit{id: id})
		}
	}
	return s.merged(hits, len(hits), false)
}

// visible leaves the hits that the user may read.
func (s *search) visible(hits []hit) []hit {
	if s.src.Allowed == nil {
		return hits
	}
	docs := s.ix.records()
	s.budget.Spend(s.recordsWork(len(hits)))
	return slices.DeleteFunc(hits, func(h hit) bool { return s.budget.Overdrawn() || !s.src.Allowed(docs.get(h.id).key) })
}

// beginning returns enough of a list, or of all documents, to have the first matches. Ids have no order within a slot, so it goes on
// to the end of the slot in which it has found enough.
func (s *search) beginning(p *plan, hidden []hit) (hits []hit) {
	ids := func(yield func(uint64) bool) {
		for _, e := range s.ix.docs.Forward(0, s.ix.Docs()) {
			if !yield(idAtEnd(e.Key)) {
				return
			}
		}
	}
	if p.Kind == query.Tags {
		ids = func(yield func(uint64) bool) {
			for r := s.ix.read(&p.lists[0]); r.seek(r.id+1) && yield(r.id); {
				continue
			}
		}
	}
	docs, slot := s.ix.records(), uint64(0)
	for id := range ids {
		hidden = skipTo(hidden, id)
		if len(hidden) > 0 && hidden[0].id == id {
			continue
		}
		if len(hits) >= s.req.Limit-1 {
			last := slot
			slot = docs.get(id).slot
			if len(hits) >= s.req.Limit && (len(hits) == 0 || slot != last || slot < s.ix.Born) {
				break
			}
		}
		if !s.room(1, nextWork) {
			return nil
		}
		hits = append(hits, hit{id: id})
	}
	return hits
}

// sortKey returns the function that gives a match its value of SortBy, or nil.
func (s *search) sortKey() func(*Match, *record) {
	if s.req.SortBy == "" {
		return nil
	}
	numbered := func(m *Match, x float64, found bool) {
		if found {
			m.Sort = Value{Kind: Number, Number: x}
		}
	}
	if i := slices.Index(s.result.Distances, s.req.SortBy); i >= 0 {
		return func(m *Match, _ *record) {
			x, found := s.result.Distance(i, m)
			numbered(m, x, found)
		}
	}
	field := s.ix.Def.Find(s.req.SortBy)
	if field < 0 {
		s.failf("Property %.64q not loaded nor in schema", s.req.SortBy)
		return nil
	}
	f := &s.ix.Def.Fields[field]
	if f.Type == schema.Numeric {
		return func(m *Match, r *record) {
			x, found := r.number(field, nil)
			numbered(m, x, found)
		}
	}
	var values []Value
	copied, longest, held, kept := 0, 0, 0, 2*min(s.req.Limit, s.ix.Docs()) // [search.rank] keeps no more matches at once
	return func(m *Match, _ *record) {
		values = s.src.Open(m.Key).AppendValues(values[:0], field)
		if s.budget.Spend(loadWork) && len(values) > 0 && values[0].Kind != None && s.budget.Spend(2*len(values[0].Bytes)) {
			m.Sort = Value{Kind: String, Bytes: values[0].Bytes}
			switch {
			case f.Sortable && !f.Unnormalized && !f.CaseSensitive:
				m.Sort.Bytes = text.AppendLower(nil, m.Sort.Bytes)
			case s.src.Loads:
				m.Sort.Bytes = bytes.Clone(m.Sort.Bytes)
			default:
				return
			}
			copied, longest = copied+len(m.Sort.Bytes), max(longest, len(m.Sort.Bytes))
			needed := min(copied, kept*longest)
			s.budget.Hold(needed - held)
			held = needed
		}
	}
}

// order compares matches as the request demands. Those without a value come last in both directions.
func (s *search) order() func(a, b *Match) int {
	switch {
	case s.req.SortBy != "":
		return func(a, b *Match) int {
			if s.req.Descending && a.Sort.Kind == b.Sort.Kind {
				a, b = b, a
			}
			return cmp.Or(cmp.Compare(b.Sort.Kind, a.Sort.Kind), cmp.Compare(a.Sort.Number, b.Sort.Number), bytes.Compare(a.Sort.Bytes, b.Sort.Bytes))
		}
	case s.scoring && s.req.ByScore:
		return func(a, b *Match) int { return cmp.Compare(b.Score, a.Score) }
	}
	return nil
}

// rank returns the first hits in an order, which may be nil. Ties have the order of [Index.Born].
func (s *search) rank(hits []hit, limit int, order func(a, b *Match) int, prepare func(*Match, *record)) []Match {
	limit = min(limit, len(hits))
	if limit == 0 || !s.budget.Spend(s.recordsWork(len(hits))) || !s.budget.Hold(matchMemory*min(2*limit, len(hits))) {
		return nil
	}
	compare := func(a, b *Match) int {
		if order != nil {
			if c := order(a, b); c != 0 {
				return c
			}
		}
		if min(a.slot, b.slot) < s.ix.Born {
			return cmp.Compare(a.id, b.id)
		}
		if a.slot != b.slot {
			return cmp.Compare(a.slot, b.slot)
		}
		return bytes.Compare(a.Key, b.Key)
	}
	best, docs, trimmed := make([]Match, 0, min(2*limit, len(hits))), s.ix.records(), false
	var x, y Match // pointers to the arguments would allocate in each comparison
	trim := func() {
		slices.SortFunc(best, func(a, b Match) int {
			x, y = a, b
			return compare(&x, &y)
		})
		best, trimmed = best[:limit], true
	}
	var r record
	for _, h := range hits {
		if !s.budget.Spend(hitWork * bits.Len(uint(limit))) {
			return nil
		}
		if len(best) == cap(best) {
			trim()
		}
		r = docs.get(h.id)
		best = append(best, Match{Key: r.key, Score: h.score, id: h.id, slot: r.slot})
		m := &best[len(best)-1]
		if prepare != nil {
			prepare(m, &r)
		}
		if trimmed && compare(m, &best[limit-1]) > 0 {
			best = best[:len(best)-1]
		}
	}
	trim()
	return best
}
