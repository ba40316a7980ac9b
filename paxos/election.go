package paxos

import "time"

// election is the state of a pre-candidate or candidate.
type election struct {
	ballot   Ballot
	from     Slot   // first slot of phase 1, which is commit+1
	sync     uint64 // the sync that makes this replica's own promise durable
	resendAt time.Duration
	votes    [MaxReplicas]ballotVote
	adopted  map[Slot]Entry // for each slot, the reported value with the highest ballot
	chosen   map[Slot]Entry // values that a voter reported as chosen
	survival survival
}

// ballotVote is one voter's part in an election.
type ballotVote struct {
	granted     bool        // the pre-vote was granted, or the promise is complete
	next        Slot        // first slot of the next expected page
	commit      Slot        // the voter's commit index
	incarnation Incarnation // of the voter's disk
	vector      Vector
}

// granted returns the members that have granted their pre-vote or promise.
func (e *election) granted() Members {
	return FirstMembers(MaxReplicas).Where(func(id ReplicaID) bool { return e.votes[id].granted })
}

// resetElectionTimer postpones the next election by a random time of one to two
// timeouts.
func (c *Core) resetElectionTimer() {
	t := c.cfg.ElectionTimeout
	c.electionAt = c.now + t + time.Duration(c.cfg.Rand.Int64N(int64(t)))
}

// becomeFollower ends any candidacy or leadership.
func (c *Core) becomeFollower() {
	if c.role == Leader {
		c.failReads()
	}
	c.role = Follower
	c.hasLeader = false
	c.election = election{}
	c.lead = leadership{}
	c.resetElectionTimer()
}

// preVote asks the other members whether an election could succeed. So a
// returning replica does not depose a leader that the others still hear.
func (c *Core) preVote() {
	c.becomeFollower()
	c.role = PreCandidate
	c.election.ballot = Ballot{Round: c.maxRound + 1, Replica: c.cfg.ID}
	c.election.votes[c.cfg.ID].granted = true
	if c.members.Voters.Majority(c.election.granted()) {
		c.campaign()
		return
	}
	c.voters(func(id ReplicaID) {
		c.send(id, PreVote{Ballot: c.election.ballot, Commit: c.commit})
	})
}

func (c *Core) onPreVote(from ReplicaID, m PreVote) {
	c.NotLeading(from)
	if !c.votes() {
		return
	}
	alive := c.role == Leader || c.hasLeader && c.now-c.heardAt < c.cfg.ElectionTimeout
	c.send(from, PreVoteReply{
		Ballot: m.Ballot,
		// A candidate would fail in phase 1 if it lacks slots that this replica
		// no longer has in memory.
		Granted:  !alive && c.promised.Less(m.Ballot) && m.Commit+1 >= c.window.first,
		Promised: c.promised,
	})
}

func (c *Core) onPreVoteReply(from ReplicaID, m PreVoteReply) {
	c.seen(m.Promised)
	if c.role != PreCandidate || m.Ballot != c.election.ballot || !m.Granted {
		return
	}
	c.election.votes[from].granted = true
	if c.members.Voters.Majority(c.election.granted()) {
		c.campaign()
	}
}

// campaign starts phase 1 under a new ballot. The Prepare waits until the
// candidate's own promise is durable. Otherwise the replica could forget the
// ballot in a crash and reuse it for other values.
func (c *Core) campaign() {
	if c.withholds() {
		c.awaitEndOfLeases()
		return
	}
	c.becomeFollower()
	c.role = Candidate
	b := Ballot{Round: c.maxRound + 1, Replica: c.cfg.ID}
	c.promise(b)
	c.election = election{
		ballot: b, from: c.commit + 1, sync: c.issued + 1,
		resendAt: c.now + c.cfg.Heartbeat,
		adopted:  make(map[Slot]Entry), chosen: make(map[Slot]Entry),
	}
	for i := range c.election.votes {
		c.election.votes[i].next = c.election.from
	}
	c.voters(func(id ReplicaID) { c.sendAfterSync(id, c.prepareFor(id)) })
}

func (c *Core) prepareFor(id ReplicaID) Prepare {
	return Prepare{Ballot: c.election.ballot, From: c.election.votes[id].next}
}

// awaitsOwnPromise reports whether this candidate still waits for its own sync,
// before the first Prepare. A new ballot would restart the wait. If a sync took
// longer than an election timeout, there would never be a leader.
func (c *Core) awaitsOwnPromise() bool {
	return c.role == Candidate && c.durable < c.election.sync
}

// tickCandidate repeats the Prepares.
func (c *Core) tickCandidate() {
	if c.now < c.election.resendAt || c.awaitsOwnPromise() {
		return
	}
	c.election.resendAt = c.now + c.cfg.Heartbeat
	// The Prepare also goes to voters that have answered. Otherwise they might
	// start an election while the pages of the other voters arrive.
	c.voters(func(id ReplicaID) { c.send(id, c.prepareFor(id)) })
}

// onPromise handles one page of a voter's answer.
func (c *Core) onPromise(env Envelope, m Promise) {
	c.seen(m.Ballot)
	from := env.From
	v := &c.election.votes[from]
	if c.role != Candidate || m.Ballot != c.election.ballot || v.granted || m.From != v.next || !c.members.Voters.Has(from) {
		return
	}
	if v.incarnation != (Incarnation{}) && v.incarnation.Nonce != env.Incarnation.Nonce {
		// The pages come from two incarnations of the replica, so together they
		// are no promise.
		*v = ballotVote{next: c.election.from}
		return
	}
	v.incarnation, v.vector = env.Incarnation, env.Vector
	if m.LogStart > m.From {
		// The voter has applied and dropped slots that this replica lacks.
		// Other voters cannot help, because their values for these slots need
		// not be the chosen ones.
		c.becomeFollower()
		return
	}
	for _, e := range m.Entries {
		if old, ok := c.election.adopted[e.Slot]; !ok || old.Ballot.Less(e.Ballot) {
			c.election.adopted[e.Slot] = e
		}
		if e.Slot <= m.Commit {
			c.election.chosen[e.Slot] = e
		}
	}
	v.next = m.From + Slot(len(m.Entries))
	v.commit = m.Commit
	if m.More {
		// The number of pages is finite, and a new ballot would only restart
		// them.
		c.resetElectionTimer()
		c.send(from, c.prepareFor(from))
		return
	}
	v.granted = true
	c.countPromises()
}

// countPromises ends phase 1 when a quorum has promised, including this
// replica's own durable promise.
func (c *Core) countPromises() {
	if c.awaitsOwnPromise() {
		return
	}
	c.election.votes[c.cfg.ID] = ballotVote{granted: true, commit: c.commit, incarnation: c.incarnation, vector: c.vector}
	if c.election.dead(c.cfg.ID) {
		// This disk is an old copy. Its successor may have used the same
		// ballot, so this replica must not propose anything under it.
		c.becomeFollower()
		return
	}
	live := c.election.granted().Where(func(id ReplicaID) bool { return !c.election.dead(id) })
	if c.members.Voters.Majority(live) {
		c.becomeLeader()
	} else if c.election.survival.gone {
		c.leadAlone()
	}
}

// dead reports whether any voter knows a later incarnation of replica id than
// the one that voted. The promise of a lost disk binds nobody.
func (e *election) dead(id ReplicaID) bool {
	for _, v := range e.votes {
		if v.granted && v.vector.over(id, e.votes[id].incarnation) {
			return true
		}
	}
	return false
}

// becomeLeader proposes the values from phase 1 under the new ballot. Up to the
// highest commit index of the quorum, it uses only values that a voter reported
// as chosen. Above that, it uses the value with the highest ballot in each
// slot, and no-ops for empty slots. It stops at the first Change of the voters.
func (c *Core) becomeLeader() {
	el := c.election
	chosenThrough, last := c.commit, c.window.last()
	for _, v := range el.votes {
		if v.granted {
			chosenThrough = max(chosenThrough, v.commit)
		}
	}
	last = max(last, chosenThrough)
	for s := range el.adopted {
		last = max(last, s)
	}
	var values []Entry
	for s := c.commit + 1; s <= last; s++ {
		e, ok := el.adopted[s]
		if s <= chosenThrough {
			e, ok = el.chosen[s]
			if !ok {
				c.becomeFollower() // a voter's commit index covers the slot, but nobody reported its value
				return
			}
		} else if own := c.window.get(s); own != nil && (!ok || e.Ballot.Less(own.Ballot)) {
			e = own.Entry
		} else if !ok {
			e = Entry{Slot: s, Kind: KindNoop}
		}
		e.Ballot = el.ballot
		values = append(values, e)
	}
	values, barrier := c.throughBarrier(values)
	if barrier != 0 {
		last, chosenThrough = barrier, min(chosenThrough, barrier)
	}

	c.becomeFollower()
	c.role = Leader
	c.leader, c.hasLeader = c.cfg.ID, true
	c.setTerm(el.ballot)
	c.held = c.commit
	c.lead = leadership{own: c.commit, ownAt: c.now, adopted: last, barrier: barrier, recent: [2]Slot{chosenThrough, last}, recentAt: c.now, electedAt: c.now}
	c.lead.grantor.Timing = c.leaseTiming()
	for id := range c.lead.peers {
		p := &c.lead.peers[id]
		p.next = chosenThrough + 1
		if v := el.votes[id]; v.granted {
			p.next = min(v.commit, last) + 1
			p.incarnation, p.vector = v.incarnation, v.vector
		}
		p.heardAt = c.now
		p.votedAt = c.now
		p.progressAt = c.now
	}
	for _, e := range values {
		c.accept(e)
	}
	c.commitTo(chosenThrough)
}

// onNack ends a candidacy or leadership when a voter refuses its ballot.
func (c *Core) onNack(m Nack) {
	c.seen(m.Promised)
	switch {
	case c.role == Candidate && m.Ballot == c.election.ballot,
		c.role == Leader && m.Ballot == c.term:
		if m.Ballot.Less(m.Promised) {
			c.becomeFollower()
		}
	}
}
