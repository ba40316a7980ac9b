//go:build e2e

package upgrade

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/process"
)

// The connections of an application outlast the death of their member, also if that is of another release than the proxy.
func TestAProxyServesTheMembersOfAnotherRelease(t *testing.T) {
	eachReleaseWith(t, release.Revocations, func(t *testing.T, b builds) {
		t.Helper()
		t.Run("old members", func(t *testing.T) { outlastMember(t, b.present, b.old) })
		t.Run("old proxy", func(t *testing.T) { outlastMember(t, b.old, b.present) })
	})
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
