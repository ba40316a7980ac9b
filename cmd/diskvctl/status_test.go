package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/server/transport"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// healthy waits for a healthy status and returns it. On a busy machine, a
// member may briefly be unready.
func healthy(t *testing.T, do func(args ...string) outcome) (got outcome) {
	t.Helper()
	for range attempts() {
		if got = do("status"); got.status == cli.ExitOK {
			break
		}
	}
	require.Equal(t, cli.ExitOK, got.status, got.stdout+got.stderr)
	return got
}

func TestStatusOfAPlainGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 3)
		leader := g.Leader()
		do := at(t, g.Addrs[leader])
		require.Equal(t, cli.ExitOK, do("set", "k", "v").status)
		got := healthy(t, do)
		require.Contains(t, got.stdout, "group 1: up, can lose 1 more\n")
		require.Contains(t, got.stdout, "next: nothing to do\n")
		s := parse[clusterStatus](t, do("status", "--json"))
		require.True(t, s.Healthy)
		require.Nil(t, s.Config)
		require.Len(t, s.Groups, 1)
		require.Equal(t, "plain", s.Groups[0].Standing)
		for i, m := range s.Groups[0].Members {
			require.Equal(t, g.Addrs[i], m.Address)
			require.True(t, m.Ready)
			require.Equal(t, i == leader, m.Role == "leader", m.Role)
			if i == leader {
				require.NotZero(t, m.Slot)
			}
		}

		down := (leader + 1) % 3
		g.Stop(down)
		got = do("status")
		require.Equal(t, exitUnhealthy, got.status)
		require.Empty(t, got.stderr)
		require.Contains(t, got.stdout, "up, can lose 0 more\n")
		require.Contains(t, got.stdout, "unreachable")
		require.Contains(t, got.stdout, "Start diskvd at "+g.Addrs[down])
		require.Contains(t, got.stdout, " of group 1 at "+g.Addrs[down]+" is down: ")
	})
}

func TestStatusOfAGroupThatHasNotFormed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.New(t, 3)
		g.Run(0)
		g.Run(1)
		do := at(t, g.Addrs[0])
		require.Contains(t, do("status").stdout, "next: member 2 of group 1 at "+g.Addrs[2]+" is down")

		forming := groupWith("ready:0 consensus_role:forming not_ready_because:unformed", "ready:0 consensus_role:candidate")
		forming.assess()
		require.Contains(t, forming.Next, "member 0 of group 1 at db0 waits: unformed")
	})
}

func TestStatusOfAGroupThatHasStopped(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		do := at(t, g.Addrs[0])
		require.Equal(t, cli.ExitOK, do("set", "k", "v").status)
		for _, i := range []int{1, 2} {
			g.Stop(i)
			require.NoError(t, os.RemoveAll(g.Options[i].Dir))
		}
		g.Run(1)
		g.Run(2)
		var s clusterStatus
		require.Eventually(t, func() bool {
			s = parse[clusterStatus](t, do("status", "--json"))
			return s.Groups[0].Members[1].Role == "recovering" && s.Groups[0].Members[2].Role == "recovering"
		}, patience, 10*time.Millisecond)
		require.False(t, s.Groups[0].Serves)
		require.Contains(t, s.Next, "members 1 and 2 of group 1 lost their disks, and the others are not a majority, so the group needs manual recovery")
		require.Contains(t, s.Next, "docs/troubleshooting.md#a-lost-majority")
		got := do("get", "k", "--timeout", "500ms")
		require.Equal(t, cli.ExitFailure, got.status)
		require.Contains(t, got.stderr, "timed out after 500ms (--timeout)")
	})
}

// The member follows the leader and reports that it is ready, but the leader
// does not hear its votes.
func TestStatusOfAOneWayPartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 3)
		leader := g.Leader()
		mute := (leader + 1) % 3
		g.Stop(mute)
		peers := g.Options[mute].Peers
		other := 3 - leader - mute
		peers[leader], peers[other] = peers[other], peers[leader]
		g.Run(mute)
		do := at(t, g.Addrs[leader])
		var s clusterStatus
		require.Eventually(t, func() bool {
			s = parse[clusterStatus](t, do("status", "--json"))
			m := s.Groups[0].Members[mute]
			return m.Role == "follower" && strings.Contains(m.Problem, "has not heard from it for ")
		}, patience, 50*time.Millisecond)
		require.Equal(t, 0, s.Groups[0].CanLose)
		require.True(t, s.Groups[0].Serves)
		require.False(t, s.Healthy)
		require.Contains(t, s.Next, fmt.Sprintf("member %d of group 1 at %s runs, but is not ready: the leader, member %d, has not heard from it for ", mute, g.Addrs[mute], leader))
		require.Contains(t, s.Next, "check the order of --peers and --index")
	})
}

func TestStatusOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 3)
		do := at(t, masters.Addrs[1])
		got := healthy(t, do)
		require.Contains(t, got.stdout, "config 0\n\nshardmasters: up, can lose 1 more\n")
		require.Contains(t, got.stdout, "next: no group has joined yet. Start a group, and add it: diskvctl --addr ")

		one := inproc.StartSharded(t, masters, 1, 3)
		require.Equal(t, cli.ExitOK, do(append(append([]string{"shard", "join", "1"}, one.Addrs...), "--wait", "0")...).status)
		healthy(t, do)
		s := parse[clusterStatus](t, at(t, one.Addrs[2])("status", "--json"))
		require.EqualValues(t, 1, *s.Config)
		require.Len(t, s.Groups, 2)
		require.Equal(t, "shardmasters", s.Groups[0].Standing)
		require.Equal(t, 1, s.Groups[0].CanLose)
		require.Equal(t, "member", s.Groups[1].Standing)
		require.Equal(t, 16384, s.Groups[1].Shards)
		require.True(t, s.Healthy)

		one.Stop(0)
		one.Stop(1)
		s = parse[clusterStatus](t, do("status", "--json"))
		require.False(t, s.Healthy)
		require.False(t, s.Groups[1].Serves)
		require.Contains(t, s.Next, "Start diskvd at "+one.Addrs[0]+" and "+one.Addrs[1])

		masters.Stop(0)
		masters.Stop(2)
		s = parse[clusterStatus](t, do("status", "--json"))
		require.False(t, s.Healthy)
		require.Contains(t, s.Next, "members 0 and 2 of shardmasters are down")
	})
}

func TestStatusLogsInAtTheShardmasters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1, func(o *server.Options) {
			o.Password, o.ClusterSecret = "sesame", transport.Secret(strings.Repeat("s", 32))
		})
		env := func(name string) (string, bool) { return "sesame", name == "DISKV_PASSWORD" }
		do := func(args ...string) outcome { return ctlWith(t, env, "", args...) }
		retried(t, "no group has joined yet", do, "status", "--addr", masters.Addrs[0])
	})
}

func TestRowOfADeadMemberHasItsAddressOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		g.Stop(2)
		for command, word := range map[string]string{"status": "unreachable", "scrub": g.Addrs[2]} {
			for line := range strings.Lines(retried(t, word, at(t, g.Addrs...), command).stdout) {
				if strings.Contains(line, word) {
					require.Equal(t, 1, strings.Count(line, strings.TrimPrefix(g.Addrs[2], "unix:")), line)
				}
			}
		}
	})
}

func TestBothPhasesOfAnElectionHaveOneWord(t *testing.T) {
	for role, want := range map[string]string{"pre-candidate": "candidate", "candidate": "candidate", "leader": "leader"} {
		require.Contains(t, (&topMember{Role: role}).row(), want)
	}
}
