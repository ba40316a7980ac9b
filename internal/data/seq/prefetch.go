package seq

// Prefetcher loads the paths of several searches into the processor's cache. It takes each step for
// all of them in one short loop, so that their cache misses overlap. The zero value is ready.
type Prefetcher struct {
	searches []search
	sum      int // keeps the compiler from removing the loads
}

// search is a descent that compares only prefixes, so it may end in a neighbouring leaf.
type search struct {
	at     *node
	prefix uint64
}

// Add notes a search for a key. It needs only the first 8 bytes.
func (p *Prefetcher) Add(s *Seq, key []byte) {
	p.searches = append(p.searches, search{&s.root, prefixAt(key, 0, len(key))})
}

// Run loads the paths of the noted searches, and forgets them.
func (p *Prefetcher) Run() {
	for open := p.searches; len(open) > 1; open = descend(open) {
		p.sum += loadLevel(open)
	}
	clear(p.searches)
	p.searches = p.searches[:0]
}

// loadLevel loads the present node of each search.
func loadLevel(searches []search) (sum int) {
	const childrenInLine = cacheLine / childBytes
	for _, s := range searches {
		sum += s.at.count
	}
	for _, s := range searches {
		switch n := s.at; {
		case n.children == nil:
			sum += int(load(n.leaf))
		case n.bytes <= fanout*LeafBytes: // higher nodes are few, and stay in the cache
			for k := 0; k < len(n.children); k += childrenInLine {
				sum += n.children[k].count
			}
		}
	}
	return sum
}

// descend moves the searches one level down, and drops those that have reached a leaf.
func descend(searches []search) []search {
	open := searches[:0]
	for _, s := range searches {
		children := s.at.children
		if len(children) == 0 {
			continue
		}
		k := 0
		for k+1 < len(children) && children[k+1].prefix() <= s.prefix {
			k++
		}
		open = append(open, search{children[k].node, s.prefix})
	}
	return open
}

// Spot is a byte in the value of an entry that fills its leaf.
type Spot struct{ Index, Offset int }

// MaxSpots is the number of cache misses that a CPU can overlap, roughly.
const MaxSpots = 16

// LoadSpots loads up to MaxSpots bytes with their paths.
func (p *Prefetcher) LoadSpots(s *Seq, spots []Spot) {
	var nodes [MaxSpots]*node
	var within [MaxSpots]int
	for i, spot := range spots {
		nodes[i], within[i] = &s.root, spot.Index
	}
	for len(spots) > 0 && nodes[0].children != nil {
		for i := range spots {
			k, rest := nodes[i].locateEvenly(within[i])
			nodes[i], within[i] = nodes[i].children[k].node, rest
		}
	}
	for i, spot := range spots {
		leaf := nodes[i].leaf
		p.sum += int(leaf[0]) + int(leaf[min(spot.Offset, len(leaf)-1)])
	}
}
