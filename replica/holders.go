package replica

import (
	"time"

	"diskv/paxos"
)

// holders is a leader's view of the members that keep the data which another one gives up. There are two kinds:
//
//   - A whole holder is up to date, has sound data, and has verified its files for that member (verification.go).
//   - A log holder needs a copy that does not fit, only because its replay lacks a damaged value. It has voted in all chosen
//     slots, and has verified its log and its snapshot file.
//
// The holders must be a quorum, because their votes keep the chosen slots and choose the member's Rejoin. A vote needs no values,
// so both kinds count. One whole holder has each present value, and is the source of the copy. Without log holders, two
// members that lack the same old value would wait for each other for ever.
type holders struct {
	now         time.Duration
	core        *paxos.Core
	diskReports *diskReports
}

func (h holders) standing(id paxos.ReplicaID) paxos.Standing { return h.diskReports.recent(h.now, id) }

// spare reports whether the group can do without the data of a member. Only holders that have voted in a slot count.
func (h holders) spare(member paxos.ReplicaID, slot paxos.Slot) bool {
	m := h.core.Members()
	voted := m.Voters.Without(member).Where(func(id paxos.ReplicaID) bool {
		match, _ := h.core.Match(id)
		return match >= slot
	})
	whole := voted & h.whole(member)
	if m.Leaving != 0 || whole == 0 {
		return false
	}
	return m.Voters.Majority(whole | voted&h.ofLog(member))
}

// whole returns the whole holders for a member.
func (h holders) whole(member paxos.ReplicaID) paxos.Members {
	return h.core.Current().Where(func(id paxos.ReplicaID) bool {
		return holdsData(h.standing(id)) && h.standing(id).Verified.Has(member)
	})
}

// ofLog returns the log holders for a member.
func (h holders) ofLog(member paxos.ReplicaID) paxos.Members {
	return h.core.CompleteVoters().Where(func(id paxos.ReplicaID) bool {
		m := h.standing(id)
		return (m.WithVotes || m.ForValues) && m.VerifiedLog.Has(member) && hasSteadyDisk(m)
	})
}

// holdsData reports whether the sender of a standing has sound data on a working disk, and takes no copy.
func holdsData(m paxos.Standing) bool { return m.Sound && hasSteadyDisk(m) }

// hasSteadyDisk reports whether the sender of a standing has a working disk, and takes no copy.
func hasSteadyDisk(m paxos.Standing) bool {
	copies := m.Copies.Receiving.Slot != 0
	return !m.Stalled && !copies
}
