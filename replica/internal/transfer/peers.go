package transfer

import (
	"time"

	"diskv/paxos"
)

// peers holds what the other members have said about copies. Every member keeps it, because each may lead next.
type peers [paxos.MaxReplicas]peer

type peer struct {
	paxos.Copies
	aliveUntil time.Duration
	sound      bool
	trust      trust

	needs      paxos.Slot // it needs the log after this slot, during its copy and until it has caught up; 0: no
	needsUntil time.Duration
	goal       paxos.Slot // that this member had applied at the last standing
}

// trust says what the digests tell about the state of a peer. A member has none for a while after its start.
type trust uint8

const (
	disputed trust = iota // also before the first standing
	unknown
	confirmed // its digest was this member's own
)

// trustIn compares a standing with this member's own digest of the same slot, which may be 0.
func trustIn(c *paxos.Copies, digest uint64) trust {
	switch {
	case c.Offered.Slot > c.Applied:
		return disputed
	case digest == 0 || c.Digest == 0:
		return unknown
	case digest == c.Digest:
		return confirmed
	}
	return disputed
}

// hear takes a standing. digest is this member's own of the slot that the other has applied, or 0.
func (p *peer) hear(f *Facts, m *paxos.Standing, digest uint64) {
	p.Copies = m.Copies
	p.aliveUntil = f.Now + AliveFor
	p.sound = m.Sound && !m.Stalled
	p.trust = trustIn(&p.Copies, digest)
	switch {
	case p.Receiving.Slot != 0:
		p.needs = p.Receiving.Slot
		p.needsUntil = f.Now + Timeout
	case p.needs == 0 || p.Applied < p.needs: // it may have restarted, and go on with its copy
	case p.Applied >= p.goal:
		p.needs = 0
	case p.Applied > p.needs:
		p.needs = p.Applied
		p.needsUntil = f.Now + Timeout
	}
	p.goal = f.Applied
}

func (p *peer) alive(now time.Duration) bool { return now < p.aliveUntil }

// hasAll reports whether the member has every byte of a snapshot, and is checking or loading it.
func (p *peer) hasAll(now time.Duration, s paxos.SnapshotID) bool {
	return p.alive(now) && p.Receiving == s && p.Received == s.Size
}

// healthy reports whether a member can be a source. Its standings prove only that it can send. It must also hear the receiver,
// which a member whose address has changed cannot. So it must answer the leader too.
func (ps *peers) healthy(f *Facts, id paxos.ReplicaID) bool {
	p := &ps[id]
	return p.alive(f.Now) && p.sound && !f.Silent.Has(id)
}

// canFinish reports whether a member sends a snapshot to another one, or would do so, or is no longer needed for it.
func (ps *peers) canFinish(f *Facts, source, to paxos.ReplicaID, s paxos.SnapshotID) bool {
	p := &ps[source]
	serves := ps.healthy(f, source) && (p.Offered == s || p.Sending.Has(to))
	return f.Others.Has(source) && (serves || ps[to].hasAll(f.Now, s))
}

// running returns the source of the copy that a member takes from a third one, if its slot is high enough.
func (ps *peers) running(f *Facts, to paxos.ReplicaID, least paxos.Slot) (source paxos.ReplicaID, ok bool) {
	p := &ps[to]
	return p.Source, p.alive(f.Now) && p.Receiving.Slot >= least && ps.canFinish(f, p.Source, to, p.Receiving)
}

// newest returns the member with the newest snapshot, if its slot and its trust are high enough. The others are most likely to have the log after that.
func (ps *peers) newest(f *Facts, among paxos.Members, least paxos.Slot, needed trust) (source paxos.ReplicaID, ok bool) {
	for id := range (among & f.Others).All() {
		if p := &ps[id]; ps.healthy(f, id) && p.trust >= needed && p.Offered.Slot >= least {
			source, ok = id, true
			least = p.Offered.Slot + 1
		}
	}
	return source, ok
}
