package paxos

import "time"

// A quorum needs only the fastest members. The others are the leader's reserve: they get entries and confirmation rounds
// in batches, which saves them most messages and syncs. A member leaves the reserve with its first answer that a quorum needs.
// Safety does not depend on any of this, because a network may delay every message.
//
// The reserve gets a round once in Config.ReserveDelay. Entries cost a sync, so they wait for a longer time, the lag. But they
// leave as soon as the quorum is late. So a member that fails delays requests once, by the leader's patience at most.

const (
	// lagFactor is the lag in units of Config.ReserveDelay.
	lagFactor = 8
	// patienceFactor is the multiple of its usual time after which a quorum is late.
	patienceFactor = 3
	// quorumMemory is roughly the number of slots after which the time of one has faded.
	quorumMemory = 16
)

// supply paces either the entries or the rounds for one member. A member may have a slow disk
// and a fast network.
type supply struct {
	reserve bool          // the member's last answer came after those of a quorum
	sentAt  time.Duration // of the last message whose answer a quorum could have needed
}

// quorumTime measures how long entries wait to be chosen.
type quorumTime struct {
	since time.Duration // the beginning of the present wait
	usual time.Duration
}

// chosen ends a wait, and begins that of the next entry. A wait counts up to longest.
func (q *quorumTime) chosen(now, longest time.Duration) {
	q.usual += (min(now-q.since, longest) - q.usual) / quorumMemory
	q.since = now
}

func (c *Core) reserveLag() time.Duration { return lagFactor * c.cfg.ReserveDelay }

// ahead reports whether a quorum without member id has something. own tells that of the leader, and
// has of the others.
func (c *Core) ahead(id ReplicaID, own bool, has func(p *progress) bool) bool {
	return c.majority(own, func(other ReplicaID, p *progress) bool { return other != id && has(p) })
}

// postpone lets a message for the reserve wait until a time, and returns false if it must leave now. NextTick includes the end of the wait.
func (c *Core) postpone(s *supply, until time.Duration) (waits bool) {
	if !s.reserve || c.now >= until {
		return false
	}
	c.lead.supplyAt = min(c.lead.supplyAt, until)
	return true
}

// postponeEntries is postpone for the new entries of a member. Those of a member with clients never wait, and neither do those
// of a member that catches up.
func (c *Core) postponeEntries(p *progress) (waits bool) {
	wanted := c.now < p.servesUntil || p.next <= p.awaited || p.learner || p.next < c.window.first || c.lead.transfer.asked
	if p.next > c.held || wanted || p.unsentBytes >= c.cfg.MessageBytes {
		return false
	}
	due := p.entries.sentAt + c.reserveLag()
	patience := max(patienceFactor*c.lead.quorum.usual, c.cfg.ReserveDelay)
	if c.commit == c.held { // the next entry will probably come soon, and share their sync
		return c.postpone(&p.entries, due+min(patience, c.reserveLag()/2))
	}
	return c.postpone(&p.entries, min(due, c.lead.quorum.since+patience))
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
