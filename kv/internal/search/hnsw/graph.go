// Package hnsw finds near vectors without a look at all of them, in the graph of Malkov and Yashunin ("Hierarchical Navigable Small
// World graphs"). Each vector is a node with links to near ones. Few nodes also belong to higher levels, whose links are longer. A search
// walks toward its query on each level in turn, and may miss a vector.
//
// An insertion takes far longer than a write, so a [Builder] works beside the searches. It copies each page that it changes,
// and hands out versions of the [Graph] that never change. So no search needs a lock, and none waits for the builder.
//
// Equal vectors share one node, which has all their ids. Otherwise they would fill each other's links, and trap a search. A node
// without ids only carries searches, until a sweep replaces the links to it (sweep.go).
package hnsw

import (
	"math"
	"slices"

	"diskv/internal/data/vector"
)

// Graph is one version of a graph. Any goroutines may search it at once. The zero value is empty.
//
// A search waits for memory most of the time. So it finds all that it needs of a node by its number, without a look into nodes.
type Graph struct {
	metric vector.Metric
	nodes  table[node]
	links  table[uint32] // of level 0; a row has their number, and then the nodes
	codes  table[byte]
	hasIDs table[uint64] // a bit for each node
	entry  uint32        // a node of the highest level
	live   int           // nodes with ids
}

type point struct {
	code   vector.Code
	vector []byte
}

type node struct {
	vector []byte     // nil in a free node
	ids    []uint64   // ascending; only an append may share the array with older versions
	upper  [][]uint32 // the links from level 1 on
	swept  bool       // the present sweep frees the node
}

// Len returns the number of different vectors.
func (g *Graph) Len() int { return g.live }

func (g *Graph) node(n uint32) *node { return &rowOf(&g.nodes, n)[0] }

func (g *Graph) linksOf(n uint32, level int) []uint32 {
	if level > 0 {
		return g.node(n).upper[level-1]
	}
	row := rowOf(&g.links, n)
	return row[1 : 1+row[0]]
}

func (g *Graph) isLive(n uint32) bool { return rowOf(&g.hasIDs, n/64)[0]>>(n%64)&1 != 0 }

func (g *Graph) point(n uint32) point { return point{rowOf(&g.codes, n), g.node(n).vector} }

// measure returns a node with its distance from a point.
func (g *Graph) measure(from *point, n uint32) candidate {
	return g.measureCode(from, n, rowOf(&g.codes, n), from.code)
}

// measureCode is measure for a node whose code is at hand. It prefetches a later code.
func (g *Graph) measureCode(from *point, n uint32, code, later vector.Code) candidate {
	d, ok := g.metric.Estimate(from.code, code, later)
	if !ok {
		d = g.metric.Distance(from.vector, g.node(n).vector)
	}
	return candidateOf(d, n)
}

// measureAll appends nodes with their distances from a point. The next codes arrive from memory while it computes.
func (g *Graph) measureAll(dst []candidate, from *point, nodes []uint32) []candidate {
	const ahead, usual = 2, 32
	codes := make([]vector.Code, 0, usual+ahead)
	for i, n := range nodes {
		code := rowOf(&g.codes, n)
		codes = append(codes, code)
		if i >= ahead {
			code = code[:min(len(code), 1)]
		}
		vector.Prefetch(code)
	}
	for range ahead {
		codes = append(codes, from.code)
	}
	for i, n := range nodes {
		dst = append(dst, g.measureCode(from, n, codes[i], codes[i+ahead]))
	}
	return dst
}

// NoRadius makes [Graph.Search] return only the nearest vectors.
var NoRadius = math.Inf(-1)

// Search returns the ids of the vectors within about a radius, and of the width nearest other ones, by ascending distance. A greater width
// misses fewer. It passes pace the number of vectors or ids before it looks at them, and ok is false if pace has refused.
func (g *Graph) Search(query []byte, width int, radius float64, pace func(n int) bool) (ids []uint64, ok bool) {
	if g.live == 0 {
		return nil, true
	}
	w := walk{g: g, from: &point{vector.Encode(query), query}, pace: pace}
	const margin = 1.0 / 32 // for the error of an estimate
	bound := candidateOf(float32(max(radius*(1+margin), radius*(1-margin))), math.MaxUint32)
	found, ok := w.explore(w.descend(0), 0, max(width, 1), bound)
	for _, c := range found {
		vector.Prefetch(rowOf(&g.nodes, c.node()))
	}
	ids = make([]uint64, 0, len(found))
	for i := 0; i < len(found) && ok; i++ {
		own := g.node(found[i].node()).ids
		ok = len(own) == 1 || pace(len(own))
		if ok {
			ids = append(ids, own...)
		}
	}
	return ids, ok
}

// walk is a search for the nodes near a point.
type walk struct {
	g    *Graph
	from *point
	pace func(n int) bool // nil: no limit

	seen     nodeSet
	frontier heap // nodes whose links are still to follow
	beam     heap // the complements of the nearest nodes so far, so the farthest one comes first
	measured []candidate
}

// measure returns nodes with their distances, which are valid until the next call.
func (w *walk) measure(nodes []uint32) []candidate {
	w.measured = w.g.measureAll(slices.Grow(w.measured[:0], len(nodes)), w.from, nodes)
	return w.measured
}

// descend follows the best links on the levels above one, and returns the node at which that level begins.
func (w *walk) descend(to int) candidate {
	w.seen.reset()
	best := w.g.measure(w.from, w.g.entry)
	for level := len(w.g.node(w.g.entry).upper); level > to; {
		before, links := best, w.seen.add(w.g.linksOf(best.node(), level)...)
		for _, c := range w.measure(links) {
			best = min(best, c)
		}
		if w.pace != nil && !w.pace(len(links)) {
			break
		}
		if best == before {
			level--
		}
	}
	return best
}

// explore returns the nodes with ids up to a bound, and the width nearest other ones, in order.
func (w *walk) explore(start candidate, level, width int, bound candidate) (found []candidate, ok bool) {
	w.seen.reset()
	w.seen.add(start.node())
	w.frontier, w.beam = slices.Grow(w.frontier[:0], 4*min(width, w.g.live)), slices.Grow(w.beam[:0], min(width, w.g.live))
	beyond := func(c candidate) bool { return len(w.beam) == width && c > ^w.beam[0] }
	take := func(c candidate) {
		w.frontier.push(c)
		switch {
		case !w.g.isLive(c.node()):
		case c <= bound:
			found = append(found, c)
		case len(w.beam) == width:
			w.beam.replaceFirst(^c)
		default:
			w.beam.push(^c)
		}
	}
	for take(start); len(w.frontier) > 0 && !beyond(w.frontier[0]); {
		fresh := w.seen.add(w.g.linksOf(w.frontier.pop().node(), level)...)
		if w.pace != nil && !w.pace(len(fresh)) {
			return nil, false
		}
		if len(w.frontier) > 0 {
			vector.Prefetch(rowOf(&w.g.links, w.frontier[0].node())) // it is likely to be next
		}
		for _, c := range w.measure(fresh) {
			if !beyond(c) {
				take(c)
			}
		}
	}
	found = slices.Grow(found, len(w.beam))
	for _, c := range w.beam {
		found = append(found, ^c)
	}
	slices.Sort(found)
	return found, true
}
