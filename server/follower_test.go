package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// served returns a client of a member that executes the client's commands itself.
func (g *group) served(i int) *conn {
	g.t.Helper()
	require.Eventually(g.t, g.nodes[i].Serves, patience, time.Millisecond)
	return g.dial(i)
}

func TestClientsOfAFollowerTakeNoPlaceAtTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding, func(o *server.Options) { o.MaxClients = 12 })
		producer := g.served(g.follower())
		var workers []*conn
		for _, i := range []int{g.follower(), (g.leader() + 2) % 3} {
			observer := g.dial(i)
			for range 9 {
				w := g.served(i)
				require.NoError(t, w.Send("BRPOP", "jobs", "0"))
				workers = append(workers, w)
			}
			observer.awaitBlockedClients(9)
		}
		require.Equal(t, "18", producer.do("LPUSH jobs"+strings.Repeat(" job", len(workers))))
		for _, w := range workers {
			require.Equal(t, `["jobs" "job"]`, w.receive())
		}
		sessions, err := g.nodes[g.leader()].Sessions()
		require.NoError(t, err)
		require.Empty(t, sessions)
	})
}

func TestEveryMemberReadsTheLatestWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, size := range []int{3, 5} { // of five, the leader needs a round of confirmation
			g := steadyGroup(t, size, forwarding)
			var clients []*conn
			for i := range size {
				clients = append(clients, g.served(i))
			}
			for n := 1; n <= 20; n++ {
				require.Equal(t, fmt.Sprint(n), clients[n%size].do("INCR n"))
				for _, c := range clients {
					require.Equal(t, fmt.Sprintf(`"%d"`, n), c.do("GET n"))
				}
			}
		}
	})
}

func TestAFollowerSeesAKeyExpireInAnIdleGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding, func(o *server.Options) { o.DebugCommand = "yes" })
		require.Equal(t, "OK", g.dial(g.leader()).do("DEBUG SET-ACTIVE-EXPIRE 0"))
		c := g.served(g.follower())
		require.Equal(t, "OK", c.do("SET k v PX 30"))
		require.Eventually(t, func() bool { return c.do("GET k") == "nil" }, patience, time.Millisecond)
	})
}

func TestAFollowerShowsNoElementOfABlockedClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		c := g.served(g.follower())
		for range 10 {
			worker, _ := g.blockAt((g.leader()+2)%3, "BLPOP k 0")
			require.Equal(t, []string{"nil", "0"}, c.pipeline("EVAL redis.call('RPUSH','k','job') 0", "LLEN k"))
			require.Equal(t, `["k" "job"]`, worker.receive())
		}
	})
}

func TestAFollowerKeepsCachedKeysUntilTheyChange(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		other := g.served(g.leader())
		require.Equal(t, "OK", other.do("MSET k 1 j 1"))
		require.Equal(t, "2", g.served(g.follower()).do("EXISTS k j")) // an unapplied write would invalidate the next read
		c := g.tracked(g.follower(), "NOLOOP")
		require.Equal(t, `["1" "1"]`, c.do("MGET k j"))
		require.Equal(t, "OK", c.do("SET j own"))
		require.Contains(t, c.text("INFO stats"), "tracking_total_keys:1\r")
		require.Equal(t, "OK", other.do("SET k 2"))
		c.awaitPush(`>invalidate ["k"]`)
	})
}

func TestReadsAtAFollowerProtectKeysFromEviction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader, c := g.dial(g.leader()), g.served(g.follower())
		require.Equal(t, []string{"OK", "OK"}, leader.pipeline("CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0", "SET hot v"))
		require.Eventually(t, func() bool {
			c.do("GET hot")
			return len(leader.do("OBJECT FREQ hot")) > 1
		}, patience, time.Millisecond, "the leader's counter rises from 5")
	})
}

func TestACursorWorksAtEveryMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		clients := []*conn{g.served(0), g.served(1), g.served(2)}
		for i := range 9 {
			require.Equal(t, "OK", clients[0].do(fmt.Sprintf("SET {tag}%d v", i)))
		}
		cursor, keys := "0", 0
		for page := 0; page == 0 || cursor != "0"; page++ {
			require.Less(t, page, 9)
			v, err := clients[page%3].Do("SCAN", cursor, "COUNT", "2")
			require.NoError(t, err)
			cursor, keys = string(v.Elems[0].Str), keys+len(v.Elems[1].Elems)
		}
		require.Equal(t, 9, keys)
	})
}

// The follower's copy of the users is outdated when it takes the write.
func TestTheStateChecksTheWriteOfAFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, secured)
		f, root := g.follower(), g.logIn(g.leader(), firstPassword)
		require.Equal(t, "OK", root.do("ACL SETUSER fired on >pw ~* +@all"))
		c := g.confirmed(f, "fired pw")
		resume := g.stall(f)
		require.Equal(t, "OK", root.do("ACL SETUSER fired -set"))
		require.NoError(t, c.Send("SET", "k", "v"))
		resume()
		require.Contains(t, c.receive(), "-NOPERM")
		require.Equal(t, "nil", root.do("GET k"))
	})
}

func TestTheLeaderHoldsFollowersToItsMinimumOfReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		c := g.served(g.follower())
		require.Equal(t, "OK", g.dial(g.leader()).do("CONFIG SET min-replicas-to-write 3"))
		require.Contains(t, c.do("SET k v"), "-NOREPLICAS")
		require.Contains(t, c.do("BLPOP k 0"), "-NOREPLICAS")
	})
}

// The worker's member stands still from before the push until the worker has left.
func TestAJobReturnsToAFullGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		f, leader := g.follower(), g.dial(g.leader())
		g.served(f)
		worker, _ := g.blockAt(f, "BLPOP jobs 0")
		resume := g.stall(f)
		require.Equal(t, []string{"1", "OK", "OK"}, leader.pipeline("RPUSH jobs job", "SET k v", "CONFIG SET maxmemory 1"))
		require.Contains(t, leader.do("RPUSH other job"), "-OOM")
		worker.Close()
		bubble.Deliver()
		resume()
		require.Eventually(t, func() bool { return leader.do("LRANGE jobs 0 -1") == `["job"]` }, patience, time.Millisecond)
	})
}

func TestNoWriteFollowsARefusalThatInvitesARetry(t *testing.T) {
	t.Parallel()
	for name, path := range bothPaths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startGroup(t, 2, path, func(o *server.Options) { o.Replica.RequestTimeout = 100 * time.Millisecond })
				leader, f := g.leader(), g.follower()
				c := g.dial(f)
				g.stop(leader)
				c.awaitReply("INFO diskv", "ready:0")

				// The member waits for the rest of the last command while the group recovers.
				require.NoError(t, c.SendRaw("INCR n\r\nINCR n\r\nINC", 2))
				require.Contains(t, c.receive(), "-CLUSTERDOWN")
				require.Contains(t, c.receive(), "-CLUSTERDOWN")
				g.start(leader)
				g.awaitReady()
				require.NoError(t, c.SendRaw("R n\r\n", 1))
				require.Contains(t, c.receive(), "-CLUSTERDOWN")
				require.Equal(t, "nil", g.dialLeader().do("GET n"))
				require.Eventually(t, func() bool { return c.do("SET k v") == "OK" }, patience, time.Millisecond, "the next pipeline runs")
			})
		})
	}
}

// The follower hears its leader, but its own messages vanish.
func TestAFollowerThatCannotReachItsLeaderGivesUp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		f := g.follower()
		g.stop(f)
		cut := g.intercept(g.leader())
		g.opts[f].Replica.RequestTimeout = 100 * time.Millisecond
		g.start(f)
		c := g.served(f)
		require.Eventually(t, func() bool { return c.do("SET other v") == "OK" }, patience, time.Millisecond)
		g.divert(g.leader()) // nothing answers new connections
		cut()
		require.Contains(t, c.do("BLPOP k 0"), "-CLUSTERDOWN")
	})
}
