package migrate

import (
	"fmt"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/master"
)

// announcement tells the shardmasters the addresses of the group after a change of its members.
type announcement struct {
	ask     ask
	servers []string // see SetAddresses
	told    []string // the addresses in config toldIn
	toldIn  uint64
	refusal string
}

// addressBook has the addresses of other groups in the newest config. A migration keeps those of
// its own config, and a group adopts no further config while it awaits shards.
type addressBook struct {
	ask     ask
	servers map[shard.GroupID][]string // nil while all migrations belong to the newest config
}

// SetAddresses records the addresses that the configs must have for this group. With nil they
// keep those that an operator has given.
func (m *Mover) SetAddresses(servers []string) { m.announcement.servers = servers }

// stepAnnouncement gives the group's addresses to the shardmasters. JOIN would bring back a group
// that has left, so it holds only for a config in which the group is known to be a member.
func (m *Mover) stepAnnouncement() {
	a, newest := &m.announcement, m.standing.newest
	if own := m.state.Config; own != nil && own.Num >= newest && own.Num > a.toldIn {
		g, _ := own.Group(m.opts.Group)
		a.told, a.toldIn = g.Servers, own.Num
	}
	if a.servers == nil || m.standing.state != standingMember || a.toldIn >= newest && slices.Equal(a.told, a.servers) {
		a.refusal = ""
		return
	}
	if !m.trusted() || !m.due(&a.ask) {
		return
	}
	servers, args := a.servers, [][]byte{word("DISKV.SHARDS"), word("JOIN"), number(m.opts.Group)}
	for _, address := range servers {
		args = append(args, word(address))
	}
	m.send(&a.ask, nil, func(v resp.Value, err error) {
		m.repeatAfter(&a.ask, m.opts.PollInterval)
		m.repeatAfter(&m.standAsk, 0) // for the number of the newest config
		switch code := verdict.CodeOf(err); {
		case err == nil:
			a.told, a.toldIn = servers, uint64(v.Int)
		case code == "ERR":
			a.refusal = fmt.Sprintf("the shardmasters refuse the addresses of this group's members: %v; see diskvctl member list", err)
			fallthrough
		case code != master.CodeConfigChanged:
			m.repeatAfter(&a.ask, standingInterval)
		}
	}, append(args, word("IF"), number(newest))...)
}

// stepAddressBook asks for the addresses of all groups while a migration of an older config lasts.
func (m *Mover) stepAddressBook() {
	b, newest := &m.book, m.standing.newest
	outdated := slices.ContainsFunc(m.state.Incoming, func(in kv.Incoming) bool { return in.Config < newest }) ||
		slices.ContainsFunc(m.state.Outgoing, func(out kv.Departure) bool { return out.Config < newest })
	if !outdated || !m.trusted() {
		m.forget(&b.ask)
		b.servers = nil
		return
	}
	if !m.due(&b.ask) {
		return
	}
	m.send(&b.ask, nil, func(v resp.Value, err error) {
		m.repeatAfter(&b.ask, standingInterval)
		if err == nil {
			b.servers = readAddresses(v)
		}
	}, word("DISKV.SHARDS"), word("GROUPS"))
}

// readAddresses returns the addresses in a reply to DISKV.SHARDS GROUPS.
func readAddresses(v resp.Value) map[shard.GroupID][]string {
	const before = 5 // fields of a group
	all := make(map[shard.GroupID][]string)
	for _, g := range v.Elems {
		for _, address := range g.Elems[min(before, len(g.Elems)):] {
			id := shard.GroupID(g.Elems[0].Int)
			all[id] = append(all[id], string(address.Str))
		}
	}
	return all
}

// addressesOf returns the newest known addresses of another group.
func (m *Mover) addressesOf(g shard.Group) []string {
	if servers := m.book.servers[g.ID]; servers != nil {
		return servers
	}
	return g.Servers
}
