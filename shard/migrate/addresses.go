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

// addressBook has the newest addresses of all groups. A migration keeps those of its own config, and a group
// adopts no further config while it awaits shards. A leaving group is in no further config at all.
type addressBook struct {
	ask     ask
	servers map[shard.GroupID][]string // nil while the configs are enough
}

// SetAddresses records the addresses that the configs must have for this group. With nil they
// keep those that an operator has given.
func (m *Mover) SetAddresses(servers []string) { m.announcement.servers = servers }

// stepAnnouncement gives the group's addresses to the shardmasters. JOIN would bring back a group
// that has left, so it holds only for a config in which the group is known to be a member.
func (m *Mover) stepAnnouncement() {
	a, newest := &m.announcement, m.standing.newest
	if m.leavesWithNewMembers() {
		m.announceWhileLeaving()
		return
	}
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
			a.refuse(err)
			fallthrough
		case code != master.CodeConfigChanged:
			m.repeatAfter(&a.ask, standingInterval)
		}
	}, append(args, word("IF"), number(newest))...)
}

func (a *announcement) refuse(err error) {
	a.refusal = fmt.Sprintf("the shardmasters refuse the addresses of this group's members: %v; see diskvctl member list", err)
}

func (m *Mover) leavesWithNewMembers() bool {
	return m.standing.state == standingLeaving && m.announcement.servers != nil
}

// announceWhileLeaving corrects the group's entry in the address book. No config orders these announcements, so a late
// one may overwrite a newer one, and the group keeps comparing.
func (m *Mover) announceWhileLeaving() {
	a, listed := &m.announcement, m.book.servers[m.opts.Group]
	if listed == nil || slices.Equal(listed, a.servers) {
		a.refusal = ""
		return
	}
	if !m.trusted() || !m.due(&a.ask) {
		return
	}
	args := [][]byte{word("DISKV.SHARDS"), word("READDRESS"), number(m.opts.Group), number(m.incarnation)}
	for _, address := range a.servers {
		args = append(args, word(address))
	}
	m.send(&a.ask, nil, func(_ resp.Value, err error) {
		m.repeatAfter(&a.ask, standingInterval)
		if verdict.CodeOf(err) == "ERR" {
			a.refuse(err)
		}
	}, args...)
}

// needsAddressBook reports whether the addresses in the group's configs may be outdated.
func (m *Mover) needsAddressBook() bool {
	newest := m.standing.newest
	outdatedSource := func(in kv.Incoming) bool {
		_, isMember := m.state.Config.Group(in.From.ID)
		return in.Config < newest || !isMember
	}
	outdatedTarget := func(out kv.Departure) bool { return out.Config < newest }
	return m.leavesWithNewMembers() || slices.ContainsFunc(m.state.Incoming, outdatedSource) || slices.ContainsFunc(m.state.Outgoing, outdatedTarget)
}

// stepAddressBook asks for the addresses of all groups while it needs them.
func (m *Mover) stepAddressBook() {
	b := &m.book
	if !m.needsAddressBook() || !m.trusted() {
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
