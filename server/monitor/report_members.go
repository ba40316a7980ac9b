package monitor

import (
	"slices"
	"strconv"

	"diskv/paxos"
	"diskv/server/node"
)

// reportMember describes a member of the group as this member sees it.
type reportMember struct {
	Member  int    `json:"member"`
	Address string `json:"address"`
	// Role is leader, follower, candidate and so on. A recovering member lost its disk
	// and does not vote. The leader does not hear a silent member. This member does not
	// know the role of an unknown one.
	Role    string   `json:"role"`
	Epoch   uint64   `json:"epoch"`
	Boot    uint64   `json:"boot"`           // 0: unknown
	Slot    *uint64  `json:"slot"`           // highest accepted slot; null: unknown here
	Lag     *uint64  `json:"lag"`            // slots behind the leader; null: unknown here
	Silence *float64 `json:"silent_seconds"` // time since the last message; null: none yet, or this member
	// The connection from this member; null for this member itself.
	Connected   *bool  `json:"connected"`
	QueuedBytes int    `json:"queued_bytes"`
	Problem     string `json:"problem,omitempty"`

	placement
	New        bool  `json:"new"`                    // its machine has yet to vote for the first time
	DiskLostAt int64 `json:"disk_lost_at,omitempty"` // of a loss within the last day, in s since the Unix epoch
}

// placement is the part of a member in its group.
type placement struct {
	Joining  bool `json:"joining"`
	Leaving  bool `json:"leaving"`
	Drained  bool `json:"drained"`
	Priority int  `json:"priority"`
}

// counts reports whether the member is one of the voters.
func (p placement) counts() bool { return !p.Joining && !p.Leaving }

// reportMembers describes all members in the order of their ids, which may have holes.
func (m *Monitor) reportMembers(s *node.Status) (out []reportMember) {
	own, all := s.Identity.Index, s.Membership
	for id := range all.All().With(own).All() {
		d, place := s.Disks[id], all.Places[id]
		member := reportMember{Member: int(id), Address: place.Address, Role: roleOf(s, id), Epoch: d.Epoch, Boot: d.Boot}
		if all.Number == 0 || place.Address == "" {
			member.Address = m.router.PeerAddr(id)
		}
		joining := all.Joining.Has(id) || all.Number == 0 && !all.Voters.Has(id) // a new member may not have heard of its group yet
		member.placement = placement{Joining: joining, Leaving: !joining && !all.Voters.Has(id), Drained: place.Drained, Priority: int(place.Priority)}
		isNew, lostAt := m.metrics.Disk(id)
		member.New = isNew && !d.Votes
		if !lostAt.IsZero() {
			member.DiskLostAt = lostAt.Unix()
		}
		if lag, known := s.LagOf(int(id)); known {
			member.Slot, member.Lag = new(uint64(s.Members[id].Match)), &lag
		}
		if id == own {
			member.Slot = new(uint64(s.Last))
		} else if d.Heard {
			member.Silence = new(d.Silence.Seconds())
		}
		for _, p := range s.Peers {
			if paxos.ReplicaID(p.Peer) == id {
				member.Connected = new(p.Connected)
				member.QueuedBytes = p.QueuedBytes
				member.Problem = p.Problem
			}
		}
		out = append(out, member)
	}
	return out
}

// roleOf returns the role of a member, as far as the status shows it.
func roleOf(s *node.Status, id paxos.ReplicaID) string {
	switch d := s.Disks[id]; {
	case id == s.Identity.Index:
		return s.Role
	case s.Membership.Joining.Has(id):
		return "joining"
	case s.HasLeader && id == s.Leader && !d.Lost:
		return "leader"
	case d.Lost:
		return "recovering"
	case s.Members == nil:
		return "unknown"
	case d.Votes:
		return "follower"
	}
	return "silent"
}

// view returns what the report says of a member, or nothing if it lacks the member.
func (r *report) view(id int) (seen reportMember, listed bool) {
	if i := slices.IndexFunc(r.Members, func(m reportMember) bool { return m.Member == id }); i >= 0 {
		return r.Members[i], true
	}
	return seen, false
}

// readiness reports whether a member should get clients, and otherwise why not. One that joins,
// leaves or is drained would still serve them.
func readiness(s *node.Status) (ready bool, why string) {
	switch id, m := s.Identity.Index, s.Membership; {
	case !s.Ready:
		return false, s.Why
	case !m.Voters.Has(id):
		return false, "this member leaves its group"
	case m.Places[id].Drained:
		return false, "this member is drained for maintenance: diskvctl member undrain " + strconv.Itoa(int(id)) + " ends that"
	}
	return true, ""
}
