package kv

import (
	"cmp"
	"slices"

	"diskv/internal/data/seq"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// A view keeps the old versions of all data that writes replace meanwhile. A slow reader could double the memory
// of its member, which must end that reader in time. Go cannot tell what a view keeps alive, so the store estimates it.

// pins estimates the memory that only the views of long reads keep alive. It is no part of the state.
//
// Data that leaves the store counts once, for the newest view. When that view closes, the
// next older one inherits the data that it has too.
type pins struct {
	open     []*pin // the oldest first
	closing  *bool  // some of them are closed; nil before the first view
	commands uint64 // with changes, while views were open
}

// pin is the account of one view.
type pin struct {
	closed  bool
	closing *bool // of the store's pins

	slot uint64
	data int64 // Store.Memory at the time of the view, without the cold values
	// most is the size of the whole view. That of a rider is small, although the account counts the changes of all shards.
	most int64

	bytes int64   // sum of the following
	nodes portion // of the trees of keys
	// whole has the values that have left as a whole, by the slot of the oldest view with them.
	whole map[uint64]int64
	large map[string]portion // the changed large values, by key in any database
}

// portion is the part of a tree that the store has replaced. A view has each node once, so the part
// stops growing when changes repeat.
type portion struct {
	bytes, size int64
	since       uint64 // slot of the first replaced version
	command     uint64 // that has changed it last; see pins.commands
}

const (
	// pathBytes is the size of the nodes that the first change of a key copies.
	pathBytes = 1 << 10
	// nodeBytes is the most that the trees of keys and of deadlines take for each entry.
	nodeBytes = 32
	// shardBytes is the size of a shard with its root nodes, beside its entries.
	shardBytes = 256
	// comparedNodes bounds the time in which a command's changes of large values are measured.
	comparedNodes = 32 << 10
)

// add grows the portion, and returns the growth.
func (s *portion) add(bytes int64) int64 {
	bytes = min(bytes, s.size-s.bytes)
	s.bytes += bytes
	return bytes
}

// add opens the account of a new view of a space, whose state has a size in logical bytes.
func (ps *pins) add(space *keyspace.Space, memory int64, databases int) *pin {
	if ps.closing == nil {
		ps.closing = new(bool)
	}
	ps.sweep()
	p := &pin{closing: ps.closing, slot: space.Slot, data: memory, whole: map[uint64]int64{}, large: map[string]portion{}}
	p.nodes.size = int64(nodeBytes*(space.Keys+space.Expires) + shardBytes*min(space.Keys, shard.Count*databases))
	p.most = p.data + p.nodes.size
	ps.open = append(ps.open, p)
	return p
}

func (p *pin) close() {
	p.closed, *p.closing = true, true
}

// Pinned estimates the bytes that only the views of open reads keep in memory. oldest is the first
// of these reads. It may be running, and may stem from a store that this one has replaced.
func (s *Store) Pinned(oldest *LongRead) (bytes int64) {
	s.caches.pins.sweep()
	var most int64
	for _, p := range s.caches.pins.open {
		bytes += min(p.bytes, p.data+p.nodes.size)
		most += p.most
	}
	if oldest.pin.closing != s.caches.pins.closing {
		return bytes + oldest.pin.data
	}
	bytes = max(bytes, oldest.pin.data-(s.Memory()-s.space.Spillable.Cold)) // a shard or a spilled value leaves without an entry in the journal
	return min(bytes, most)
}

// sweep removes the closed views.
func (ps *pins) sweep() {
	if ps.closing == nil || !*ps.closing {
		return
	}
	*ps.closing = false
	for i := len(ps.open) - 1; i >= 0; i-- {
		p := ps.open[i]
		if !p.closed {
			continue
		}
		ps.open = slices.Delete(ps.open, i, i+1)
		if i > 0 {
			ps.inherit(ps.open[i-1], p)
		}
	}
}

// inherit passes to a view the data of the next one that it has too.
func (ps *pins) inherit(p, next *pin) {
	p.bytes += p.nodes.add(next.nodes.bytes)
	for since, bytes := range next.whole {
		ps.addWhole(p, since, bytes)
	}
	for key, theirs := range next.large {
		if own, has := p.portionOf(key, theirs.since, theirs.size); has {
			p.bytes += own.add(theirs.bytes)
			p.large[key] = own
		}
	}
}

// addWhole counts bytes that the store has had since a slot, if the view has them.
func (ps *pins) addWhole(p *pin, since uint64, bytes int64) {
	if since <= p.slot {
		oldest, _ := slices.BinarySearchFunc(ps.open, since, func(p *pin, slot uint64) int { return cmp.Compare(p.slot, slot) })
		p.whole[ps.open[oldest].slot] += bytes
		p.bytes += bytes
	}
}

// portionOf returns the portion of a large value whose version of a slot is replaced. has is false if
// the view has no version of the value.
func (p *pin) portionOf(key string, since uint64, size int64) (own portion, has bool) {
	own, has = p.large[key]
	if since > p.slot {
		return own, has
	}
	if !has {
		own.since = since
	}
	own.size += size
	return own, true
}

// recordChanges counts the data that a command takes from the store. It compares the previous trees
// with the present ones, so the next command must leave the present ones whole too.
func (ps *pins) recordChanges(space *keyspace.Space, budget *work.Budget) {
	journal := &space.Journal
	ps.sweep()
	if len(ps.open) == 0 || journal.Len() == 0 {
		return
	}
	ps.commands++
	space.ShareTrees()
	p, effort := ps.open[len(ps.open)-1], comparedNodes
	for c := range journal.All() {
		budget.Pass(work.Visit)
		if p.closed { // perhaps in the pause; the next older view inherits
			ps.sweep()
			if len(ps.open) == 0 {
				return
			}
			p = ps.open[len(ps.open)-1]
		}
		switch {
		case c.Vacated != nil:
			ps.addWhole(p, 0, max(c.Loss.Bytes+keyspace.ItemMemory*c.Loss.Keys, 0))
			continue
		case c.Undo != nil:
			continue
		case !c.Existed || c.Before.Changed() <= p.slot:
			p.bytes += p.nodes.add(pathBytes)
		}
		switch {
		case !c.Existed:
		case c.Before.Cold():
			ps.addWhole(p, c.Before.Changed(), int64(keyspace.ItemMemory+keyspace.StubMemory+len(c.Before.Key())))
		case !c.Before.IsLarge():
			ps.addWhole(p, c.Before.Changed(), c.Before.Size())
		default:
			ps.recordLarge(p, c, &effort)
		}
	}
}

// recordLarge counts the nodes of a large value that its key has lost in the present command.
func (ps *pins) recordLarge(p *pin, c *keyspace.Change, effort *int) {
	key, size := c.Before.Key(), c.Before.Size()-c.Before.Spillable().Cold
	own, has := p.portionOf(string(key), c.Before.Changed(), size)
	if !has || own.bytes == own.size || own.command == ps.commands && c.Before.Changed() > p.slot {
		return
	}
	lost := size
	if now, exists := c.DB.Get(shard.Of(key), key); exists && now.Piece.Tree() != nil {
		lost = int64(seq.Unshared(c.Before.Piece.Tree(), now.Piece.Tree(), effort))
	}
	own.command = ps.commands
	p.bytes += own.add(lost)
	p.large[string(key)] = own
}
