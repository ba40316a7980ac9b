package route

import (
	"slices"

	"diskv/paxos"
	"diskv/shard"
)

// Addr returns the address of a member of this group. A free place has that of its last member,
// because that one may be the last known leader. It is empty if this member knows none.
func (v *View) Addr(id paxos.ReplicaID) string { return v.addrs[id] }

// Alone reports whether this member is its whole group.
func (v *View) Alone() bool { return v.Members.All() == paxos.Only(v.self) }

// Drained reports whether this member is drained.
func (v *View) Drained() bool { return v.Members.Places[v.self].Drained }

// Offered returns the members that clients should use: those that count and are not drained.
func (v *View) Offered() paxos.Members {
	return v.Members.Voters.Where(func(id paxos.ReplicaID) bool { return !v.Members.Places[id].Drained })
}

// Addrs returns the addresses of some members, in the order of their ids.
func (v *View) Addrs(members paxos.Members) (addrs []string) {
	for id := range members.All() {
		if v.addrs[id] != "" {
			addrs = append(addrs, v.addrs[id])
		}
	}
	return addrs
}

// otherVoters returns the addresses of the other voters, and how many of them make a majority with this member.
func (v *View) otherVoters() (addrs []string, needed int) {
	voters := v.Members.Voters
	needed = voters.Size()/2 + 1
	if voters.Has(v.self) {
		needed--
	}
	return v.Addrs(voters.Without(v.self)), needed
}

// roster returns the addresses of the voters by id. Other places are empty.
func (v *View) roster() []string {
	addrs := make([]string, v.Members.Voters.Span())
	for id := range v.Members.Voters.All() {
		addrs[id] = v.addrs[id]
	}
	return addrs
}

// changedMembers reports whether a machine or an address of the group has changed since it formed. Until
// then the addresses in a config have precedence, because an operator may have published others than --peers.
func (v *View) changedMembers() bool { return v.readdressed }

// readdresses reports whether a membership has other machines or addresses than the group had at
// first. A priority or a drain is neither.
func readdresses(m *paxos.Membership) bool {
	return m.At > 0 || slices.ContainsFunc(m.Places[:], func(p paxos.Place) bool { return p.Since > 0 || p.Moved })
}

// setMembers puts a membership into the draft of a view, and gives changed addresses to the shard mover.
func (rt *Router) setMembers(v *View, m *paxos.Membership) {
	v.Members, v.readdressed = m, v.readdressed || readdresses(m)
	for id, p := range m.Places {
		if p.Address != "" {
			v.addrs[id] = p.Address
		}
	}
	if v.Alone() && m.Number == 0 && rt.opts.Advertise == "" {
		v.addrs[v.self] = rt.addr // the system may have chosen the port
	}
	if v.changedMembers() {
		rt.node.Loop().SetAddresses(v.Addrs(m.Voters))
	}
}

// leaderAddr returns the address of the last known leader for clients.
func (v *View) leaderAddr() string {
	if v.Placed != nil && !v.changedMembers() {
		if g, ok := v.Placed.Group(v.group); ok && len(g.Servers) == v.Members.Voters.Size() && v.Members.Voters.Has(v.Leader) {
			return g.Servers[v.Leader]
		}
	}
	return v.addrs[v.Leader]
}

// PeerAddr returns the address of a member of this group; see [View.Addr].
func (rt *Router) PeerAddr(id paxos.ReplicaID) string { return rt.View().Addr(id) }

// OwnGroup returns this group as a config lists it: with the addresses of its voters.
func (rt *Router) OwnGroup() shard.Group {
	v := rt.View()
	return shard.Group{ID: v.group, Servers: v.Addrs(v.Members.Voters)}
}

// Roster returns the addresses of a group's voters by id. Other places are empty. A config has no
// ids, and lags behind a change, so only the group itself knows them after one.
func (rt *Router) Roster(g shard.Group) []string {
	if v := rt.View(); g.ID == v.group && v.changedMembers() {
		return v.roster()
	}
	if roster := rt.health.examined(g.ID).roster; roster != nil {
		return roster
	}
	return g.Servers
}

// reach returns all addresses at which another group may answer, the likeliest first.
func (rt *Router) reach(g shard.Group) (addrs []string) {
	for _, addr := range slices.Concat(rt.Roster(g), g.Servers) {
		if addr != "" && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// OtherGroups returns the addresses of the members of all other groups.
func (rt *Router) OtherGroups() (addrs []string) {
	if v := rt.View(); v.Placed != nil {
		for _, g := range v.Placed.Groups {
			if g.ID != v.group {
				addrs = append(addrs, rt.Roster(g)...)
			}
		}
	}
	return slices.DeleteFunc(addrs, func(addr string) bool { return addr == "" })
}

// siblings returns the other members that may have clients. The place of a joining one may wait
// for its machine.
func (rt *Router) siblings(v *View) paxos.Members {
	return (v.Members.Voters | v.Members.Leaving | v.Members.Joining.Where(rt.connected)).Without(v.self)
}

// Siblings returns the addresses of the other members of this group that may have clients.
func (rt *Router) Siblings() []string {
	v := rt.View()
	return v.Addrs(rt.siblings(v))
}
