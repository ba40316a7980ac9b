package index

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"diskv/internal/data/vector"
	"diskv/kv/internal/search/schema"
)

// Each distance in a result is measured here, exactly. A graph may narrow the hits before (approximate.go).

func (s *search) planVector(p *plan, f *schema.Field) {
	s.hasVectors = true
	if size := f.Dimensions * f.Element.Bytes(); len(p.Vector) != size {
		s.failf("Error parsing vector similarity query: query vector blob size (%d) does not match index's expected size (%d).", len(p.Vector), size)
		return
	}
	if size := vector.ElementBytes * f.Dimensions; s.budget.Spend(2*size) && s.budget.Hold(size) {
		p.vector, p.size = appendVector(nil, f, f.Element, []byte(p.Vector)), s.ix.Docs()+2
	}
	switch {
	case p.As == "":
	case s.ix.Def.Find(p.As) >= 0 || slices.Contains(s.result.Distances, p.As):
		s.failf("Property %.64q already exists in the schema or the query; give the distance another name", p.As)
	default:
		s.result.Distances, s.result.measured = append(s.result.Distances, p.As), append(s.result.measured, nil)
	}
}

// measure returns the hits that have a vector in the field of a plan, with the distance of their nearest one in place of the score.
func (s *search) measure(p *plan, hits []hit) (distances []hit) {
	if !s.room(len(hits), 0) || !s.budget.Spend(s.recordsWork(len(hits))) {
		return nil
	}
	distances = make([]hit, 0, len(hits))
	metric, tree := s.ix.Def.Fields[p.field].Metric, &s.ix.vectors
	cursor, last := tree.Cursor(0, tree.Len()), uint64(0)
	var room [idBytes + spaceBytes]byte
	for _, h := range hits {
		var value []byte
		if key := appendField(appendID(room[:0], h.id), p.field); h.id-last > nearIDs {
			_, value, _ = tree.Search(key)
		} else if cursor.Seek(key) {
			value = cursor.Value
		}
		last = h.id
		if len(value) == 0 {
			continue
		}
		if !s.budget.Spend(nextWork + len(value)/8) {
			return nil
		}
		least := float32(math.Inf(1))
		for ; len(value) > 0; value = value[len(p.vector):] {
			least = min(least, metric.Distance(p.vector, value[:len(p.vector)]))
		}
		distances = append(distances, hit{h.id, float64(least)})
	}
	return distances
}

// yield keeps the distances for the reply, if the query names them.
func (s *search) yield(p *plan, distances []hit) {
	if i := slices.Index(s.result.Distances, p.As); i >= 0 && s.budget.Hold(hitMemory*len(distances)) {
		s.result.measured[i] = distances
	}
}

func (s *search) matchVectors(p *plan, in scope) []hit {
	near := slices.DeleteFunc(s.measure(p, s.every(s.likelyWithin(p, in))), func(h hit) bool { return h.score > p.Radius })
	s.yield(p, near)
	return s.every(scope{hits: near})
}

// nearest leaves the hits with the nearest vectors.
func (s *search) nearest(p *plan, hits []hit) []hit {
	near := s.lowest(s.measure(p, hits), p.Count)
	if len(near) > p.Count { // only a tie needs the records of the documents
		first := s.rank(near, p.Count, func(a, b *Match) int { return cmp.Compare(a.Score, b.Score) }, nil)
		for i, m := range first {
			near[i] = hit{m.id, m.Score}
		}
		near = s.merged(near[:len(first)], len(first), false)
	}
	s.yield(p, near)
	kept := hits[:0]
	join(hits, near, func(h, _ *hit) { kept = append(kept, *h) })
	return kept
}

// lowest leaves the n hits with the lowest scores, and those that tie with the last of them.
func (s *search) lowest(hits []hit, n int) []hit {
	if len(hits) <= n {
		return hits
	}
	if n == 0 || !s.room(n, 0) {
		return nil
	}
	scores, bound := make([]float64, 0, 2*n), math.Inf(1)
	for i, h := range hits {
		if !s.budget.Spend(hitWork * bits.Len(uint(n))) {
			return nil
		}
		if h.score <= bound {
			scores = append(scores, h.score)
		}
		if len(scores) == 2*n || i == len(hits)-1 {
			slices.Sort(scores)
			scores, bound = scores[:n], scores[n-1]
		}
	}
	return slices.DeleteFunc(hits, func(h hit) bool { return h.score > bound })
}
