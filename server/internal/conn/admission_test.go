//go:build !e2e

package conn

import (
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/bubble"
)

// networkDelays exceeds the time that a command and its reply spend in the virtual network.
const networkDelays = 5 * time.Millisecond

// crowd lets some clients send the first bytes of a command that needs the largest ticket.
func crowd(t *testing.T, pool *Pool, clients, bytes int, call func(*Conn)) {
	t.Helper()
	size := int(pool.admission.size() / ticketShare)
	command := "*2\r\n$4\r\ncall\r\n$" + strconv.Itoa(size) + "\r\n" + strings.Repeat("x", size) + "\r\n"
	for range clients {
		p := join(t, pool, call)
		go func() { _, _ = io.WriteString(p.socket, command[:min(bytes, len(command))]) }()
	}
	time.Sleep(networkDelays)
}

func TestCrowdWaitsInItsSockets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const clients = 40
		pool := startPool(t)
		pool.admission = newGate(0)
		var running, ended atomic.Int64
		crowd(t, pool, clients, leastGated, func(c *Conn) {
			running.Add(1)
			time.Sleep(10 * arrivalLease) // a slow fsync
			running.Add(-1)
			ended.Add(1)
			c.EndBatch()
		})
		for ended.Load() < clients {
			require.Positive(t, running.Load())
			require.LessOrEqual(t, running.Load(), int64(ticketShare))
			require.LessOrEqual(t, pool.partial.total.Load(), int64(2*leastGated))
			time.Sleep(10 * arrivalLease)
			synctest.Wait()
		}
		require.Empty(t, pool.admission.places)
	})
}

func TestStalledClientsLoseTheirTickets(t *testing.T) {
	for name, c := range map[string]struct {
		bytes int
		delay time.Duration
	}{"within the command": {100, arrivalLease}, "behind it": {leastGated, executionLease}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				pool := startPool(t)
				pool.admission = newGate(0)
				crowd(t, pool, ticketShare, c.bytes, func(*Conn) { time.Sleep(3 * executionLease) })
				p, begun := join(t, pool, nil), time.Now()
				p.send("small\r\n")
				require.Equal(t, "small", p.next())
				require.Less(t, time.Since(begun), networkDelays)
				p.send("*2\r\n$6\r\nmedium\r\n$20000\r\n" + strings.Repeat("x", 20_000) + "\r\n")
				require.Equal(t, "medium", p.next())
				require.InDelta(t, c.delay, time.Since(begun), float64(2*networkDelays))
			})
		})
	}
}

func TestOpenTransactionKeepsNoTicket(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool := startPool(t)
		crowd(t, pool, 1, 2*leastGated, func(c *Conn) { c.In.SetQueued(leastGated, leastGated) })
		require.Positive(t, pool.partial.queued.Load())
		require.Empty(t, pool.admission.places)
	})
}

func TestPipelineGivesWayToWaitingClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := &Pool{Env: Env{Memory: freeMemory{spare: 1 << 30}, Sockets: new(atomic.Int64)}, admission: newGate(0)}
		g := &pool.admission
		pipeline, late := ticket{pool: pool}, ticket{pool: pool}
		require.True(t, pipeline.try(1))
		require.True(t, pipeline.try(leastGated), "its batch has a share of its own")
		go func() { g.leave(g.enter(leastGated)) }()
		synctest.Wait()
		require.False(t, pipeline.try(1))
		require.False(t, late.try(1))
		pipeline.end()
		synctest.Wait()
		require.Empty(t, g.places)
	})
}

func TestScarceMemoryAdmitsFewerCommandsForLonger(t *testing.T) {
	for name, c := range map[string]struct {
		memory  freeMemory
		tickets int
		lease   time.Duration
	}{
		"empty":   {freeMemory{spare: 1 << 30}, 512, arrivalLease},
		"full":    {freeMemory{spare: 64 << 20}, 128, arrivalLease},
		"pressed": {freeMemory{spare: 64 << 20, pressed: true}, 64, pressedArrivalLease},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pool := &Pool{Env: Env{Memory: c.memory, Sockets: new(atomic.Int64)}, admission: newGate(256 << 20)}
				for range c.tickets {
					require.True(t, (&ticket{pool: pool}).try(10_000))
				}
				last, begun := ticket{pool: pool}, time.Now()
				last.await(10_000)
				require.Equal(t, c.lease, time.Since(begun))
				last.end()
			})
		})
	}
}
