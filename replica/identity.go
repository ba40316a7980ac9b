package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/paxos"
)

// Phase is the progress of a replica in becoming a member of its group. On
// disk.
type Phase uint8

// The phases. Zero is invalid.
const (
	PhaseForming    Phase = 1 // initialised; as far as this replica knows, the group has not formed
	PhaseMember     Phase = 2 // a voter
	PhaseRecovering Phase = 3 // lost its disk; catches up and does not vote
	PhaseRestored   Phase = 4 // has the snapshot of a restore, and has not met the other members yet
)

func (p Phase) String() string {
	switch p {
	case PhaseForming:
		return "forming"
	case PhaseMember:
		return "member"
	case PhaseRecovering:
		return "recovering"
	case PhaseRestored:
		return "restored"
	}
	return fmt.Sprintf("phase(%d)", uint8(p))
}

// Identity identifies the owner of a data directory. It is the content of the
// file IDENTITY.
type Identity struct {
	Cluster paxos.ClusterID // zero while forming
	Group   paxos.GroupID
	Index   paxos.ReplicaID
	Size    int // members with which the group formed; [Replica.Members] has the present ones
	Service paxos.Service
	Phase   Phase
	// Made means that diskvd created the directory. An empty directory that
	// already existed may be the mount point of a missing disk.
	Made        bool
	Incarnation paxos.Incarnation
	Boot        uint64        // count of process starts
	BootID      uint64        // random, drawn at each start
	LogID       uint64        // of the log in wal/; zero while forming
	Release     release.Level // of the newest release that has used the directory
	// Shared means that the group may have other members than those with which it formed. A single
	// node stores the mark before it lets anybody in, and never takes it back.
	Shared bool
	Since  uint64 // of the member's [paxos.Place] at its last readmission
}

// Alone reports whether no other member can ever have held this log. Only then is everything in the
// log chosen, and an operator may accept the loss of its end.
func (id Identity) Alone() bool { return id.Size == 1 && !id.Shared }

// identityMagic and identityVersion begin the file. On disk. Version 2 adds Shared and Since, and is
// written only if one of them is set. Version 3 has the same fields, and is written only for PhaseRestored.
const (
	identityMagic         = "DISKVID\x00"
	firstIdentityVersion  = 1
	sharedIdentityVersion = 2
	identityVersion       = 3
	identityBytes         = 8 + 1 + 3 + 4 + 7*8 + 8 + 4 // of the first version
)

// ErrIdentity is the cause of every error about a damaged IDENTITY.
var ErrIdentity = errors.New("IDENTITY is damaged")

// Every version of the file begins with the magic and the version. It ends with
// the newest release that has used the directory, zeros, and a checksum of
// everything before. So every release can tell damage from the format of
// another one. On disk.
const (
	identityReleaseBytes = 2 + 6
	identitySumBytes     = 4
)

// AppendIdentity appends the content of the file:
//
//	magic 8 | version u8 | phase u8 | index u8 | size u8 | service u8 | made u8 | shared u8 | zero |
//	cluster u64 | group u64 | epoch u64 | nonce u64 | boot u64 | boot id u64 |
//	log id u64 | from version 2: since u64 | release u16 | 6 zero | crc32c u32 of all before
func AppendIdentity(dst []byte, id Identity) []byte {
	start := len(dst)
	version := id.version()
	numbers := []uint64{uint64(id.Cluster), uint64(id.Group), id.Incarnation.Epoch, id.Incarnation.Nonce, id.Boot, id.BootID, id.LogID}
	if version >= sharedIdentityVersion {
		numbers = append(numbers, id.Since)
	}
	dst = append(dst, identityMagic...)
	dst = append(dst, version, byte(id.Phase), byte(id.Index), byte(id.Size), byte(id.Service))
	dst = append(wire.AppendBool(wire.AppendBool(dst, id.Made), id.Shared), 0)
	for _, v := range append(numbers, uint64(id.Release)) {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// version returns the lowest version of the file that can hold the identity.
func (id Identity) version() byte {
	switch {
	case id.Phase == PhaseRestored:
		return identityVersion
	case id.Shared || id.Since != 0:
		return sharedIdentityVersion
	}
	return firstIdentityVersion
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// DecodeIdentity is the inverse of AppendIdentity. An error about damage wraps
// [ErrIdentity]. An error about another version wraps [release.ErrOther], and
// only the Release of the identity is set.
func DecodeIdentity(b []byte) (Identity, error) {
	if len(b) < len(identityMagic)+1+identityReleaseBytes+identitySumBytes || string(b[:len(identityMagic)]) != identityMagic {
		return Identity{}, fmt.Errorf("%w: it does not begin as one", ErrIdentity)
	}
	sum := len(b) - identitySumBytes
	if binary.LittleEndian.Uint32(b[sum:]) != crc32.Checksum(b[:sum], castagnoli) {
		return Identity{}, fmt.Errorf("%w: its checksum is wrong", ErrIdentity) // a damaged version byte included
	}
	v, length := b[len(identityMagic)], identityBytes
	if v == sharedIdentityVersion || v == identityVersion {
		length += 8
	} else if v != firstIdentityVersion {
		newest := binary.LittleEndian.Uint16(b[sum-identityReleaseBytes:])
		return Identity{Release: release.Level(newest)}, release.Unreadable("IDENTITY of version", v, identityVersion)
	}
	if len(b) != length {
		return Identity{}, fmt.Errorf("%w: %d bytes, want %d", ErrIdentity, len(b), length)
	}
	r := wire.NewReader(b[len(identityMagic):sum])
	r.Uint8() // the version
	id := Identity{Phase: Phase(r.Uint8()), Index: paxos.ReplicaID(r.Uint8()), Size: int(r.Uint8()), Service: paxos.Service(r.Uint8()), Made: r.Bool()}
	id.Shared = r.Bool()
	zero := r.Uint8()
	id.Cluster = paxos.ClusterID(r.Uint64())
	id.Group = paxos.GroupID(r.Uint64())
	id.Incarnation = paxos.Incarnation{Epoch: r.Uint64(), Nonce: r.Uint64()}
	id.Boot, id.BootID, id.LogID = r.Uint64(), r.Uint64(), r.Uint64()
	if v >= sharedIdentityVersion {
		id.Since = r.Uint64()
	}
	id.Release = release.Level(r.Uint16())
	reserved := r.Fixed(6)
	if err := r.Close(); err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrIdentity, err)
	}
	if zero != 0 || id.version() != v || string(reserved) != "\x00\x00\x00\x00\x00\x00" {
		return Identity{}, fmt.Errorf("%w: reserved bytes are in use", ErrIdentity)
	}
	if err := id.valid(); err != nil {
		return Identity{}, fmt.Errorf("%w: %w", ErrIdentity, err)
	}
	return id, nil
}

// HasData reports whether the snapshots and the log of the directory belong to this replica.
func (id Identity) HasData() bool { return id.HasLog() || id.Phase == PhaseRestored }

// HasLog reports whether this replica has a log of its group. Without a log,
// either the group has not formed, or the replica has lost its disk and does
// not know its group.
func (id Identity) HasLog() bool { return id.LogID != 0 }

// valid returns an error if id is impossible.
func (id Identity) valid() error {
	switch {
	case id.Size < 1 || id.Size > paxos.MaxReplicas:
		return fmt.Errorf("group of %d members, 1 to %d are possible", id.Size, paxos.MaxReplicas)
	case int(id.Index) >= id.Size && !id.Shared, id.Index >= paxos.MaxReplicas:
		return fmt.Errorf("index %d in a group of %d", id.Index, id.Size)
	case id.Service > paxos.ServiceShardmaster:
		return fmt.Errorf("unknown service %d", uint8(id.Service))
	case id.Phase < PhaseForming || id.Phase > PhaseRestored:
		return fmt.Errorf("unknown phase %d", id.Phase)
	case id.Incarnation.Nonce == 0:
		return errors.New("no nonce")
	case id.Phase == PhaseMember && (id.Cluster == 0 || id.LogID == 0):
		return errors.New("a member without a cluster or a log")
	case id.Phase == PhaseRestored && (id.Cluster == 0 || id.LogID != 0):
		return errors.New("a restored member without a cluster, or with a log")
	case id.Phase == PhaseForming && id.LogID != 0, id.LogID != 0 && id.Cluster == 0:
		return errors.New("a log without a cluster")
	}
	return nil
}
