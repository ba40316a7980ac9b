package paxos

// Spare tells a leader whether to spare the disk of a member. A spared member
// gets entries only while too few other members can vote for a quorum. It remains
// a voter, and receives heartbeats. It gets a snapshot when the log that it lacks
// is gone, because a snapshot replaces its files, and may free its disk. A voter
// that recovers is not spared, because it votes again only when it has the log up to its Rejoin.
func (c *Core) Spare(id ReplicaID, spare bool) { c.lead.peers[id].spared = spare }

// Owe tells a leader that the clients of some members wait for a slot. A spared member that is not far behind gets the entries up
// to that one. Otherwise the writes that were under way when its disk became low would have no result.
func (c *Core) Owe(to Members, s Slot) {
	for id := range (to & c.members.All()).All() {
		c.lead.peers[id].owed = s
	}
}

// Spares reports whether a leader currently sends a member no entries.
func (c *Core) Spares(id ReplicaID) bool {
	member := &c.lead.peers[id]
	if !member.spared || member.learner && c.members.Voters.Has(id) {
		return false
	}
	if member.next <= member.owed && member.next >= c.window.first {
		return false
	}
	return c.majority(true, func(_ ReplicaID, p *progress) bool {
		takesEntries := !p.spared && !p.learner && !p.snapshot
		return takesEntries && c.now-p.votedAt < c.cfg.ElectionTimeout
	})
}

// startsAnew reports whether a member has given up its data with the permit, and lacks the newest dropped slots. It gets a
// snapshot even if those are still in memory. They would repeat the growth for which its disk may have been too small.
func (c *Core) startsAnew(id ReplicaID) bool {
	p := &c.lead.peers[id]
	hasPermit := c.permit.Slot != 0 && c.permit.Member == id
	return hasPermit && p.learner && p.next < c.logStart
}
