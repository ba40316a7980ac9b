package paxos

// read is a pending read.
type read struct {
	id    uint64
	round uint64 // confirmation round; zero: not assigned yet
	index Slot   // the read needs the state of this slot
}

// Read requests permission for a linearizable read from the applied state. The
// outcome is a [ReadState] with the same ID.
func (c *Core) Read(id uint64) {
	if c.role != Leader {
		c.out.Reads = append(c.out.Reads, ReadState{ID: id})
		return
	}
	c.lead.reads = append(c.lead.reads, read{id: id})
}

// AskRead sends a [ReadRequest] to the leader. It reports false if this replica follows none,
// or must not vote.
func (c *Core) AskRead(id uint64, settle bool) bool {
	ok := c.role == Follower && c.hasLeader && c.promised == c.term && c.votes()
	if ok {
		c.send(c.leader, ReadRequest{Ballot: c.term, ID: id, Settle: settle})
	}
	return ok
}

// ConfirmedRead returns the read index for a [ReadRequest], if its sender and this leader are
// a quorum. Both have held the ballot after the sender's reads arrived, so they need no round.
// Below a barrier the index may lack the writes of later voters, and only a round finds that out.
func (c *Core) ConfirmedRead(env Envelope, m ReadRequest) (index Slot, ok bool) {
	pair := Only(c.cfg.ID).With(env.From)
	if c.members.Voters.Majority(pair) && c.role == Leader && c.lead.barrier == 0 && m.Ballot == c.term {
		ok = c.countable(env)
	}
	return c.readIndex(), ok
}

// readIndex returns the slot that must be applied before a new read. It covers
// every write that a client may have seen acknowledged. Entries chosen under
// earlier ballots are below the commit index or were adopted in phase 1.
func (c *Core) readIndex() Slot { return max(c.commit, c.lead.adopted) }

// assignReads assigns a new confirmation round to all waiting reads. While two
// rounds with reads are pending, it lets further reads accumulate.
func (c *Core) assignReads() {
	l := &c.lead
	if len(l.reads) == 0 || l.reads[len(l.reads)-1].round != 0 {
		return
	}
	if l.readRounds[0] > l.confirmed {
		return
	}
	round, index := c.startRound(), c.readIndex()
	l.readRounds[0], l.readRounds[1] = l.readRounds[1], round
	for i := len(l.reads) - 1; i >= 0 && l.reads[i].round == 0; i-- {
		l.reads[i].round, l.reads[i].index = round, index
	}
}

// startRound starts a confirmation round. The next message to each member
// carries it.
func (c *Core) startRound() uint64 {
	c.lead.round++
	if c.alone() {
		c.confirmRounds()
	}
	return c.lead.round
}

// confirmRounds computes the newest round that a quorum has confirmed. It
// confirms all earlier rounds as well.
func (c *Core) confirmRounds() {
	var acks [MaxReplicas]uint64
	c.peers(func(id ReplicaID) { acks[id] = c.lead.peers[id].ackRound })
	acks[c.cfg.ID] = c.lead.round
	c.lead.confirmed = max(c.lead.confirmed, c.members.Voters.reached(&acks))
}

// releaseReads hands out each confirmed read once its index is applied.
func (c *Core) releaseReads() {
	if c.role != Leader {
		return
	}
	reached := c.applied
	if c.lead.lending.EarlyReads {
		reached = c.commit
	}
	n := 0
	for _, r := range c.lead.reads {
		if r.round == 0 || r.round > c.lead.confirmed || r.index > reached {
			break
		}
		c.out.Reads = append(c.out.Reads, ReadState{ID: r.id, OK: true})
		n++
	}
	c.lead.reads = c.lead.reads[n:]
}

// failReads fails all waiting reads, because this replica no longer leads.
func (c *Core) failReads() {
	for _, r := range c.lead.reads {
		c.out.Reads = append(c.out.Reads, ReadState{ID: r.id})
	}
	c.lead.reads = nil
}
