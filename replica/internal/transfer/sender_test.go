package transfer

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// The members of a [leader]'s group.
const self, receiver, follower paxos.ReplicaID = 0, 1, 2

// leader is a sender that hears the standings of a test.
type leader struct {
	Sender
	f *Facts
}

func snapshotAt(slot paxos.Slot) paxos.SnapshotID {
	return paxos.SnapshotID{Slot: slot, Size: 100 * ReadBytes}
}

func newLeader() *leader {
	silent := func(string, ...any) {}
	out := Outbox{Send: func(paxos.ReplicaID, paxos.Message) {}, Read: func(paxos.ReplicaID, paxos.Slot, int64, int) {}, Event: silent, Warn: silent}
	f := &Facts{Leading: true, Others: paxos.Only(receiver).With(follower), Window: maxWindow, Newest: snapshotAt(9), MayPin: true}
	return &leader{NewSender(out), f}
}

// followerOffers delivers a standing of the follower, which sends nothing.
func (l *leader) followerOffers(slot paxos.Slot) {
	const digest = 7
	l.OnStanding(l.f, follower, &paxos.Standing{Sound: true, Copies: paxos.Copies{Applied: slot, Digest: digest, Offered: snapshotAt(slot)}}, digest)
}

// receiverHas delivers a standing of the receiver.
func (l *leader) receiverHas(s paxos.SnapshotID, source paxos.ReplicaID, bytes int64) {
	l.OnStanding(l.f, receiver, &paxos.Standing{Copies: paxos.Copies{Receiving: s, Source: source, Received: bytes}}, 0)
}

// supply gets the receiver a copy.
func (l *leader) supply() Progress {
	l.Supply(l.f, receiver, 1)
	return l.Progress(l.f.Now, receiver)
}

func TestTheLeaderReplacesAFollowerThatKeepsGivingUp(t *testing.T) {
	l := newLeader()
	l.followerOffers(5)
	for range 2 {
		require.Empty(t, l.Problem(receiver))
		p := l.supply()
		require.Equal(t, follower, p.Source)
		l.receiverHas(p.Snapshot, follower, ReadBytes)
		l.followerOffers(p.Snapshot.Slot + 1)
		require.Equal(t, paxos.Only(receiver), l.Tick(l.f))
	}
	require.Contains(t, l.Problem(receiver), "its source gives the copy up")
	require.Equal(t, self, l.supply().Source)
}

func TestAFollowerThatDoesNotAnswerIsNoSource(t *testing.T) {
	for _, received := range []int64{0, ReadBytes} {
		l, next := newLeader(), newLeader()
		l.followerOffers(5)
		s := l.supply().Snapshot
		l.receiverHas(s, follower, received)
		require.Zero(t, l.Tick(l.f))
		l.f.Silent = paxos.Only(follower)
		require.Equal(t, paxos.Only(receiver), l.Tick(l.f))
		require.Equal(t, self, l.supply().Source)

		next.f.Silent = paxos.Only(follower)
		next.followerOffers(5)
		next.receiverHas(s, follower, received)
		require.Equal(t, self, next.supply().Source, "a leader that has made no referral")
	}
}

func TestOnlyAnIncompleteCopyNeedsItsSource(t *testing.T) {
	s := snapshotAt(5)
	for received, want := range map[int64]paxos.SnapshotID{s.Size: s, s.Size - 1: snapshotAt(9)} {
		l, next := newLeader(), newLeader()
		l.followerOffers(s.Slot)
		l.supply()
		l.f.Now += AliveFor
		l.receiverHas(s, follower, received)
		require.Equal(t, want != s, l.Tick(l.f).Has(receiver))
		require.Equal(t, want, l.supply().Snapshot)

		next.receiverHas(s, follower, received)
		require.Equal(t, want, next.supply().Snapshot, "a new leader")
	}
}

func TestALeaderThatCannotReadItsSnapshotRefersToAFollower(t *testing.T) {
	l := newLeader()
	own := l.supply().Snapshot
	l.OnAck(l.f, receiver, paxos.SnapshotAck{Slot: own.Slot, Offset: ReadBytes, Window: maxWindow})
	require.Equal(t, paxos.Only(receiver), l.OnRead(l.f, receiver, own.Slot, ReadBytes, nil, io.ErrUnexpectedEOF))
	l.followerOffers(5)
	require.Equal(t, follower, l.supply().Source)
}

func TestOnlyALeaderWithoutASnapshotRefersToAnUnconfirmedOne(t *testing.T) {
	for theirs, want := range map[uint64]paxos.ReplicaID{0: follower, 8: self} {
		l := newLeader()
		l.OnStanding(l.f, follower, &paxos.Standing{Sound: true, Copies: paxos.Copies{Applied: 5, Digest: theirs, Offered: snapshotAt(5)}}, 7)
		own := l.supply()
		require.Equal(t, self, own.Source)
		l.OnAck(l.f, receiver, paxos.SnapshotAck{Slot: own.Snapshot.Slot, Offset: ReadBytes, Window: maxWindow})
		l.OnRead(l.f, receiver, own.Snapshot.Slot, ReadBytes, nil, io.ErrUnexpectedEOF)
		require.Equal(t, want, l.supply().Source)
	}
}

func TestASourceLearnsThatItsCopyIsComplete(t *testing.T) {
	l := newLeader()
	own := l.supply().Snapshot
	l.OnAck(l.f, receiver, paxos.SnapshotAck{Slot: own.Slot, Offset: ReadBytes, Window: maxWindow})
	l.receiverHas(own, self, own.Size)
	require.Equal(t, own.Size, l.Progress(0, receiver).Bytes)

	l.OnRead(l.f, receiver, own.Slot, ReadBytes, content(0, ReadBytes), nil)
	require.Nil(t, l.to[receiver].read, "nothing is left to read")
	l.OnAck(l.f, receiver, paxos.SnapshotAck{Slot: own.Slot, Window: maxWindow, Gap: true})
	require.Equal(t, &read{}, l.to[receiver].read, "the check has failed, and the copy begins again")
}

func TestAnUnreadableSnapshotIsReadAgainAfterAPause(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		l := newLeader()
		failRead := func() paxos.Members {
			s := l.supply().Snapshot
			l.OnAck(l.f, receiver, paxos.SnapshotAck{Slot: s.Slot, Digest: s.Digest})
			return l.OnRead(l.f, receiver, s.Slot, 0, nil, io.ErrUnexpectedEOF)
		}
		require.Equal(t, paxos.Only(receiver), failRead(), "a follower may send instead")
		require.Zero(t, failRead())
		l.f.Now += rereadPause - 1
		require.Zero(t, l.Tick(l.f))
		require.Nil(t, l.to[receiver].read)
		require.Contains(t, l.Problem(receiver), "cannot read")
		if replaced {
			l.f.Newest = snapshotAt(10)
		} else {
			l.f.Now++
		}
		require.Equal(t, paxos.Only(receiver), l.Tick(l.f))
	}
}
