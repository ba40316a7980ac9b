package master

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/shard"
)

// change creates the next config, unless the change would have no effect. If it
// refuses the change, it returns the text of the error.
func (m *Machine) change(c command) (refusal string) {
	if c.numbered && c.num != m.newest.Num {
		return fmt.Sprintf("%s the newest config is %d, not %d: query the config and retry", CodeConfigChanged, m.newest.Num, c.num)
	}
	next := *m.newest // the owners are copied, the groups are shared
	next.Num++
	switch c.op {
	case opJoin:
		refusal = m.join(&next, c)
	case opLeave:
		refusal = m.leave(&next, c)
	case opMove:
		refusal = m.move(&next, c)
	case opForfeit:
		if at, known := m.find(c.group); known && m.groups[at].left != 0 {
			m.forfeit(&m.groups[at])
			m.advance()
			return ""
		}
		refusal = m.leave(&next, c)
	default:
		if len(next.Groups) == 0 {
			return "ERR there is no group yet: JOIN one first"
		}
		balance(&next)
	}
	if refusal != "" || m.same(&next) {
		return refusal
	}
	// New addresses may allow a lagging group to catch up.
	readdressed := m.newest.Owner == next.Owner && len(m.newest.Groups) == len(next.Groups)
	if len(m.kept) >= MaxKept && !readdressed && c.op != opForfeit {
		return fmt.Sprintf("ERR %d configs are kept already, because group %d needs those from %d on: start it, or check why it lags",
			len(m.kept), m.slowest(), m.first)
	}
	m.newest = &next
	m.keep(&next)
	m.enter(c)
	m.compact()
	m.check()
	return ""
}

// same reports whether next equals the newest config apart from its number.
func (m *Machine) same(next *shard.Config) bool {
	return m.newest.Owner == next.Owner && slices.EqualFunc(m.newest.Groups, next.Groups, func(a, b shard.Group) bool {
		return a.ID == b.ID && slices.Equal(a.Servers, b.Servers)
	})
}

// join adds a group to next, or updates its addresses.
func (m *Machine) join(next *shard.Config, c command) (refusal string) {
	for i := range m.groups {
		g := &m.groups[i]
		if g.id == c.group && g.forfeited {
			return fmt.Sprintf("ERR group %d was forfeited, and its shards are still being reassigned: use another group number, or wait", g.id)
		}
		if refusal := g.refuseSharing(c); refusal != "" {
			return refusal
		}
	}
	at, known := slices.BinarySearchFunc(next.Groups, c.group, compareGroup)
	joining := shard.Group{ID: c.group, Servers: c.servers}
	next.Groups = slices.Clone(next.Groups)
	if known {
		next.Groups[at] = joining
		return ""
	}
	if _, leaving := m.find(c.group); !leaving && len(m.groups) >= shard.MaxGroups {
		return fmt.Sprintf("ERR there are %d groups already, including leaving ones: this is the maximum", len(m.groups))
	}
	next.Groups = slices.Insert(next.Groups, at, joining)
	balance(next)
	return ""
}

// leave removes a group from next.
func (m *Machine) leave(next *shard.Config, c command) (refusal string) {
	at, known := slices.BinarySearchFunc(next.Groups, c.group, compareGroup)
	if !known {
		return ""
	}
	if len(next.Groups) == 1 {
		return fmt.Sprintf("ERR group %d is the last one: no group could take its shards; JOIN another group first", c.group)
	}
	next.Groups = slices.Delete(slices.Clone(next.Groups), at, at+1)
	balance(next)
	return ""
}

// move assigns shards to a group.
func (m *Machine) move(next *shard.Config, c command) (refusal string) {
	if _, known := next.Group(c.group); !known {
		return fmt.Sprintf("ERR group %d is not in config %d: JOIN it first", c.group, m.newest.Num)
	}
	for id := int(c.shards.First); id <= int(c.shards.Last); id++ {
		next.Owner[id] = c.group
	}
	return ""
}

func compareGroup(g shard.Group, id shard.GroupID) int { return cmp.Compare(g.ID, id) }
