package paxos

import (
	"cmp"
	"fmt"
)

// MaxReplicas is the largest number of members that a group may have.
const MaxReplicas = 7

// ReplicaID is a member's index in its group, from 0 to MaxReplicas-1.
type ReplicaID uint8

// ClusterID identifies a cluster permanently. It is random and drawn when the
// cluster forms. Zero means that the cluster has not formed yet.
type ClusterID uint64

func (c ClusterID) String() string { return fmt.Sprintf("%016x", uint64(c)) }

// GroupID is the number of a replica group within its cluster.
type GroupID uint64

// Service is the type of a group's state machine, on disk and on the wire. It
// is fixed when the group forms.
type Service uint8

// The services that a group can provide.
const (
	ServicePlain       Service = 0 // a key/value store that owns every shard
	ServiceSharded     Service = 1 // a key/value store that owns the shards assigned by the shardmasters
	ServiceShardmaster Service = 2 // the shardmasters' state: the numbered configs
)

func (s Service) String() string {
	switch s {
	case ServicePlain:
		return "plain"
	case ServiceSharded:
		return "sharded"
	case ServiceShardmaster:
		return "shardmaster"
	}
	return fmt.Sprintf("service(%d)", uint8(s))
}

// Slot is a position in the replicated log, starting with 1. Zero represents
// the empty log.
type Slot uint64

// Ballot is the number of a leader's term. Ballots are ordered by round and
// then by replica, so two replicas never use the same one. The zero Ballot is
// invalid and lower than all others.
type Ballot struct {
	Round   uint64
	Replica ReplicaID
}

// Valid reports whether a replica can have used b.
func (b Ballot) Valid() bool { return b.Round != 0 }

// Compare compares ballots like cmp.Compare.
func (b Ballot) Compare(o Ballot) int {
	if c := cmp.Compare(b.Round, o.Round); c != 0 {
		return c
	}
	return cmp.Compare(b.Replica, o.Replica)
}

// Less reports whether b is lower than o.
func (b Ballot) Less(o Ballot) bool { return b.Compare(o) < 0 }

func (b Ballot) String() string { return fmt.Sprintf("%d.%d", b.Round, b.Replica) }

// Incarnation identifies one incarnation of a replica's disk. The recovery epoch
// orders the incarnations of a replica, and the nonce distinguishes any two
// disks. A valid nonce is not zero.
type Incarnation struct {
	Epoch uint64
	Nonce uint64
}

func (l Incarnation) String() string { return fmt.Sprintf("%d/%016x", l.Epoch, l.Nonce) }

// Vector holds the newest known incarnation of each member, by index. The element of a
// place that was never in use is zero.
type Vector [MaxReplicas]Incarnation

// over reports whether v contains a later incarnation of replica id than l, with
// another nonce. The same nonce with a higher epoch is the same incarnation.
func (v *Vector) over(id ReplicaID, l Incarnation) bool {
	return v[id].Epoch > l.Epoch && v[id].Nonce != l.Nonce
}
