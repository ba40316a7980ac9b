package paxos

// Spare tells a leader whether to spare the disk of a member. A spared member
// gets entries only while too few other members answer for a quorum. It remains
// a voter, receives heartbeats, and catches up later.
func (c *Core) Spare(id ReplicaID, spare bool) { c.lead.peers[id].spared = spare }

// spares reports whether a member currently gets no entries.
func (c *Core) spares(id ReplicaID) bool {
	if !c.lead.peers[id].spared {
		return false
	}
	return c.majority(true, func(_ ReplicaID, p *progress) bool {
		return !p.spared && !p.learner && c.now-p.votedAt < c.cfg.ElectionTimeout
	})
}
