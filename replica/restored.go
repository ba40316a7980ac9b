package replica

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"diskv/paxos"
)

// restoredDisk holds back the vote of a disk that an operator has filled from a backup. Such a disk cannot tell whether
// its group is new, or has run since and this member was restored a second time. In that case it has forgotten its votes, and
// a member that lags would form a quorum with it.
//
// So each restore draws a new nonce, and the group begins only when all members have met. Each restored member names
// in its hellos the disks that it knows, and begins when all others name the same ones. None of these disks had
// voted when the youngest one was made, so none has shared a quorum with a predecessor of another. A member that has
// begun says no more hellos. It answers with the nonces of the group, like any voter.
//
// Empty members take part with their usual hellos, and recover once the restored ones have a leader.
type restoredDisk struct {
	self   *Identity
	header SnapshotHeader // of the restored snapshot
	state  paxos.HardState

	hellos [paxos.MaxReplicas]heardHello // the last one of each member
}

// heardHello is what a hello says of its sender's disk. It is zero for a member that cannot take part.
type heardHello struct {
	nonce    uint64
	restored bool
	echo     uint64
}

// hear records a hello. Only that of a restored member names a cluster.
func (d *restoredDisk) hear(e paxos.Envelope, m paxos.FormHello) {
	d.hellos[e.From] = heardHello{}
	if !m.Recovering {
		d.hellos[e.From] = heardHello{nonce: e.Incarnation.Nonce, restored: e.Cluster != 0, echo: m.Echo}
	}
}

// disks returns the restored disks that this member knows. The other places keep the nonce from the
// snapshot, which is that of no disk.
func (d *restoredDisk) disks() paxos.Vector {
	v := d.state.Vector
	for id, h := range d.hellos {
		if h.restored {
			v[id] = paxos.Incarnation{Nonce: h.nonce}
		}
	}
	v[d.self.Index] = d.self.Incarnation
	return v
}

// echo returns the hash of the known disks, for the own hellos. It is no nonce, so empty members form no group with this one.
func (d *restoredDisk) echo() uint64 {
	var nonces []byte
	for _, disk := range d.disks() {
		nonces = binary.LittleEndian.AppendUint64(nonces, disk.Nonce)
	}
	if d.hasOwnDigest() {
		nonces = binary.LittleEndian.AppendUint64(nonces, d.header.Digest)
	}
	sum := sha256.Sum256(nonces)
	return binary.LittleEndian.Uint64(sum[:])
}

// hasOwnDigest reports whether the digest tells this state from others with the same cluster id. That id does not cover the
// users that the restore of a sharded group keeps. The echo then has the digest, so members with other users never all meet.
func (d *restoredDisk) hasOwnDigest() bool { return d.header.Digest > firstDigest }

// allMet reports whether the group may begin with the known disks.
func (d *restoredDisk) allMet() bool {
	founders := paxos.FirstMembers(d.self.Size)
	voters := paxos.Only(d.self.Index)
	for id := range founders.Without(d.self.Index).All() {
		want := d.self.Incarnation.Nonce
		if d.hellos[id].restored {
			want = d.echo()
			voters = voters.With(id)
		}
		if d.hellos[id].echo != want {
			return false
		}
	}
	return founders.Majority(voters)
}

// whyRestoredWaits returns the reason why a restored member does not vote yet.
func whyRestoredWaits(voters census) string {
	why := []string{"this member was restored, and its group begins when all members have met"}
	why = voters.describe(why, unheard, "is not heard: restore it with the same --at and --label, and start it",
		"are not heard: restore them with the same --at and --label, and start them")
	why = voters.describe(why, unformed, "is empty: restore it too, unless a majority is restored", "are empty: restore them too, unless a majority is restored")
	why = voters.describe(why, recovering, "lost its disk: empty its directory, and restore it again", "lost their disks: empty their directories, and restore them again")
	if len(why) == 1 {
		why = append(why, "if this lasts, restore all members with the same --users-at")
	}
	return strings.Join(why, "; ")
}

// restoredAgain is the reason why a restored member recovers as after a lost disk.
const restoredAgain = "it was restored after its group had begun, so the others may have newer data"
