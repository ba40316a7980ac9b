package keyspace

import (
	"iter"

	"diskv/shard"
)

// Handle is a shard in a view, with the way back to the shard that has its place later.
type Handle struct {
	Data  *ShardData
	Home  Home
	Index int // within the home
	// Unfinished is an item of which more parts may arrive, or zero.
	Unfinished Item
}

// Home is a part of the state that has shards.
type Home interface {
	// Mutable returns the present shard at an index for [Space.Exchange], with its space. The shard is nil if it has left.
	Mutable(index int) (*Space, *ShardData)
}

// Handles takes a view, and returns the shards of all databases. inUse reports whether the space still belongs to the state.
func (s *Space) Handles(inUse func() bool) iter.Seq[Handle] {
	view, home := s.View(), &databases{s, inUse}
	return func(yield func(Handle) bool) {
		for _, db := range view.Used() {
			for id, d := range db.Occupied(0, shard.Count-1) {
				if !yield(Handle{Data: d, Home: home, Index: int(db.Number)*shard.Count + int(id)}) {
					return
				}
			}
		}
	}
}

// databases is the home of the shards that a space serves.
type databases struct {
	space *Space
	inUse func() bool
}

func (h *databases) Mutable(index int) (*Space, *ShardData) {
	db, id := &h.space.DBs[index/shard.Count], shard.ID(index%shard.Count)
	if !h.inUse() || db.Shards[id] == nil {
		return nil, nil
	}
	return h.space, h.space.Mutable(db, id)
}
