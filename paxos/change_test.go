package paxos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The stories testdata/change_*.txt have the interleavings of several replicas.

// changeEntry returns an entry of a Change of three founders.
func changeEntry(s Slot, number uint64, voters Members) Entry {
	before := FirstMembers(3)
	ch := Change{Before: before, Number: number, Voters: voters, Leaving: before &^ voters}
	if ch.barrier() {
		ch.At = s
	}
	return Entry{Slot: s, Ballot: Ballot{0, 1}, Kind: KindChange, Value: encodeChange(&ch)}
}

// A Change has an effect only on the membership on which it was proposed.
func TestChangeOutOfTurnHasNoEffect(t *testing.T) {
	c := testCore(t, 3)
	entries := []Entry{changeEntry(1, 2, setOf(0)), changeEntry(2, 1, setOf(0, 1)), changeEntry(3, 1, setOf(0, 2)), changeEntry(4, 2, setOf(2))}
	step(c, 1, Accept{Ballot: Ballot{1, 1}, Commit: 4, First: 1, Entries: entries})
	c.Durable(c.Ready().Sync)
	require.Len(t, c.TakeCommitted(), 4)
	want := &Membership{Number: 1, Voters: setOf(0, 1), Leaving: setOf(2), At: 2}
	require.Equal(t, want, c.Members())
	require.Equal(t, want, c.SnapshotState().Members)
}

// A snapshot has the membership of the applied slots, even if the commit index has passed a later one.
func TestSnapshotHasTheMembersOfItsSlot(t *testing.T) {
	c := testCore(t, 3)
	step(c, 1, Accept{Ballot: Ballot{1, 1}, Commit: 2, First: 1, Entries: append(batches(1, "a"), changeEntry(2, 1, setOf(0, 1)))})
	c.Durable(c.Ready().Sync)
	c.MarkApplied()
	require.Equal(t, setOf(0, 1), c.Members().Voters)
	require.Nil(t, c.SnapshotState().Members)
}

// Other commit indexes wait for the next entry, which may never come.
func TestCommitOfAChangeIsDurableBeforeTheNextVote(t *testing.T) {
	for _, voters := range []Members{setOf(0, 1), setOf(0, 1, 2)} {
		c := testCore(t, 3)
		step(c, 1, Accept{Ballot: Ballot{1, 1}, First: 1, Entries: []Entry{changeEntry(1, 1, voters)}})
		c.Durable(c.Ready().Sync)
		c.Tick(100 * time.Millisecond)
		step(c, 1, Heartbeat{Ballot: Ballot{1, 1}, Commit: 1})
		rd := c.Ready()
		require.True(t, rd.StateChanged, "voters %v", voters)
		require.Equal(t, Slot(1), rd.HardState.Commit)
		require.Equal(t, []string{"accepted"}, kinds(rd.AfterSync))
	}
}

// The answers of a member that does not count neither elect a candidate nor stop it.
func TestCandidateIgnoresOutsiders(t *testing.T) {
	c := testCore(t, 3)
	c.members = &Membership{Number: 1, Voters: setOf(0, 1, 2), Joining: setOf(3, 4)}
	b := Ballot{1, 0}
	c.Tick(time.Second)
	step(c, 3, PreVoteReply{Ballot: b, Granted: true})
	require.Equal(t, PreCandidate, c.Role())
	step(c, 1, PreVoteReply{Ballot: b, Granted: true})
	c.Durable(c.Ready().Sync)
	step(c, 3, Promise{Ballot: b, From: 1, LogStart: 1, Entries: batches(1, "of an outsider")})
	step(c, 4, Promise{Ballot: b, From: 1, LogStart: 9})
	require.Equal(t, Candidate, c.Role())
	step(c, 1, Promise{Ballot: b, From: 1, LogStart: 1})
	require.Equal(t, Leader, c.Role())
	require.Zero(t, c.Last())
}

// adoptBarrier returns a leader that has found a removal of 2 and a later value in phase 1.
func adoptBarrier(t *testing.T) *Core {
	t.Helper()
	c := testCore(t, 3)
	candidate(t, c)
	c.Durable(c.Ready().Sync)
	entries := append([]Entry{changeEntry(1, 1, setOf(0, 1))}, batches(2, "of the new voters")...)
	step(c, 1, Promise{Ballot: Ballot{1, 0}, From: 1, LogStart: 1, Entries: entries})
	require.Equal(t, Leader, c.Role())
	return c
}

func TestLeaderStopsAtAnAdoptedBarrier(t *testing.T) {
	c := adoptBarrier(t)
	require.Equal(t, Slot(1), c.Last())
	_, ok := c.Propose(KindBatch, []byte("a"))
	require.False(t, ok)
	stepAs(c, 2, Incarnation{Nonce: 9}, Vector{}, RejoinRequest{Ballot: Ballot{1, 0}})
	require.Equal(t, Slot(1), c.Last(), "no Rejoin either")
	require.ErrorIs(t, c.MayChange(), ErrPending)

	// A member that knows later slots as chosen reports them all.
	c.Durable(c.Ready().Sync)
	step(c, 1, Accepted{Ballot: Ballot{1, 0}, Through: 5})
	require.Equal(t, Slot(1), c.Commit())
	require.Equal(t, Candidate, c.Role())
	require.Equal(t, Ballot{2, 0}, c.Promised())
}

// Later voters may have chosen writes that this leader has never seen.
func TestNoReadIsConfirmedBelowABarrier(t *testing.T) {
	c := adoptBarrier(t)
	_, ok := c.ConfirmedRead(Envelope{From: 1, Incarnation: Incarnation{Nonce: 2}}, ReadRequest{Ballot: c.Promised()})
	require.False(t, ok)
}

func TestRequestOfAnOutsiderConfirmsNoRead(t *testing.T) {
	c := testCore(t, 3)
	c.members = &Membership{Number: 1, Voters: setOf(0, 1, 2), Joining: setOf(3)}
	leader(t, c)
	for from, want := range map[ReplicaID]bool{1: true, 3: false} {
		_, ok := c.ConfirmedRead(Envelope{From: from, Incarnation: Incarnation{Nonce: uint64(from) + 1}}, ReadRequest{Ballot: c.Promised()})
		require.Equal(t, want, ok, "member %d", from)
	}
}

// The votes of a replaced machine may still arrive. They say nothing about its successor.
func TestReplacedMachineIsNotCurrent(t *testing.T) {
	c := testCore(t, 3)
	c.vector[2] = Incarnation{Nonce: 3}
	leader(t, c)
	accept := func(ids ...ReplicaID) {
		c.Durable(c.Ready().Sync)
		for _, id := range ids {
			step(c, id, Accepted{Ballot: c.Promised(), Through: c.Last()})
		}
	}
	c.Propose(KindBatch, []byte("a"))
	accept(1, 2)
	require.Equal(t, setOf(0, 1, 2), c.Current())
	next := c.Members().Next()
	next.Places[2] = Place{Address: "new", Since: next.Number}
	require.NoError(t, c.ProposeChange(next))
	accept(1, 2)
	require.Equal(t, setOf(0, 1), c.Current())

	next = c.Members().Next()
	next.Voters = setOf(0, 2)
	require.ErrorContains(t, c.ProposeChange(next), "no majority")
}

// A leader that adopts a replacement together with the Rejoin must not take the new machine for the old one.
func TestAdoptedReplacementBecomesCurrent(t *testing.T) {
	c := testCore(t, 3)
	ch := Change{Before: FirstMembers(3), Membership: c.Members().Next()}
	ch.Places[2] = Place{Address: "new", Since: ch.Number}
	successor := Incarnation{Epoch: 1, Nonce: 9}
	candidate(t, c)
	c.Durable(c.Ready().Sync)
	step(c, 1, Promise{Ballot: c.Promised(), From: 1, LogStart: 1, Entries: []Entry{
		{Slot: 1, Kind: KindChange, Value: encodeChange(&ch)},
		{Slot: 2, Kind: KindRejoin, Value: encodeRejoin(Rejoin{Replica: 2, Incarnation: successor})},
	}})
	c.Durable(c.Ready().Sync)
	step(c, 1, Accepted{Ballot: c.Promised(), Through: 2})
	stepAs(c, 2, successor, Vector{}, Accepted{Ballot: c.Promised(), Through: 2})
	require.Equal(t, setOf(0, 1, 2), c.Current())
}
