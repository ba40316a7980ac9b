package server_test

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// smallPieces makes commands above 16 KiB large.
func smallPieces(o *server.Options) { o.Forward, o.Replica.PieceBytes = true, 4<<10 }

var manyPieces = strings.Repeat("0123456789", 20_000)

func TestTheLimitOfValuesFollowsTheMemory(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 9 * 16 << 20 })
		c, value := g.dial(0), strings.Repeat("v", 8<<20+1)
		require.Equal(t, "OK", c.args("SET", "k", value))
		require.Equal(t, `["max-value-bytes" "9437184"]`, c.do("CONFIG GET max-value-bytes"))
		require.Equal(t, "9437184", c.do("SETRANGE k 9437183 x"))
		require.Equal(t, "OK", c.args("RESTORE", "k", "0", c.text("DUMP k"), "REPLACE"))
		require.Contains(t, c.do("APPEND k x"), "max-value-bytes")
		require.NoError(t, c.SendRaw("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9437185\r\n", 1))
		require.Equal(t, "-ERR argument of 9437185 bytes exceeds the limit of 9437184 bytes (--max-value-bytes)", c.receive())
	})
}

func TestASmallMemberSendsShorterCommandsInPieces(t *testing.T) {
	t.Parallel()
	for memory, inPieces := range map[int64]bool{128 << 20: true, 512 << 20: false} {
		bubble.Run(t, fmt.Sprint(memory>>20, " MiB"), func(t *testing.T) {
			g := steadyGroup(t, 2, func(o *server.Options) { o.MaxMemoryBytes = memory })
			c := g.served(g.leader())
			slots := g.slotsOf(g.leader(), func() { require.Equal(t, "OK", c.args("SET", "k", strings.Repeat("v", 3<<20))) })
			require.Equal(t, inPieces, slots > 3, slots)
		})
	}
}

func TestLargeCommandsAtEveryMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		lagger := func(o *server.Options) { o.Archive, o.Replica.LeaderOnly = location, o.Index == 2 }
		g := steadyGroup(t, 3, smallPieces, lagger)
		worker := g.served(1)
		for i := range g.nodes {
			c, key := g.dial(i), fmt.Sprint("k", i)
			require.Equal(t, "OK", c.args("SET", key, manyPieces))
			require.Equal(t, "OK", c.args("RESTORE", key+"copy", "0", c.text("DUMP "+key)))
			require.Equal(t, manyPieces, c.text("GET "+key+"copy"))

			require.NoError(t, worker.Send("BLPOP", "jobs", "0"))
			g.dial(1).awaitBlockedClients(1)
			c.do("MULTI")
			c.args("APPEND", key, manyPieces)
			c.args("RPUSH", "jobs", key)
			require.Equal(t, "[400000 1]", c.do("EXEC"))
			require.Equal(t, `["jobs" "`+key+`"]`, worker.receive())
		}

		require.Eventually(t, func() bool {
			s, err := g.nodes[g.leader()].Status()
			return err == nil && s.Archive.Slot == s.Applied
		}, patience, 20*time.Millisecond)
		h, err := archive.Find(t.Context(), location)
		require.NoError(t, err)
		state, err := h.Replay(t.Context(), archive.Target{}, nil)
		require.NoError(t, err)
		require.Equal(t, 6, state.Machine.(datadir.Store).Keys())
	})
}

// crashBetweenPieces sends a large command to a follower. That member or the leader crashes when
// half of the pieces have left.
func crashBetweenPieces(t *testing.T, ofLeader bool) (g *group, victim int, c *conn) {
	t.Helper()
	var doomed atomic.Pointer[server.Node]
	var requests atomic.Int64
	crashed := make(chan struct{})
	crash := sync.OnceFunc(func() {
		doomed.Load().Crash()
		close(crashed)
	})
	g = startGroup(t, 3, smallPieces, func(o *server.Options) {
		o.OnSend = func(e paxos.Envelope) {
			if m, ok := e.Message.(paxos.Requests); ok && doomed.Load() != nil && requests.Add(int64(len(m.List))) > 25 {
				crash()
			}
		}
	})
	leader := g.leader()
	victim = (leader + 1) % 3
	c = g.served(victim)
	if ofLeader {
		victim = leader
	}
	doomed.Store(g.nodes[victim].Node)
	require.NoError(t, c.Send("APPEND", "k", manyPieces))
	select {
	case <-crashed:
	case <-time.After(patience):
		require.FailNow(t, "the command has not left in pieces")
	}
	require.Error(t, g.halt(victim))
	return g, victim, c
}

func TestALeaderDiesBetweenTwoPieces(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, victim, c := crashBetweenPieces(t, true)
		require.Equal(t, "200000", c.receive())
		g.start(victim)
		require.Equal(t, manyPieces, g.served(victim).text("GET k"))
	})
}

func TestASenderDiesBetweenTwoPieces(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, victim, _ := crashBetweenPieces(t, false)
		g.start(victim)
		require.Equal(t, "1", g.served(victim).do("APPEND k x"))
		g.AwaitEven()
		require.Zero(t, g.nodes[g.leader()].Unfinished())
	})
}

func TestLargeValuesReachAnotherGroupAndMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, smallPieces)
		first, long := c.groups[0].dial(0), strings.Repeat(manyPieces, 6)
		for _, tag := range []string{tagIn(0, 100), tagIn(16000, 16383)} {
			require.Equal(t, "OK", first.args("SET", tag+"string", long))
			require.Equal(t, "2", first.args("RPUSH", tag+"list", manyPieces, manyPieces))
		}
		c.change("LEAVE 2")
		c.settle()
		require.Equal(t, "4", first.do("DBSIZE"))
		for _, tag := range []string{tagIn(0, 100), tagIn(16000, 16383)} {
			require.Equal(t, long, first.text("GET "+tag+"string"))
			require.Equal(t, manyPieces, first.text("LINDEX "+tag+"list 1"))
		}
	})
}

// Some of these replies become the client's buffer, and the others are converted or copied.
func TestVeryLargeRepliesOfScriptsArriveWhole(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		const size = 5 << 20
		long := fmt.Sprintf("string.rep('v', %d)", size)
		bulk := fmt.Sprintf("$%d\r\n%s\r\n", size, strings.Repeat("v", size))
		socket := rawConn(t, g.nodes[0].Addr())
		for script, reply := range map[string]string{
			"return " + long: bulk,
			"redis.call('INCR', 'n') return {" + long + "}": "*1\r\n" + bulk,
			"return {map = {k = " + long + "}}":             "*2\r\n$1\r\nk\r\n" + bulk,
		} {
			eval := fmt.Sprintf("EVAL %q 0\r\n", script)
			_, err := io.WriteString(socket, eval+"PING\r\n"+eval)
			require.NoError(t, err)
			want := reply + "+PONG\r\n" + reply
			got := make([]byte, len(want))
			_, err = io.ReadFull(socket, got)
			require.NoError(t, err)
			require.True(t, string(got) == want, script) //nolint:testifylint // a diff would have megabytes
		}
	})
}
