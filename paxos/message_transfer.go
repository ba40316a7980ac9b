package paxos

import "diskv/internal/wire"

// From feature level 0.5 a copy of a snapshot has a window, and any member may be its source.

// SnapshotID identifies a snapshot with its value files.
type SnapshotID struct {
	Slot   Slot     // last slot that it covers
	Digest [32]byte // of its file
	Size   int64    // of the copy, in bytes
}

// Snapshot identifies the snapshot to which a chunk belongs.
func (m SnapshotChunk) Snapshot() SnapshotID {
	return SnapshotID{Slot: m.Slot, Digest: m.Digest, Size: int64(m.Size)}
}

// SnapshotReferral is a leader's offer of another member's snapshot.
type SnapshotReferral struct {
	Ballot   Ballot
	Source   ReplicaID
	Snapshot SnapshotID
}

// Copies is the part of a [Standing] about the snapshots that its sender could send, sends and receives.
type Copies struct {
	Applied Slot
	Digest  uint64     // of the state after Applied; 0: not known
	Offered SnapshotID // to which a leader may refer; zero: none
	Sending Members    // the members whose source it is

	Receiving SnapshotID // zero: none
	Source    ReplicaID
	Received  int64 // bytes
}

const (
	kindSnapshotReferral  messageKind = 39
	kindSnapshotAckWindow messageKind = 40
)

func (SnapshotReferral) kind() messageKind { return kindSnapshotReferral }

func (m SnapshotAck) kind() messageKind {
	if m.Window != 0 {
		return kindSnapshotAckWindow
	}
	return kindSnapshotAck
}

// append appends slot u64 | digest 32 | size u64.
func (s SnapshotID) append(dst []byte) []byte {
	dst = append(le.AppendUint64(dst, uint64(s.Slot)), s.Digest[:]...)
	return le.AppendUint64(dst, uint64(s.Size))
}

func readSnapshotID(r *wire.Reader) SnapshotID {
	s := SnapshotID{Slot: Slot(r.Uint64())}
	copy(s.Digest[:], r.Fixed(len(s.Digest)))
	s.Size = r.Int64()
	return s
}

// append appends ballot | source u8 | snapshot.
func (m SnapshotReferral) append(dst []byte) []byte {
	return m.Snapshot.append(append(AppendBallot(dst, m.Ballot), byte(m.Source)))
}

func readSnapshotReferral(r *wire.Reader) SnapshotReferral {
	return SnapshotReferral{Ballot: ReadBallot(r), Source: readReplica(r), Snapshot: readSnapshotID(r)}
}

// append appends ballot | slot u64 | digest 32 | offset u64 | installed u8, and with a window also window u64 | gap u8.
func (m SnapshotAck) append(dst []byte) []byte {
	dst = le.AppendUint64(AppendBallot(dst, m.Ballot), uint64(m.Slot))
	dst = le.AppendUint64(append(dst, m.Digest[:]...), m.Offset)
	dst = wire.AppendBool(dst, m.Installed)
	if m.Window == 0 {
		return dst
	}
	return wire.AppendBool(le.AppendUint64(dst, m.Window), m.Gap)
}

func readSnapshotAck(r *wire.Reader, k messageKind) SnapshotAck {
	m := SnapshotAck{Ballot: ReadBallot(r), Slot: Slot(r.Uint64())}
	copy(m.Digest[:], r.Fixed(len(m.Digest)))
	m.Offset, m.Installed = r.Uint64(), r.Bool()
	if k == kindSnapshotAck {
		return m
	}
	m.Window, m.Gap = r.Uint64(), r.Bool()
	if m.Window == 0 {
		r.Fail(wire.ErrBadValue)
	}
	return m
}

// append appends applied u64 | digest u64 | offered snapshot | sending u8 | receiving snapshot | source u8 | received u64.
func (c Copies) append(dst []byte) []byte {
	dst = le.AppendUint64(le.AppendUint64(dst, uint64(c.Applied)), c.Digest)
	dst = append(c.Offered.append(dst), byte(c.Sending))
	dst = append(c.Receiving.append(dst), byte(c.Source))
	return le.AppendUint64(dst, uint64(c.Received))
}

func readCopies(r *wire.Reader) Copies {
	return Copies{
		Applied: Slot(r.Uint64()), Digest: r.Uint64(), Offered: readSnapshotID(r), Sending: Members(r.Uint8()),
		Receiving: readSnapshotID(r), Source: readReplica(r), Received: r.Int64(),
	}
}
