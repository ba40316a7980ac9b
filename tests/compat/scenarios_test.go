package compat

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/tests/support/process"
)

// store is the client interface of the scenarios. An implementation adds no
// retries to those of its client library.
type store interface {
	Set(ctx context.Context, key, value string) error
	Get(ctx context.Context, key string) (string, error)
	Incr(ctx context.Context, key string) (int64, error)
	// IncrAll increments all keys in a pipeline. On an error, it returns zeros
	// for the missing counts.
	IncrAll(ctx context.Context, keys []string) ([]int64, error)
}

// countWhileShardsMove is countDuring while a quarter of all shards moves from one group to the other and back.
func (c *cluster) countWhileShardsMove(t *testing.T, s store) {
	t.Helper()
	c.countDuring(t, s, 7, func(step int) (config uint64, err error) {
		return c.Masters.Move(patiently(t), shard.Range{First: 2000, Last: 6095}, shard.GroupID(2-step%2))
	})
}

// countDuring increments counters without a pause, singly and in pipelines, through at least some reshardings. No call may
// fail, because the client must handle all redirects itself. No connection breaks, so no increment may execute twice.
func (c *cluster) countDuring(t *testing.T, s store, moves int, reshard func(step int) (config uint64, err error)) {
	t.Helper()
	const workers, keys, rounds = 4, 25, 6
	ctx, stop := context.WithCancel(patiently(t))
	defer stop()
	var working sync.WaitGroup
	var done [workers]atomic.Int64 // completed rounds over all keys
	for w := range workers {
		names := keysOf(fmt.Sprintf("count:%s:%d:", t.Name(), w), keys)
		working.Go(func() {
			for n := int64(1); ctx.Err() == nil; n++ {
				// The call must not use ctx, because the end of the test is no
				// failure.
				got, err := increment(t.Context(), s, names, n%2 == 0)
				if err != nil || !slices.Equal(got, slices.Repeat([]int64{n}, keys)) {
					t.Errorf("round %d of worker %d: %v, %v", n, w, got, err)
					stop()
					return
				}
				done[w].Store(n)
			}
		})
	}
	moved := 0
	for enough := false; !enough && ctx.Err() == nil; moved++ {
		config, err := reshard(moved)
		require.NoError(t, err)
		c.settle(t, config)
		enough = moved+1 >= moves
		for w := range workers {
			enough = enough && done[w].Load() >= rounds
		}
	}
	stop()
	working.Wait()
	for w := range workers {
		require.GreaterOrEqual(t, done[w].Load(), int64(rounds), "worker %d", w)
		t.Logf("worker %d: %d increments during %d steps", w, keys*done[w].Load(), moved)
	}
}

// increment increments counters, one by one or in a pipeline.
func increment(ctx context.Context, s store, keys []string, piped bool) ([]int64, error) {
	if piped {
		return s.IncrAll(ctx, keys)
	}
	var all []int64
	for _, key := range keys {
		n, err := s.Incr(ctx, key)
		if err != nil {
			return nil, fmt.Errorf("INCR %s: %w", key, err)
		}
		all = append(all, n)
	}
	return all, nil
}

// outliveALeader kills the leader of a group. The client must continue with the
// next leader and find all acknowledged writes. The member restarts at once, as
// under a supervisor, or after the client has recovered.
func (c *cluster) outliveALeader(t *testing.T, s store, supervised bool) {
	t.Helper()
	c.outliveLeaderOf(t, c.Groups[0], s, supervised)
}

// outliveLeaderOf is outliveALeader for the given group.
func (c *cluster) outliveLeaderOf(t *testing.T, g *process.Group, s store, supervised bool) {
	t.Helper()
	ctx := patiently(t)
	keys := keysOf("kept:", 40)
	require.Len(t, c.owners(t, keys), 2)
	for _, key := range keys {
		require.NoError(t, s.Set(ctx, key, "before"))
	}
	leader, err := g.Leader(ctx)
	require.NoError(t, err)
	leader.Kill()
	if supervised {
		require.NoError(t, leader.Start())
	}
	began, failed := time.Now(), 0
	for _, key := range keys {
		for {
			value, err := s.Get(ctx, key)
			if err == nil {
				require.Contains(t, []string{"before", "after"}, value, key)
				if err = s.Set(ctx, key, "after"); err == nil {
					break
				}
			}
			failed++
			require.NoError(t, ctx.Err(), "%s: %v", key, err)
		}
	}
	t.Logf("all keys can be read and written %v after the kill; %d calls failed", time.Since(began).Round(time.Millisecond), failed)
	if !supervised {
		require.NoError(t, leader.Start())
	}
	require.NoError(t, leader.Ready(ctx))
	for _, key := range keys {
		value, err := s.Get(ctx, key)
		require.NoError(t, err)
		require.Equal(t, "after", value)
	}
}

// useEveryMember uses keys of both groups through each member of a forwarding
// cluster, with single-server clients.
func (c *cluster) useEveryMember(t *testing.T, name string, open func(addr string) store) {
	t.Helper()
	ctx := t.Context()
	keys := keysOf(name+":", 30)
	require.Len(t, c.owners(t, keys), 2, "the keys are in both groups")
	for i, addr := range c.Addrs() {
		s := open(addr)
		for _, key := range keys {
			written := fmt.Sprint(key, " through ", addr)
			require.NoError(t, s.Set(ctx, key, written))
			value, err := s.Get(ctx, key)
			require.NoError(t, err)
			require.Equal(t, written, value)
			n, err := s.Incr(ctx, "n:"+key)
			require.NoError(t, err)
			require.EqualValues(t, i+1, n)
		}
	}
	c.countWhileShardsMove(t, open(c.Addrs()[0]))
}
