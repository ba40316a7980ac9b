package index

import (
	"iter"
	"math"

	"diskv/kv/internal/search/query"
	"diskv/kv/internal/work"
)

// An aggregation may pass every document of an index that nearly fills its member, so it cannot hold its matches. It evaluates
// the query on one window of ids at a time. Ids follow the order of a reply except within a slot, so a window ends with a slot.
// Then it has the same documents at every member, and the windows together are in order.

// The numbers belong to the log format.
const (
	windowDocs  = 4096 // the least size of a window
	docsPerList = 16   // the same for each list of the query, because every window searches each list
	rareShare   = 64   // a query that matches at most this share of the documents needs no windows
	batchDocs   = 512  // the hits that become matches together
)

// window is a range of the tree docs.
type window struct {
	span
	firstID, lastID uint64
}

func (w window) docs() int { return w.to - w.from }

// bounds returns the present window, or the whole index.
func (s *search) bounds() window {
	if s.window == nil {
		return window{span: span{0, s.ix.Docs()}, lastID: math.MaxUint64}
	}
	return *s.window
}

// recordsWork returns the price of n records of the present window.
func (s *search) recordsWork(n int) int {
	return min(n*seekWork, n*nextWork+s.bounds().docs()*nextWork/2)
}

// docsIn returns the number of documents that a list has in the present window.
func (s *search) docsIn(l *list) (n int) {
	if s.window == nil {
		return l.docs
	}
	r := s.ix.read(l)
	for id := s.window.firstID; r.seek(id) && r.id <= s.window.lastID; id = r.id + 1 {
		n++
	}
	s.budget.Spend(seekWork + hitWork*n)
	return n
}

// divisible reports whether the verdict on a document and its score are independent of the other matches.
func (s *search) divisible() bool {
	return s.knn == nil && !s.hasVectors && s.req.Keys == nil && (!s.scoring || s.req.Scorer != BM25Norm)
}

// windows yields the hits of each window, and holds the memory of only one.
func (s *search) windows(yield func([]hit) bool) {
	docs, size := s.ix.Docs(), max(windowDocs, docsPerList*s.lists)
	if !s.divisible() || min(s.result.root.size, docs) <= max(size, docs/rareShare) {
		s.yieldHits(yield)
		return
	}
	defer func() { s.window = nil }()
	idAt := func(i int) uint64 { return idAtEnd(s.ix.docs.At(i).Key) }
	for from := 0; from < docs; from = s.window.to {
		to := s.endOfSlot(from+size, docs, idAt)
		s.window = &window{span{from, to}, idAt(from), idAt(to - 1)}
		if !s.yieldHits(yield) {
			return
		}
	}
}

func (s *search) yieldHits(yield func([]hit) bool) (more bool) {
	s.budget.Enter()
	hits := s.hits()
	s.budget.Leave()
	s.held = 0
	size := hitMemory * len(hits) * (1 + len(s.result.Distances))
	defer s.budget.Free(size)
	return s.budget.Hold(size) && yield(hits)
}

// endOfSlot returns the first place from least on that divides no slot, in a row of n ascending ids.
func (s *search) endOfSlot(least, n int, idAt func(int) uint64) int {
	if least >= n {
		return n
	}
	docs := s.ix.records()
	slot := docs.get(idAt(least - 1)).slot
	end := least
	for slot >= s.ix.Born && end < n && s.budget.Spend(4*nextWork) && docs.get(idAt(end)).slot == slot {
		end++
	}
	return end
}

// sizeIsExact reports whether the plan knows the number of matches. A JSON document may have several numbers in a range.
func (s *search) sizeIsExact() bool {
	root := s.result.root
	return s.unrestricted() && (root.isOneList() || root.Kind == query.Range && !s.ix.Def.JSON)
}

// count returns the number of matches.
func (s *search) count() (total int) {
	if root := s.result.root; s.sizeIsExact() {
		return root.size - len(s.match(root, scope{hits: s.hidden}))
	}
	for hits := range s.windows {
		total += len(hits)
	}
	return total
}

// Stream is the answer to a request, for a reader of all matches. Each use evaluates the query again, and two must not overlap.
type Stream struct {
	*Result
	search *search // nil: the result has the matches
}

// Stream is Search for a request without ByScore. Only one with SortBy has a Limit.
func (ix *Index) Stream(req Request, src Source, b *work.Budget) (Stream, error) {
	if req.SortBy != "" {
		found, err := ix.Search(req, src, b)
		return Stream{Result: found}, err
	}
	s := ix.prepare(req, src, b)
	return Stream{&s.result, s}, s.err
}

// Count returns the number of matches.
func (st Stream) Count() int {
	if st.search == nil {
		return st.Total
	}
	return st.search.count()
}

// Batches yields the matches in order, a few at a time.
func (st Stream) Batches() iter.Seq[[]Match] {
	if st.search == nil {
		return func(yield func([]Match) bool) { yield(st.Matches) }
	}
	return st.search.batches
}

func (s *search) batches(yield func([]Match) bool) {
	for hits := range s.windows {
		for len(hits) > 0 {
			n := s.endOfSlot(batchDocs, len(hits), func(i int) uint64 { return hits[i].id })
			matches := s.rank(hits[:n], n, nil, nil)
			more := !s.budget.Overdrawn() && yield(matches)
			s.budget.Free(matchMemory * n)
			if !more {
				return
			}
			hits = hits[n:]
		}
	}
}
