package kv

import (
	"slices"

	"diskv/shard"
)

// Relocate turns the state at a mark into the first state of a restored group. Its
// migrations continue, because all other groups return to the same mark. The copy has
// shardmasters of its own, so that of a converted group forms as a sharded one.
func (s *Store) Relocate(r shard.Relocation) {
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
	s.migrationChanged()
}

// Foreign reports whether a lineage belongs to another copy of this group's cluster.
func (s *Store) Foreign(lineage uint64) bool { return s.config != nil && s.config.Lineage != lineage }
