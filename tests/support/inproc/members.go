package inproc

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/server"
)

// Joinable lets members join a group, also one that starts as a single node.
func Joinable(o *server.Options) {
	o.ClusterSecret, o.Replica.ElectionTimeout = "the-secret-of-a-test", election
}

// Spare adds an empty node with the settings of node 0, and returns its position in the group's lists.
// That differs from its id if it takes a free place. Run makes it join the nodes that run now.
func (g *Group) Spare(changes ...func(*server.Options)) int {
	i, l, o := len(g.Nodes), &Log{}, g.Options[0]
	o.Dir, o.Listen = filepath.Join(filepath.Dir(o.Dir), strconv.Itoa(i)), filepath.Join(filepath.Dir(g.Addrs[0]), strconv.Itoa(i))
	o.Peers, o.Bootstrap, o.Logger = nil, false, slog.New(slog.NewTextHandler(l, nil))
	if o.SentinelListen != "" {
		o.SentinelListen = o.Listen + "s"
	}
	for other, n := range g.Nodes {
		if n != nil {
			o.Join = append(o.Join, g.Addrs[other])
		}
	}
	for _, change := range changes {
		change(&o)
	}
	g.Addrs = append(slices.Clip(g.Addrs), o.Listen) // sharded groups share the list of the shardmasters
	g.Options, g.Nodes, g.Logs = append(g.Options, o), append(g.Nodes, nil), append(g.Logs, l)
	return i
}

// Join runs a spare node, and waits until it counts. It returns the node's position.
func (g *Group) Join(changes ...func(*server.Options)) int {
	g.t.Helper()
	i := g.Spare(changes...)
	g.Run(i)
	g.AwaitMembers(func(m *paxos.Membership) bool {
		id, ok := m.Find(g.Addrs[i])
		return ok && m.Voters.Has(id)
	})
	g.AwaitReady()
	return i
}

// AwaitMembers waits until the membership of every running node meets a condition.
func (g *Group) AwaitMembers(holds func(*paxos.Membership) bool) {
	g.t.Helper()
	for i, n := range g.Nodes {
		if n == nil {
			continue
		}
		require.Eventually(g.t, func() bool {
			s, err := n.Status()
			return err == nil && holds(s.Membership)
		}, patience, 2*time.Millisecond, "the members of node %d", i)
	}
}

// AwaitEnd waits until a node ends by itself, and returns the result of its Run.
func (g *Group) AwaitEnd(i int) error {
	g.t.Helper()
	select {
	case <-g.Nodes[i].done:
	case <-time.After(patience):
		require.Fail(g.t, "the node still runs", "node %d", i)
	}
	return g.Halt(i)
}
