package node

import (
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server/config"
	"diskv/tests/support/bubble"
)

// steppedNode returns member 0 of a formed group of three. Its loop does not run, so
// the test processes the inputs.
func steppedNode(t *testing.T) *Node {
	t.Helper()
	dir := t.TempDir()
	o := config.Options{
		Dir: dir, Listen: "127.0.0.1:0", Group: 1, Bootstrap: true, MinFreeBytes: 1,
		Logger: slog.New(slog.DiscardHandler),
	}
	for _, name := range []string{"a", "b", "c"} {
		o.Peers = append(o.Peers, "unix:"+filepath.Join(dir, name)) // without a listener
	}
	require.NoError(t, o.Complete())
	n, err := Open(&o, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = n.Close() })
	n.hooks.BeforeSend = func(*replica.Replica) {}
	n.replica.Start(n.now())
	t.Cleanup(n.replica.Close)
	n.replica.Receive(paxos.Envelope{
		Cluster: 9, Group: 1, From: 1, Incarnation: paxos.Incarnation{Nonce: 2},
		Message: paxos.FormGenesis{Size: 3, Vector: paxos.Vector{n.replica.Identity().Incarnation, {Nonce: 2}, {Nonce: 3}}},
	})
	n.carryOut(n.replica.Output())
	takeInputs(t, n)
	require.Equal(t, replica.PhaseMember, n.replica.Identity().Phase)
	return n
}

// runLoop runs the loop of a stepped node, which starts the replica again.
func runLoop(n *Node) {
	n.replica.Close()
	n.loop()
}

// takeInputs waits for inputs and passes them to the replica.
func takeInputs(t *testing.T, n *Node) {
	t.Helper()
	select {
	case <-n.inbox.wake:
	case <-time.After(20 * time.Second):
		require.Fail(t, "no input came")
	}
	inputs := n.inbox.take()
	for _, in := range inputs {
		in(n.replica)
	}
	n.inbox.release(inputs)
	n.carryOut(n.replica.Output())
}

// queued returns the number of bytes that wait for member 1.
func queued(n *Node) int { return n.transport.Status()[0].QueuedBytes }

// prepare delivers a Prepare from member 1.
func prepare(n *Node) {
	n.replica.Receive(paxos.Envelope{
		Cluster: 9, Group: 1, From: 1, Incarnation: paxos.Incarnation{Nonce: 2},
		Message: paxos.Prepare{Ballot: paxos.Ballot{Round: 3, Replica: 1}, From: 1},
	})
}

// The loop holds back messages that depend on a sync until the log has reported it,
// even on a fast disk.
func TestVotesLeaveAfterTheirSync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := steppedNode(t)
		now := n.now()
		now.Mono += paxos.LongestLease // a new process promises nothing before
		n.replica.Tick(now)
		n.replica.Output()
		before := queued(n)
		prepare(n)
		out := n.replica.Output()
		require.Len(t, out.AfterSync, 1)
		require.NotEmpty(t, out.Records)
		n.carryOut(out)
		require.Equal(t, before, queued(n), "the promise is not known to be durable")
		takeInputs(t, n)
		require.Greater(t, queued(n), before)
	})
}

// Memory and disk may differ after a disk failure, so no message may leave.
func TestNothingLeavesAfterAFailure(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := steppedNode(t)
		before := queued(n)
		n.Fail(errors.New("input/output error"))
		n.replica.Receive(paxos.Envelope{
			Cluster: 9, Group: 1, From: 1, Incarnation: paxos.Incarnation{Nonce: 2},
			Message: paxos.PreVote{Ballot: paxos.Ballot{Round: 3, Replica: 1}},
		})
		out := n.replica.Output()
		require.NotEmpty(t, out.Messages)
		n.carryOut(out)
		require.Equal(t, before, queued(n))
	})
}

// The hooks of a round rely on each other, so none may run once BeforeSend is left out.
func TestNoRoundFollowsAFailure(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, failsInRound := range []bool{false, true} {
			for range 4 { // the loop's select is random
				n := steppedNode(t)
				n.hooks.BeforeInputs = func(*replica.Replica) {}
				n.hooks.BeforeOutput = func(*replica.Replica, time.Duration) {}
				n.hooks.AfterOutput = func(*replica.Replica, time.Duration) { t.Error("AfterOutput ran without BeforeSend") }
				fail := func(*replica.Replica) { n.Fail(errors.New("input/output error")) }
				n.Post(fail)
				if !failsInRound {
					fail(nil)
				}
				runLoop(n)
				require.False(t, n.Post(fail))
			}
		}
	})
}
