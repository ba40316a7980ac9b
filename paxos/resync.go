package paxos

// Resync records that the disk may have lost what earlier syncs wrote. It requests a new sync, which the caller
// reports only when the disk has the hard state and all of [Core.Unapplied] again. Until then this replica
// sends no vote, does not campaign, and does not count its own copy of a slot that is not chosen yet.
func (c *Core) Resync() {
	c.stateDirty = true
	c.resync = c.issued + 1
	for s := c.commit + 1; s <= c.window.last(); s++ {
		c.window.get(s).sync = c.resync
	}
	switch c.role {
	case Leader:
		c.lead.own = min(c.lead.own, c.commit)
	case Candidate:
		c.becomeFollower()
	}
}

// Unapplied returns every accepted entry that a snapshot of the applied state does not cover.
func (c *Core) Unapplied() []Entry {
	return c.window.slice(c.applied+1, c.window.last(), c.window.bytes)
}
