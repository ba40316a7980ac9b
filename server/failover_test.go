package server_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// countingClients are plain clients of one member. Each increments its own keys and
// knows every reply in advance. So it notices a lost, repeated, late or refused write.
type countingClients struct {
	t      *testing.T
	ctx    context.Context //nolint:containedctx // its end stops the clients
	rounds []atomic.Int64
	wg     sync.WaitGroup
}

func startCounting(t *testing.T, addr string, clients int) *countingClients {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	l := &countingClients{t: t, ctx: ctx, rounds: make([]atomic.Int64, clients)}
	for i := range clients {
		c := dial(t, addr)
		l.wg.Go(func() { l.count(c, i) })
	}
	t.Cleanup(func() { stop(); l.wg.Wait() })
	return l
}

// count sends the same pipeline repeatedly: writes, reads between them, and a
// transaction.
func (l *countingClients) count(c *conn, client int) {
	key := fmt.Sprint("{", client, "}")
	text := ""
	for round := int64(0); l.ctx.Err() == nil; round++ {
		lines := []string{"INCR " + key, "GET " + key, "INCR " + key, "INCR " + key, "APPEND " + key + "log " + fmt.Sprint(round%10),
			"MULTI", "INCR " + key, "GET " + key + "log", "EXEC", "GET " + key}
		text += fmt.Sprint(round % 10)
		n := 4 * round
		want := []string{fmt.Sprint(n + 1), fmt.Sprintf(`"%d"`, n+1), fmt.Sprint(n + 2), fmt.Sprint(n + 3), fmt.Sprint(len(text)),
			"OK", "QUEUED", "QUEUED", fmt.Sprintf(`[%d "%s"]`, n+4, text), fmt.Sprintf(`"%d"`, n+4)}
		got, err := pipelined(c, lines)
		if err != nil || !slices.Equal(want, got) {
			l.t.Errorf("client %d, round %d: want %q, got %q: %v", client, round, want, got, err)
			return
		}
		l.rounds[client].Store(round + 1)
	}
}

// pipelined is like conn.pipeline, for goroutines that must not end the test.
func pipelined(c *conn, lines []string) ([]string, error) {
	var raw strings.Builder
	for _, line := range lines {
		raw.WriteString(line + "\r\n")
	}
	if err := c.SendRaw(raw.String(), len(lines)); err != nil {
		return nil, err
	}
	replies := make([]string, 0, len(lines))
	for range lines {
		v, err := c.Receive()
		if err != nil {
			return replies, err
		}
		replies = append(replies, show(v))
	}
	return replies, nil
}

// awaitMore waits until every client has finished three more rounds.
func (l *countingClients) awaitMore() {
	l.t.Helper()
	for i := range l.rounds {
		before := l.rounds[i].Load()
		require.Eventually(l.t, func() bool { return l.rounds[i].Load() >= before+3 || l.t.Failed() }, patience, time.Millisecond, "client %d goes on", i)
	}
	require.False(l.t, l.t.Failed())
}

// A plain client sees one slow reply and no error when the leader crashes or transfers
// the leadership. This holds for clients of the leader and of a forwarding member.
func TestAFailoverIsAPause(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = patience })
		const stays = 0
		l := startCounting(t, g.nodes[stays].Addr(), 8)
		for range 3 {
			l.awaitMore()
			if leader := g.leader(); leader == stays {
				g.nodes[stays].TransferLeadership()
			} else {
				g.nodes[leader].Crash()
				require.ErrorContains(t, g.halt(leader), "a test has failed the disk")
				l.awaitMore()
				g.start(leader)
				g.awaitReady()
			}
		}
		l.awaitMore()
	})
}

// The forwarding member repeats a write with an unknown outcome. No later write of the
// connection may overtake it.
func TestUnknownOutcomeEndsAForwardedConnection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, func(o *server.Options) { o.Replica.RequestTimeout = 50 * time.Millisecond })
		c := g.dial(g.leader())
		require.Equal(t, "OK", c.do("DISKV.FORWARDED"))
		require.Eventually(t, func() bool { return g.dial(g.leader()).do("SET k 0") == "OK" }, patience, time.Millisecond)
		g.stop(g.follower())
		reply := c.do("SET k 1")
		require.Contains(t, reply, "-UNKNOWNRESULT")
		c.requireClosed()
	})
}
