package hnsw

import (
	"crypto/sha256"
	"math/rand/v2"
	"slices"

	"diskv/internal/data/vector"
)

// Options are the parameters of a graph.
type Options struct {
	Metric       vector.Metric
	Links        int // M of the paper, from 2 on: the most links of a node on a higher level, and half of those on level 0
	Construction int // the width of the search for the links of a new node
}

// Builder changes a graph. One goroutine at a time may use it.
//
// Invariants:
//
//  1. No link leads to a free node, and no new link to a node without ids.
//  2. byVector has exactly the nodes that are neither free nor swept.
//  3. hasIDs and live of the graph agree with the ids of its nodes.
type Builder struct {
	opts     Options
	g        Graph
	size     uint32 // nodes, with the free ones
	byVector map[digest]uint32
	free     []uint32
	sweep    sweep
	chance   *rand.Rand
	walk     walk
}

// digest stands for a vector. No client can make two of them collide.
type digest [16]byte

func digestOf(v []byte) digest {
	sum := sha256.Sum256(v)
	return digest(sum[:])
}

// An insertion changes links all over the graph, so their pages are small. It writes only one code, and the list of few large
// pages stays in the processor's cache.
const smallPageRows, codePageBytes = 8, 128 << 10

// NewBuilder returns the builder of an empty graph.
func NewBuilder(o Options) *Builder {
	return &Builder{
		opts: o, byVector: map[digest]uint32{}, chance: rand.New(rand.NewPCG(1, 2)),
		g: Graph{metric: o.Metric, nodes: newTable[node](1, smallPageRows), links: newTable[uint32](1+2*o.Links, smallPageRows), hasIDs: newTable[uint64](1, smallPageRows)},
	}
}

// Graph returns the present version.
func (b *Builder) Graph() *Graph {
	shareRows(&b.g.nodes)
	shareRows(&b.g.links)
	shareRows(&b.g.codes)
	shareRows(&b.g.hasIDs)
	return new(b.g)
}

func (b *Builder) edit(n uint32) *node { return &editRow(&b.g.nodes, n)[0] }

func (b *Builder) markLive(n uint32) {
	editRow(&b.g.hasIDs, n/64)[0] |= 1 << (n % 64)
	b.g.live++
}

// Add gives a vector an id, and reports whether it lacked that one. The graph keeps v, which must never change.
func (b *Builder) Add(id uint64, v []byte) (added bool) {
	key := digestOf(v)
	n, known := b.byVector[key]
	if !known {
		b.byVector[key] = b.insert(id, v)
		return true
	}
	ids := b.g.node(n).ids
	at, found := slices.BinarySearch(ids, id)
	if found {
		return false
	}
	if len(ids) == 0 {
		b.markLive(n)
	}
	if at < len(ids) {
		ids = slices.Clip(ids) // so Insert copies
	}
	b.edit(n).ids = slices.Insert(ids, at, id)
	return true
}

// Remove takes an id from a vector, if that has it.
func (b *Builder) Remove(id uint64, v []byte) {
	n, known := b.byVector[digestOf(v)]
	if !known {
		return
	}
	ids := b.g.node(n).ids
	switch at, found := slices.BinarySearch(ids, id); {
	case !found:
	case len(ids) == 1:
		b.edit(n).ids = nil
		editRow(&b.g.hasIDs, n/64)[0] &^= 1 << (n % 64)
		b.g.live--
	case at == 0:
		b.edit(n).ids = ids[1:]
	default:
		b.edit(n).ids = slices.Concat(ids[:at], ids[at+1:])
	}
}

// Wasted reports whether so many vectors have left that a new graph is better than a repair of this one.
func (b *Builder) Wasted() bool { return 4*b.g.live < int(b.size) }

func (b *Builder) insert(id uint64, v []byte) (n uint32) {
	code := vector.Encode(v)
	if b.size == 0 {
		b.g.codes = newTable[byte](len(code), codePageBytes/max(len(code), 1))
	}
	if last := len(b.free) - 1; last >= 0 {
		n, b.free = b.free[last], b.free[:last]
	} else {
		n, b.size = b.size, b.size+1
	}
	top := 0
	for b.chance.IntN(b.opts.Links) == 0 {
		top++
	}
	*b.edit(n) = node{vector: v, ids: []uint64{id}, upper: make([][]uint32, top)}
	copy(editRow(&b.g.codes, n), code)
	b.setLinks(n, 0, nil)
	b.markLive(n)
	if b.g.live > 1 {
		b.link(n)
	}
	if b.g.live == 1 || top > len(b.g.node(b.g.entry).upper) {
		b.g.entry = n
	}
	return n
}

// link searches the neighbours of a node on each of its levels, and links in both directions.
func (b *Builder) link(n uint32) {
	own, w := *b.g.node(n), &b.walk
	w.g, w.from = &b.g, new(b.g.point(n))
	start := w.descend(len(own.upper))
	for level := min(len(own.upper), len(b.g.node(b.g.entry).upper)); level >= 0; level-- {
		found, _ := w.explore(start, level, max(b.opts.Construction, b.opts.Links), 0)
		found = slices.DeleteFunc(found, func(c candidate) bool { return c.node() == n })
		if len(found) > 0 {
			start = found[0]
		}
		links := b.choose(found, b.opts.Links)
		b.setLinks(n, level, links)
		for _, other := range links {
			b.addLink(other, n, level)
		}
	}
	w.from = nil
}

// choose returns links to some of the candidates, which are in order, and overwrites them. It prefers different directions to
// the least distances, so that a cluster keeps links to others.
//
// A hub, such as a vector of zeros among unit vectors, is nearer to all candidates than they are to each other. It would be the only
// link of every node, and could link back to few of them. So while the links are few, a further round ignores the earlier ones.
func (b *Builder) choose(candidates []candidate, most int) []uint32 {
	links := make([]uint32, 0, most)
	for len(candidates) > 0 && 2*len(links) < most {
		earlier, rest := len(links), candidates[:0]
		for i := 0; i < len(candidates) && len(links) < most; i++ {
			if b.covered(candidates[i], links[earlier:]) {
				rest = append(rest, candidates[i])
			} else {
				links = append(links, candidates[i].node())
			}
		}
		candidates = rest
	}
	return links
}

// covered reports whether some link leads nearer to a candidate than the node is from which it was measured.
func (b *Builder) covered(c candidate, links []uint32) bool {
	from := new(b.g.point(c.node()))
	return slices.ContainsFunc(links, func(n uint32) bool { return b.g.measure(from, n).nearer(c) })
}

// sorted returns nodes by their distance from one.
func (b *Builder) sorted(from uint32, nodes []uint32) []candidate {
	all := b.g.measureAll(make([]candidate, 0, len(nodes)), new(b.g.point(from)), nodes)
	slices.Sort(all)
	return all
}

func (b *Builder) mostLinks(level int) int {
	if level == 0 {
		return 2 * b.opts.Links
	}
	return b.opts.Links
}

// addLink chooses anew among the links of a node if they become too many.
func (b *Builder) addLink(from, to uint32, level int) {
	links := b.g.linksOf(from, level)
	if slices.Contains(links, to) {
		return
	}
	links = append(slices.Clip(links), to)
	if len(links) > b.mostLinks(level) {
		links = b.choose(b.sorted(from, links), b.mostLinks(level))
	}
	b.setLinks(from, level, links)
}

// setLinks may keep the slice.
func (b *Builder) setLinks(n uint32, level int, links []uint32) {
	if level == 0 {
		row := editRow(&b.g.links, n)
		row[0] = uint32(copy(row[1:], links))
		return
	}
	own := b.edit(n)
	own.upper = slices.Clone(own.upper)
	own.upper[level-1] = links
}
