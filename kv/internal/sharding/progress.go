package sharding

import (
	"cmp"
	"slices"

	"diskv/shard"
)

// Migration is the progress of a group's shard migrations.
type Migration struct {
	Group  shard.GroupID
	Config *shard.Config // nil before the first; never changed
	// Settled is the newest config whose shards for this group are all
	// installed, or 0 before the first.
	Settled  uint64
	Incoming []Incoming  // streams that the group awaits, by source
	Outgoing []Departure // shards that leave for other groups or are kept for them, by config and group
	leaving  *shardSet   // shards that are not frozen yet; nil: none
	// Detached means that the group serves nothing until the shardmasters
	// confirm its shards.
	Detached bool
}

// CanTake reports whether the group can take its next config now. It cannot
// while it awaits a shard, nor if the config returns a shard that has yet to
// leave.
func (h *Migration) CanTake(next *shard.Config) bool {
	_, found := h.leaving.returning(next, h.Group)
	return len(h.Incoming) == 0 && !found
}

// Incoming is a stream of shards from another group. The present config moves
// them here, or [Format.AppendRedirect] has redirected the stream.
type Incoming struct {
	Config uint64
	From   shard.Group   // with its newest known addresses
	To     shard.GroupID // the group for which the source keeps the shards
	Cursor []byte        // position in the stream; never changed
	Shards int           // number of shards that are not served yet
}

// Departure describes the shards that a config moves to another group, until
// that group has them.
type Departure struct {
	Config  uint64
	To      shard.Group // with its newest known addresses
	Batches int         // number of frozen batches
	Shards  int         // number of shards in them
	Bytes   int64       // approximate size of their keys and values
	Waiting int         // number of shards that are not frozen yet: this group serves them
}

// Migration returns the progress of the group's shard migrations. A plain group
// has the zero Migration.
func (s *State) Migration() Migration {
	h := Migration{Group: s.group, Config: s.config, Settled: s.ConfigNum(), leaving: s.allLeaving(), Detached: s.detached}
	if len(s.incoming) > 0 {
		h.Settled--
	}
	for _, in := range s.incoming {
		h.Incoming = append(h.Incoming, Incoming{
			Config: in.config, From: s.newest(in.giver), To: in.to, Cursor: in.cursor, Shards: in.awaited.len(),
		})
	}
	for _, o := range s.outgoing {
		d := h.departure(o.config, s.newest(o.to))
		d.Batches++
		d.Shards += len(o.shards)
		d.Bytes += o.bytes
	}
	for i := range s.leaving {
		l := &s.leaving[i]
		h.departure(l.config, s.newest(l.to)).Waiting = l.waiting.len()
	}
	return h
}

// departure returns the departure for a config and a group. It adds one if
// necessary.
func (h *Migration) departure(config uint64, to shard.Group) *Departure {
	i, ok := slices.BinarySearchFunc(h.Outgoing, to.ID, func(d Departure, to shard.GroupID) int {
		return cmp.Or(cmp.Compare(d.Config, config), cmp.Compare(d.To.ID, to))
	})
	if !ok {
		h.Outgoing = slices.Insert(h.Outgoing, i, Departure{Config: config, To: to})
	}
	return &h.Outgoing[i]
}

// newest returns a group with its addresses in the present config. It returns g
// if the config lacks the group.
func (s *State) newest(g shard.Group) shard.Group {
	if now, ok := s.config.Group(g.ID); ok {
		return now
	}
	return g
}

// AwaitedFrom returns the group from which an awaited shard comes, or 0.
func (s *State) AwaitedFrom(id shard.ID) shard.GroupID {
	for i := range s.incoming {
		if s.incoming[i].awaited.has(id) {
			return s.incoming[i].from
		}
	}
	return 0
}

// WaitingBytes returns the size of a departure's shards that are not frozen yet.
func (s *State) WaitingBytes(of Departure) (bytes int64) {
	if i, ok := s.findLeaving(of.Config, of.To.ID); ok {
		for id := range s.leaving[i].waiting.all {
			bytes += s.bytesOf(id)
		}
	}
	return bytes
}
