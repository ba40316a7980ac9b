// Package bench measures the cost of snapshots, lost disks and shard migrations on real
// processes. Each benchmark takes minutes, and reports the medians of its rounds:
//
//	go test ./tests/bench -bench LostDisk -benchtime 5x -timeout 1h
//
// -bench.percent 1 makes a quick trial. The directory load has the load program and
// the comparison with etcd and Redis.
package bench

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"diskv/internal/redis/verdict"
	"diskv/tests/support/process"
)

// writers are plain clients in a closed loop. Each sets random keys over its own connection.
type writers struct {
	stop func()

	mu        sync.Mutex
	latencies []time.Duration // of all acknowledged writes, including their redirections
}

func startWriters(b *testing.B, g *process.Group, clients int, keys []string, valueBytes int) *writers {
	b.Helper()
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	w := &writers{stop: func() { cancel(); running.Wait() }}
	b.Cleanup(w.stop)
	for range clients {
		running.Go(func() {
			c := &leaderConn{members: g.Public}
			defer c.disconnect()
			for ctx.Err() == nil {
				key, value := keys[rand.IntN(len(keys))], noise(valueBytes)
				begun := time.Now()
				if err := c.set(ctx, key, string(value)); err != nil {
					b.Error(err)
					return
				}
				w.mu.Lock()
				w.latencies = append(w.latencies, time.Since(begun))
				w.mu.Unlock()
			}
		})
	}
	return w
}

func (w *writers) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.latencies)
}

// rateDuring returns the writes per second while f runs, and the seconds that f takes.
func (w *writers) rateDuring(f func()) (rate, seconds float64) {
	before, begun := w.count(), time.Now()
	f()
	seconds = time.Since(begun).Seconds()
	return float64(w.count()-before) / seconds, seconds
}

// latency stops the writers and returns a quantile of their latencies, in milliseconds.
func (w *writers) latency(quantile float64) float64 {
	w.stop()
	slices.Sort(w.latencies)
	return 1000 * w.latencies[int(quantile*float64(len(w.latencies)-1))].Seconds()
}

// leaderConn is a connection that follows redirections.
type leaderConn struct {
	members []string
	conn    *process.Conn
}

// set repeats a SET until it succeeds, fails for good, or ctx ends.
func (c *leaderConn) set(ctx context.Context, key, value string) error {
	for ; ctx.Err() == nil; process.Sleep(ctx, 5*time.Millisecond) {
		addr := c.members[rand.IntN(len(c.members))]
		if c.conn != nil {
			v, err := c.conn.Do("SET", key, value)
			switch fate := verdict.Of(v); {
			case err == nil, fate == verdict.Refused, fate == verdict.Decided && v.Err() != nil:
				return err
			case fate == verdict.Elsewhere:
				addr = strings.Fields(string(v.Str))[2]
			}
		}
		c.disconnect()
		c.conn, _ = process.Dial(addr)
	}
	return nil
}

func (c *leaderConn) disconnect() {
	if c.conn != nil {
		c.conn.Close()
	}
}

// noise returns an incompressible value.
func noise(n int) []byte {
	b := make([]byte, 0, n+8)
	for len(b) < n {
		b = binary.LittleEndian.AppendUint64(b, rand.Uint64())
	}
	return b[:n]
}
