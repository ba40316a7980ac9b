package server_test

import (
	"context"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestASilentMemberDelaysCommandsOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := waitingGroup(t)
		silent, c := g.follower(), g.dial(g.leader())
		g.subscriber(silent, "SUBSCRIBE a")
		thawed := make(chan struct{})
		g.interceptAfter(silent, thawed)

		require.Equal(t, "0", c.do("PUBSUB NUMPAT"))
		questions := []string{"PUBSUB NUMSUB a", "PUBSUB CHANNELS", "PUBSUB SHARDNUMSUB a", "CLIENT LIST", "CLIENT KILL ID 999999", "CLIENT UNPAUSE", "PUBLISH b hello"}
		for _, question := range questions {
			requireQuick(t, c, answerWait, question)
			if !bubble.Real {
				time.Sleep(6 * answerWait) // nor does it delay them later
			}
		}

		close(thawed)
		require.Eventually(t, func() bool { return c.do("PUBLISH a hello") == "1" }, patience, 10*time.Millisecond)
		require.Eventually(t, func() bool { return strings.Contains(c.do("PUBSUB CHANNELS"), "a") }, patience, 10*time.Millisecond)
	})
}

func TestAMemberWithoutSignsOfLifeDelaysNotEvenTheFirstCommand(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"PUBSUB NUMSUB a", "PUBLISH a hello"} {
		bubble.Test(t, func(t *testing.T) {
			g := waitingGroup(t)
			frozen, c := g.follower(), g.dial(g.leader())
			path := strings.TrimPrefix(g.nodes[frozen].Addr(), "unix:")
			g.stop(frozen)
			l, err := sockets.Listen("unix", path)
			require.NoError(t, err)
			t.Cleanup(func() { _ = l.Close() })
			newMute(t, l)
			time.Sleep(answerWait / 2)
			requireQuick(t, c, answerWait/2, line)
			isUnheard := func() bool {
				return strings.Contains(c.do("DISKV.ROUTES IDENTITY"), `"unheard" "`+strconv.Itoa(frozen))
			}
			require.Eventually(t, isUnheard, patience, 100*time.Millisecond)
		})
	}
}

// answerWait is the time that a group of waitingGroup gives another member for an answer.
const answerWait = time.Second

func waitingGroup(t *testing.T) *group {
	t.Helper()
	return steadyGroup(t, 3, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = 10 * answerWait })
}

// requireQuick requires that a command takes less than a limit. A busy machine gets several tries.
func requireQuick(t *testing.T, c *conn, limit time.Duration, line string) {
	t.Helper()
	fastest := patience
	for i := 0; i < 5 && fastest >= limit && (bubble.Real || i == 0); i++ {
		begun := time.Now()
		reply := c.do(line)
		namesTheMember := strings.HasPrefix(reply, "-ERR CLIENT KILL has closed 0 connections")
		require.True(t, namesTheMember || !strings.HasPrefix(reply, "-"), "%s: %s", line, reply)
		fastest = min(fastest, time.Since(begun))
	}
	require.Less(t, fastest, limit, line)
}

// mute accepts connections, and never answers.
type mute struct {
	accepted atomic.Int64
	hangUp   context.CancelFunc // closes the open connections, and each later one at once
}

func newMute(t *testing.T, l net.Listener) *mute {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	m := &mute{hangUp: cancel}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			m.accepted.Add(1)
			context.AfterFunc(ctx, func() { _ = c.Close() })
		}
	}()
	return m
}

func TestASilentMemberThatDelayedAMessageDelaysNoQuestion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := waitingGroup(t)
		c := g.dial(g.leader())
		g.interceptAfter(g.follower(), make(chan struct{}))
		require.Equal(t, "0", c.do("PUBLISH a hello"))
		requireQuick(t, c, answerWait, "PUBSUB NUMSUB a")
	})
}

func TestASilentMemberStillGetsTheEndOfAPause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := waitingGroup(t)
		silent := g.follower()
		c, paused := g.dial(g.leader()), g.dial(silent)
		require.Equal(t, "OK", paused.do("CLIENT PAUSE 600000 WRITE"))
		thawed := make(chan struct{})
		g.interceptAfter(silent, thawed)
		require.Equal(t, "0", c.do("PUBSUB NUMPAT"))
		require.Equal(t, "OK", c.do("CLIENT UNPAUSE"))
		close(thawed)
		require.Equal(t, "OK", paused.do("SET k v"))
	})
}

func TestASilentMemberGetsFewConnections(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := waitingGroup(t)
		c := g.dial(g.leader())
		l, _ := g.divert(g.follower())
		m := newMute(t, l)
		require.Equal(t, "0", c.do("PUBSUB NUMPAT"))
		span := 20 * time.Second
		if bubble.Real {
			span = time.Second
		}
		requireFew := func(atFirst int64, thenEvery time.Duration) {
			begun, before := time.Now(), m.accepted.Load()
			time.Sleep(span)
			require.LessOrEqual(t, m.accepted.Load()-before, atFirst+int64(time.Since(begun)/thenEvery))
		}
		requireFew(3, 10*answerWait)
		m.hangUp()
		requireFew(8, time.Second)
	})
}

func TestASilentGroupDelaysChangesOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		one, silent, key := c.groups[0].dial(0), c.groups[1], c.keyOf(2)
		require.Equal(t, `"l"`, one.args("FUNCTION", "LOAD", libraryReturning(1)))
		path := strings.TrimPrefix(silent.nodes[0].Addr(), "unix:")
		silent.stop(0)
		l, err := sockets.Listen("unix", path)
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		m := newMute(t, l)

		require.Equal(t, `"l"`, one.args("FUNCTION", "LOAD", "REPLACE", libraryReturning(2)))
		for _, change := range []string{"SCRIPT LOAD return", "ACL SETUSER hired on >pw", "CONFIG SET lfu-log-factor 3"} {
			requireQuick(t, one, 2*time.Second, change)
		}
		require.Contains(t, one.do("ACL DELUSER hired"), "the old rights may still hold in group 2")

		m.hangUp()
		require.NoError(t, l.Close())
		silent.start(0)
		silent.awaitReady()
		two := silent.dial(0)
		two.await("2", "FCALL f 1 "+key)
		require.Equal(t, `"l"`, one.args("FUNCTION", "LOAD", "REPLACE", libraryReturning(3)))
		if !bubble.Real { // a busy machine may make the group silent again
			require.Equal(t, "3", two.do("FCALL f 1 "+key), "a change waits for the group again")
		}
		two.await("3", "FCALL f 1 "+key)
	})
}

func TestSentinelClientsWaitForAnElection(t *testing.T) {
	t.Parallel()
	for _, question := range []string{"GET-MASTER-ADDR-BY-NAME mymaster", "MASTER mymaster", "MASTERS"} {
		bubble.Test(t, func(t *testing.T) {
			g := startGroup(t, 3)
			old := g.leader()
			asked := (old + 1) % 3
			c, limit := g.dial(asked), 4*g.opts[asked].Replica.ElectionTimeout
			var known time.Time // when the member last had a leader
			// ask returns an empty reply for a refusal, which may come only after the limit.
			ask := func() string {
				begun, reply := time.Now(), c.do("SENTINEL "+question)
				if strings.Contains(reply, "IDONTKNOW") || strings.Contains(reply, "s_down") {
					require.GreaterOrEqual(t, time.Since(known), limit, reply)
					return ""
				}
				known = begun
				return reply
			}
			await := func(holds func(reply string) bool) {
				for end := time.Now().Add(patience); !holds(ask()); time.Sleep(time.Millisecond) {
					require.True(t, time.Now().Before(end), question)
				}
			}
			await(func(reply string) bool { return reply != "" })
			g.stop(old)
			await(func(reply string) bool { return reply != "" && !strings.Contains(reply, g.opts[old].Listen) })
			g.stop((old + 2) % 3)
			await(func(reply string) bool { return reply == "" })
			begun := time.Now()
			if ask() == "" && !bubble.Real {
				require.Less(t, time.Since(begun), limit/4, "clients go on to the next member at once")
			}
		})
	}
}
