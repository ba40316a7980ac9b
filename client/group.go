package client

import (
	"slices"
	"sync/atomic"
)

// group is the known members of a replica group and the presumed leader. While
// the leader is unknown, the client tries one member after the other.
type group struct {
	members []string     // immutable
	at      atomic.Int32 // index of the presumed leader
}

func newGroup(members []string) *group { return &group{members: members} }

// leader returns the address of the presumed leader.
func (g *group) leader() string { return g.members[g.at.Load()] }

// lead records addr as the leader. It returns false if addr is not a member.
func (g *group) lead(addr string) bool {
	i := slices.Index(g.members, addr)
	if i >= 0 {
		g.at.Store(int32(i))
	}
	return i >= 0
}

// suspect moves on to the next member if addr still is the presumed leader.
// Another caller may have moved on already.
func (g *group) suspect(addr string) {
	if at := g.at.Load(); g.members[at] == addr {
		g.at.CompareAndSwap(at, (at+1)%int32(len(g.members)))
	}
}

// same reports whether g has exactly these members, in any order.
func (g *group) same(members []string) bool {
	return len(members) == len(g.members) && !slices.ContainsFunc(members, func(m string) bool { return !slices.Contains(g.members, m) })
}
