package paxos

// NextCommitted returns the next entry to apply, if it is chosen and durable in
// this replica's own log. With other entries applied, the state would go back
// after a restart. The caller may take any time until it calls MarkApplied.
func (c *Core) NextCommitted() (Entry, bool) {
	if c.applied == c.commit || c.window.get(c.applied+1).sync > c.durable {
		return Entry{}, false
	}
	return c.window.get(c.applied + 1).Entry, true
}

// MarkApplied records that the entry of NextCommitted is applied.
func (c *Core) MarkApplied() {
	e, ok := c.NextCommitted()
	if !ok {
		c.invariant("slot %d is applied before it is chosen and durable", c.applied+1)
	}
	c.applied++
	if e.Kind == KindRejoin {
		c.applyRejoin(e)
	}
	if e.Kind == KindPermit {
		c.applyPermit(e)
	}
	if ch := c.changeIn(&e); ch != nil {
		c.appliedMembers = ch.ApplyTo(c.appliedMembers)
	}
}

// TakeCommitted returns all entries that can be applied, and marks them as
// applied.
func (c *Core) TakeCommitted() []Entry {
	var out []Entry
	for e, ok := c.NextCommitted(); ok; e, ok = c.NextCommitted() {
		out = append(out, e)
		c.MarkApplied()
	}
	return out
}

// busyHeartbeats is the time for which a member may have a backlog before it is
// busy, in heartbeat intervals. The leader learns only from a heartbeat that the
// backlog is gone, so a short backlog is not worth a report.
const busyHeartbeats = 4

// noteBacklog records whether the caller has left entries that it could apply.
func (c *Core) noteBacklog() {
	if _, backlog := c.NextCommitted(); !backlog {
		c.busyAt = 0
	} else if c.busyAt == 0 {
		c.busyAt = c.now + busyHeartbeats*c.cfg.Heartbeat
	}
}

// busy reports whether this replica asks the leader to send no more entries.
// Otherwise the backlog of a slow member would grow without a bound.
func (c *Core) busy() bool { return c.busyAt != 0 && c.now >= c.busyAt && !c.AcceptsBacklog() }

// AllowBacklog lets a voter go on accepting entries that it cannot apply, until they exceed [Config.WindowBytes] by some bytes.
// 0 ends that. It serves a member that waits for a snapshot, because the group may have no quorum without it.
func (c *Core) AllowBacklog(bytes int) { c.allowedBacklog = bytes }

// AcceptsBacklog reports whether the allowance of [Core.AllowBacklog] has bytes left. Applied entries take none of
// it, because the window drops them first.
func (c *Core) AcceptsBacklog() bool {
	return c.allowedBacklog > 0 && c.votes() && c.window.bytes < c.cfg.WindowBytes+c.allowedBacklog
}

// Reloading names the members that wait for a snapshot. They may accept all entries, but none of them is [Core.Current].
func (c *Core) Reloading(m Members) { c.lead.reloading = m }

// urgentLag is the most chosen slots that a busy member may lack, and still get urgent entries. It bounds the growth of its backlog.
const urgentLag = 64

// lastUrgent returns the slot up to which a leader needs entries chosen before a member can get a copy and vote again.
func (c *Core) lastUrgent() Slot { return max(c.lead.urgent, c.lead.adopted) }

// UrgeNextSlot lets a leader get one more slot chosen, even if the voters that it needs are busy. They may wait for a
// snapshot that this member can only write at a new slot.
func (c *Core) UrgeNextSlot() {
	if c.role == Leader {
		c.lead.urgent = max(c.lead.urgent, c.commit+1)
	}
}

// sendsDespiteBacklog reports whether a busy voter gets the entries up to lastUrgent. Its backlog may wait for a
// copy that only these entries make possible, and the group may have no quorum without it.
func (c *Core) sendsDespiteBacklog(p *progress) bool {
	return !p.learner && p.next <= c.lastUrgent() && p.match+urgentLag >= c.commit
}

// CompleteVoters returns the members that answer this leader, and have voted in all chosen slots. Unlike those of [Core.Current],
// they may have a backlog to apply.
func (c *Core) CompleteVoters() Members {
	if c.role != Leader {
		return 0
	}
	return c.members.Voters.Where(func(id ReplicaID) bool {
		p := &c.lead.peers[id]
		return id != c.cfg.ID && !p.learner && c.answers(p) && p.match >= c.commit
	})
}

// Backlogged reports whether progress may wait for a processor, instead of a
// disk or the network. Either this replica has a backlog of entries to apply, or
// it leads and a voter is busy. One that waits for a snapshot needs no processor.
func (c *Core) Backlogged() bool {
	for id := range (c.members.Voters &^ c.lead.reloading).All() {
		if p := &c.lead.peers[id]; p.busy && c.now-p.votedAt < c.cfg.ElectionTimeout {
			return true
		}
	}
	return c.busyAt != 0
}
