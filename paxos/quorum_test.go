package paxos

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Half of an even group elects no leader, chooses no value and confirms no
// read, because the other half could do the same.
func TestQuorumIsMoreThanHalf(t *testing.T) {
	for size := 1; size <= MaxReplicas; size++ {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			need := size/2 + 1
			c := testCore(t, size)
			c.Tick(time.Second)
			for id := 1; id < need; id++ {
				require.NotEqual(t, Candidate, c.Role())
				step(c, ReplicaID(id), PreVoteReply{Ballot: Ballot{1, 0}, Granted: true})
			}
			require.Equal(t, Candidate, c.Role())
			c.Durable(c.Ready().Sync)
			for id := 1; id < need; id++ {
				require.NotEqual(t, Leader, c.Role())
				step(c, ReplicaID(id), Promise{Ballot: Ballot{1, 0}, From: 1, LogStart: 1})
			}
			require.Equal(t, Leader, c.Role())

			c.Propose(KindBatch, []byte("a"))
			c.Read(7)
			rd := c.Ready()
			c.Durable(rd.Sync)
			for id := 1; id < need; id++ {
				require.Zero(t, c.Commit())
				step(c, ReplicaID(id), Accepted{Ballot: Ballot{1, 0}, Through: 1})
			}
			require.Equal(t, Slot(1), c.Commit())
			reads := append(rd.Reads, c.Ready().Reads...)
			for id := 1; id < need; id++ {
				require.Empty(t, reads)
				step(c, ReplicaID(id), HeartbeatAck{Ballot: Ballot{1, 0}, Round: c.lead.round, Held: 1})
				reads = append(reads, c.Ready().Reads...)
			}
			require.Len(t, reads, 1)
		})
	}
}

// A candidate does not restart while pages of promises arrive, regardless of
// their number and of the time for each.
func TestPagesOfAPromiseTakeTheirTime(t *testing.T) {
	c := testCore(t, 3)
	old := Ballot{3, 2}
	step(c, 2, PreVoteReply{Promised: old})
	at := time.Second
	c.Tick(at)
	b := Ballot{4, 0}
	step(c, 1, PreVoteReply{Ballot: b, Granted: true})
	c.Durable(c.Ready().Sync)
	for s := Slot(1); s <= 10; s++ {
		at += 250 * time.Millisecond // less than the election timeout of 300 ms
		c.Tick(at)
		step(c, 1, Promise{
			Ballot: b, From: s, LogStart: 1, More: s < 10,
			Entries: []Entry{{Slot: s, Ballot: old, Kind: KindNoop}},
		})
	}
	require.Equal(t, Leader, c.Role())
	require.Equal(t, Slot(10), c.Last())
}

// One value in a page may take longer than an election timeout to arrive. The
// voters that have already answered must keep waiting.
func TestBytesOfAPromiseKeepACandidacy(t *testing.T) {
	c := testCore(t, 5)
	at := time.Second
	c.Tick(at)
	b := Ballot{1, 0}
	step(c, 1, PreVoteReply{Ballot: b, Granted: true})
	step(c, 2, PreVoteReply{Ballot: b, Granted: true})
	c.Durable(c.Ready().Sync)
	step(c, 1, Promise{Ballot: b, From: 1, LogStart: 1})
	for range 40 {
		at += 100 * time.Millisecond
		c.Heard(2) // a part of a page
		c.Tick(at)
		var asked []ReplicaID
		for _, e := range c.Ready().Messages {
			require.IsType(t, Prepare{}, e.Message)
			asked = append(asked, e.To)
		}
		require.Equal(t, []ReplicaID{1, 2, 3, 4}, asked)
	}
	require.Equal(t, Candidate, c.Role())
	require.Equal(t, b, c.Promised())
	step(c, 2, Promise{Ballot: b, From: 1, LogStart: 1, Entries: batches(1, "large")})
	require.Equal(t, Leader, c.Role())
}

// Repeating a large page for each Prepare would only delay it. The voter
// resends it after a while, and at once after a loss or for another page.
func TestLargePageIsNotSentWithEveryQuestion(t *testing.T) {
	c := testCore(t, 3)
	large := strings.Repeat("v", 512<<10)
	step(c, 1, Accept{Ballot: Ballot{1, 1}, Round: 1, First: 1, Entries: batches(1, large, "small")})
	c.Durable(c.Ready().Sync)
	at := time.Duration(0)
	sent := func(from Slot, ballot Ballot, times int) (pages int) {
		for range times {
			at += 50 * time.Millisecond
			c.Tick(at)
			step(c, 2, Prepare{Ballot: ballot, From: from})
			rd := c.Ready()
			c.Durable(rd.Sync)
			for _, e := range append(rd.Messages, rd.AfterSync...) {
				if _, ok := e.Message.(Promise); ok {
					pages++
				}
			}
		}
		return pages
	}
	b := Ballot{2, 2}
	require.Equal(t, 1, sent(1, b, 4))
	require.Equal(t, 1, sent(1, b, 1), "again after 200 ms")
	require.Equal(t, 0, sent(1, b, 7))
	require.Equal(t, 1, sent(1, b, 1), "and after 400 more")
	c.Lost(2)
	require.Equal(t, 1, sent(1, b, 1))
	require.Equal(t, 3, sent(2, b, 3), "a small one costs nothing")
	require.Equal(t, 1, sent(1, Ballot{3, 2}, 1), "another candidacy")
	require.Equal(t, Follower, c.Role(), "the receiver starts no election")
}

// Lagging members may elect each other as candidates again and again. Each stands down, so a member
// with the missing slots must get its turn, however slow its timer is.
func TestHopelessCandidatePostponesNoElection(t *testing.T) {
	for from, want := range map[Slot]Role{1: PreCandidate, 6: Follower} {
		c := testCore(t, 5)
		c.InstallSnapshot(5, Ballot{1, 1}, Vector{})
		for round := uint64(2); round < 10 && c.Role() == Follower; round++ {
			step(c, 1, Prepare{Ballot: Ballot{round, 1}, From: from})
			c.Tick(time.Duration(round) * 100 * time.Millisecond)
		}
		require.Equal(t, want, c.Role(), "a candidate that asks from slot %d", from)
	}
}
