// Package compat tests popular clients with real processes. It runs Debian's
// redis-cli and redis-benchmark, and the Go clients go-redis and valkey-go, on
// a single group and on a cluster. Each runs the typical first steps of a user
// while shards move and leaders are killed.
// The tests also compare replies with those of a real redis-server, and check
// the status page in a headless Chromium.
//
// Libraries of Python, Java, Node.js, Ruby and PHP run too, also job queues behind HAProxy. They keep
// their default options wherever the manual does not say otherwise. During the tests of a cluster a
// quarter of the shards moves back and forth: no call may fail, and each write must run once. Then the
// leader is killed, and the same client must continue without a lost write.
//
// Tests with ARealRedis in their name send the same commands to diskvd and to Valkey, and compare
// the replies. alike and unlikeValkey list the deliberate differences. kv/testdata/redis has the
// replies of Redis 7.0, with which the tests of kv check feature level 0.1 without a server; after a
// new line in such a script, -compat.record records its reply. The tests of moves start several
// releases of Redis and Valkey (reference_test.go).
//
// The package is a module of its own, to keep the client libraries out of
// diskv's dependencies. Run it with make compat.
package compat

import (
	"flag"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/tests/support/process"
)

// Most tests wait for elections and for other programs, so they run in parallel. Those that compile,
// render pages or load the servers run alone.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", strconv.Itoa(runtime.GOMAXPROCS(0)+1))
	m.Run()
}

const patience = process.Patience

var patiently = process.Patiently

// python has the libraries of python/requirements.txt.
var python = built("python/bin/python")

// built returns the absolute path of a file that make compat puts into bin/.
func built(file string) string {
	path, err := filepath.Abs("../../bin/" + file)
	if err != nil {
		panic(err)
	}
	return path
}

// steady keeps a leader while the clients occupy the processors. Several clients report an
// election as an error.
const steady = "--election-timeout=1s"

// startGroup starts a group of three members. It returns the leader and a
// follower.
func startGroup(t *testing.T, args ...string) (leader, follower *process.Member) {
	t.Helper()
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}, StoreArgs: args})
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	return leader, g.Members[(leader.Index+1)%len(g.Members)]
}

// cluster is two groups of three members that share the shards.
type cluster struct{ *process.Cluster }

// startCluster starts a cluster and waits until every member knows all leaders.
func startCluster(t *testing.T, args ...string) *cluster {
	t.Helper()
	c := &cluster{process.StartCluster(t, process.Options{Shardmasters: 1, Groups: 2, Args: []string{steady}, StoreArgs: args})}
	require.NoError(t, c.JoinAll(patiently(t)))
	c.agree(t)
	return c
}

// settle waits until the groups serve a config.
func (c *cluster) settle(t *testing.T, config uint64) {
	t.Helper()
	require.NoError(t, c.Settled(patiently(t), config))
}

// agree waits until all members name the same leader for each group. They ask
// each other twice a second.
func (c *cluster) agree(t *testing.T) {
	t.Helper()
	ctx := patiently(t)
	require.Eventually(t, func() bool {
		var want []string
		for _, g := range c.Groups {
			leader, err := g.Leader(ctx)
			if err != nil {
				return false
			}
			want = append(want, leader.Addr)
		}
		for _, m := range c.members() {
			var got []string
			for _, line := range clusterNodes(m) {
				if strings.Contains(line.flags, "master") && len(line.shards) > 0 {
					got = append(got, line.addr)
				}
			}
			if !slices.Equal(got, want) {
				return false
			}
		}
		return true
	}, patience, 50*time.Millisecond, "all members name the leaders")
}

// members returns the members of all groups, without the shardmasters.
func (c *cluster) members() []*process.Member {
	var all []*process.Member
	for _, g := range c.Groups {
		all = append(all, g.Members...)
	}
	return all
}

// nodeLine is a line of CLUSTER NODES.
type nodeLine struct {
	addr, flags string
	shards      []string
}

// clusterNodes returns the CLUSTER NODES reply of a member, or nil if it does
// not answer.
func clusterNodes(m *process.Member) []nodeLine {
	conn, err := m.Dial()
	if err != nil {
		return nil
	}
	defer conn.Close()
	_, _ = conn.Do("DISKV.ROUTES", "IDENTITY") // so that a cluster that forwards shows all groups
	v, err := conn.Do("CLUSTER", "NODES")
	if err != nil {
		return nil
	}
	var lines []nodeLine
	for line := range strings.Lines(string(v.Str)) {
		f := strings.Fields(line)
		addr, _, _ := strings.Cut(f[1], "@")
		lines = append(lines, nodeLine{addr: addr, flags: f[2], shards: f[8:]})
	}
	return lines
}

// keysOf returns n keys, which spread over both groups.
func keysOf(prefix string, n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = prefix + strconv.Itoa(i)
	}
	return keys
}

// owners returns the number of these keys that each group owns in the newest
// config.
func (c *cluster) owners(t *testing.T, keys []string) map[shard.GroupID]int {
	t.Helper()
	config, err := c.Masters.Newest(patiently(t))
	require.NoError(t, err)
	n := make(map[shard.GroupID]int)
	for _, key := range keys {
		n[config.Owner[shard.Of([]byte(key))]]++
	}
	return n
}
