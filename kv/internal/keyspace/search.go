package keyspace

import (
	"diskv/internal/data/btreenode"
	"diskv/internal/data/piece"
)

// Among millions of keys, the search for one waits for memory at every step, and that dominates the time of
// a command. So a [Finder] takes each step for many keys in one short loop, which lets the processor load the
// memory of all at once.

type node = btreenode.Node[Item]

func (d *ShardData) tree() *btreenode.Tree[Item] { return &d.Items.tree }

// probe returns the next item to compare among those from low to high, in a node of n items. Keys with
// counters or times arrive in ascending order, and so do those of an image. The last item settles their search.
func probe(low, high, n int, ascending bool) int {
	if ascending && high == n {
		return n - 1
	}
	return (low + high) >> 1
}

// find returns the node and the index of a key, or of its insertion into a leaf. The node is nil in a new tree.
func (d *ShardData) find(key []byte) (n *node, index int, found bool) {
	for next := d.tree().Root; next != nil; next = btreenode.Child(n, index) {
		n, index = next, 0
		items := n.Items
		for high := len(items); index < high; {
			middle := probe(index, high, len(items), d.ascending)
			switch order := piece.Compare(key, items[middle].Piece); {
			case order < 0:
				high = middle
			case order > 0:
				index = middle + 1
			default:
				return n, middle, true
			}
		}
	}
	return n, index, false
}

// Lookup returns the item of a key.
func (d *ShardData) Lookup(key []byte) (Item, bool) {
	if n, i, found := d.locate(key); found {
		return n.Items[i], true
	}
	return Item{}, false
}

// findForChange is find with a short cut for a key that probably exists.
func (d *ShardData) findForChange(key []byte) (n *node, index int, found bool) {
	if len(d.tags) >= minCompared && !d.ascending {
		if n, index, found := d.locate(key); found {
			return n, index, true
		}
	}
	return d.find(key)
}

// SetItem stores an item in Items alone, and returns the previous item of its key.
func (d *ShardData) SetItem(it Item) (old Item, replaced bool) {
	n, i, found := d.findForChange(it.Key())
	if found {
		old = n.Items[i]
	} else {
		d.insertTag(i, it.Key())
	}
	d.ascending = n != nil && (i == len(n.Items) || d.ascending && found && i == len(n.Items)-1)
	inPlace := false
	if found {
		inPlace = btreenode.Replace(d.tree(), n, i, it)
	} else if n != nil {
		inPlace = btreenode.Insert(d.tree(), n, i, it)
	}
	if inPlace {
		return old, found
	}
	return d.Items.ReplaceOrInsert(it)
}

// Place is the point of a key in a shard, between two neighbours. The zero item stands for an end of
// the shard. A place is valid until the next change of the shard.
type Place struct {
	Shard  *ShardData // nil: it has no keys
	Below  Item       // the key's own item, if it exists
	above  Item       // unknown if the key exists
	Found  bool
	byTags bool // the tags have shown that the key is absent, so the neighbours are unknown
}

// Get returns the item of a key of the shard, or the zero item for an absent key. known is false if
// the place proves neither.
func (p *Place) Get(key []byte) (it Item, known bool) {
	if p.byTags {
		it, _ = p.Shard.Lookup(key)
		return it, true
	}
	order := 1
	if p.Below != (Item{}) {
		order = piece.Compare(key, p.Below.Piece)
	}
	if order == 0 {
		return p.Below, true
	}
	return Item{}, order > 0 && !p.Found && (p.above == Item{} || piece.Compare(key, p.above.Piece) < 0)
}

// Finder searches for keys in lockstep. It leaves the ways to them in the processor's cache, also for
// a change. The zero value is ready.
type Finder struct {
	// OnlyReads spares the way to the place at which an absent key would be inserted.
	OnlyReads bool

	searches []search
	open     []int32 // indexes of the unfinished searches
	tagged   []int32 // memory for those that follow tags
	sum      int     // keeps the compiler from removing the loads
}

// search is the way to one key.
type search struct {
	key       []byte
	shard     **ShardData
	node      *node
	items     []Item // of node
	low, high int    // the key is in items[low:high], or in a child between them
	middle    int    // the next item to compare
	tag       byte   // of key
}

// Add notes a key, with the entry of its shard in a database.
func (f *Finder) Add(shard **ShardData, key []byte) {
	f.searches = append(f.searches, search{})
	s := &f.searches[len(f.searches)-1]
	s.key, s.shard = key, shard
}

// Len returns the number of noted keys.
func (f *Finder) Len() int { return len(f.searches) }

// Forget drops the noted keys.
func (f *Finder) Forget() {
	clear(f.searches)
	f.searches = f.searches[:0]
}

// Run appends the places of the noted keys to dst, in their order, and forgets the keys.
func (f *Finder) Run(dst []Place) []Place {
	first, open := len(dst), f.open[:0]
	dst = append(dst, make([]Place, len(f.searches))...)
	places := dst[first:]
	for i := range places {
		places[i].Shard = *f.searches[i].shard
	}
	for i := range places {
		if d := places[i].Shard; d != nil && d.tree().Root != nil {
			f.searches[i].node, open = d.tree().Root, append(open, int32(i))
			if !f.OnlyReads {
				f.sum += int(d.Generation) // a change also needs the second cache line of its shard
			}
		}
	}
	f.open = open
	for _, i := range open {
		f.searches[i].enter()
	}
	open = f.searchTags(places, open)
	for len(open) > 0 {
		f.sum += loadMiddles(f.searches, places, open)
		open = step(f.searches, places, open)
	}
	f.sum += loadValues(places)
	f.Forget()
	return dst
}

func (s *search) enter() { s.items, s.low, s.high = s.node.Items, 0, len(s.node.Items) }

// loadMiddles loads the items that the next step compares. It chooses them as [ShardData.find] will.
func loadMiddles(searches []search, places []Place, open []int32) (sum int) {
	for _, i := range open {
		if s := &searches[i]; s.low < s.high {
			s.middle = probe(s.low, s.high, len(s.items), places[i].Shard.ascending)
			sum += int(s.items[s.middle].Kind())
		}
	}
	return sum
}

// step halves the range of each open search, and returns those that stay open.
func step(searches []search, places []Place, open []int32) []int32 {
	left := open[:0]
	for _, i := range open {
		s, p := &searches[i], &places[i]
		if s.low < s.high {
			it := s.items[s.middle]
			switch order := piece.Compare(s.key, it.Piece); {
			case order < 0:
				s.high, p.above = s.middle, it
			case order > 0:
				s.low, p.Below = s.middle+1, it
			default:
				p.Below, p.Found = it, true
				continue
			}
		}
		if s.low == s.high {
			s.node = btreenode.Child(s.node, s.low)
			if s.node == nil {
				continue
			}
			s.enter()
		}
		left = append(left, i)
	}
	return left
}

// loadValues loads the short values of the found keys.
func loadValues(places []Place) (sum int) {
	for i := range places {
		if p := &places[i]; p.Found {
			if value := p.Below.Piece.Value(); len(value) > 0 {
				sum += int(value[len(value)/2]) + int(value[len(value)-1])
			}
		}
	}
	return sum
}

// CachedKeys is the number of keys up to which the CPU's cache holds the way to each, so that a prefetch gains nothing.
const CachedKeys = 2048
