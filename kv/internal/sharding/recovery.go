package sharding

import (
	"fmt"
	"slices"

	"diskv/shard"
)

// A group may lose its majority, or come back from a backup. Its state may then claim shards that have
// moved on, and others may wait for shards that it no longer has. Two groups would serve one shard, or a
// migration would never end. So such a group is detached: it serves nothing until the shardmasters confirm its
// shards. And a stream whose source is gone is redirected to the groups that still keep its shards.

// batchesPerIncarnation is the range of batch numbers of one incarnation of a group. A
// config needs fewer for a group, at most one for each shard. Each incarnation
// has numbers of its own, so that a cursor from an earlier one matches no
// batch.
const batchesPerIncarnation = 1 << 16

// BatchIndex returns the index of a batch for its config and target group,
// starting at 0.
func BatchIndex(batch uint32) int { return int(batch % batchesPerIncarnation) }

func (s *State) firstBatch() uint32 { return uint32(s.incarnation) * batchesPerIncarnation }

// ErrDetached is the reply of a detached group to a client.
const ErrDetached = "CLUSTERDOWN this group serves nothing until the shardmasters confirm its shards"

// owned returns the state of an installed shard of this group.
func (s *State) owned() ShardState {
	if s.detached {
		return Held
	}
	return Served
}

// BeginAnew turns the state of a survivor into the first state of a new group.
// The old group may have exchanged shards with others since. So the new one
// starts detached.
func (s *State) BeginAnew(logTime int64) {
	if s.group == 0 {
		return
	}
	s.incarnation++
	s.outgoing = slices.Clone(s.outgoing) // images share it
	for i, o := range s.outgoing {
		again := *o
		again.batch = s.firstBatch() + uint32(BatchIndex(o.batch))
		s.outgoing[i] = &again
	}
	s.detach(logTime)
}

func (s *State) detach(logTime int64) {
	if !s.detached {
		s.freezeAll(logTime)
		s.detached = true
		s.setOwned(Served, Held)
	}
}

func (s *State) attach(config uint64) (refusal string) {
	if config != s.ConfigNum() || len(s.incoming) > 0 {
		return fmt.Sprintf("%s this group has config %d and %d incoming migrations", CodeStaleConfig, s.ConfigNum(), len(s.incoming))
	}
	if s.detached {
		s.detached = false
		s.setOwned(Held, Served)
	}
	return ""
}

// setOwned changes the state of all installed shards of this group.
func (s *State) setOwned(from, to ShardState) {
	for id, state := range s.states {
		if state == from {
			s.states[id] = to
		}
	}
	s.host.ServiceChanged()
	s.changed()
}

func (s *State) jump(encoded []byte) (refusal string) {
	config, err := shard.DecodeConfig(encoded)
	if err != nil {
		return errMalformedConfig + err.Error()
	}
	if !s.detached || config.Num <= s.ConfigNum() || s.Foreign(config.Lineage) {
		return fmt.Sprintf("%s this group has config %d and cannot skip configs", CodeStaleConfig, s.ConfigNum())
	}
	for i := range s.incoming {
		s.serveRest(&s.incoming[i])
	}
	s.incoming = nil
	for _, o := range s.outgoing {
		o.discount(s.space)
	}
	s.outgoing, s.config = nil, config
	for i, owner := range config.Owner {
		id := shard.ID(i)
		switch {
		case owner == s.group:
			s.states[id] = Held
		case s.states[id] == Held:
			s.states[id] = Leaving
			if d := s.takeOut(id); d != nil {
				s.space.Discount(d)
			}
		}
	}
	s.changed()
	return ""
}

// Relocate turns the state at a mark into the first state of a restored group. Its
// migrations continue, because all other groups return to the same mark. The copy has
// shardmasters of its own, so that of a converted group forms as a sharded one.
func (s *State) Relocate(r shard.Relocation) {
	if s.config == nil {
		return
	}
	s.config, s.shardmasters = r.Config(s.config), nil
	for i := range s.incoming {
		s.incoming[i].giver = r.Group(s.incoming[i].from)
	}
	for i := range s.leaving {
		s.leaving[i].to = r.Group(s.leaving[i].to.ID)
	}
	s.outgoing = slices.Clone(s.outgoing) // images share it
	for i, o := range s.outgoing {
		s.outgoing[i] = new(*o)
		s.outgoing[i].to = r.Group(o.to.ID)
	}
	s.changed()
}

// redirect replaces an incoming stream by the streams of the sources.
func (s *State) redirect(old way, sources []Source, logTime int64) (refusal string) {
	i, ok := s.findIncoming(old)
	if !ok {
		return fmt.Sprintf("%s this group expects no shards from group %d in config %d", CodeStaleChunk, old.from, old.config)
	}
	for n := range sources {
		if sources[n].Config > s.config.Num {
			return fmt.Sprintf("%s this group has config %d, and not yet %d", CodeStaleConfig, s.config.Num, sources[n].Config)
		}
	}
	s.freezeAwaited(&s.incoming[i], logTime)
	in := s.incoming[i]
	s.dropPartial(&in)
	s.incoming = slices.Delete(s.incoming, i, i+1)
	for n := range sources {
		s.comeFrom(&in.awaited, &sources[n])
	}
	if again, ok := s.findIncoming(old); ok {
		s.incoming[again].floor = in.floor
	}
	s.serveRest(&in)
	s.changed()
	return ""
}

// comeFrom takes the shards that a source names out of the awaited ones. They
// now come in the stream of that source.
func (s *State) comeFrom(awaited *shardSet, src *Source) {
	var some shardSet
	for _, r := range src.Shards {
		for id := int(r.First); id <= int(r.Last); id++ {
			if awaited.has(shard.ID(id)) {
				awaited.remove(shard.ID(id))
				some.add(shard.ID(id))
			}
		}
	}
	if some == (shardSet{}) {
		return
	}
	way := way{config: src.Config, from: src.From.ID, to: src.To}
	i, ok := s.findIncoming(way)
	if !ok {
		s.incoming = slices.Insert(s.incoming, i, incoming{way: way, giver: src.From, redirected: true})
	}
	in := &s.incoming[i]
	s.dropPartial(in)
	in.cursor, in.redirected = nil, true // skipped entries may belong to these shards
	for id := range some.all {
		in.awaited.add(id)
	}
}
