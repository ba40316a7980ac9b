package paxos

import "time"

// A quorum needs only the fastest members. The others are the leader's reserve: they get entries
// and confirmation rounds once in Config.ReserveDelay, which saves them most messages and syncs. A
// member leaves the reserve with its first answer that a quorum needs. So a member that fails
// delays requests once, by ReserveDelay at most. Safety does not depend on any of this, because a
// network may delay every message.

// supply paces either the entries or the rounds for one member. A member may have a slow disk
// and a fast network.
type supply struct {
	reserve bool          // the member's last answer came after those of a quorum
	sentAt  time.Duration // of the last message
}

// ahead reports whether a quorum without member id has something. own tells that of the leader, and
// has of the others.
func (c *Core) ahead(id ReplicaID, own bool, has func(p *progress) bool) bool {
	return c.majority(own, func(other ReplicaID, p *progress) bool { return other != id && has(p) })
}

// postpones reports whether a message has to wait. NextTick then includes the end of the wait.
func (c *Core) postpones(s *supply) bool {
	at := s.sentAt + c.cfg.ReserveDelay
	if !s.reserve || c.now >= at {
		return false
	}
	c.lead.supplyAt = min(c.lead.supplyAt, at)
	return true
}

// postponesEntries reports whether the new entries for a member have to wait. Those of a member
// with clients never do, and neither do those of a member that catches up.
func (c *Core) postponesEntries(p *progress) bool {
	wanted := c.now < p.servesUntil || p.next <= p.awaited || p.learner || p.next < c.window.first || c.lead.transfer.asked
	if p.next > c.held || wanted {
		return false
	}
	return c.postpones(&p.entries)
}

// Serving tells a leader that the clients of a member wait for its log. For two heartbeat
// intervals the member gets all entries at once.
func (c *Core) Serving(id ReplicaID) { c.lead.peers[id].servesUntil = c.now + 2*c.cfg.Heartbeat }

// NextTick returns the time of the next heartbeat, postponed message or election. It is valid after
// Ready. Unless rests is true, the core needs regular ticks as well.
func (c *Core) NextTick() (at time.Duration, rests bool) {
	if c.role == Leader {
		return min(c.lead.heartbeatAt, c.lead.supplyAt), !c.lead.transfer.asked
	}
	return c.electionAt, c.hasLeader
}
