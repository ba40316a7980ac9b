package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

const noCluster = "-ERR This instance has cluster support disabled"

func withForwarding(o *server.Options) { o.Forward = true }

func requireStandalone(t *testing.T, c *conn) {
	t.Helper()
	for _, line := range []string{"CLUSTER INFO", "CLUSTER NODES", "CLUSTER SLOTS", "CLUSTER MYID", "CLUSTER HELP", "CLUSTER KEYSLOT k", "CLUSTER COUNTKEYSINSLOT 1", "ASKING"} {
		require.Equal(t, noCluster, c.do(line), line)
	}
	require.Equal(t, []string{"OK", "QUEUED", "QUEUED", "[" + noCluster + " OK]"}, c.pipeline("MULTI", "CLUSTER GETKEYSINSLOT 1 1", "SET k v", "EXEC"))
	require.Contains(t, c.do("HELLO"), `"mode" "standalone" "role" "master"`)
	info := c.text("INFO")
	require.Contains(t, info, "\nrole:master\r\nconnected_slaves:0\r\n")
	require.Contains(t, info, "\ncluster_connections:0\r\n")
	require.NotRegexp(t, `\n(slave(\d|_r|_p)|master_host|master_link)`, info)
}

// requireOldReplies checks the replies of a forwarding follower without standalone-replies.
func requireOldReplies(t *testing.T, c *conn) {
	t.Helper()
	require.Contains(t, c.text("CLUSTER INFO"), "cluster_enabled:0\r\n")
	require.Contains(t, c.text("CLUSTER NODES"), "myself,slave")
	require.Equal(t, noCluster, c.do("CLUSTER SLOTS"))
	require.Equal(t, "12182", c.do("CLUSTER KEYSLOT foo"))
	require.Equal(t, "0", c.do("CLUSTER COUNTKEYSINSLOT 1"))
	require.Contains(t, c.do("HELLO"), `"mode" "standalone" "role" "replica"`)
	require.Contains(t, c.text("INFO replication"), "role:slave\r\nmaster_host:")
}

func TestEveryMemberIsOneStandaloneServer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		requireStandalone(t, startGroup(t, 1).dial(0))
		g := steadyGroup(t, 3, withForwarding)
		leader, follower := g.dial(g.leader()), g.dial(g.follower())
		requireStandalone(t, leader)
		requireStandalone(t, follower)
		require.Contains(t, follower.do("ROLE"), `["slave" `)
		require.Contains(t, follower.text("INFO diskv"), "consensus_role:follower")
		require.Contains(t, follower.do("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"), g.Addrs[g.leader()])
		g.AwaitEven()
		require.Equal(t, []string{"OK", `"v"`, "OK"}, follower.pipeline("READONLY", "GET k", "READWRITE"))

		require.Equal(t, "OK", follower.do("CONFIG SET standalone-replies no"))
		require.Eventually(t, inproc.BackOff(func() bool { return strings.Contains(follower.text("INFO"), "role:slave") }), patience, time.Millisecond)
		requireOldReplies(t, follower)
		require.Regexp(t, "^[12]$", follower.do("WAIT 1 0"))
		require.Contains(t, leader.text("INFO replication"), "slave0:ip=")
	})
}

func TestStandaloneFollowerAnswersWait(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, withForwarding)
		c, other := g.dial(g.follower()), (g.follower()+1)%3
		require.Equal(t, []string{"OK", "2", "[1 2]"}, c.pipeline("SET k v", "WAIT 2 0", "WAITAOF 1 2 0"))
		g.stop(other)
		require.Equal(t, []string{"OK", "1", "1"}, c.pipeline("SET k w", "WAIT 1 0", "WAIT 2 50"))
		require.NoError(t, c.Send("WAIT", "2", "0"))
		g.start(other)
		require.Equal(t, "2", c.receive())
	})
}
