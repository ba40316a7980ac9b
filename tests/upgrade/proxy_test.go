//go:build e2e

package upgrade

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/process"
)

// The connections of an application outlast the death of their member, also if that is of another release than the proxy.
func TestAProxyServesTheMembersOfAnotherRelease(t *testing.T) {
	b := withPrevious(t)
	t.Run("old members", func(t *testing.T) { outlastMember(t, b.present, b.old) })
	t.Run("old proxy", func(t *testing.T) { outlastMember(t, b.old, b.present) })
}

func outlastMember(t *testing.T, proxy, members process.Programs) {
	t.Helper()
	g := process.StartGroup(t, process.Options{Binary: members.Server()})
	sidecar, err := g.StartSidecarOf(process.Patiently(t), proxy.Server())
	require.NoError(t, err)
	t.Cleanup(sidecar.Kill)
	dial := func() *process.Conn {
		c, err := process.Dial(sidecar.Addr)
		require.NoError(t, err)
		c.Timeout = process.Patience
		t.Cleanup(c.Close)
		return c
	}
	do := func(c *process.Conn, command ...string) string {
		v, err := c.Do(command...)
		require.NoError(t, err, command)
		return text(v)
	}
	writer, worker, subscriber := dial(), dial(), dial()
	do(subscriber, "SUBSCRIBE", "news")
	for n := 1; n <= 2; n++ {
		number := strconv.Itoa(n)
		require.NoError(t, worker.Send("BLPOP", "jobs", "0"))
		if n == 2 {
			g.Members[0].Kill()
		}
		require.Equal(t, number, do(writer, "INCR", "counter"))
		do(writer, "RPUSH", "jobs", number)
		job, err := worker.Receive()
		require.NoError(t, err)
		require.Equal(t, number, string(job.Elems[1].Str))
		do(subscriber, "PING") // it has subscribed again
		require.Equal(t, "1", do(writer, "PUBLISH", "news", number))
		require.NoError(t, subscriber.SendRaw("", 1)) // it is owed a message
		message, err := subscriber.Receive()
		require.NoError(t, err)
		require.Equal(t, number, string(message.Elems[2].Str))
	}
}

// Pipelines run exactly once while their members are upgraded, the level rises, and their member dies.
func TestPipelinesOutlastAnUpgradeBehindAProxy(t *testing.T) {
	b := withPrevious(t)
	t.Run("old proxy", func(t *testing.T) { upgradeBehind(t, b.old, b) })
	t.Run("present proxy", func(t *testing.T) { upgradeBehind(t, b.present, b) })
}

func upgradeBehind(t *testing.T, proxy process.Programs, b builds) {
	t.Helper()
	g := startGroup(t, b, process.Options{})
	sidecar, err := g.StartSidecarOf(process.Patiently(t), proxy.Server())
	require.NoError(t, err)
	t.Cleanup(sidecar.Kill)
	c, err := process.DialAs(sidecar.Addr, appUser, appPassword)
	require.NoError(t, err)
	c.Timeout = process.Patience
	t.Cleanup(c.Close)

	const steps = 50
	count := 0
	during := func(event func()) {
		require.NoError(t, c.SendRaw(strings.Repeat("INCR {app}piped\r\nGET {app}piped\r\n", steps), 2*steps))
		event()
		for i := range 2 * steps {
			v, err := c.Receive()
			require.NoError(t, err)
			require.Equal(t, strconv.Itoa(count+1+i/2), text(v))
		}
		count += steps
	}
	for _, m := range g.followersFirst() {
		during(func() { g.replace(m, b.present) })
	}
	require.NoError(t, g.AwaitField(t.Context(), "feature_level_next", release.Current.String()))
	during(func() { g.control(b.present, "upgrade finish") })
	for end := time.Now().Add(time.Second); time.Now().Before(end); { // the proxy learns of the level in a probe
		during(func() {})
	}
	for _, plain := range g.clients {
		plain.stop()
	}
	for _, m := range g.Members {
		during(m.Kill)
		require.NoError(t, m.Start())
		require.NoError(t, g.Ready(t.Context()))
	}
}
