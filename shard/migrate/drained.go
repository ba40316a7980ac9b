package migrate

import (
	"slices"

	"diskv/shard"
)

// The shardmasters forget a group that has left and is drained. Its members may run on for long, and clients still have their
// addresses. With the config of its leave, it would give them an outdated slot map, and pass their messages and scripts
// to outdated groups. So it goes on taking configs. None of them gives it a shard.
//
// The shardmasters can no longer prove that they belong to its cluster. Each config must do that, by a group that the last one has too.

// forgotten reports whether the group is in that state.
func (m *Mover) forgotten() bool {
	own := m.state.Config
	if own == nil || m.standing.state != standingUnknown || len(m.state.Outgoing) > 0 {
		return false
	}
	_, listed := own.Group(m.opts.Group)
	return !listed
}

// followFromOutside takes the next config that the shardmasters still keep.
func (m *Mover) followFromOutside(own *shard.Config) {
	if m.standing.newest <= own.Num {
		return
	}
	m.queryConfig(max(own.Num+1, m.standing.oldest), func(c *shard.Config) {
		_, listed := c.Group(m.opts.Group)
		m.lostTrack = !continues(own, c)
		if listed || m.lostTrack {
			m.repeatAfter(&m.config, standingInterval)
			return
		}
		var previous *shard.Config
		if c.Num > own.Num+1 { // the log wants the predecessor, only to see that no shard of this group moves
			previous = &shard.Config{Num: c.Num - 1, Lineage: c.Lineage, Owner: c.Owner, Groups: c.Groups}
		}
		m.takeConfig(c, previous)
	})
}

// continues reports whether a later config has some member of an earlier one, in the same group.
func continues(earlier, later *shard.Config) bool {
	return earlier.Lineage == later.Lineage && slices.ContainsFunc(earlier.Groups, func(g shard.Group) bool {
		now, _ := later.Group(g.ID)
		return slices.ContainsFunc(g.Servers, func(address string) bool { return slices.Contains(now.Servers, address) })
	})
}
