//go:build e2e

package server_test

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
)

// These tests talk to a member while it computes. Virtual time would stand still meanwhile.

// awaitLongCommand waits until a member reports a long command.
func (g *group) awaitLongCommand(i int) {
	c := g.dial(i)
	require.Eventually(g.t, func() bool { return strings.Contains(c.text("INFO diskv"), "long_command:1") }, patience, 5*time.Millisecond)
}

// The script has an hour. So every answer comes during it, and the members must not wait for it when
// they stop.
func TestGroupLivesDuringALongCommand(t *testing.T) {
	const timeout = 300 * time.Millisecond
	g := steadyGroup(t, 3, forwarding)
	leader := g.leader()
	require.Equal(t, "OK", g.dial(leader).do("CONFIG SET command-time-limit 3600000"))
	require.NoError(t, g.dial(g.follower()).Send("EVAL", "redis.call('set','half',1) while true do end", "0"))
	g.awaitLongCommand(leader)

	for i := range g.nodes {
		require.Equal(t, "PONG", g.dial(i).do("PING"))
		for _, path := range []string{"/healthz", "/readyz", "/metrics"} {
			code, _ := g.get(i, path)
			require.Equal(t, http.StatusOK, code, path)
		}
	}
	reader := g.dial(leader)
	require.NoError(t, reader.Send("GET", "half"))
	reader.Timeout = timeout
	_, err := reader.Receive()
	require.Error(t, err, "a read waits, and never sees the half-done script")
	for i := range g.nodes {
		g.stop(i)
	}
}

func TestKillAnswersDuringALongScript(t *testing.T) {
	g := steadyGroup(t, 1)
	c := g.dial(0)
	require.Equal(t, "-NOTBUSY No scripts in execution right now.", c.do("SCRIPT KILL"))
	require.Equal(t, "OK", c.do("CONFIG SET command-time-limit 3600000"))
	require.NoError(t, g.dial(0).Send("EVAL", "while true do end", "0"))
	g.awaitLongCommand(0)
	for _, line := range []string{"SCRIPT KILL", "FUNCTION KILL"} {
		require.Regexp(t, "^-UNKILLABLE .* command-time-limit", c.do(line))
	}
	g.stop(0)
}

func TestLongReadsPassALaggingMember(t *testing.T) {
	g := steadyGroup(t, 3, lagging)
	leader, c := g.dial(g.leader()), g.dial(g.follower())
	big, z := fillForLongReads(t, leader)
	requireLongReads(t, c, big, z)

	// A read that sends nothing ends at the leader when its client leaves the follower.
	const commands = 10_000
	counted := func() int64 {
		_, stats, _ := strings.Cut(leader.text("INFO commandstats"), "cmdstat_bitcount:calls=")
		calls, _, _ := strings.Cut(stats, ",")
		n, _ := strconv.ParseInt(calls, 10, 64)
		return n
	}
	leader.do("SETRANGE {k}big 31999999 x")
	c.pipeline(append([]string{"MULTI"}, slices.Repeat([]string{"BITCOUNT {k}big"}, commands)...)...)
	require.NoError(t, c.Send("EXEC"))
	require.Eventually(t, func() bool { return counted() > 0 }, patience, time.Millisecond)
	require.Equal(t, "OK", leader.do("SET {k} meanwhile"))
	c.Close()
	g.awaitNoReaders(g.leader())
	require.Less(t, counted(), int64(commands))
}

// Matching all these notifications would take many minutes.
func TestSlowPatternsDelayNeitherWritesNorAStop(t *testing.T) {
	g := startGroup(t, 1, func(o *server.Options) { o.ShutdownTimeout = time.Millisecond })
	s, c := g.dial(0), g.dial(0)
	for i := range 500 {
		s.do(fmt.Sprint("PSUBSCRIBE *", strings.Repeat("a", 1000), i))
	}
	require.Equal(t, "OK", c.do("CONFIG SET notify-keyspace-events KA"))
	for range 40 {
		require.Equal(t, "OK", c.do("SET "+strings.Repeat("a", 10_000)+" v"))
	}
	stopped := make(chan error, 1)
	go func() { stopped <- g.Halt(0) }()
	require.Eventually(t, func() bool { return len(stopped) == 1 }, patience, time.Millisecond)
	require.NoError(t, <-stopped)
}

// The search takes billions of steps.
func TestASlowSearchForChannelsDelaysNoStop(t *testing.T) {
	g := startGroup(t, 1, func(o *server.Options) { o.ShutdownTimeout, o.MaxMemoryBytes = time.Millisecond, 1<<30 })
	s, c, other := g.dial(0), g.dial(0), g.dial(0)
	for i := range 400 {
		s.do(fmt.Sprint("SUBSCRIBE ", strings.Repeat("a", 20_000), i))
	}
	require.NoError(t, c.Send("PUBSUB", "CHANNELS", "*"+strings.Repeat("a", 1000)+"b"))
	require.Eventually(t, func() bool { return strings.Contains(other.text("CLIENT LIST"), "cmd=pubsub") }, patience, time.Millisecond)
	g.stop(0)
	require.Contains(t, c.receive(), "-CLUSTERDOWN")
}
