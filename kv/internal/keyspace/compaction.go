package keyspace

import (
	"iter"

	"diskv/internal/data/piece"
	"diskv/shard"
)

const (
	// maxCompacted is the number of keys above which a shard stays as it is. It bounds the time
	// of [Space.Adopt].
	maxCompacted = 1 << 16
	// compactedTogether is the number of keys after which a [Compacted] is complete.
	compactedTogether = 16 << 10
)

// Compacted holds copies of some shards, with the same items in denser trees.
type Compacted struct {
	shards []compactedShard
	keys   int
}

type compactedShard struct {
	db       uint8
	id       shard.ID
	old, new *ShardData
}

// Compaction copies the trees of a view, to free the spare room in their nodes and the gaps between these.
// Any one goroutine may run it.
type Compaction struct {
	view  *View
	empty empty
}

// Compaction begins a compaction of the present keys.
func (s *Space) Compaction() *Compaction { return &Compaction{s.View(), s.empty} }

// shards yields the shards that may be copied.
func (c *Compaction) shards(yield func(compactedShard) bool) {
	for _, db := range c.view.Used() {
		for id, d := range &db.Shards {
			if d != nil && d.Items.Len() <= maxCompacted && !yield(compactedShard{db: db.Number, id: shard.ID(id), old: d}) {
				return
			}
		}
	}
}

// Parts yields the copies, for [Space.Adopt].
func (c *Compaction) Parts() iter.Seq[*Compacted] {
	return func(yield func(*Compacted) bool) {
		part := new(Compacted)
		var items []Item
		for s := range c.shards {
			items = items[:0]
			s.old.Items.Descend(func(it Item) bool {
				items = append(items, it)
				return true
			})
			piece.Prefetch(items)
			s.new = c.empty.shardOf(items)
			part.shards = append(part.shards, s)
			part.keys += len(items)
			if part.keys < compactedTogether {
				continue
			}
			if !yield(part) {
				return
			}
			*part = Compacted{shards: part.shards[:0]}
		}
		yield(part)
	}
}

// shardOf returns the trees for some items. In descending order they leave the least spare room in the nodes.
func (e *empty) shardOf(items []Item) *ShardData {
	d := &ShardData{Items: e.items, Deadlines: &Deadlines{DeadlineTree: e.deadlines}}
	for _, it := range items {
		d.SetItem(it)
		if it.Expiry() != 0 {
			d.Deadlines.ReplaceOrInsert(it.Deadline())
		}
		e.indexFields(d, it)
	}
	return d
}

// Adopt replaces shards by their copies, unless they have changed since the compaction began. The
// state stays the same. No command may be running.
func (s *Space) Adopt(c *Compacted) {
	for _, copied := range c.shards {
		// The view has ended the generation of the old shard, so any change has replaced it by a clone.
		if place := &s.DBs[copied.db].Shards[copied.id]; *place == copied.old {
			d := copied.new
			d.Bytes = copied.old.Bytes
			d.Spillable = copied.old.Spillable
			d.Earliest = copied.old.Earliest
			d.Generation = s.Generation
			*place = d
		}
	}
}
