package paxos

import (
	"fmt"
	"time"

	"diskv/internal/wire"
)

// Lease is a message about the read leases of a term. It needs feature level 0.3. Its step names the fields that count.
type Lease struct {
	Step   LeaseStep
	Ballot Ballot
	// Round is the leader's clock at the start of a round.
	Round time.Duration
	// Process and AskedAt name a request by the follower's process and clock.
	Process uint64
	AskedAt time.Duration
	Length  time.Duration
	Slot    Slot
	Settled Slot  // see [Lending]
	Time    int64 // the leader's log time, in ns
}

// LeaseStep is the meaning of a [Lease], on the wire.
type LeaseStep uint8

// The steps. A follower sends LeaseConfirm, LeaseHeld and LeaseReturn, and the leader all others.
const (
	// LeaseRound asks a voter to withhold its promise for Length.
	LeaseRound LeaseStep = 1
	// LeaseConfirm is a vote. It confirms Round and asks for a lease at AskedAt, unless these are 0. It also is a LeaseHeld.
	LeaseConfirm LeaseStep = 2
	// LeaseGrant answers a request. The lease counts once the follower holds Slot.
	LeaseGrant LeaseStep = 3
	// LeaseHeld reports that Process holds Slot. It waits for no sync.
	LeaseHeld LeaseStep = 4
	// LeaseSettled reports a new value of Settled.
	LeaseSettled LeaseStep = 5
	// LeaseRecall asks for a LeaseReturn.
	LeaseRecall LeaseStep = 6
	// LeaseReturn gives up the leases for all requests of Process up to AskedAt.
	LeaseReturn LeaseStep = 7
	// LeaseRelease says that no lease rests on the rounds up to Round, or ever will.
	LeaseRelease LeaseStep = 8
)

const (
	kindLease         messageKind = 33
	kindAcceptBlocked messageKind = 34 // an Accept with Blocked
)

func (Lease) kind() messageKind { return kindLease }

// append appends step u8 | ballot | round i64 | process u64 | asked at i64 | length i64 | slot u64 | settled u64 | time i64.
func (m Lease) append(dst []byte) []byte {
	dst = AppendBallot(append(dst, byte(m.Step)), m.Ballot)
	for _, v := range [...]uint64{uint64(m.Round), m.Process, uint64(m.AskedAt), uint64(m.Length), uint64(m.Slot), uint64(m.Settled), uint64(m.Time)} {
		dst = le.AppendUint64(dst, v)
	}
	return dst
}

func readLease(r *wire.Reader) Lease {
	m := Lease{
		Step: LeaseStep(r.Uint8()), Ballot: ReadBallot(r), Round: time.Duration(r.Int64()), Process: r.Uint64(), AskedAt: time.Duration(r.Int64()),
		Length: time.Duration(r.Int64()), Slot: Slot(r.Uint64()), Settled: Slot(r.Uint64()), Time: r.Int64(),
	}
	if m.Step < LeaseRound || m.Step > LeaseRelease {
		r.Fail(fmt.Errorf("%w: step %d of a lease", wire.ErrBadValue, m.Step))
	}
	return m
}
