package index

import (
	"encoding/binary"
	"slices"

	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/schema"
)

// The newest ten of a million matches need not be sorted: the tree numbers has them in order. A walk takes growing stretches from one
// end, and passes each through the filter until it has enough. A stretch ends with all rows of its last number, so that ids
// decide nothing. If the matches are rare at that end, the walk gives up, and the search sorts them all.

// The numbers belong to the log format.
const (
	minWalked = 256 // with fewer matches a walk gains nothing
	walkShare = 4   // a row of the walk costs as much as this many sorted matches
)

// walkInOrder returns some hits, which include the first ones by SortBy. It returns false if the search needs all hits.
func (s *search) walkInOrder() (hits []hit, total int, ok bool) {
	field := s.walkedField()
	if field < 0 {
		return nil, 0, false
	}
	rest, allowance := s.walkedRows(field), s.result.root.size/walkShare
	for n := s.req.Limit; len(hits) < s.req.Limit; n *= 2 {
		if rest.from == rest.to || !s.budget.Spend(3*seekWork) {
			return nil, 0, false // the matches without a number come last
		}
		stretch := s.takeStretch(&rest, field, n)
		allowance -= stretch.to - stretch.from
		if allowance < 0 {
			return nil, 0, false
		}
		hits = append(hits, s.filter(scope{hits: s.sortedBy(stretch, field)})...)
	}
	hits = s.merged(hits, len(hits), false)
	if s.scoring {
		s.weigh(hits)
	}
	if s.req.NoCount && !s.sizeIsExact() {
		return hits, len(hits), true
	}
	return hits, s.count(), true
}

// walkedField returns the field of SortBy if a walk may pay, or -1.
func (s *search) walkedField() int {
	if !s.req.Walks || s.req.SortBy == "" || s.req.Limit == 0 || !s.divisible() || s.result.root.size < minWalked {
		return -1
	}
	field := s.ix.Def.Find(s.req.SortBy)
	if f := &s.ix.Def.Fields[field]; f.Type != schema.Numeric || f.NoIndex {
		return -1
	}
	return field
}

// walkedRows returns the rows of a field, or only the range that the query demands. A JSON document may match by one number and be sorted by another.
func (s *search) walkedRows(field int) span {
	if rows, ok := s.result.root.demandedRows(field); ok && !s.ix.Def.JSON {
		return rows
	}
	return span{s.firstRow(field, 0), s.firstRow(field+1, 0)}
}

func (p *plan) demandedRows(field int) (rows span, ok bool) {
	if p.Kind == query.Range && p.field == field && len(p.rows) == 1 {
		return p.rows[0], true
	}
	for i := 0; i < len(p.parts) && p.Kind == query.And && !ok; i++ {
		rows, ok = p.parts[i].demandedRows(field)
	}
	return rows, ok
}

// firstRow returns the first row from an ordered number on.
func (s *search) firstRow(field int, number uint64) int {
	row, _, _ := s.ix.numbers.Search(appendNumberKey(nil, field, number, 0))
	return row
}

func (s *search) numberAt(row int) uint64 {
	return binary.BigEndian.Uint64(s.ix.numbers.At(row).Key[spaceBytes:])
}

// takeStretch removes the next n rows, and those that tie with them, from some rows.
func (s *search) takeStretch(rest *span, field, n int) span {
	stretch := *rest
	n = min(n, rest.to-rest.from)
	if s.req.Descending {
		stretch.from = s.firstRow(field, s.numberAt(rest.to-n))
		rest.to = stretch.from
	} else {
		stretch.to = s.firstRow(field, s.numberAt(rest.from+n-1)+1)
		rest.from = stretch.to
	}
	return stretch
}

// sortedBy returns the documents whose first number, by which they are sorted, lies in a stretch.
func (s *search) sortedBy(stretch span, field int) (hits []hit) {
	if !s.room(stretch.to-stretch.from, nextWork) {
		return nil
	}
	for _, e := range s.ix.numbers.Forward(stretch.from, stretch.to) {
		hits = append(hits, hit{id: idAtEnd(e.Key)})
	}
	hits = s.merged(hits, len(hits), false)
	if !s.ix.Def.JSON || !s.budget.Spend(s.recordsWork(len(hits))) {
		return hits
	}
	docs, low, high := s.ix.records(), s.numberAt(stretch.from), s.numberAt(stretch.to-1)
	return slices.DeleteFunc(hits, func(h hit) bool {
		r := docs.get(h.id)
		first, _ := r.number(field, nil)
		return ordered(first) < low || ordered(first) > high
	})
}
