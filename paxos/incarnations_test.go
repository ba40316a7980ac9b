package paxos

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// newIncarnation is the current incarnation of a member that has lost its disk. lateIncarnation is
// that of an earlier disk.
var (
	newIncarnation  = Incarnation{Epoch: 1, Nonce: 22}
	lateIncarnation = Incarnation{Nonce: 21}
)

// stepAs passes m to c as a message from replica from, with a given incarnation and
// vector.
func stepAs(c *Core, from ReplicaID, l Incarnation, v Vector, m Message) {
	c.Step(Envelope{Cluster: 1, Group: 1, From: from, To: c.cfg.ID, Incarnation: l, Vector: v, Message: m})
}

// rejoin makes the recovering member 1 ask the leader c for readmission.
func rejoin(t *testing.T, c *Core) {
	t.Helper()
	last := c.Last()
	recovers := Incarnation{Nonce: newIncarnation.Nonce}
	stepAs(c, 1, recovers, Vector{}, Progress{Ballot: c.Promised()})
	require.Contains(t, kinds(c.Ready().Messages), "rejoin-notice")
	stepAs(c, 1, recovers, Vector{}, RejoinRequest{Ballot: c.Promised()})
	require.Equal(t, last+1, c.Last(), "a Rejoin was proposed")
}

// A vote of a lost disk does not count, even if it arrives late or was already
// counted. See "Losing a disk" in docs/dev/protocol.md, rules 3 and 4.
func TestDeadVotesDoNotCount(t *testing.T) {
	old := Incarnation{Nonce: 2} // of member 1
	t.Run("a vote that comes late", func(t *testing.T) {
		c := testCore(t, 3)
		leader(t, c)
		rejoin(t, c)
		c.Durable(c.Ready().Sync)
		stepAs(c, 1, old, Vector{}, Accepted{Ballot: c.Promised(), Through: 1})
		require.Zero(t, c.Commit())
		stepAs(c, 2, Incarnation{Nonce: 3}, Vector{}, Accepted{Ballot: c.Promised(), Through: 1})
		require.Equal(t, Slot(1), c.Commit())

		c.Propose(KindBatch, []byte("a"))
		c.Durable(c.Ready().Sync)
		stepAs(c, 1, old, Vector{}, Accepted{Ballot: c.Promised(), Through: 2})
		require.Equal(t, Slot(1), c.Commit())
		stepAs(c, 1, newIncarnation, Vector{}, Accepted{Ballot: c.Promised(), Through: 2})
		require.Equal(t, Slot(2), c.Commit(), "the new incarnation's vote counts")
	})
	t.Run("a confirmation that comes late", func(t *testing.T) {
		c := testCore(t, 3)
		leader(t, c)
		rejoin(t, c)
		c.Read(7)
		rd := c.Ready()
		c.Durable(rd.Sync)
		stepAs(c, 2, Incarnation{Nonce: 3}, Vector{}, Accepted{Ballot: c.Promised(), Through: 1})
		stepAs(c, 1, old, Vector{}, HeartbeatAck{Ballot: c.Promised(), Round: c.lead.round, Held: 1})
		require.Empty(t, c.Ready().Reads)
		stepAs(c, 1, newIncarnation, Vector{}, HeartbeatAck{Ballot: c.Promised(), Round: c.lead.round, Held: 1})
		require.Equal(t, []ReadState{{ID: 7, OK: true}}, c.Ready().Reads)
	})
	t.Run("a vote that was counted", func(t *testing.T) {
		c := testCore(t, 3)
		leader(t, c)
		c.Propose(KindBatch, []byte("a"))
		first := c.Ready().Sync
		stepAs(c, 1, old, Vector{}, Accepted{Ballot: c.Promised(), Through: 1})
		rejoin(t, c)
		c.Durable(first)
		require.Zero(t, c.Commit(), "the disk that held it is gone")
	})
	t.Run("a vote that was counted, and another voter knows better", func(t *testing.T) {
		c := testCore(t, 5)
		c.Tick(time.Second)
		for _, id := range []ReplicaID{1, 2} {
			step(c, id, PreVoteReply{Ballot: Ballot{1, 0}, Granted: true})
		}
		c.Durable(c.Ready().Sync)
		step(c, 1, Promise{Ballot: Ballot{1, 0}, From: 1, LogStart: 1})
		step(c, 2, Promise{Ballot: Ballot{1, 0}, From: 1, LogStart: 1})
		require.Equal(t, Leader, c.Role())
		c.Propose(KindBatch, []byte("a"))
		sync := c.Ready().Sync
		stepAs(c, 1, old, Vector{}, Accepted{Ballot: c.Promised(), Through: 1})
		stepAs(c, 2, Incarnation{Nonce: 3}, Vector{}, Accepted{Ballot: c.Promised(), Through: 1})
		stepAs(c, 3, Incarnation{Nonce: 4}, Vector{1: newIncarnation}, HeartbeatAck{Ballot: c.Promised()})
		c.Durable(sync)
		require.Zero(t, c.Commit())
	})
}

// A quorum that holds a Rejoin must not count votes of the previous
// incarnation. So its members learn the new incarnation together with the entry, and a
// restart finds both or neither.
func TestIncarnationIsTakenInTheSyncOfItsEntry(t *testing.T) {
	c := testCore(t, 3)
	value := encodeRejoin(Rejoin{Replica: 1, Incarnation: newIncarnation})
	step(c, 2, Accept{Ballot: Ballot{1, 2}, Round: 1, First: 1, Entries: []Entry{{Slot: 1, Kind: KindRejoin, Value: value}}})
	rd := c.Ready()
	require.Zero(t, c.Commit(), "it is not known as chosen")
	require.Len(t, rd.Entries, 1)
	require.True(t, rd.StateChanged)
	require.Equal(t, newIncarnation, rd.HardState.Vector[1], "in the batch of the entry")
	require.Equal(t, []string{"accepted"}, kinds(rd.AfterSync))
	require.Equal(t, newIncarnation, rd.AfterSync[0].Vector[1], "the vote says so")

	t.Run("later, in another ballot", func(t *testing.T) {
		c := testCore(t, 3)
		value := encodeRejoin(Rejoin{Replica: 1, Incarnation: newIncarnation})
		step(c, 2, Accept{Ballot: Ballot{1, 2}, Round: 1, First: 1, Entries: []Entry{{Slot: 1, Kind: KindNoop}}})
		c.Ready()
		// Only the vector changes the hard state now.
		step(c, 2, Accept{Ballot: Ballot{1, 2}, Round: 1, First: 2, Entries: []Entry{{Slot: 2, Kind: KindRejoin, Value: value}}})
		rd := c.Ready()
		require.True(t, rd.StateChanged)
		require.Equal(t, newIncarnation, rd.HardState.Vector[1])
	})
}

// recoveringCore returns replica 0 of three, which has lost its disk. It has
// applied its Rejoin, which leader 1 has shown as chosen under ballot 5.
func recoveringCore(t *testing.T) *Core {
	t.Helper()
	c := New(Config{
		Cluster: 1, Group: 1, Size: 3, Incarnation: Incarnation{Nonce: newIncarnation.Nonce}, Recovering: true,
		Rand: rand.New(fixedSource(0)),
	})
	require.NoError(t, c.RestoreHardState(HardState{
		Vector: Vector{{Nonce: 1}, {Nonce: 2}, {Nonce: 3}}, Recovering: true,
	}))
	c.Start(0)
	value := encodeRejoin(Rejoin{Replica: 0, Incarnation: newIncarnation})
	step(c, 1, Accept{Ballot: Ballot{5, 1}, Commit: 1, Round: 1, First: 1, Entries: []Entry{{Slot: 1, Kind: KindRejoin, Value: value}}})
	require.Empty(t, votesIn(c.Ready()))
	c.Durable(c.issued)
	require.Len(t, c.TakeCommitted(), 1)
	return c
}

// votesIn returns the kinds of messages in rd that count as votes.
func votesIn(rd Ready) []string {
	var out []string
	for _, k := range kinds(append(rd.Messages, rd.AfterSync...)) {
		switch k {
		case "progress", "rejoin-request":
		default:
			out = append(out, k)
		}
	}
	return out
}

// A recovering replica must not vote, because it may have cast any vote before.
func TestRecoveringReplicaVotesOnNothing(t *testing.T) {
	c := recoveringCore(t)
	step(c, 1, Heartbeat{Ballot: Ballot{5, 1}, Commit: 1, Round: 2}) // shows it the readmission
	require.Empty(t, votesIn(c.Ready()), "it is readmitted when that is in IDENTITY")
	c.Tick(10 * time.Second)
	step(c, 2, PreVote{Ballot: Ballot{7, 2}, Commit: 1})
	step(c, 2, Prepare{Ballot: Ballot{7, 2}, From: 1})
	step(c, 1, Takeover{Ballot: Ballot{5, 1}})
	step(c, 1, Accept{Ballot: Ballot{5, 1}, Commit: 1, Round: 3, First: 2, Entries: []Entry{{Slot: 2, Kind: KindNoop}}})
	require.Equal(t, Slot(1), c.Last(), "it takes only chosen entries")
	c.Durable(c.issued)
	require.Empty(t, votesIn(c.Ready()))
	require.Equal(t, Follower, c.Role())
}

// A readmitted replica has promised the ballot of the leader that showed its
// Rejoin as chosen. So it refuses any lower ballot for which its old disk may
// have voted.
func TestPromiseFloor(t *testing.T) {
	c := recoveringCore(t)
	step(c, 1, Heartbeat{Ballot: Ballot{5, 1}, Commit: 1, Round: 2})
	rd := c.Ready()
	require.Equal(t, &newIncarnation, rd.Readmitted)
	require.True(t, rd.StateChanged)
	require.Equal(t, Ballot{5, 1}, rd.HardState.Promised)
	require.Equal(t, newIncarnation, rd.HardState.Vector[0])
	require.False(t, rd.HardState.Recovering)
	c.Durable(rd.Sync)
	c.Readmit()

	step(c, 2, Prepare{Ballot: Ballot{4, 2}, From: 1})
	step(c, 2, Accept{Ballot: Ballot{4, 2}, Round: 1, First: 2, Entries: []Entry{{Slot: 2, Kind: KindNoop}}})
	rd = c.Ready()
	require.Equal(t, []string{"nack", "nack"}, votesIn(rd))
	step(c, 2, Prepare{Ballot: Ballot{6, 2}, From: 1})
	rd = c.Ready()
	require.Equal(t, []string{"promise"}, votesIn(rd), "it votes")
	require.Equal(t, newIncarnation, rd.AfterSync[0].Incarnation)
}

// A late request from a disk that was lost later must not invalidate the
// readmitted incarnation.
func TestLateRequestToRejoin(t *testing.T) {
	c := testCore(t, 3)
	leader(t, c)
	rejoin(t, c)
	c.Durable(c.Ready().Sync)
	step(c, 2, Accepted{Ballot: c.Promised(), Through: 1})
	c.TakeCommitted()
	require.Equal(t, newIncarnation, c.Incarnations()[1])

	stepAs(c, 1, lateIncarnation, Vector{}, RejoinRequest{Ballot: c.Promised(), Prev: 0})
	require.Equal(t, Slot(1), c.Last(), "it names an epoch that is past")
	stepAs(c, 1, Incarnation{Nonce: newIncarnation.Nonce}, Vector{}, RejoinRequest{Ballot: c.Promised(), Prev: 0})
	require.Equal(t, Slot(1), c.Last(), "the same once more changes nothing")
	stepAs(c, 1, Incarnation{Nonce: 23}, Vector{}, RejoinRequest{Ballot: c.Promised(), Prev: 1})
	require.Equal(t, Slot(2), c.Last(), "a loss since then is told apart")
}

// A replica that learns of its readmission with another disk runs on an old
// copy, and stops voting.
func TestOldCopyVotesNoMore(t *testing.T) {
	c := testCore(t, 3)
	step(c, 1, Heartbeat{Ballot: Ballot{1, 1}, Round: 1})
	step(c, 1, RejoinNotice{Ballot: Ballot{1, 1}, Epoch: 1, Chosen: Incarnation{Epoch: 1, Nonce: 77}})
	require.NotEmpty(t, c.Ready().Lost)
	c.Tick(10 * time.Second)
	step(c, 2, PreVote{Ballot: Ballot{2, 2}})
	step(c, 2, Prepare{Ballot: Ballot{2, 2}, From: 1})
	step(c, 1, Accept{Ballot: Ballot{1, 1}, Round: 2, First: 1, Entries: []Entry{{Slot: 1, Kind: KindNoop}}})
	c.Durable(c.issued)
	require.Empty(t, votesIn(c.Ready()))
}

// A leader readmits nobody until all entries that it adopted from earlier
// leaders are chosen.
func TestRejoinWaitsForAdoptedEntries(t *testing.T) {
	c := testCore(t, 3)
	step(c, 2, PreVoteReply{Promised: Ballot{3, 2}}) // raises its own next ballot above 3.2
	c.Tick(time.Second)
	b := Ballot{4, 0}
	step(c, 2, PreVoteReply{Ballot: b, Granted: true})
	c.Durable(c.Ready().Sync)
	step(c, 2, Promise{Ballot: b, From: 1, LogStart: 1, Entries: []Entry{{Slot: 1, Ballot: Ballot{3, 2}, Kind: KindNoop}}})
	require.Equal(t, Leader, c.Role())
	c.Durable(c.Ready().Sync)

	recovers := Incarnation{Nonce: newIncarnation.Nonce}
	stepAs(c, 1, recovers, Vector{}, RejoinRequest{Ballot: b})
	require.Equal(t, Slot(1), c.Last())
	step(c, 2, Accepted{Ballot: b, Through: 1})
	stepAs(c, 1, recovers, Vector{}, RejoinRequest{Ballot: b})
	require.Equal(t, Slot(2), c.Last())
}

// A late Progress from a member that votes again must not mark it as
// recovering.
func TestLateProgress(t *testing.T) {
	c := testCore(t, 3)
	leader(t, c)
	rejoin(t, c)
	b := c.Promised()
	c.Durable(c.Ready().Sync)
	step(c, 2, Accepted{Ballot: b, Through: 1})
	stepAs(c, 1, newIncarnation, Vector{}, Accepted{Ballot: b, Through: 1})
	stepAs(c, 1, Incarnation{Nonce: newIncarnation.Nonce}, Vector{}, Progress{Ballot: b, Held: 1})
	match, _ := c.Match(1)
	require.Equal(t, Slot(1), match, "its vote counts on")
	c.Ready()
	c.Propose(KindBatch, nil)
	require.Equal(t, 1, accepts(c.Ready()), "it gets entries that are not chosen yet")
}

// Messages of a recovering replica carry no epoch until IDENTITY contains its
// readmission. This distinguishes them from its votes.
func TestRecoveringReplicaSpeaksWithoutAnEpoch(t *testing.T) {
	c := recoveringCore(t)
	rejoined := func(commit Slot) []Envelope {
		step(c, 1, Heartbeat{Ballot: Ballot{5, 1}, Commit: commit, Round: 1})
		rd := c.Ready()
		return append(rd.Messages, rd.AfterSync...)
	}
	for _, e := range rejoined(1) {
		require.IsType(t, Progress{}, e.Message)
		require.Equal(t, Incarnation{Nonce: newIncarnation.Nonce}, e.Incarnation)
	}
	c.Durable(c.issued)
	c.Readmit()
	votes := rejoined(1)
	require.NotEmpty(t, votes)
	for _, e := range votes {
		require.Equal(t, newIncarnation, e.Incarnation)
	}
}

// A member that asks for a pre-vote does not lead, so its messages are no
// heartbeats of the old leader.
func TestLeaderThatWasStartedAgain(t *testing.T) {
	c := testCore(t, 3)
	step(c, 1, Heartbeat{Ballot: Ballot{1, 1}})
	c.Ready()
	c.Heard(1)
	step(c, 1, PreVote{Ballot: Ballot{2, 1}})
	rd := c.Ready()
	require.Equal(t, PreVoteReply{Ballot: Ballot{2, 1}, Granted: true, Promised: Ballot{1, 1}}, rd.Messages[0].Message)
	step(c, 1, Heartbeat{Ballot: Ballot{1, 1}})
	step(c, 2, PreVote{Ballot: Ballot{2, 2}})
	rd = c.Ready()
	require.Equal(t, PreVoteReply{Ballot: Ballot{2, 2}, Promised: Ballot{1, 1}}, rd.Messages[len(rd.Messages)-1].Message)
}
