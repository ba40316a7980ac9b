package paxos

import (
	"slices"
	"time"
)

// transfer is a leadership transfer in progress.
type transfer struct {
	asked  bool
	to     ReplicaID
	from   time.Duration // the successor would not campaign earlier, so the leader goes on until then
	until  time.Duration // the deadline of the attempt
	sendAt time.Duration
}

// transfers reports whether a leader holds its proposals back for a successor.
func (c *Core) transfers() bool { return c.lead.transfer.asked && c.now >= c.lead.transfer.from }

// The ranks below those of the priorities.
const (
	rankDrained = -1 - iota
	rankLagging
	rankRemoved
)

// Rank orders the members by their claim to the leadership. A higher rank is preferred.
func (m *Membership) Rank(id ReplicaID) int {
	switch {
	case !m.Voters.Has(id):
		return rankRemoved
	case m.Places[id].Drained:
		return rankDrained
	}
	return int(m.Places[id].Priority)
}

// successor returns the voter that should lead next: of those that answer, the one with the
// highest rank, and then the most advanced one.
func (c *Core) successor(except ...ReplicaID) (best ReplicaID, rank int) {
	rank = rankRemoved
	for id := range c.members.Voters.Without(c.cfg.ID).All() {
		p, own := &c.lead.peers[id], c.members.Rank(id)
		if slices.Contains(except, id) || !c.answers(p) {
			continue
		}
		if !c.keepsUp(p) || c.lead.unfit.Has(id) {
			own = rankLagging
		}
		if own > rank || own == rank && c.lead.peers[best].match < p.match {
			best, rank = id, own
		}
	}
	return best, rank
}

// TransferLeadership transfers the leadership to the voter of the highest [Membership.Rank] that
// answers, and among equals to the most advanced one. Until the transfer ends, this replica takes no
// proposals. Members in except do not get the leadership.
func (c *Core) TransferLeadership(except ...ReplicaID) bool {
	if c.role != Leader {
		return false
	}
	to, rank := c.successor(except...)
	if rank <= rankRemoved {
		return false
	}
	return c.TransferLeadershipTo(to)
}

// TransferLeadershipTo is like TransferLeadership for a given voter.
func (c *Core) TransferLeadershipTo(to ReplicaID) bool {
	if c.role != Leader || !c.members.Voters.Without(c.cfg.ID).Has(to) {
		return false
	}
	from := max(c.now, c.lead.peers[to].promisesAt)
	c.lead.transfer = transfer{asked: true, to: to, from: from, until: max(from, c.lead.grantor.LentUntil()) + 2*c.cfg.ElectionTimeout, sendAt: from}
	c.tickTransfer()
	return true
}

// Unfit names the members that would hand the leadership back at once. A leader prefers all others.
func (c *Core) Unfit(m Members) { c.lead.unfit = m }

// placementPause is the time in which a leader does not hand over for the sake of a rank, in election
// timeouts. It follows a failed transfer, because each attempt holds back the writes. It also follows an
// election, because the preferred member may have handed over in order to stop or to be removed.
const placementPause = 20

// tickPlacement hands over to a current member of a higher rank. A removed leader first settles its
// removal: it has something chosen above it.
func (c *Core) tickPlacement() {
	h, m := &c.lead.transfer, c.members
	if m.Number == 0 || h.asked || c.commit <= m.At || c.commit < c.lead.change {
		return
	}
	pause := placementPause * c.cfg.ElectionTimeout
	if h.until != 0 && c.now < h.until+pause || m.Rank(c.cfg.ID) >= 0 && c.now < c.lead.electedAt+pause {
		return
	}
	if to, rank := c.successor(); rank > m.Rank(c.cfg.ID) && c.Current().Has(to) {
		c.TransferLeadershipTo(to)
	}
}

func (c *Core) tickTransfer() {
	h := &c.lead.transfer
	if !h.asked {
		return
	}
	if c.now >= h.until {
		h.asked = false
		return
	}
	if c.now < h.sendAt || c.lead.peers[h.to].match != c.held {
		return
	}
	if c.releaseVoters(true) {
		h.sendAt = c.now + c.cfg.Heartbeat
		c.send(h.to, Takeover{Ballot: c.term})
	}
}

func (c *Core) onTakeover(from ReplicaID, m Takeover) {
	if c.mayCampaign() && !c.withholds() && c.role == Follower && c.hasLeader && c.leader == from && m.Ballot == c.term && c.promised == c.term {
		c.campaign()
	}
}
