package index

import (
	"cmp"
	"math"
	"slices"

	"diskv/internal/data/vector"
	"diskv/kv/internal/search/hnsw"
	"diskv/kv/internal/search/query"
)

// A graph only proposes candidates. The vectors that it has not got join them, and all then pass the filter and the exact measurement
// like the hits of a scan. So a graph can make a search miss a near document, but never show a wrong one or a wrong distance.

// The estimates by which a search chooses between graph and scan, in units of package work.
const (
	quickScan  = 128 << 10 // a scan up to this is better than any risk of a miss
	leastWidth = 16        // a narrower search looks at as many vectors, on its way down
)

// approach is the use of a graph for one clause.
type approach struct {
	*search
	graph   *graph
	clause  *plan
	width   int // EF_RUNTIME
	later   [zones]span
	revised []uint64
	backlog int // rows in later, and revised ids

	scanWork, lookWork, widthWork float64 // for each scanned document, each vector in the graph, and each unit of width
}

// approach returns nil if a clause needs a scan.
func (s *search) approach(p *plan) *approach {
	if !s.req.Approximate || p.vector == nil || p.Policy == query.Scan || s.ix.Graphs.of(p.field).Graph == nil {
		return nil
	}
	f := &s.ix.Def.Fields[p.field]
	a := &approach{search: s, graph: &s.ix.Graphs.fields[p.field], clause: p, width: max(cmp.Or(p.Width, f.Graph.Runtime), 1)}
	a.later, a.backlog = s.ix.later(a.graph.through)
	a.revised = s.ix.revised(p.field, func(bytes int) bool { return s.budget.Spend(nextWork + bytes/16) })
	a.backlog += len(a.revised)
	a.scanWork, a.lookWork = float64(4*nextWork+vector.ElementBytes*f.Dimensions/8), float64(nextWork/2+f.Dimensions/16)
	a.widthWork = a.lookWork*float64(linksOf(f)) + nextWork
	return a
}

// beatsScan compares a search of some width with the scan of some documents.
func (a *approach) beatsScan(width, docs float64) bool {
	if width >= float64(a.graph.Len()) {
		return false
	}
	held := 1 - float64(a.backlog)/float64(max(a.ix.vectors.Len(), 1))
	return a.clause.Policy == query.Graph || docs*held*a.scanWork > max((width+leastWidth)*a.widthWork+float64(a.backlog*hitWork), quickScan)
}

// propose returns the documents that the graph finds within some work. A nearer one has a higher score.
func (a *approach) propose(width int, radius, work float64) (hits []hit, ok bool) {
	ids, ok := a.graph.Search(a.clause.vector, width, radius, func(n int) bool {
		work -= float64(n) * a.lookWork
		return a.room(n, int(a.lookWork)) && (work > 0 || a.clause.Policy == query.Graph)
	})
	if !ok {
		return nil, false
	}
	hits = make([]hit, len(ids))
	for i, id := range ids {
		hits[i] = hit{id, float64(-i)}
	}
	hits = a.merged(hits, len(hits), true)
	if a.ix.Graphs.removals != a.ix.removals {
		var room [idBytes + spaceBytes]byte
		hits = slices.DeleteFunc(hits, func(h hit) bool {
			_, _, found := a.ix.vectors.Search(appendField(appendID(room[:0], h.id), a.clause.field))
			_, outdated := slices.BinarySearch(a.revised, h.id)
			return !a.budget.Spend(seekWork) || !found || outdated
		})
	}
	return hits, !a.budget.Overdrawn()
}

// withBacklog adds the documents that the graph has not got to a set.
func (a *approach) withBacklog(hits []hit) []hit {
	if a.backlog == 0 || !a.room(a.backlog, 0) {
		return hits
	}
	for _, id := range a.revised {
		if _, _, found := a.ix.docs.Search(appendID(nil, id)); a.budget.Spend(seekWork) && found {
			hits = append(hits, hit{id: id})
		}
	}
	hits = a.merged(hits, 1+len(a.revised), true)
	all := make([]hit, 0, len(hits)+a.backlog)
	for _, rows := range a.later {
		for _, e := range a.ix.vectors.Forward(rows.from, rows.to) {
			id, field := splitVectorKey(e.Key)
			if !a.budget.Spend(hitWork) {
				return nil
			}
			for len(hits) > 0 && hits[0].id < id {
				all, hits = append(all, hits[0]), hits[1:]
			}
			if field == a.clause.field && (len(hits) == 0 || hits[0].id != id) {
				all = append(all, hit{id: id})
			}
		}
	}
	return append(all, hits...)
}

// likelyNearest returns a scope that very likely has the nearest documents among some matches, of which there are at most size.
// matches applies their filter. The search widens until enough candidates pass that, or a scan of the matches is faster.
func (s *search) likelyNearest(p *plan, size int, matches func(scope) []hit) scope {
	a := s.approach(p)
	if a == nil {
		return scope{all: true}
	}
	const reserve = 1.25 // for a filter, so that one search is usually enough
	docs, wanted := float64(s.ix.Docs()), max(a.width, p.Count)
	share, width := 1.0, float64(wanted)
	if size < s.ix.Docs() {
		share = float64(size) / docs
		width *= reserve / share
	}
	for a.beatsScan(width, share*docs) {
		found, ok := a.propose(int(width), hnsw.NoRadius, share*docs*a.scanWork)
		if !ok {
			break
		}
		var passed []hit
		join(found, matches(scope{hits: found}), func(h, _ *hit) { passed = append(passed, *h) })
		if len(passed) >= max(p.Count, wanted/2) {
			return scope{hits: a.withBacklog(best(passed, p.Count+p.Count/2+4))} // the estimates hardly change the order
		}
		share = min(share, float64(len(passed)+1)/width)
		width = max(2*width, reserve*float64(wanted)/share)
	}
	return scope{all: true}
}

// best leaves the n hits with the highest scores, which all differ.
func best(hits []hit, n int) []hit {
	if len(hits) <= n {
		return hits
	}
	scores := make([]float64, len(hits))
	for i, h := range hits {
		scores[i] = h.score
	}
	slices.Sort(scores)
	return slices.DeleteFunc(hits, func(h hit) bool { return h.score < scores[len(scores)-n] })
}

// likelyWithin narrows a scope to the documents that may lie within the radius of a clause, if the graph finds them faster than a scan.
func (s *search) likelyWithin(p *plan, in scope) scope {
	a, docs := s.approach(p), float64(len(in.hits))
	if in.all {
		docs = float64(s.ix.Docs())
	}
	if a == nil || math.IsInf(p.Radius, 1) || !a.beatsScan(float64(a.width), docs) {
		return in
	}
	epsilon := cmp.Or(p.Epsilon, s.ix.Def.Fields[p.field].Graph.Epsilon)
	found, ok := a.propose(a.width, p.Radius+math.Abs(p.Radius)*epsilon, docs*a.scanWork/4)
	if !ok {
		return in
	}
	found = a.withBacklog(found)
	if in.all {
		return scope{hits: found}
	}
	var both []hit
	join(found, in.hits, func(h, _ *hit) { both = append(both, *h) })
	return scope{hits: both}
}
