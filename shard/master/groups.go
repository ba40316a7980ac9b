package master

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

// group is the record of a group. It is a member of the newest config, or it
// has left and may still hold shards that others have to fetch.
type group struct {
	id      shard.GroupID
	servers []string // immutable, because images share them
	joined  uint64   // the config in which it joined
	left    uint64   // the config in which it left; 0: it is a member
	settled uint64   // all shards of the configs up to this one have arrived
	drained bool     // no other group still fetches shards from it

	incarnation uint64 // of the current group with this ID; 0: unknown
	forfeited   bool   // the group is permanently lost, and nobody waits for it
}

func (g *group) standing() string {
	switch {
	case g.forfeited:
		return "forfeited"
	case g.left != 0:
		return "leaving"
	}
	return "member"
}

// needs returns the oldest config that the group still needs: to adopt it, or
// to compare it with the next one.
func (g *group) needs() uint64 {
	if g.settled == 0 {
		return g.joined - 1
	}
	return g.settled
}

// finished reports whether a group holds all shards of the configs up to num and
// keeps none for other groups.
func (g *group) finished(num uint64) bool { return g.settled >= num && g.drained }

// obsolete reports whether a group that has left is no longer needed. No group may
// still fetch shards from it. No group may wait for its confirmation before
// dropping shards that it has fetched.
func (m *Machine) obsolete(g *group) bool {
	if g.left == 0 || !g.finished(g.left) {
		return false
	}
	for i := range m.groups {
		if o := &m.groups[i]; o != g && o.joined <= g.left && !o.finished(g.left) {
			return false
		}
	}
	return true
}

// find returns the index of a group in the table.
func (m *Machine) find(id shard.GroupID) (int, bool) {
	return slices.BinarySearchFunc(m.groups, id, func(g group, id shard.GroupID) int { return cmp.Compare(g.id, id) })
}

// enter updates the table after a change. A group that rejoins while it is
// leaving keeps its progress.
func (m *Machine) enter(c command) {
	at, known := m.find(c.group)
	switch {
	case c.op == opJoin && known:
		g := &m.groups[at]
		g.servers, g.left = c.servers, 0
	case c.op == opJoin:
		g := group{id: c.group, servers: c.servers, joined: m.newest.Num}
		m.groups = slices.Insert(m.groups, at, g)
	case c.op == opLeave:
		m.groups[at].left = m.newest.Num
	case c.op == opForfeit:
		m.groups[at].left = m.newest.Num
		m.forfeit(&m.groups[at])
	}
}

// passed records the progress of a group. Reports may be late or repeated. It
// ignores reports from groups that are no longer needed, and from before a
// group rejoined.
func (m *Machine) passed(c command) (refusal string) {
	if c.num > m.newest.Num {
		return fmt.Sprintf("ERR config %d cannot have been passed: the newest is %d", c.num, m.newest.Num)
	}
	at, known := m.find(c.group)
	if !known {
		return ""
	}
	recognised := m.recognise(&m.groups[at], c)
	if !recognised || c.num < m.groups[at].joined {
		return ""
	}
	g := &m.groups[at]
	switch {
	case c.num > g.settled:
		g.settled, g.drained = c.num, c.drained
	case c.num == g.settled:
		g.drained = g.drained || c.drained
	}
	m.advance()
	return ""
}

// readdress records the new addresses of a leaving group, which is in no further config. It ignores any other group, because the
// command may be late.
func (m *Machine) readdress(c command) (refusal string) {
	at, known := m.find(c.group)
	if !known {
		return ""
	}
	g := &m.groups[at]
	if g.left == 0 || g.forfeited || g.incarnation != c.incarnation {
		return ""
	}
	for i := range m.groups {
		if refusal := m.groups[i].refuseSharing(c); refusal != "" {
			return refusal
		}
	}
	g.servers = c.servers
	return ""
}

// refuseSharing returns the error for a command that gives one of the group's addresses to another group, or "".
func (g *group) refuseSharing(c command) string {
	if g.id == c.group || g.forfeited {
		return ""
	}
	for _, a := range g.servers {
		if slices.Contains(c.servers, a) {
			return fmt.Sprintf("ERR address %s is in group %d (%s): groups cannot share servers", a, g.id, g.standing())
		}
	}
	return ""
}

// advance drops the groups and configs that are no longer needed.
func (m *Machine) advance() {
	m.settleForfeited()
	m.forget()
	m.compact()
	m.check()
}

// forget drops the groups that are obsolete.
func (m *Machine) forget() {
	for i := 0; i < len(m.groups); {
		if !m.obsolete(&m.groups[i]) {
			i++
			continue
		}
		m.groups = slices.Delete(m.groups, i, i+1)
		i = 0 // other groups may have waited for this one
	}
}

// keep appends a config to the kept ones.
func (m *Machine) keep(c *shard.Config) { m.kept = append(m.kept, c.Append(nil)) }

// compact drops the configs that no group needs any more.
func (m *Machine) compact() {
	for n := min(m.oldestNeeded(), m.newest.Num); m.first < n; m.first++ {
		m.kept = m.kept[1:]
	}
}

// oldestNeeded returns the number of the oldest config that a group needs, or
// of the newest config if there are no groups.
func (m *Machine) oldestNeeded() uint64 {
	need := m.newest.Num
	for i := range m.groups {
		need = min(need, m.groups[i].needs())
	}
	return need
}

// slowest returns the group that needs the oldest config.
func (m *Machine) slowest() shard.GroupID {
	return slices.MinFunc(m.groups, func(a, b group) int { return cmp.Compare(a.needs(), b.needs()) }).id
}

// tableFault returns the first inconsistency in the table.
func (m *Machine) tableFault() error {
	members := m.newest.Groups
	for i := range m.groups {
		g := &m.groups[i]
		num := m.newest.Num
		if g.joined == 0 || g.joined > num || g.left > num || g.left != 0 && g.left <= g.joined || g.settled > num || m.obsolete(g) ||
			g.settled == 0 && g.drained || g.settled != 0 && g.settled < g.joined || i > 0 && m.groups[i-1].id >= g.id {
			return fmt.Errorf("group %d: joined %d, left %d, settled %d, drained %t", g.id, g.joined, g.left, g.settled, g.drained)
		}
		if g.left != 0 {
			continue
		}
		if len(members) == 0 || members[0].ID != g.id || !slices.Equal(members[0].Servers, g.servers) {
			return fmt.Errorf("group %d differs from its entry in the newest config", g.id)
		}
		members = members[1:]
	}
	if len(members) > 0 {
		return fmt.Errorf("group %d of the newest config is not in the table", members[0].ID)
	}
	return nil
}

// Standing is the progress of a group through the configs.
type Standing struct {
	ID      shard.GroupID
	Servers []string // must not be changed
	Leaving bool     // no longer a member; others may still fetch shards from it
	Settled uint64   // all shards of the configs up to this one have arrived
	Drained bool     // no other group still fetches shards from it

	Incarnation uint64 // of the current group with this ID; 0: unknown
	Forfeited   bool   // permanently lost
	Lineage     uint64 // of the cluster
}

// Groups returns the progress of all groups in order of their IDs. It includes
// groups that have left and must stay up.
func (m *Machine) Groups() []Standing {
	out := make([]Standing, len(m.groups))
	for i := range m.groups {
		g := &m.groups[i]
		out[i] = Standing{
			ID: g.id, Servers: g.servers, Leaving: g.left != 0, Settled: g.settled, Drained: g.drained,
			Incarnation: g.incarnation, Forfeited: g.forfeited, Lineage: m.newest.Lineage,
		}
	}
	return out
}

// appendGroups appends the reply of GROUPS. Each group has its number, its standing, the config of
// its join, its settled config, 1 if it is drained, and its addresses.
func (m *Machine) appendGroups(dst []byte) []byte {
	dst = resp.AppendArray(dst, len(m.groups))
	for i := range m.groups {
		g := &m.groups[i]
		dst = resp.AppendArray(dst, 5+len(g.servers))
		dst = resp.AppendInt(dst, int64(g.id))
		dst = resp.AppendBulkString(dst, g.standing())
		dst = resp.AppendInt(dst, int64(g.joined))
		dst = resp.AppendInt(dst, int64(g.settled))
		drained := int64(0)
		if g.drained {
			drained = 1
		}
		dst = resp.AppendInt(dst, drained)
		for _, a := range g.servers {
			dst = resp.AppendBulkString(dst, a)
		}
	}
	return dst
}
