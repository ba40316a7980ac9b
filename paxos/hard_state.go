package paxos

import (
	"fmt"

	"diskv/internal/release"
	"diskv/internal/wire"
)

// HardState is the durable state of a replica besides its accepted entries.
type HardState struct {
	Promised   Ballot // the replica refuses all lower ballots
	Commit     Slot   // all slots up to here are chosen and held
	Recovering bool   // the replica lost its disk and may not vote yet
	Vector     Vector // newest known incarnation of every member
	// Members is the membership of a snapshot. It is nil before the first Change, and in the log.
	Members *Membership
	// Permit is that of a snapshot. It is zero in the log.
	Permit Permit
	// LogStart, if not 0, says that this log has the chosen values from that slot up to Commit. Without it a restart
	// trusts no entry below the snapshot, because a received snapshot may have overruled them.
	LogStart Slot
}

// The first byte of an encoded HardState on disk. A state has the lowest version that can hold it.
const (
	firstHardStateVersion = 1
	membersStateVersion   = 2
	hardStateVersion      = 3
)

func (h *HardState) version() byte {
	switch {
	case h.Permit.Slot != 0 || h.LogStart != 0:
		return hardStateVersion
	case h.Members != nil:
		return membersStateVersion
	}
	return firstHardStateVersion
}

// AppendHardState appends the encoding of h for the log:
//
//	version u8 | promised ballot | commit u64 | recovering u8 | vector |
//	in version 2: membership
//	in version 3: log start u64 | permit | has members u8 | membership, if it has one
func AppendHardState(dst []byte, h HardState) []byte {
	version := h.version()
	dst = AppendBallot(append(dst, version), h.Promised)
	dst = le.AppendUint64(dst, uint64(h.Commit))
	dst = appendVector(wire.AppendBool(dst, h.Recovering), h.Vector)
	if version == hardStateVersion {
		dst = AppendPermit(le.AppendUint64(dst, uint64(h.LogStart)), h.Permit)
		dst = wire.AppendBool(dst, h.Members != nil)
	}
	if h.Members != nil {
		dst = appendMembership(dst, h.Members)
	}
	return dst
}

// DecodeHardState is the inverse of AppendHardState.
func DecodeHardState(b []byte) (HardState, error) {
	r := wire.NewReader(b)
	v := r.Uint8()
	if r.Err() == nil && (v < firstHardStateVersion || v > hardStateVersion) {
		return HardState{}, release.Unreadable("hard state of version", v, hardStateVersion)
	}
	h := HardState{Promised: ReadBallot(r), Commit: Slot(r.Uint64()), Recovering: r.Bool(), Vector: readVector(r)}
	hasMembers := v == membersStateVersion
	if v == hardStateVersion {
		h.LogStart = Slot(r.Uint64())
		h.Permit = readPermit(r)
		hasMembers = r.Bool()
	}
	if hasMembers {
		h.Members = new(readMembership(r))
	}
	if r.Err() == nil && v != h.version() {
		r.Fail(fmt.Errorf("%w: version %d without its fields", wire.ErrBadValue, v))
	}
	if err := r.Close(); err != nil {
		return HardState{}, fmt.Errorf("hard state: %w", err)
	}
	return h, nil
}
