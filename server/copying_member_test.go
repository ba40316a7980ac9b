package server_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// slowCopies returns a group in which the copy of a snapshot outlasts the test.
func slowCopies(t *testing.T) *group {
	t.Helper()
	g := startGroup(t, 3, forwarding, func(o *server.Options) {
		o.MaxCopyThroughput = 1000
		o.Replica.SnapshotMinBytes = 64 << 10
		o.SegmentBytes = 64 << 10
		o.MaxValueBytes = 16 << 20
	})
	g.served(g.leader()).await("OK", "CONFIG SET command-time-limit 30s")
	return g
}

// dropLog writes some values, and restarts some members with a snapshot, so that they lack the start of the log.
func (g *group) dropLog(t *testing.T, members ...int) {
	t.Helper()
	c := g.served(g.leader())
	for i := range 8 {
		value := make([]byte, 500_000)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(value)
		require.Eventually(t, func() bool { return c.args("SET", fmt.Sprint(i), string(value)) == "OK" }, patience, time.Millisecond)
	}
	time.Sleep(time.Second) // the followers apply them
	for _, i := range members {
		g.Save(i)
		g.stop(i)
		g.start(i)
		g.awaitReady()
	}
}

// makeStateless lets a follower lose its disk, and returns it when it forwards.
func (g *group) makeStateless(t *testing.T) int {
	t.Helper()
	follower := g.follower()
	g.stop(follower)
	require.NoError(t, os.RemoveAll(g.opts[follower].Dir))
	g.Options[follower].ConfigFile = filepath.Join(t.TempDir(), "conf")
	g.Run(follower)
	g.dial(follower).await("500000", "STRLEN 0")
	return follower
}

func TestAMemberWithoutStateKnowsThatItLacksTheSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := slowCopies(t)
		g.dropLog(t, 0, 1, 2)
		stateless := g.makeStateless(t)
		requireShown(t, g.dial(stateless), "command-time-limit", "30000")
		for _, line := range []string{"CONFIG SET command-time-limit 1s", "CONFIG REWRITE", "DISKV.OPTION databases 20", "AUTH app secret"} {
			require.Contains(t, g.dial(stateless).do(line), "-LOADING this member copies", line)
		}
		require.Equal(t, "[-2]", g.dial(stateless).do("HEXPIRE h 1 FIELDS 1 f"), "each group has the commands of the floor")
		require.Contains(t, g.dial(stateless).do("PSYNC ? -1"), "-NOMASTERLINK this member copies")
	})
}

func TestAMemberWithoutStateLooksLikeItsGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := slowCopies(t)
		g.served(g.leader()).await("OK", "CONFIG SET redis-version 7.4.1")
		g.dropLog(t, 0, 1, 2)
		c := g.dial(g.makeStateless(t))
		require.Contains(t, c.text("INFO server"), "redis_version:7.4.1")
		require.Contains(t, c.do("HELLO 2"), `"7.4.1"`)
		require.Contains(t, c.text("INFO replication"), "role:slave", "its group may be a standby")
		require.Equal(t, "OK", c.args("SET", "large", strings.Repeat("v", 9<<20)))
	})
}

func TestAReplicaGetsTheMessagesOfAMemberWithoutState(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := slowCopies(t)
		g.dropLog(t, 0, 1, 2)
		c, leader := g.dial(g.makeStateless(t)), g.dialLeader()
		before := number(t, leader.text("INFO"), "slot_applied")
		c.do("PUBLISH a unwanted")
		time.Sleep(100 * time.Millisecond)
		require.Equal(t, before, number(t, leader.text("INFO"), "slot_applied"), "the stream is off")

		f := g.dialFeed(t, g.leader())
		f.fullCopy()
		c.do("PUBLISH a wanted")
		leader.do("SET k v")
		require.Equal(t, []string{"publish a wanted", "SET k v"}, []string{f.next(), f.next()})
	})
}

func TestAMemberIsNotReadyWhileItCopiesASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := slowCopies(t)
		g.AwaitEven()
		away := g.follower()
		g.stop(away)
		g.dropLog(t, (away+1)%3, (away+2)%3)
		g.Run(away)
		c := g.dial(away)
		c.await("500000", "STRLEN 0")
		time.Sleep(time.Second)
		require.Contains(t, g.dialLeader().text("INFO diskv"), fmt.Sprintf("place%d_behind:1", away), "the group can lose no other member")
		status, why := g.get(away, "/readyz")
		require.Equal(t, http.StatusServiceUnavailable, status)
		require.Contains(t, why, "copies a snapshot")
		require.Contains(t, c.do("DISKV.ROUTES IDENTITY"), `"ready" "no"`, "proxies must stay away")
		require.Contains(t, c.do("DISKV.ROUTES IDENTITY"), `"works" "yes"`, "but await their messages")

		for i := range 3 {
			require.Equal(t, "OK", g.dial(i).do("CONFIG SET max-copy-throughput 0"))
		}
		require.Eventually(t, func() bool { return strings.Contains(c.do("DISKV.ROUTES IDENTITY"), `"ready" "yes"`) }, patience, 10*time.Millisecond)
	})
}

func TestAReplicaGetsTheMessagesOfAMemberThatHasMissedItsArrival(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := slowCopies(t)
		g.AwaitEven()
		away := g.follower()
		g.stop(away)
		g.dropLog(t, (away+1)%3, (away+2)%3)
		f := g.dialFeed(t, g.leader())
		f.fullCopy()
		g.Run(away)
		c := g.dial(away)
		c.await("500000", "STRLEN 0")
		c.do("PUBLISH a m")
		g.dialLeader().do("SET k v")
		require.Equal(t, []string{"publish a m", "SET k v"}, []string{f.next(), f.next()})
	})
}

func TestAMemberWithoutStateKeepsTheOrderOfItsPublishers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := slowCopies(t)
		g.dropLog(t, 0, 1, 2)
		stateless := g.makeStateless(t)
		other := 0 + 1 + 2 - stateless - g.leader()
		c, subscriber := g.dial(stateless), g.subscriber(other, "SUBSCRIBE a")
		for range 20 {
			c.do("EVAL return(redis.call('publish','a','script')) 0")
			c.do("PUBLISH a plain")
			require.Equal(t, `["message" "a" "script"]`, subscriber.next())
			require.Equal(t, `["message" "a" "plain"]`, subscriber.next())
		}
	})
}
