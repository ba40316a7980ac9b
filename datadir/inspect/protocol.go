package inspect

import (
	"crypto/sha256"
	"fmt"

	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// protocol checks the invariants of the protocol in the log of one replica, record by
// record.
//
// Invariants of a log that continues a snapshot at slot s:
//  1. Neither a promise nor the ballot of an accepted value is below an earlier promise
//     or accept.
//  2. Slots have no gaps: after s, or the last slot so far, the next slot follows at most.
//  3. A commit index is never above the last slot in the log so far.
//  4. A slot at or below the commit index keeps its value.
//  5. A ballot has only one value in a slot.
//  6. The known epoch of a member never decreases.
//  7. Every record decodes, and an entry has its slot as its tag. Commands are not
//     checked, because a member also continues after an unknown one.
//
// Invariants 4 and 5 are checked for the last recentSlots slots.
type protocol struct {
	started  bool // a header was read
	last     paxos.Slot
	commit   paxos.Slot
	promised paxos.Ballot // the highest ballot in states and accepted entries so far
	epochs   [paxos.MaxReplicas]uint64
	state    paxos.HardState // the newest state
	recent   map[paxos.Slot]seenValue
	rejoins  []rejoinAt // accepted Rejoin entries

	// loggedCommit is the commit index by the log alone. The first records may be older than the snapshot, and their slots were
	// not chosen yet when they were written.
	loggedCommit paxos.Slot
}

// rejoinAt is a Rejoin with its slot.
type rejoinAt struct {
	slot paxos.Slot
	paxos.Rejoin
}

// seenValue identifies the value accepted in a slot.
type seenValue struct {
	ballot paxos.Ballot
	digest [16]byte
}

// recentSlots is the number of remembered slots, which takes about 20 MiB.
const recentSlots = 1 << 18

// newProtocol returns a checker for a log that continues a snapshot at slot base, or begins
// the history.
func newProtocol(base paxos.Slot) *protocol {
	return &protocol{last: base, commit: base, recent: make(map[paxos.Slot]seenValue)}
}

// take checks the next frame, and returns a violation as an error.
func (p *protocol) take(f *frame) error {
	switch c, err := f.decode(); {
	case err != nil:
		return err
	case c.entry != nil:
		return p.takeEntry(c.entry, c.rejoin)
	case c.state == nil, f.Type == wal.TypeHeader && p.started: // wal.Scan compares later headers with the state
		return nil
	default:
		p.started = true
		return p.takeState(*c.state)
	}
}

func (p *protocol) takeState(h paxos.HardState) error {
	if h.Promised.Less(p.state.Promised) {
		return fmt.Errorf("the promise decreases: a state with promise %v follows one with %v", h.Promised, p.state.Promised)
	}
	if h.Promised.Less(p.promised) {
		return fmt.Errorf("the promise decreases: a state with promise %v follows a value accepted under %v", h.Promised, p.promised)
	}
	p.promised, p.state = h.Promised, h
	for id, l := range h.Vector {
		if l.Epoch < p.epochs[id] {
			return fmt.Errorf("the epoch of member %d decreases from %d to %d", id, p.epochs[id], l.Epoch)
		}
		p.epochs[id] = l.Epoch
	}
	return p.takeCommit(h.Commit)
}

func (p *protocol) takeEntry(e *replica.AcceptedEntry, j paxos.Rejoin) error {
	if e.Ballot.Less(p.promised) {
		return fmt.Errorf("a value was accepted under ballot %v, below the promise of %v", e.Ballot, p.promised)
	}
	p.promised = e.Ballot
	if e.Slot > p.last+1 {
		return fmt.Errorf("slots %d to %d are missing before this record: neither the log nor a snapshot has them", p.last+1, e.Slot-1)
	}
	v := seenValue{ballot: e.Ballot, digest: digestOf(&e.Entry)}
	if old, ok := p.recent[e.Slot]; ok && old.digest != v.digest {
		if e.Slot <= p.loggedCommit {
			return fmt.Errorf("the slot was chosen with one value (accepted under %v) and then accepted with another under %v", old.ballot, v.ballot)
		}
		if old.ballot == v.ballot {
			return fmt.Errorf("ballot %v has two values in one slot", v.ballot)
		}
	}
	p.recent[e.Slot] = v
	p.last = max(p.last, e.Slot)
	delete(p.recent, p.last-min(p.last, recentSlots))
	if e.Kind == paxos.KindRejoin && e.Slot > p.commit {
		p.epochs[j.Replica] = max(p.epochs[j.Replica], j.Incarnation.Epoch)
		p.rejoins = append(p.rejoins, rejoinAt{slot: e.Slot, Rejoin: j})
	}
	return p.takeCommit(e.Commit)
}

func (p *protocol) takeCommit(s paxos.Slot) error {
	if s > p.last {
		return fmt.Errorf("commit index %d is beyond the last slot, %d", s, p.last)
	}
	p.commit = max(p.commit, s)
	p.loggedCommit = max(p.loggedCommit, s)
	return nil
}

// successor returns a chosen Rejoin that replaced the given incarnation of a member's disk.
func (p *protocol) successor(id paxos.ReplicaID, l paxos.Incarnation) (rejoinAt, bool) {
	for _, c := range p.rejoins {
		if c.slot <= p.commit && c.Replica == id && c.Incarnation.Epoch > l.Epoch && c.Incarnation.Nonce != l.Nonce {
			return c, true
		}
	}
	return rejoinAt{}, false
}

// digestOf identifies the value of an entry. It uses a cryptographic hash, so that no
// client can write two values with the same digest.
func digestOf(e *paxos.Entry) [16]byte {
	h := sha256.New()
	h.Write([]byte{byte(e.Kind)})
	h.Write(e.Value)
	return [16]byte(h.Sum(nil))
}
