package index

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"

	"diskv/kv/internal/search/query"
	"diskv/kv/internal/work"
)

// A query is evaluated a whole set at a time, so that each price follows from the sizes of sets. An And passes the matches of its
// smaller parts to the larger ones, which look only at these. So a rare tag beside a common one costs as little as alone.

// hit is a document with its score so far. A set of hits is ordered by id.
type hit struct {
	id    uint64
	score float64
}

const hitMemory = 16

// scope is the set of documents that a part of a query looks at. Its scores have no meaning for that part.
type scope struct {
	all  bool // of the present window
	hits []hit
}

// match returns the matches of a plan within a scope, in new memory.
func (s *search) match(p *plan, in scope) []hit {
	if !in.all && len(in.hits) == 0 || !s.budget.Spend(nextWork) {
		return nil
	}
	before := s.held
	hits := s.matchKind(p, in)
	if s.budget.Overdrawn() {
		return nil
	}
	for i := 0; i < len(hits) && p.Weight != 1; i++ {
		hits[i].score *= p.Weight
	}
	if kept := before + hitMemory*len(hits); kept < s.held {
		s.budget.Free(s.held - kept)
		s.held = kept
	}
	return hits
}

// room pays for a set of up to n hits, and for some work on each.
func (s *search) room(n, each int) bool {
	s.held += hitMemory * n
	return s.budget.Hold(hitMemory*n) && s.budget.Spend(each*n)
}

func (s *search) matchKind(p *plan, in scope) []hit {
	switch p.Kind {
	case query.All:
		hits := s.every(in)
		if s.req.Scores { // as in Redis, the star counts as a word that each document has once
			s.score(hits, 1, func(*hit) float64 { return weightUnit })
		}
		return hits
	case query.Word, query.Tags, query.Missing:
		return s.matchLists(p, in)
	case query.Range, query.Circle:
		return s.matchNumbers(p, in)
	case query.Near:
		return s.matchVectors(p, in)
	case query.And:
		return s.matchAll(p, in)
	case query.Or:
		var all []hit
		for _, part := range p.parts {
			all = append(all, s.match(part, in)...)
		}
		return s.merged(all, len(p.parts), s.req.Scorer == DisMax)
	case query.Not:
		defer func(before bool) { s.req.Approximate = before }(s.req.Approximate)
		s.req.Approximate = false // each miss of a graph would become a wrong match
		return without(s.every(in), s.match(p.parts[0], in))
	case query.Optional:
		hits := s.every(in)
		join(hits, s.match(p.parts[0], in), func(h, other *hit) { h.score = other.score })
		return hits
	}
	panic("index: unknown kind of node")
}

// every returns all documents of a scope, without scores.
func (s *search) every(in scope) (hits []hit) {
	if !in.all {
		if s.room(len(in.hits), hitWork) {
			hits = make([]hit, len(in.hits))
			for i := range hits {
				hits[i].id = in.hits[i].id
			}
		}
		return hits
	}
	w := s.bounds()
	if !s.room(w.docs(), 0) {
		return nil
	}
	hits = make([]hit, 0, w.docs())
	for _, e := range s.ix.docs.Forward(w.from, w.to) {
		if !s.budget.Spend(hitWork) {
			return nil
		}
		hits = append(hits, hit{id: idAtEnd(e.Key)})
	}
	return hits
}

// skipTo returns the hits from an id on, in a time that grows with the logarithm of the skipped ones.
func skipTo(hits []hit, id uint64) []hit {
	if len(hits) == 0 || hits[0].id >= id {
		return hits
	}
	end := 1
	for end < len(hits) && hits[end].id < id {
		end *= 2
	}
	i, _ := slices.BinarySearchFunc(hits[:min(end, len(hits))], id, func(h hit, id uint64) int { return cmp.Compare(h.id, id) })
	return hits[i:]
}

// join calls both with the hits of each document that is in two sets.
func join(a, b []hit, both func(a, b *hit)) {
	for len(a) > 0 && len(b) > 0 {
		if a[0].id == b[0].id {
			both(&a[0], &b[0])
			a, b = a[1:], b[1:]
			continue
		}
		a = skipTo(a, b[0].id)
		if len(a) > 0 {
			b = skipTo(b, a[0].id)
		}
	}
}

// without removes the documents of b from a.
func without(a, b []hit) []hit {
	kept := a[:0]
	for _, h := range a {
		b = skipTo(b, h.id)
		if len(b) == 0 || b[0].id != h.id {
			kept = append(kept, h)
		}
	}
	return kept
}

// merged makes a set of a row of sets. The scores of a document are added in the order of the sets, or the highest one counts.
func (s *search) merged(all []hit, sets int, highest bool) []hit {
	if sets <= 1 || len(all) == 0 {
		return all
	}
	if !s.room(2*len(all), hitWork) {
		return nil
	}
	const few = 64
	if len(all) <= few {
		slices.SortStableFunc(all, func(a, b hit) int { return cmp.Compare(a.id, b.id) })
	} else {
		order := make([]pair, len(all))
		for i, h := range all {
			order[i] = pair{h.id, uint64(i)}
		}
		sorted := make([]hit, len(all))
		for i, p := range sortPairs(order) {
			sorted[i] = all[p.id]
		}
		all = sorted
	}
	hits := all[:1]
	for _, h := range all[1:] {
		switch last := &hits[len(hits)-1]; {
		case last.id != h.id:
			hits = append(hits, h)
		case highest:
			last.score = max(last.score, h.score)
		default:
			last.score += h.score
		}
	}
	return hits
}

func (s *search) matchAll(p *plan, in scope) (hits []hit) {
	for _, part := range slices.SortedStableFunc(slices.Values(p.parts), bySize) {
		next := s.match(part, in)
		join(next, hits, func(h, earlier *hit) { h.score += earlier.score })
		hits, in = next, scope{hits: next}
	}
	if p.Slop >= 0 || p.InOrder {
		return s.keepClose(p, hits)
	}
	return hits
}

// matchLists treats all lists of a plan as one term. Only words have a score.
func (s *search) matchLists(p *plan, in scope) (hits []hit) {
	for i := range p.lists {
		l := &p.lists[i]
		most := s.docsIn(l)
		price := hitWork * most
		if !in.all {
			most, price = min(most, len(in.hits)), min(2*price, 2*seekWork*len(in.hits))
		}
		if !s.room(most, 0) || !s.budget.Spend(seekWork+price) {
			return nil
		}
		hits = s.appendList(slices.Grow(hits, most), p, l, in)
	}
	hits = s.merged(hits, len(p.lists), false)
	if p.Kind == query.Word && s.scoring {
		s.score(hits, s.req.Scorer.rarity(s.ix.Docs(), p.size), func(h *hit) float64 { return h.score })
	}
	return hits
}

// appendList appends the documents of a list within a scope. The score of a word is the sum of its weights.
func (s *search) appendList(hits []hit, p *plan, l *list, in scope) []hit {
	def, r := s.ix.Def, s.ix.read(l)
	once := def.Has("NOFREQS")
	w := s.bounds()
	for id := w.firstID; ; id = r.id + 1 {
		if !in.all {
			in.hits = skipTo(in.hits, id)
			if len(in.hits) == 0 {
				return hits
			}
			id = in.hits[0].id
		}
		if !r.seek(id) || r.id > w.lastID {
			return hits
		}
		if !in.all {
			in.hits = skipTo(in.hits, r.id)
			if len(in.hits) == 0 || in.hits[0].id != r.id {
				continue
			}
		}
		weight, found := uint64(0), !r.words
		for more := r.words; more; more = r.nextField() {
			if p.counts(l, def, int(r.field)) {
				weight, found = weight+r.count*weightOf(&def.Fields[r.field]), true
			}
		}
		if once {
			weight = min(weight, weightUnit)
		}
		if found {
			hits = append(hits, hit{r.id, float64(weight)})
		}
	}
}

// matchNumbers reads the rows of a range, or the records of the scope if those are fewer.
func (s *search) matchNumbers(p *plan, in scope) (hits []hit) {
	each := hitWork
	if p.Kind == query.Circle {
		each = work.Distance
	}
	if in.all && s.window != nil {
		in = scope{hits: s.every(in)} // the rows of a range are in no order of ids
	}
	if !in.all && s.recordsWork(len(in.hits))+each*len(in.hits) < (each+nextWork)*p.size {
		if !s.room(len(in.hits), 0) || !s.budget.Spend(s.recordsWork(len(in.hits))) {
			return nil
		}
		docs := s.ix.records()
		for _, h := range in.hits {
			r := docs.get(h.id)
			if !s.budget.Spend(each + len(r.numbers)) {
				return nil
			}
			if _, found := r.number(p.field, p.fits); found {
				hits = append(hits, hit{id: h.id})
			}
		}
		return hits
	}
	if !s.room(p.size, 0) {
		return nil
	}
	for _, rows := range p.rows {
		for _, e := range s.ix.numbers.Forward(rows.from, rows.to) {
			if !s.budget.Spend(each) {
				return nil
			}
			if p.fits(unordered(binary.BigEndian.Uint64(e.Key[spaceBytes:]))) {
				hits = append(hits, hit{id: idAtEnd(e.Key)})
			}
		}
	}
	hits = s.merged(hits, len(hits), false)
	if in.all {
		return hits
	}
	kept := hits[:0]
	s.budget.Spend(bits.Len(uint(len(in.hits))) * len(hits))
	join(hits, in.hits, func(h, _ *hit) { kept = append(kept, *h) })
	return kept
}
