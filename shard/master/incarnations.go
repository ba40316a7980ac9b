package master

import (
	"slices"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

// retired is an incarnation that a later one has replaced.
type retired struct {
	group       shard.GroupID
	incarnation uint64
}

// maxRetired limits the remembered incarnations. All replicas must use the same
// limit.
const maxRetired = 4096

// recognise reports whether a progress report counts for a group. The first
// report binds the group to its incarnation. An incarnation that started anew
// from a survivor replaces the previous one. Any other incarnation at the same
// addresses is a different group.
func (m *Machine) recognise(g *group, c command) bool {
	switch {
	case g.forfeited || slices.Contains(m.retired, retired{g.id, c.incarnation}):
		return false
	case g.incarnation == c.incarnation:
	case g.settled == 0:
		g.incarnation = c.incarnation
	case c.anew:
		m.retire(g)
		// The new incarnation may need every kept config.
		g.incarnation = c.incarnation
		g.settled = max(m.first, g.joined)
		g.drained = false
		return false
	default:
		return false
	}
	return true
}

// retire records that the current incarnation of a group must never serve
// again.
func (m *Machine) retire(g *group) {
	if g.incarnation == 0 {
		return
	}
	m.retired = append(slices.Clone(m.retired), retired{g.id, g.incarnation})
	if len(m.retired) > maxRetired {
		m.retired = m.retired[1:]
	}
}

// forfeit gives up a group that has left and is permanently lost, with all of
// its data.
func (m *Machine) forfeit(g *group) {
	if !g.forfeited {
		g.forfeited = true
		m.retire(g)
	}
}

// settleForfeited completes each forfeited group once no other group waits for
// its shards. After that, nobody has to keep shards for it.
func (m *Machine) settleForfeited() {
	for i := range m.groups {
		g := &m.groups[i]
		if g.forfeited && !slices.ContainsFunc(m.groups, func(o group) bool {
			return !o.forfeited && o.joined <= g.left && o.settled < g.left
		}) {
			g.settled, g.drained = max(g.settled, g.left), true
		}
	}
}

// appendStanding appends the reply of STANDING. Its elements are:
//   - the group's state as a word;
//   - 1 if the group has the given incarnation, 0 if it has another one, -1 if unknown;
//   - the configs in which it joined and up to which it is settled;
//   - the newest and the oldest kept config.
func (m *Machine) appendStanding(dst []byte, c command) []byte {
	word, same, g := "unknown", int64(-1), group{}
	if at, known := m.find(c.group); known {
		g = m.groups[at]
		word = g.standing()
	}
	switch g.incarnation {
	case 0:
	case c.incarnation:
		same = 1
	default:
		same = 0
	}
	if slices.Contains(m.retired, retired{c.group, c.incarnation}) {
		word = "retired"
	}
	dst = resp.AppendArray(dst, 6)
	dst = resp.AppendBulkString(dst, word)
	dst = resp.AppendInt(dst, same)
	for _, num := range []uint64{g.joined, g.settled, m.newest.Num, m.first} {
		dst = resp.AppendInt(dst, int64(num))
	}
	return dst
}
