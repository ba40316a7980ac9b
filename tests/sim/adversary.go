package sim

import (
	"time"

	"diskv/paxos"
)

// maxKept bounds the delayed messages of one sender.
const maxKept = 60

// haunting reports whether a message from an earlier incarnation can do harm.
func haunting(m paxos.Message) bool {
	switch m.(type) {
	case paxos.Promise, paxos.Accepted, paxos.HeartbeatAck, paxos.PreVoteReply,
		paxos.RejoinRequest, paxos.FormHello, paxos.Progress, paxos.SnapshotAck, paxos.ReadRequest:
		return true
	}
	return false
}

// keep may store a message for later, and reports whether it is withheld now. Otherwise the
// network also delivers the message normally.
func (n *network) keep(e paxos.Envelope, p packet) bool {
	if n.w.ambush.keeps(e, p) {
		return true
	}
	if !haunting(e.Message) || !n.dice.chance(n.w.plan.hoard) {
		return false
	}
	k := append(n.kept[e.From], p)
	n.kept[e.From] = k[max(0, len(k)-maxKept):]
	if n.dice.chance(0.5) {
		return false
	}
	n.w.mark("message held back")
	return true
}

// ghosts releases some of a member's delayed messages when the member loses its disk. They
// arrive during the recovery.
func (n *network) ghosts(of *node) { n.let(of.id, 0.3, 4*n.w.plan.replica.ElectionTimeout) }

// haunt releases a member's delayed messages when the group readmits it. Messages of
// earlier incarnations then arrive during the next elections.
func (n *network) haunt(of *node) { n.let(of.id, 0.9, 8*n.w.plan.replica.ElectionTimeout) }

// let releases each delayed message of a member with probability p, within the given time.
func (n *network) let(of paxos.ReplicaID, p float64, within time.Duration) {
	left := n.kept[of][:0]
	for _, k := range n.kept[of] {
		if !n.dice.chance(p) {
			left = append(left, k)
			continue
		}
		n.release(k, n.dice.between(0, within))
	}
	n.kept[of] = left
}

// release delivers a delayed message after d.
func (n *network) release(p packet, d time.Duration) {
	n.w.after(d, func() {
		if !n.w.calm || n.w.now <= n.w.calmAt+maxLate {
			n.deliver(p)
		}
	})
}
