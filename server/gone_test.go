package server_test

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// atEachKindOfMember runs a test at a leader, at a follower that serves its clients, and at one that forwards their commands.
func atEachKindOfMember(t *testing.T, test func(t *testing.T, g *group, member int)) {
	t.Helper()
	bubble.Run(t, "leader", func(t *testing.T) { test(t, startGroup(t, 1), 0) })
	bubble.Run(t, "follower", func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding)
		g.served(g.follower()).Close()
		test(t, g, g.follower())
	})
	bubble.Run(t, "forwarder", func(t *testing.T) {
		g := steadyGroup(t, 2, lagging)
		test(t, g, g.follower())
	})
}

func TestEndOfInputCancelsAWaitAndWhatFollows(t *testing.T) {
	t.Parallel()
	atEachKindOfMember(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		for _, wait := range []string{"BLPOP jobs 0", "XREAD BLOCK 0 STREAMS s $", "WAIT 5 0"} {
			worker := g.dial(member)
			id := worker.do("CLIENT ID")
			require.NoError(t, worker.SendRaw("INCR before\r\n"+wait+"\r\n", 2))
			worker.receive()
			require.NoError(t, worker.SendRaw(strings.Repeat("SET behind "+strings.Repeat("x", 1000)+"\r\n", 1000), 0))
			worker.Close()
			c.eventually("CLIENT LIST ID "+id, "id=", false)
		}
		require.Equal(t, []string{"1", "1", `"3"`, "0"}, c.pipeline("RPUSH jobs j", "LLEN jobs", "GET before", "EXISTS behind"))
	})
}

func TestEndOfInputCancelsNoWork(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		socket, begun := rawConn(t, g.nodes[0].Addr()), time.Now()
		_, err := io.WriteString(socket, "DEBUG SLEEP 1\r\nINCR n\r\nSAVE\r\n")
		require.NoError(t, err)
		require.NoError(t, socket.(interface{ CloseWrite() error }).CloseWrite())
		replies, err := io.ReadAll(socket)
		require.NoError(t, err)
		require.Equal(t, "+OK\r\n:1\r\n+OK\r\n", string(replies))
		require.GreaterOrEqual(t, time.Since(begun), time.Second)
	})
}

func TestKilledClientBeginsNoTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, writer := g.dial(0), g.dial(0)
		id := writer.do("CLIENT ID")
		c.do("CLIENT PAUSE 100000 WRITE")
		require.NoError(t, writer.SendRaw(strings.Repeat("MULTI\r\nINCR n\r\nEXEC\r\n", 100), 0))
		c.awaitBlockedClients(1)
		require.Equal(t, []string{"1", "OK"}, c.pipeline("CLIENT KILL ID "+id, "CLIENT UNPAUSE"))
		c.awaitReply("INFO clients", "connected_clients:1\r")
		require.Equal(t, "0", c.do("EXISTS n"))
	})
}

func TestQueuedCommandsCountAsInput(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		c.pipeline("CONFIG SET client-query-buffer-limit 1mb", "MULTI")
		require.Equal(t, "QUEUED", c.pipeline(slices.Repeat([]string{"INCR n"}, 4000)...)[3999], "only their arguments count")
		reply := "QUEUED"
		for i := 0; i < 110 && reply == "QUEUED"; i++ {
			_ = c.Send("SET", "k", strings.Repeat("x", 10_000)) // the member may have hung up
			reply = c.receive()
		}
		require.Contains(t, reply, "client-query-buffer-limit")
	})
}

func TestKilledClientReturnsTheJobThatItWasTaking(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2)
		c, worker := g.dialLeader(), g.dialLeader()
		id := worker.do("CLIENT ID")
		c.do("RPUSH jobs j")
		resume := g.stall(g.follower())
		require.NoError(t, worker.Send("BLPOP", "jobs", "0"))
		time.Sleep(10 * time.Millisecond) // the pop waits for its quorum
		require.NoError(t, c.Send("CLIENT", "KILL", "ID", id))
		worker.requireClosed()
		resume()
		require.Equal(t, "1", c.receive())
		c.await("1", "LLEN jobs")
	})
}
