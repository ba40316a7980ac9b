//go:build !e2e

// These tests need sockets of a known capacity, and wait for many seconds of virtual time.

package server_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// A member with windowMemory has unsentLimit for unsent replies.
const windowMemory, unsentLimit, elementBytes = 64 << 20, 8 << 20, 100_000

// startSmall starts such a member without a spool. The key "large" and the list "q" have one value of elementBytes.
func startSmall(t *testing.T) (*group, *conn) {
	t.Helper()
	return startSmallWith(t, withoutSpool)
}

func startSmallWith(t *testing.T, option func(*server.Options)) (*group, *conn) {
	t.Helper()
	g := startGroup(t, 1, option, func(o *server.Options) { o.MaxMemoryBytes, o.ReplyTimeout = windowMemory, time.Hour })
	c, value := g.dial(0), strings.Repeat("v", elementBytes)
	c.args("SET", "large", value)
	c.args("RPUSH", "q", value)
	return g, c
}

// sendWithoutReading lets some new clients send the same lines.
func (g *group) sendWithoutReading(clients int, lines string) (all []*conn) {
	g.t.Helper()
	for range clients {
		c := g.dial(0)
		require.NoError(g.t, c.SendRaw(lines, strings.Count(lines, "\n")))
		all = append(all, c)
	}
	return all
}

// receiveAll reads so many replies of each client, all clients at once.
func receiveAll(t *testing.T, clients []*conn, replies int) {
	t.Helper()
	var reading sync.WaitGroup
	for _, c := range clients {
		reading.Go(func() {
			for i := range replies {
				v, err := c.Receive()
				if !assert.NoError(t, err, "reply %d", i) || !assert.False(t, strings.HasPrefix(show(v), "-"), "reply %d", i) {
					return
				}
			}
		})
	}
	reading.Wait()
}

const rotation = "INCR n\r\nLMOVE q q LEFT RIGHT\r\n"

func TestAClientThatDoesNotReadStopsItsWrites(t *testing.T) {
	t.Parallel()
	for name, round := range map[string]string{
		"pop":         rotation,
		"transaction": "MULTI\r\nINCR n\r\nGET large\r\nEXEC\r\n",
		"script":      "EVAL \"redis.call('INCR', 'n') return redis.call('GET', 'large')\" 0\r\n",
		"rider":       "INCR n\r\nGET large\r\nGETEX large PERSIST\r\n",
	} {
		bubble.Run(t, name, func(t *testing.T) {
			const clients, rounds = 6, 60
			g, c := startSmall(t)
			lines := strings.Repeat(round, rounds)
			slow := g.sendWithoutReading(clients, lines)
			time.Sleep(20 * time.Second)
			executed, err := strconv.Atoi(c.text("GET n"))
			require.NoError(t, err)
			require.Less(t, executed*elementBytes, unsentLimit+clients*socketBytes)
			receiveAll(t, slow, strings.Count(lines, "\n"))
			require.Equal(t, strconv.Itoa(clients*rounds), c.text("GET n"))
		})
	}
}

// socketBytes is more than a socket of a bubble buffers.
const socketBytes = 512 << 10

func TestRidersCostNoReplyOfAWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := startSmall(t)
		slow := g.sendWithoutReading(4, strings.Repeat("INCR n\r\nGET large\r\n", 50)+"INCR n\r\n")
		time.Sleep(3 * time.Second)
		receiveAll(t, slow, 101)
	})
}

func TestSlowReadersCostNoPoppedElement(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := startSmall(t)
		workers := g.sendWithoutReading(8, strings.Repeat(rotation, 30))
		time.Sleep(100 * time.Millisecond)
		g.sendWithoutReading(30, strings.Repeat("GET large\r\n", 6))
		g.sendWithoutReading(3, strings.Repeat("GET large\r\n", 60))
		g.awaitLog(0, "clients that do not read their replies were disconnected")
		time.Sleep(20 * time.Second)
		receiveAll(t, workers, 60)
	})
}

// The workers hold more than each reader, and together more than half of the limit. So only their debts protect them.
func TestReadersGiveWayBeforeWorkersWithLargerReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startSmall(t)
		c.args("RPUSH", "huge", strings.Repeat("v", 1<<20))
		workers := g.sendWithoutReading(5, "LMOVE huge huge LEFT RIGHT\r\n")
		time.Sleep(100 * time.Millisecond)
		g.sendWithoutReading(30, strings.Repeat("GET large\r\n", 8))
		g.awaitLog(0, "clients that do not read their replies were disconnected")
		time.Sleep(20 * time.Second)
		receiveAll(t, workers, 1)
	})
}

func TestLargePopsWaitForMemory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startSmall(t)
		c.args("RPUSH", "huge", strings.Repeat("v", 1<<20))
		const pop = "LMOVE huge huge LEFT RIGHT"
		var workers []*conn
		for i := range 20 {
			workers = append(workers, g.dial(0))
			require.Len(t, workers[i].text(pop), 1<<20)
		}
		for _, w := range workers {
			require.NoError(t, w.SendRaw(pop+"\r\nINCR n\r\n", 2))
		}
		time.Sleep(100 * time.Millisecond)
		begun := time.Now()
		require.Equal(t, `1, "j"`, c.exchangeAll("LPUSH small j, RPOP small"))
		require.True(t, bubble.Real || time.Since(begun) < time.Second, "small replies do not wait")
		time.Sleep(3 * time.Second)
		receiveAll(t, workers, 2)
	})
}

func TestClientsThatNeverReadDoNotStopLargePopsForEver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startSmall(t)
		c.args("RPUSH", "huge", strings.Repeat("v", 1<<20))
		const pop = "LMOVE huge huge LEFT RIGHT"
		c.text(pop)
		stalled := g.sendWithoutReading(7, pop+"\r\n")
		time.Sleep(100 * time.Millisecond)
		require.Len(t, c.text(pop), 1<<20)
		time.Sleep(time.Minute)
		begun := time.Now()
		for range 5 {
			require.Len(t, c.text(pop), 1<<20)
		}
		require.Less(t, time.Since(begun), time.Second)
		receiveAll(t, stalled, 1)
	})
}

func TestStuckRepliesHoldBackFurtherPops(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const workers, refusal = 30, "this command was not executed, because slow clients hold the memory"
		g, c := startSmall(t)
		for range workers {
			c.args("RPUSH", "jobs", strings.Repeat("v", 1<<20))
		}
		var stalled []*conn
		for range workers {
			stalled = append(stalled, g.sendWithoutReading(1, "LPOP jobs\r\n")...)
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		left, err := strconv.Atoi(c.do("LLEN jobs"))
		require.NoError(t, err)
		require.InDelta(t, 2*unsentLimit>>20, workers-left, 4)

		require.Equal(t, "OK", c.do("SET k v"))
		require.Len(t, c.text("GET large"), elementBytes)
		replies := c.pipeline("LPOP jobs", "GET k", "LPOP jobs")
		require.Contains(t, replies[0], refusal)
		require.Equal(t, `"v"`, replies[1])
		require.Contains(t, replies[2], refusal)

		taken := 0
		for _, w := range stalled {
			if v := w.message(); v.Err() != nil {
				require.ErrorContains(t, v.Err(), refusal)
			} else {
				taken++
			}
		}
		require.Equal(t, workers-left, taken)
		require.Len(t, c.text("LPOP jobs"), 1<<20)
	})
}

func TestANewPipelineOfSmallPopsHasOneSlot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startSmall(t)
		value := strings.Repeat("v", 200)
		c.args("SET", "k", value)
		g.requireOneSlot(0, c, strings.Repeat("GETEX k, ", 999)+"DEL k", strings.Repeat(fmt.Sprintf("%q, ", value), 999)+"1")
	})
}
