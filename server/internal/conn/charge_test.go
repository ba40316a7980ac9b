//go:build !e2e

package conn

import (
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server/internal/mempool"
	"diskv/tests/support/bubble"
)

// networkDelays exceeds the time that a command and its reply spend in the virtual network.
const networkDelays = 50 * time.Millisecond

// The sizes of a command that gets memory of each kind.
const mediumCommand, largeCommand = uploadBytes / 2, 2 * uploadBytes

func commandOf(word string, size int) string {
	return string(resp.AppendCommand(nil, []byte(word), []byte(strings.Repeat("x", size))))
}

// crowd lets some clients send the same bytes.
func crowd(t *testing.T, pool *Pool, clients int, input string, call func(*Conn)) (all []*peer) {
	t.Helper()
	for range clients {
		p := join(t, pool, call)
		all = append(all, p)
		go func() { _, _ = io.WriteString(p.socket, input) }()
	}
	time.Sleep(networkDelays)
	return all
}

// startFullPool returns a pool in which each kind has only its floor.
func startFullPool(t *testing.T) *Pool {
	t.Helper()
	pool := startPool(t)
	pool.Memory.Resize(0, 0)
	return pool
}

func TestACrowdWaitsForTheCommandsThatRun(t *testing.T) {
	for name, size := range map[string]int{"medium": mediumCommand, "large": largeCommand} {
		bubble.Run(t, name, func(t *testing.T) {
			const clients, fsync = 60, 400 * time.Millisecond
			pool := startFullPool(t)
			fitting := pool.Memory.Limit(mempool.Commands) / int64(mempool.Copies*size)
			var running, most atomic.Int64
			all := crowd(t, pool, clients, commandOf("call", size), func(*Conn) {
				most.Store(max(most.Load(), running.Add(1)))
				time.Sleep(fsync)
				running.Add(-1)
			})
			for _, p := range all {
				require.Equal(t, "call", p.next())
			}
			require.GreaterOrEqual(t, most.Load(), fitting)
			require.Less(t, most.Load(), 2*fitting+2, "with the overdraft, and the own parts of the first connections")
			require.Zero(t, pool.Traffic.Evicted.Load())
		})
	}
}

func TestNobodyWaitsLongForStalledSenders(t *testing.T) {
	for name, size := range map[string]int{"medium": mediumCommand, "large": largeCommand} {
		bubble.Run(t, name, func(t *testing.T) {
			pool, command := startFullPool(t), commandOf("stalled", size)
			stalled := crowd(t, pool, 30, command[:size/8], nil)
			p, begun := join(t, pool, nil), time.Now()
			p.send("short\r\n")
			require.Equal(t, "short", p.next())
			require.Less(t, time.Since(begun), networkDelays)
			p.send(commandOf("long", size))
			require.Equal(t, "long", p.next())
			require.Less(t, time.Since(begun), arrivalTime+lookAgain+networkDelays)

			time.Sleep(2 * stallTime)
			for _, p := range stalled {
				p.send(command[size/8:] + "next\r\n")
				require.Equal(t, []string{"stalled", "next"}, []string{p.next(), p.next()})
			}
		})
	}
}

func TestASlowSenderGivesUpItsMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool := startFullPool(t)
		crowd(t, pool, 2, commandOf("slow", 4<<20)[:100], nil)
		time.Sleep(arrivalTime + lookAgain)
		require.LessOrEqual(t, pool.Memory.Total(), int64(mempool.Copies*5<<20), "at most one keeps its reservation")
		require.Positive(t, pool.Memory.Used(mempool.Backlog))
	})
}

func TestASlowSenderOutlastsACrowdInTheSpool(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool, command := startFullPool(t), commandOf("slow", largeCommand)
		slow := crowd(t, pool, 1, command[:100], nil)[0]
		crowd(t, pool, 6, commandOf("call", 4<<20), func(*Conn) { time.Sleep(2 * stallTime) })
		for part := range slices.Chunk([]byte(command[100:]), largeCommand/20) {
			time.Sleep(time.Second)
			slow.send(string(part))
		}
		require.Equal(t, "slow", slow.next())
	})
}

func TestASlowUploadDelaysNoMediumCommand(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool := startFullPool(t)
		crowd(t, pool, 3, commandOf("slow", 4<<20)[:100], nil)
		p, begun := join(t, pool, nil), time.Now()
		p.send(commandOf("medium", mediumCommand))
		require.Equal(t, "medium", p.next())
		require.Less(t, time.Since(begun), networkDelays)
	})
}

func TestWithoutASpoolAStalledSenderIsDisconnected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool, command := startFullPool(t), commandOf("large", 4<<20)
		pool.spool.fs = &fixedDisk{FS: pool.spool.fs, spool: &pool.spool} // full
		crowd(t, pool, 4, command[:1<<20], nil)
		time.Sleep(2 * arrivalTime)
		p := join(t, pool, nil)
		go func() { _, _ = io.WriteString(p.socket, command) }()
		require.Equal(t, "large", p.next())
		require.Positive(t, pool.Traffic.Evicted.Load())
	})
}

func TestAWaitingClientCanBeKilled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool, release := startFullPool(t), make(chan struct{})
		all := crowd(t, pool, 2, commandOf("call", 4<<20), func(*Conn) { <-release })
		time.Sleep(3 * arrivalTime)
		waiting := all[0]
		if waiting.conn.In.ahead.size() == 0 {
			waiting = all[1]
		}
		waiting.conn.HangUp()
		<-waiting.conn.Released()
		close(release)
	})
}

func TestNobodyCanTakeTheOwnPartOfAConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool := startFullPool(t)
		stalled, other := join(t, pool, nil).conn, join(t, pool, nil).conn
		synctest.Wait()
		limit := int(pool.Memory.Limit(mempool.Commands))
		own := limit / ownShare / 2
		require.True(t, stalled.GrowBatch(own+limit-batchStep))
		require.True(t, other.GrowBatch(own))
		require.False(t, other.GrowBatch(own+1))
		require.False(t, other.HasPlenty(own))
		stalled.EndBatch()
		require.True(t, other.HasPlenty(own))
		require.True(t, other.GrowBatch(own+1))
	})
}

func TestACommandKeepsItsMemoryUntilItsBatchEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		pool := startFullPool(t)
		p := join(t, pool, func(c *Conn) { c.BeginBatch(1) })
		p.send(commandOf("call", largeCommand))
		require.Equal(t, "call", p.next())
		synctest.Wait()
		require.GreaterOrEqual(t, pool.Memory.Total(), int64(mempool.Copies*largeCommand))
		p.conn.EndBatch()
		require.EqualValues(t, mempool.ConnectionBytes, pool.Memory.Total())
	})
}
