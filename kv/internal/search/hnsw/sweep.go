package hnsw

import "slices"

// A node does not know the links that lead to it, so it cannot simply leave. When enough nodes have lost their ids, a sweep passes all
// others, replaces their links to these, and then frees them. Without it, a graph whose vectors change would grow for ever.

// sweep is the state of that pass.
type sweep struct {
	nodes []uint32 // to free; empty between two sweeps
	next  uint32   // the first node that may have links to them
}

const (
	deadShare = 16 // a sweep begins when one in so many nodes has no ids
	sweepStep = 64 // nodes; a sweep with a step for each insertion ends before the next one is due
)

// Tidy does one short step of the work that removals have left, and reports whether there was any. The builder must not be [Builder.Wasted].
func (b *Builder) Tidy() (worked bool) {
	s := &b.sweep
	if len(s.nodes) == 0 {
		if deadShare*(len(b.byVector)-b.g.live) <= len(b.byVector) {
			return false
		}
		b.beginSweep()
	}
	for end := min(s.next+sweepStep, b.size); s.next < end; s.next++ {
		if own := b.g.node(s.next); own.vector != nil && !own.swept {
			b.repair(s.next)
		}
	}
	if s.next == b.size {
		b.endSweep()
	}
	return true
}

func (b *Builder) beginSweep() {
	for key, n := range b.byVector {
		if !b.g.isLive(n) {
			delete(b.byVector, key)
			b.edit(n).swept = true
			b.sweep.nodes = append(b.sweep.nodes, n)
		}
	}
	slices.Sort(b.sweep.nodes)
}

func (b *Builder) endSweep() {
	for _, n := range b.sweep.nodes {
		*b.edit(n) = node{}
	}
	b.free, b.sweep = append(b.free, b.sweep.nodes...), sweep{}
	for n := range b.size {
		if own, entry := b.g.node(n), b.g.node(b.g.entry); own.vector != nil && (entry.vector == nil || len(own.upper) > len(entry.upper)) {
			b.g.entry = n
		}
	}
}

// repair replaces each link of a node to a swept one by a link to a neighbour of that. A node that is left with few links searches new ones.
func (b *Builder) repair(n uint32) {
	swept := func(other uint32) bool { return b.g.node(other).swept }
	live, lonely := b.g.isLive(n), false
	for level := range 1 + len(b.g.node(n).upper) {
		if !slices.ContainsFunc(b.g.linksOf(n, level), swept) {
			continue
		}
		old := slices.Clone(b.g.linksOf(n, level))
		links := slices.DeleteFunc(slices.Clone(old), swept)
		lonely = lonely || level == 0 && 3*len(links) < len(old)
		for _, gone := range old {
			if !swept(gone) {
				continue
			}
			if to, ok := b.substitute(n, links, b.g.linksOf(gone, level)); ok {
				links = append(links, to)
				if live && len(b.g.linksOf(to, level)) < b.mostLinks(level) {
					b.addLink(to, n, level)
				}
			}
		}
		b.setLinks(n, level, links)
	}
	if lonely && live {
		b.link(n)
	}
}

// substitute returns the best new link for a node among some others.
func (b *Builder) substitute(n uint32, links, others []uint32) (to uint32, ok bool) {
	candidates := b.sorted(n, slices.DeleteFunc(slices.Clone(others), func(other uint32) bool {
		return other == n || !b.g.isLive(other) || slices.Contains(links, other)
	}))
	if len(candidates) == 0 {
		return 0, false
	}
	return candidates[max(slices.IndexFunc(candidates, func(c candidate) bool { return !b.covered(c, links) }), 0)].node(), true
}
