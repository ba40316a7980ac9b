//go:build !e2e

package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/shard"
	"diskv/tests/support/bubble"
)

func TestPipelinedPopsShareASlot(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		c.exchangeAll("RPUSH l a b c d, ZADD z 1 m, XADD s 1-0 f v, XGROUP CREATE s g 0, SET text v")
		slots := g.slotsOf(member, func() {
			require.Equal(t, `["l" "a"], ["l" "d"], "b", ["z" "m" "1"], -WRONGTYPE Operation against a key holding the wrong kind of value, `+
				`[["s" [["1-0" ["f" "v"]]]]], ["l" ["c"]]`,
				c.exchangeAll("BLPOP l 0, BRPOP empty l 0, BLMOVE l taken LEFT LEFT 0, BZPOPMIN z 0, BLPOP text 0, "+
					"XREADGROUP GROUP g c BLOCK 0 STREAMS s >, BLMPOP 0 1 l LEFT"))
		})
		require.EqualValues(t, 2, slots)
	})
}

func TestAPipelinedPopWaitsInItsPlace(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		worker, c := g.dial(member), g.dial(member)
		c.do("RPUSH q 1 2 3 4 5")
		require.NoError(t, worker.SendRaw("BLPOP q 0\r\nBLPOP q 0\r\nBLPOP late 0\r\nBLPOP q 0\r\nBLPOP never 0.1\r\nBLPOP q 0\r\nINCR n\r\n", 0))
		require.Equal(t, `["q" "1"]`, worker.next())
		require.Equal(t, `["q" "2"]`, worker.next())
		c.awaitBlockedClients(1)
		require.Equal(t, `3, nil, 1`, c.exchangeAll("LLEN q, GET n, RPUSH late job"))
		for _, want := range []string{`["late" "job"]`, `["q" "3"]`, "nil", `["q" "4"]`, "1"} {
			require.Equal(t, want, worker.next())
		}
	})
}

func TestAPopBehindAFullBatchObeysALaterPause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		worker, c := g.dial(0), g.dial(0)
		c.do("RPUSH q" + strings.Repeat(" job", 129))
		require.NoError(t, worker.SendRaw(strings.Repeat("BLPOP q 0\r\n", 128)+"BLPOP never 0.1\r\nBLPOP q 0\r\n", 0))
		c.awaitBlockedClients(1)
		require.Equal(t, "OK", c.do("CLIENT PAUSE 10000 WRITE"))
		time.Sleep(time.Second)
		require.Equal(t, "1", c.do("LLEN q"))
	})
}

func TestWaitingBatchesOfPopsHaveAShareOfTheMemory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 })
		c := g.dial(0)
		slotsOfTenPops := func() int64 {
			c.do("RPUSH q" + strings.Repeat(" job", 10))
			return g.slotsOf(0, func() { c.exchangeAll(strings.Repeat("BLPOP q 0, ", 10) + "PING") })
		}
		var workers []*conn
		for i := range 80 { // each keeps about 120 KiB
			c.do(fmt.Sprintf("RPUSH q%d job", i))
			workers = append(workers, g.dial(0))
			require.NoError(t, workers[i].SendRaw(strings.Repeat(fmt.Sprintf("BLPOP q%d 0\r\n", i), 128), 0))
			c.awaitBlockedClients(i + 1)
		}
		require.EqualValues(t, 10, slotsOfTenPops())
		for _, worker := range workers {
			worker.Close()
		}
		c.awaitBlockedClients(0)
		require.EqualValues(t, 2, slotsOfTenPops())
	})
}

func TestPopsRunOnlyOneLargeReplyAheadOfTheSocket(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		worker, c := g.dial(0), g.dial(0)
		const jobs = 128
		for range jobs {
			c.args("RPUSH", "q", strings.Repeat("j", 100_000))
		}
		id := worker.do("CLIENT ID")
		require.NoError(t, worker.SendRaw(strings.Repeat("BLPOP q 0\r\n", jobs), jobs))
		time.Sleep(time.Second)
		require.Equal(t, "1", c.do("CLIENT KILL ID "+id))
		got := 0
		for _, err := worker.Receive(); err == nil; _, err = worker.Receive() {
			got++
		}
		require.Positive(t, got)
		require.Equal(t, fmt.Sprint(jobs-got-1), c.do("LLEN q"))
	})
}

func TestClientKillReturnsWhenTheElementsAreBack(t *testing.T) {
	t.Parallel()
	for _, pops := range []int{2, 100} {
		bubble.Test(t, func(t *testing.T) {
			g := startGroup(t, 1, slowFsync)
			worker, c := g.dial(0), g.dial(0)
			for i := range pops {
				c.do(fmt.Sprintf("RPUSH q%d %d", i%2, i))
			}
			id, want := worker.do("CLIENT ID"), c.exchangeAll("LRANGE q0 1 -1, LRANGE q1 0 -1")
			slots := g.slotsOf(0, func() {
				require.NoError(t, worker.SendRaw(strings.Repeat("BLPOP q0 q1 0\r\n", pops), 0))
				worker.next()
				time.Sleep(time.Millisecond) // the other pops wait for their fsync
				require.Equal(t, "1", c.do("CLIENT KILL ID "+id))
				require.Equal(t, want, c.exchangeAll("LRANGE q0 0 -1, LRANGE q1 0 -1"))
			})
			require.EqualValues(t, 3, slots, "the first pop, the others, and their return")
		})
	}
}

// The other member stops after the first pop, so the batch of the later ones stays unchosen.
func TestPipelinedPopsThatReachNoClientReturn(t *testing.T) {
	t.Parallel()
	for name, leaves := range map[string]bool{"client leaves": true, "unknown result": false} {
		bubble.Run(t, name, func(t *testing.T) {
			g := steadyGroup(t, 2, forwarding, slowFsync, func(o *server.Options) { o.Replica.RequestTimeout = time.Second })
			leader, follower := g.leader(), g.follower()
			worker, c := g.served(leader), g.dial(leader)
			c.do("RPUSH q 1 2 3 4")
			require.NoError(t, worker.SendRaw(strings.Repeat("BLPOP q 0\r\n", 3), 0))
			require.Equal(t, `["q" "1"]`, worker.next(), "it does not wait for the next fsync")
			g.nodes[follower].Crash()
			require.Error(t, g.halt(follower))
			if leaves {
				time.Sleep(200 * time.Millisecond)
				worker.Close()
			} else {
				require.Contains(t, worker.next(), "-UNKNOWNRESULT")
				require.Contains(t, worker.next(), "-UNKNOWNRESULT")
			}
			g.start(follower)
			require.Eventually(t, func() bool { return c.do("SET settled 1") == "OK" }, patience, time.Millisecond)
			require.Eventually(t, func() bool { return c.do("LRANGE q 0 -1") == `["2" "3" "4"]` }, patience, time.Millisecond)
		})
	}
}

func TestPipelinedPopsFollowTheirShards(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, forwarding, slowFsync)
		c.change("MOVE 0-16383 1")
		c.settle()
		const rounds, each = 12, 300
		worker := c.groups[0].dial(0)
		for round := range rounds {
			var jobs, pops strings.Builder
			for i := range each {
				fmt.Fprintf(&jobs, "RPUSH %c %d, ", 'a'+i%2, i)
				fmt.Fprintf(&pops, "BLPOP %c 0\r\n", 'a'+i%2)
			}
			worker.exchangeAll(jobs.String() + "PING")
			require.NoError(t, worker.SendRaw(pops.String(), 0))
			time.Sleep(time.Duration(round/2) * time.Millisecond)
			c.change(fmt.Sprintf("MOVE %d %d", shard.Of([]byte("b")), 2-round%2))
			for i := range each {
				require.Equal(t, fmt.Sprintf(`["%c" "%d"]`, 'a'+i%2, i), worker.next())
			}
			c.settle()
		}
	})
}
