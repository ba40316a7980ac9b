package master

import "diskv/shard"

// Relocate turns the state at a mark into the first state of restored shardmasters.
// incarnation names the restored groups. Their originals are retired.
func (m *Machine) Relocate(r shard.Relocation, incarnation func(shard.GroupID) uint64) {
	for i, encoded := range m.kept {
		c, err := shard.DecodeConfig(encoded)
		if err != nil {
			panic("shardmaster: " + err.Error())
		}
		m.newest = r.Config(c)
		m.kept[i] = m.newest.Append(nil)
	}
	for i := range m.groups {
		g := &m.groups[i]
		g.servers = r.Group(g.id).Servers
		if !g.forfeited {
			m.retire(g)
			g.incarnation = incarnation(g.id)
		}
	}
	m.check()
}
