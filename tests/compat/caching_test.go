package compat

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valkey-io/valkey-go"

	"diskv/shard"
)

// staleFor is the time after an acknowledged write during which a cache may
// still return the old value. An invalidation takes one round trip; the rest is
// for busy machines.
const staleFor = 2 * time.Second

// version is a value of a key, with the time of its acknowledgement.
type version struct {
	n     int64
	since time.Time
}

// versions are the acknowledged versions of a key, in ascending order.
type versions struct {
	mu  sync.Mutex
	all []version
}

func (v *versions) add(n int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.all = append(v.all, version{n, time.Now()})
}

// least returns the oldest version that a read starting now may return.
func (v *versions) least(now time.Time) int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	least := int64(0)
	for _, one := range v.all {
		if now.Sub(one.since) > staleFor {
			least = one.n
		}
	}
	return least
}

// Clients read through their caches while another one writes, leaders are
// killed and shards move.
func TestInvalidatedValuesAreNotServed(t *testing.T) {
	c := startCluster(t)
	ctx, stop := context.WithTimeout(t.Context(), 5*patience)
	defer stop()
	keys := keysOf("cached:", 16)
	require.Len(t, c.owners(t, keys), 2)
	known := make([]versions, len(keys))
	var working sync.WaitGroup
	var reads, hits, writes atomic.Int64

	writer := valkeyGo{newValkey(t, c.Addrs()...)}
	working.Go(func() {
		for n := int64(1); ctx.Err() == nil; n++ {
			i := int(n*7) % len(keys)
			for ctx.Err() == nil {
				// The value only increases, so a repeated write does no harm.
				if writer.Set(ctx, keys[i], fmt.Sprint(n)) == nil {
					known[i].add(n)
					writes.Add(1)
					break
				}
			}
			time.Sleep(time.Millisecond)
		}
	})
	for range 3 {
		db := newValkey(t, c.Addrs()...)
		working.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				i := n % len(keys)
				least := known[i].least(time.Now())
				v := db.DoCache(ctx, db.B().Get().Key(keys[i]).Cache(), time.Minute)
				got, err := v.AsInt64()
				if err != nil && !valkey.IsValkeyNil(err) {
					continue // an election is under way
				}
				if reads.Add(1)%100 == 0 {
					time.Sleep(time.Millisecond) // leaves processor time to the others
				}
				if v.IsCacheHit() {
					hits.Add(1)
				}
				if got < least {
					t.Errorf("%s is %d, %v after it was set to %d; from the cache: %v", keys[i], got, staleFor, least, v.IsCacheHit())
					stop()
				}
			}
		})
	}
	for round := range 3 {
		leader, err := c.Groups[round%2].Leader(patiently(t))
		require.NoError(t, err)
		before := writes.Load()
		leader.Kill()
		require.Eventually(t, func() bool { return writes.Load() > before+100 }, patience, 10*time.Millisecond, "the others go on")
		require.NoError(t, leader.Start())
		require.NoError(t, leader.Ready(patiently(t)))
		moved, err := c.Masters.Move(patiently(t), shard.Range{First: 0, Last: 8000}, shard.GroupID(2-round%2))
		require.NoError(t, err)
		c.settle(t, moved)
		last := writes.Load()
		require.Eventually(t, func() bool { // until no read may return a version from before this round
			for i := range known {
				if known[i].least(time.Now()) <= last {
					return false
				}
			}
			return true
		}, patience, 50*time.Millisecond)
	}
	require.Eventually(t, func() bool { return hits.Load() > 1000 }, patience, 10*time.Millisecond)
	require.NoError(t, ctx.Err())
	stop()
	working.Wait()
	t.Logf("%d writes, %d reads, %d of them from the cache", writes.Load(), reads.Load(), hits.Load())
}
