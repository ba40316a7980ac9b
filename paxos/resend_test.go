package paxos

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// soloLeader returns member 0 of three as the leader. Member 1 has elected it.
func soloLeader(t *testing.T, cfg Config) *Core {
	t.Helper()
	cfg.Size, cfg.Incarnation, cfg.Rand = 3, Incarnation{Nonce: 1}, rand.New(rand.NewPCG(1, 1))
	c := New(cfg)
	c.Start(0)
	c.Tick(time.Second)
	ballot := Ballot{Round: 1}
	c.Step(Envelope{From: 1, Message: PreVoteReply{Ballot: ballot, Granted: true}})
	c.Durable(c.Ready().Sync)
	c.Step(Envelope{From: 1, Message: Promise{Ballot: ballot, From: 1, LogStart: 1}})
	require.Equal(t, Leader, c.Role())
	c.Durable(c.Ready().Sync)
	return c
}

// accepts returns the number of entries that a Ready sends to member 1.
func accepts(rd Ready) int {
	n := 0
	for _, e := range rd.Messages {
		if a, ok := e.Message.(Accept); ok && e.To == 1 {
			n += len(a.Entries)
		}
	}
	return n
}

// Entries that the leader resends after the member has accepted them must not
// count as in flight forever.
func TestAnswerToResend(t *testing.T) {
	c := soloLeader(t, Config{InflightBytes: 4 * entryOverhead, MessageBytes: entryOverhead})
	for range 4 {
		c.Propose(KindBatch, nil)
	}
	require.Equal(t, 4, accepts(c.Ready()))
	c.Step(Envelope{From: 1, Message: Accepted{Ballot: c.Promised(), Through: 4}})

	// A late report of a gap triggers a resend.
	c.Step(Envelope{From: 1, Message: HeartbeatAck{Ballot: c.Promised(), Round: 1, Held: 0, Gap: true}})
	require.Equal(t, 4, accepts(c.Ready()))
	c.Step(Envelope{From: 1, Message: Accepted{Ballot: c.Promised(), Through: 4}})

	c.Propose(KindBatch, nil)
	require.Equal(t, 1, accepts(c.Ready()), "the way is free again")
}

// A restarted member has forgotten entries that it had not synced. While it
// makes progress, the leader must not slow down the resends.
func TestProgressAfterARestart(t *testing.T) {
	c := soloLeader(t, Config{MessageBytes: entryOverhead})
	b := c.Promised()
	for range 4 {
		c.Propose(KindBatch, nil)
	}
	require.Equal(t, 4, accepts(c.Ready()))
	c.Step(Envelope{From: 1, Message: HeartbeatAck{Ballot: b, Round: 1, Held: 4}})
	for held := range Slot(4) {
		// Only one message of each resend arrives.
		c.Step(Envelope{From: 1, Message: HeartbeatAck{Ballot: b, Round: 1, Held: held, Gap: true}})
		require.Equal(t, 4-int(held), accepts(c.Ready()))
	}
}

// After a snapshot, a member gets the entries that follow it, and not the same
// snapshot again.
func TestSnapshotInstalled(t *testing.T) {
	c := soloLeader(t, Config{WindowBytes: 1})
	for range 3 {
		c.Propose(KindBatch, nil)
	}
	c.Durable(c.Ready().Sync)
	c.Step(Envelope{From: 2, Message: Accepted{Ballot: c.Promised(), Through: 3}})
	require.Len(t, c.TakeCommitted(), 3)
	c.Ready() // drops the applied entries from memory
	c.Truncated(3)
	c.Step(Envelope{From: 1, Message: HeartbeatAck{Ballot: c.Promised(), Round: 1, Held: 0, Gap: true}})
	require.Equal(t, []ReplicaID{1}, c.Ready().NeedSnapshot)

	c.SnapshotInstalled(1, 3)
	c.SnapshotEnded(1)
	c.Propose(KindBatch, nil)
	rd := c.Ready()
	require.Empty(t, rd.NeedSnapshot)
	require.Equal(t, 1, accepts(rd))
}

// While there are proposals, a recovering member gets its missing entries at
// the rate of Config.CatchUpBytes. It also gets as many bytes as are proposed,
// because it would never catch up otherwise.
func TestCatchUpIsPaced(t *testing.T) {
	const perSecond, value = 1_000_000, 1_000 - entryOverhead
	c := soloLeader(t, Config{CatchUpBytes: perSecond, MessageBytes: 5_000, InflightBytes: 1 << 20})
	b := c.Promised()
	at := time.Second
	// pass advances the clock by one second, with the given number of proposals
	// in each millisecond. It returns the number of bytes sent to member 1.
	held, sent := Slot(0), 0
	pass := func(proposals int) int {
		before := sent
		for range 1000 {
			at += time.Millisecond
			c.Tick(at)
			for range proposals {
				c.Propose(KindBatch, make([]byte, value))
			}
			for more := true; more; {
				rd := c.Ready()
				c.Durable(rd.Sync)
				c.Step(Envelope{From: 2, Message: Accepted{Ballot: b, Through: c.Last()}})
				n := accepts(rd)
				more = n > 0
				held += Slot(n)
				sent += n * 1_000
				c.Step(Envelope{From: 1, Incarnation: lateIncarnation, Message: Progress{Ballot: b, Held: held}})
			}
		}
		return sent - before
	}
	for range 10_000 {
		c.Propose(KindBatch, make([]byte, value))
	}
	c.Durable(c.Ready().Sync)
	c.Step(Envelope{From: 2, Message: Accepted{Ballot: b, Through: c.Last()}})
	c.Step(Envelope{From: 1, Incarnation: lateIncarnation, Message: Progress{Ballot: b}})

	require.InEpsilon(t, 2_000_000, pass(1), 0.02)
	require.InEpsilon(t, 4_000_000, pass(3), 0.02)
	require.InEpsilon(t, 8_000_000, pass(0), 0.02, "nobody is in the way: all the rest at once")
	require.Equal(t, c.Last(), held)
}
