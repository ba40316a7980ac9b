package paxos

import (
	"fmt"

	"diskv/internal/wire"
)

// With these messages the members help one of them to come back. They need feature level 0.5.

// Standing follows each Report. It describes the sender's disk.
type Standing struct {
	// Kept is a commit index that the disk holds durably. After a restart, the sender needs the entries above it.
	Kept Slot
	// Sound means that the sender has the whole state, and knows of no damage.
	Sound bool
	// Stalled means that its disk hangs, or fails.
	Stalled bool
	// Ask is not 0 if the sender asks for a [Permit]. Each Standing has another number.
	Ask uint64
	// WithVotes means that it would give up its log too, and not only its quarantine.
	WithVotes bool
	// LastVote is the highest slot in which its log may have a vote.
	LastVote Slot
	// Copies describes its part in transfers.
	Copies Copies
	// Verified has the members for which it has verified all its files, since they began to ask. It needs feature level 0.6.
	Verified Members
	// VerifiedLog has those for which it has verified its log and its snapshot file, if it only lacks a value. It needs that level too.
	VerifiedLog Members
	// ForValues means that it waits for the others to verify their files, because it would give up its value files.
	// That needs no permit, so Ask is 0. It needs feature level 0.6.
	ForValues bool
}

// Permission is a leader's answer to the Ask of a Standing, while the sender has the [Permit].
type Permission struct {
	Ask  uint64
	Slot Slot // of the permit
}

const (
	kindStanding   messageKind = 37
	kindPermission messageKind = 38

	kindStandingVerified messageKind = 41
)

func (m Standing) kind() messageKind {
	if m.Verified|m.VerifiedLog != 0 || m.ForValues {
		return kindStandingVerified
	}
	return kindStanding
}

func (Permission) kind() messageKind { return kindPermission }

// append appends kept u64 | sound u8 | stalled u8 | ask u64 | with votes u8 | last vote u64 | copies.
// If one of the remaining fields is set, it goes on with verified u8 | verified log u8 | for values u8.
func (m Standing) append(dst []byte) []byte {
	dst = wire.AppendBool(le.AppendUint64(dst, uint64(m.Kept)), m.Sound)
	dst = wire.AppendBool(dst, m.Stalled)
	dst = wire.AppendBool(le.AppendUint64(dst, m.Ask), m.WithVotes)
	dst = m.Copies.append(le.AppendUint64(dst, uint64(m.LastVote)))
	if m.kind() == kindStandingVerified {
		dst = append(dst, uint8(m.Verified), uint8(m.VerifiedLog))
		dst = wire.AppendBool(dst, m.ForValues)
	}
	return dst
}

func readStanding(r *wire.Reader) Standing {
	return Standing{
		Kept: Slot(r.Uint64()), Sound: r.Bool(), Stalled: r.Bool(), Ask: r.Uint64(), WithVotes: r.Bool(), LastVote: Slot(r.Uint64()),
		Copies: readCopies(r),
	}
}

func readVerifiedStanding(r *wire.Reader) Standing {
	m := readStanding(r)
	m.Verified = readMembers(r)
	m.VerifiedLog = readMembers(r)
	m.ForValues = r.Bool()
	if m.kind() != kindStandingVerified {
		r.Fail(fmt.Errorf("%w: a long standing has none of its further fields", wire.ErrBadValue))
	}
	return m
}

// append appends ask u64 | slot u64.
func (m Permission) append(dst []byte) []byte {
	return le.AppendUint64(le.AppendUint64(dst, m.Ask), uint64(m.Slot))
}

func readPermission(r *wire.Reader) Permission {
	return Permission{Ask: r.Uint64(), Slot: Slot(r.Uint64())}
}
