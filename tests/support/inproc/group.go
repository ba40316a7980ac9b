// Package inproc runs the nodes of a replica group inside a test process, on unix sockets.
// Tests use it within bubble.Test. Package tests/support/process runs real processes, which tests can kill.
//
//	g := inproc.Start(t, 3)
//	c, err := client.Open(ctx, g.Addrs...)
//	leader := g.Leader()
//	g.Stop(leader)
//	g.Run(leader)
package inproc

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// patience is the time limit for every event that must happen.
const patience = time.Minute

// election is the election timeout of groups with several members. It is long, so that a
// leader keeps its role on a busy machine. Changes of leadership then come from the test
// itself.
const election = time.Second

// requestTimeout is longer than diskvd's, because the disk of a busy machine may stall for
// seconds. Tests of the timeout set their own.
const requestTimeout = 20 * time.Second

// Group has the nodes of one replica group.
type Group struct {
	Addrs   []string         // indexed by member
	Options []server.Options // options for the next start of each member
	Nodes   []*Node          // nil for stopped nodes
	Logs    []*Log

	t testing.TB
}

// Node is a running node.
type Node struct {
	*server.Node
	stop context.CancelFunc
	done chan struct{}
	err  error // result of Run; valid after done
}

// Log collects the log output of a node.
type Log struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

// String returns the output so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// New chooses directories and addresses for a group. It starts no node.
func New(tb testing.TB, size int, changes ...func(*server.Options)) *Group {
	tb.Helper()
	bubble.Require(tb)
	sockets, err := os.MkdirTemp("", "diskv") // the path of a socket must be short
	require.NoError(tb, err)
	tb.Cleanup(func() { _ = os.RemoveAll(sockets) })
	g := &Group{t: tb, Nodes: make([]*Node, size)}
	for i := range size {
		g.Addrs = append(g.Addrs, "unix:"+filepath.Join(sockets, strconv.Itoa(i)))
	}
	base := tb.TempDir()
	for i := range size {
		l := &Log{}
		o := server.Options{
			Dir: filepath.Join(base, strconv.Itoa(i)), Listen: g.Addrs[i], Group: 1, Index: i, Bootstrap: true,
			MinFreeBytes: 1, ShutdownTimeout: 200 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(l, nil)),
		}
		o.Replica.RequestTimeout = requestTimeout
		if size > 1 {
			o.Peers, o.Replica.ElectionTimeout = slices.Clone(g.Addrs), election
		}
		for _, change := range changes {
			change(&o)
		}
		g.Options, g.Logs = append(g.Options, o), append(g.Logs, l)
	}
	tb.Cleanup(g.end)
	return g
}

// Start starts a group and waits until it is ready. The group ends with the test.
func Start(tb testing.TB, size int, changes ...func(*server.Options)) *Group {
	tb.Helper()
	g := New(tb, size, changes...)
	for i := range size {
		g.Run(i)
	}
	g.AwaitReady()
	return g
}

// StartSteady starts a group with a constant leader, even on a busy machine. Tests use
// it for behaviour under a constant leader. After the loss of its leader the group no
// longer serves.
//
// The leader is never member 0. It is usually member 1, but a test must not rely on that.
// With STEADY_LEADER=2 it is member 2, as in every other round of make check.
func StartSteady(tb testing.TB, size int, changes ...func(*server.Options)) *Group {
	tb.Helper()
	g := New(tb, size, changes...)
	for i := range size {
		g.Options[i].Replica.ElectionTimeout = 2 * patience
	}
	if size == 1 {
		g.Run(0)
		g.AwaitReady()
		return g
	}
	for i := 1; i < size; i++ {
		g.Run(i)
	}
	// Member 0 wins the election, because only its election timeout is short. Then it
	// transfers its leadership.
	steady := g.Options[0]
	g.Options[0].Replica.ElectionTimeout, g.Options[0].ShutdownTimeout = 0, patience
	g.Run(0)
	g.AwaitReady()
	for g.Leader() == 0 {
		g.handOver()
	}
	g.Stop(0)
	g.Options[0] = steady
	g.Run(0)
	g.AwaitReady()
	g.AwaitEven()
	return g
}

// handOver restarts member 0, which passes its leadership to the first member that has answered lately.
func (g *Group) handOver() {
	g.t.Helper()
	g.AwaitEven()
	passOver := len(g.Nodes) > 2 && os.Getenv("STEADY_LEADER") == "2"
	if passOver {
		g.Stop(1)
		time.Sleep(2 * paxos.DefaultElectionTimeout)
	}
	g.Stop(0)
	g.Run(0)
	if passOver {
		g.Run(1)
	}
	g.AwaitReady()
}

func (g *Group) end() {
	for _, n := range g.Nodes {
		if n != nil {
			n.stop()
		}
	}
	for i := range g.Nodes {
		_ = g.Halt(i)
	}
	if g.t.Failed() {
		for i, l := range g.Logs {
			g.t.Logf("node %d:\n%s", i, l)
		}
	}
}

// Run starts a stopped node.
func (g *Group) Run(i int) {
	g.t.Helper()
	require.NoError(g.t, g.TryRun(i))
}

// TryRun is Run for a node that may refuse its options or its directory.
func (g *Group) TryRun(i int) error {
	n, err := server.Open(g.Options[i])
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	run := &Node{Node: n, stop: stop, done: make(chan struct{})}
	g.Nodes[i] = run
	go func() {
		run.err = server.Run(ctx, n)
		close(run.done)
	}()
	return nil
}

// Stop stops a node and requires a clean end.
func (g *Group) Stop(i int) {
	g.t.Helper()
	require.NoError(g.t, g.Halt(i))
}

// Halt stops a node, if it runs, and returns the result of its Run.
func (g *Group) Halt(i int) error {
	n := g.Nodes[i]
	if n == nil {
		return nil
	}
	n.stop()
	<-n.done
	g.Nodes[i] = nil
	return n.err
}

// AwaitReady waits until every running node is ready.
func (g *Group) AwaitReady() {
	g.t.Helper()
	for i, n := range g.Nodes {
		if n == nil {
			continue
		}
		require.Eventually(g.t, BackOff(func() bool {
			s, err := n.Status()
			return err == nil && s.Ready
		}), patience, 2*time.Millisecond, "node %d is ready", i)
	}
}

// AwaitEven waits until all nodes run and hold the same slots. A client gets its reply
// earlier, when only a majority holds its write.
func (g *Group) AwaitEven() {
	g.t.Helper()
	require.Eventually(g.t, func() bool {
		var all paxos.Slot
		for i, n := range g.Nodes {
			if n == nil {
				return false
			}
			s, err := n.Status()
			if err != nil || s.Applied < s.Last || i > 0 && s.Last != all {
				return false
			}
			all = s.Last
		}
		return true
	}, patience, 2*time.Millisecond, "every node holds everything")
}

// Leader waits for a leader that no running member has outbid, and returns its index. When
// two candidates compete, the first one may lead for a moment.
func (g *Group) Leader() int {
	g.t.Helper()
	found := -1
	require.Eventually(g.t, BackOff(func() bool {
		var highest paxos.Ballot
		found = -1
		for i, n := range g.Nodes {
			if n == nil {
				continue
			}
			s, err := n.Status()
			if err != nil || s.Role != "leader" && s.Role != "candidate" || s.Ballot.Less(highest) {
				continue
			}
			if highest, found = s.Ballot, -1; s.Role == "leader" {
				found = i
			}
		}
		return found >= 0
	}), patience, 2*time.Millisecond, "a leader")
	return found
}
