package sim

import (
	"diskv/paxos"
	"diskv/replica"
)

// incarnationFacts describes the incarnations of the members' disks. The checker enforces these
// rules:
//
//   - A member that has lost its disk does not vote until its IDENTITY allows it.
//   - IDENTITY allows it after two steps. The member has applied a chosen Rejoin with
//     its incarnation. Then it has durably promised a ballot under which the Rejoin was
//     chosen, or a higher one.
//   - The epochs of a member's chosen incarnations increase from slot to slot.
type incarnationFacts struct {
	named  map[uint64]paxos.Rejoin // by the hash of the entry's value
	chosen [paxos.MaxReplicas][]chosenIncarnation
}

// chosenIncarnation is a chosen Rejoin without an open slot before it.
type chosenIncarnation struct {
	slot        paxos.Slot
	incarnation paxos.Incarnation
}

// newest returns the newest chosen incarnation of a member's disk. It is zero before the
// first Rejoin.
func (l *incarnationFacts) newest(id paxos.ReplicaID) paxos.Incarnation {
	if c := l.chosen[id]; len(c) > 0 {
		return c[len(c)-1].incarnation
	}
	return paxos.Incarnation{}
}

// rejoin records a durable Rejoin.
func (c *checker) rejoin(n *node, e paxos.Entry) {
	r := must(paxos.DecodeRejoin(e.Value))
	c.incarnations.named[valueOf(e)] = r
	c.w.ambush.held(n, e.Slot, r)
}

// chosenThrough handles the advance of the chosen prefix to a slot.
func (c *checker) chosenThrough(s paxos.Slot) {
	r, ok := c.incarnations.named[c.slot(s).value]
	if !ok {
		return
	}
	c.w.mark("rejoin chosen")
	old := c.incarnations.newest(r.Replica)
	if r.Incarnation != old && r.Incarnation.Epoch <= old.Epoch {
		c.w.fail("slot %d readmits member %d as %v, though it was readmitted as %v before", s, r.Replica, r.Incarnation, old)
	}
	c.incarnations.chosen[r.Replica] = append(c.incarnations.chosen[r.Replica], chosenIncarnation{slot: s, incarnation: r.Incarnation})
	next := *c.era
	next.nonces[r.Replica] = r.Incarnation.Nonce
	c.era = &next
}

// names reports whether the hard state of a snapshot contains the incarnation of a member's
// disk. Such a snapshot readmits the member.
func (c *checker) names(state []byte, n *node) bool {
	h, err := paxos.DecodeHardState(state)
	return err == nil && h.Vector[n.id].Nonce == n.disk.id.Incarnation.Nonce
}

// readmitted checks the readmission of a member when its IDENTITY allows it to vote.
func (c *checker) readmitted(n *node) {
	m := &n.facts
	for _, l := range c.incarnations.chosen[n.id] {
		if l.incarnation != n.disk.id.Incarnation {
			continue
		}
		if m.applied < l.slot {
			c.w.fail("member %d votes again and has applied slot %d, its Rejoin is slot %d", n.id, m.applied, l.slot)
		}
		if b := c.slot(l.slot).ballot; m.promised.Less(b) {
			c.w.fail("member %d votes again and has promised ballot %v, its Rejoin was chosen under %v", n.id, m.promised, b)
		}
		return
	}
	c.w.fail("member %d votes again as %v, which was never chosen", n.id, n.disk.id.Incarnation)
}

// lived checks that a message has the incarnation of its sender's disk. It also checks that
// a member without its disk casts no vote.
func (c *checker) lived(n *node, e paxos.Envelope) {
	id := n.disk.id
	if e.Incarnation.Nonce != id.Incarnation.Nonce {
		c.w.fail("member %d sends a %T as %v, its disk is %v", e.From, e.Message, e.Incarnation, id.Incarnation)
	}
	if id.Phase == replica.PhaseMember {
		return
	}
	switch e.Message.(type) {
	case paxos.PreVote, paxos.PreVoteReply, paxos.Prepare, paxos.Promise, paxos.Accept, paxos.Accepted,
		paxos.Heartbeat, paxos.HeartbeatAck, paxos.Takeover, paxos.SnapshotChunk, paxos.SnapshotReferral, paxos.ReadRequest:
		c.w.fail("member %d has lost its disk and sends a %T", e.From, e.Message)
	}
}

// counts reports whether an accepted entry on a member's disk is a vote. An old copy
// belongs to an earlier incarnation, and a recovering member only receives chosen entries.
func (c *checker) counts(n *node) bool { return n.intact() }

// haunted counts messages from earlier incarnations that arrive where they could do harm.
func (c *checker) haunted(p packet, e paxos.Envelope) {
	from := p.from
	dead := e.Incarnation.Nonce != from.disk.id.Incarnation.Nonce || from.disk.stale
	var ballot paxos.Ballot
	event := mark("vote of a lost disk")
	switch m := e.Message.(type) {
	case paxos.Promise:
		ballot, event = m.Ballot, mark("promise of a lost disk")
	case paxos.Accepted:
		ballot = m.Ballot
	case paxos.HeartbeatAck:
		ballot = m.Ballot
	case paxos.RejoinRequest:
		ballot, event = m.Ballot, mark("late request to rejoin")
		// A leader of this ballot knows every chosen incarnation.
		dead = m.Prev < c.incarnations.newest(e.From).Epoch
	default:
		return
	}
	if !dead {
		return
	}
	st := p.to.rep.Status()
	if st.Ballot == ballot && (st.Role == "leader" || st.Role == "candidate") {
		c.w.mark(event)
	}
}

// notedStarts has the starts of the other members' disks that a member has durably
// recorded. The member knows them as long as its disk is intact.
type notedStarts [paxos.MaxReplicas]notedStart

type notedStart struct{ nonce, boot uint64 }

// remembers reports whether a member can recognise an old copy of a disk. It can if it
// knows a later start of the same incarnation.
func (c *checker) remembers(o *node, id replica.Identity) bool {
	noted := o.facts.noted[id.Index]
	return noted.nonce == id.Incarnation.Nonce && noted.boot > id.Boot
}
