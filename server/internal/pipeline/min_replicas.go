package pipeline

import (
	"sync/atomic"
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// Only the leader's min-replicas-to-write counts, but a follower answers idle writes and scripts by itself, as trials. So while the
// leader refuses writes, it tells the others each second with a note. They then leave such commands to the log.

// fewReplicasNote is that note. The notes of package pubsub begin with 1 or 2.
const fewReplicasNote = "\x03"

// noteLifetime lets a few of these notes be lost or late. A stale one only costs the slots of some idle writes.
const noteLifetime = 5 * time.Second

// Notes carries a few bytes between the members. [node.Node] describes the methods.
type Notes interface {
	SendNote(to uint8, note []byte)
	Uptime() time.Duration
}

// ReplicaShortage tells whether the group lacks the followers of min-replicas-to-write. Any goroutine may use it.
type ReplicaShortage struct {
	Notes Notes

	here          atomic.Bool  // this member leads, and lacks them
	reportedUntil atomic.Int64 // uptime until which another member's note counts
}

// Receive takes a note of another member, and drops those of other kinds.
func (s *ReplicaShortage) Receive(_ uint8, note []byte) {
	if string(note) == fewReplicasNote {
		s.reportedUntil.Store(int64(s.Notes.Uptime() + noteLifetime))
	}
}

// reported reports whether a leader has lately told of a shortage.
func (s *ReplicaShortage) reported() bool {
	until := s.reportedUntil.Load()
	return until != 0 && int64(s.Notes.Uptime()) < until
}

// count compares the followers that have been heard within lag seconds with the wanted number. It runs on the event loop.
func (s *ReplicaShortage) count(r *replica.Replica, self paxos.ReplicaID, wanted, lag int64) {
	members := r.Status().Members
	good, followers := int64(0), r.Members().Voters.Without(self)
	for i, other := range members {
		if followers.Has(paxos.ReplicaID(i)) && other.Match > 0 && int64(other.Silence/time.Second) <= lag {
			good++
		}
	}
	few := len(members) > 0 && lag > 0 && good < wanted
	s.here.Store(few)
	if !few {
		return
	}
	others := r.Members().All().Without(self)
	for i := range members {
		if others.Has(paxos.ReplicaID(i)) {
			s.Notes.SendNote(uint8(i), []byte(fewReplicasNote))
		}
	}
}

// CountReplicas checks min-replicas-to-write. It runs on the loop, once a second as in Redis.
func (m *Member) CountReplicas(r *replica.Replica) {
	m.Shortage.count(r, paxos.ReplicaID(m.Options.Index), m.Settings.MinReplicas.Load(), m.Settings.MaxLag.Load())
}

// mayLackReplicas reports whether the leader may refuse writes for min-replicas-to-write. A trial at another member
// then assumes so, and leaves each command to the log that would get this refusal.
func (m *Member) mayLackReplicas() bool {
	return (m.Settings.MinReplicas.Load() > 0 || m.Shortage.reported()) && !m.Router.View().Leading
}
