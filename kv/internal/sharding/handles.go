package sharding

import (
	"slices"

	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Shards on their way may be larger than the memory, so a spill covers them too.

// Handles yields the arriving and the kept shards. The caller has taken a view of the space together with the snapshot.
func (m *Snapshot) Handles(of *State, yield func(keyspace.Handle) bool) {
	for i := range m.incoming {
		in := &m.incoming[i]
		if in.partial == nil {
			continue
		}
		last, _ := in.partial.Items.Max()
		if !yield(keyspace.Handle{Data: in.partial, Home: arriving{of}, Index: int(in.shard), Unfinished: last}) {
			return
		}
	}
	for _, o := range m.outgoing {
		home := &keptBatch{of, o.config, o.to.ID, o.batch}
		for i, l := range o.shards {
			if l.data != nil && !yield(keyspace.Handle{Data: l.data, Home: home, Index: i}) {
				return
			}
		}
	}
}

// Moving returns the arriving and the kept versions of a shard.
func (s *State) Moving(id shard.ID) (all []*keyspace.ShardData) {
	for i := range s.incoming {
		if in := &s.incoming[i]; in.partial != nil && in.shard == id {
			all = append(all, in.partial)
		}
	}
	for _, o := range s.outgoing {
		if !o.moved.has(id) {
			continue
		}
		if i, _ := o.find(id); o.shards[i].data != nil {
			all = append(all, o.shards[i].data)
		}
	}
	return all
}

// arriving is the home of unfinished shards, by their ids.
type arriving struct{ state *State }

func (h arriving) Mutable(index int) (*keyspace.Space, *keyspace.ShardData) {
	s := h.state
	for i := range s.incoming {
		if in := &s.incoming[i]; in.partial != nil && int(in.shard) == index {
			return s.space, s.mutablePartial(in, in.shard)
		}
	}
	return nil, nil
}

// keptBatch is the home of the shards of an [Outgoing], by their places in it.
type keptBatch struct {
	state  *State
	config uint64
	to     shard.GroupID
	batch  uint32
}

func (h *keptBatch) Mutable(index int) (*keyspace.Space, *keyspace.ShardData) {
	s := h.state
	i, ok := s.findOutgoing(h.config, h.to, h.batch)
	if !ok || index >= len(s.outgoing[i].shards) || s.outgoing[i].shards[index].data == nil {
		return nil, nil
	}
	if !s.owns(s.outgoing[i]) {
		o := *s.outgoing[i]
		o.shards = slices.Clone(o.shards)
		o.copiedIn = s.space.Generation
		s.outgoing = slices.Clone(s.outgoing)
		s.outgoing[i] = &o
	}
	l := &s.outgoing[i].shards[index]
	l.data = s.space.Own(l.data)
	return s.space, l.data
}

// owns reports whether nobody else has seen a batch since a spill has copied it.
func (s *State) owns(o *Outgoing) bool { return o.copiedIn != 0 && o.copiedIn == s.space.Generation }

// sharedBatch is the last result of share.
type sharedBatch struct{ of, withFiles *Outgoing }

// share returns a batch for other goroutines, with the files of its values.
func (s *State) share(o *Outgoing) *Outgoing {
	if s.owns(o) {
		s.space.Generation++
	}
	files := s.space.Files()
	if len(files) == 0 {
		return o
	}
	if s.shared.of != o { // the sender of a large chunk recognises the batch by its address
		withFiles := *o
		withFiles.files = files
		s.space.Lend() // the batch has no last reader
		s.shared = sharedBatch{o, &withFiles}
	}
	return s.shared.withFiles
}
