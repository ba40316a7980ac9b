//go:build e2e

package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/tests/support/process"
)

// data is the expected content of the store.
type data map[string]string

// someKeys puts n keys, which spread over the shards.
func someKeys(t *testing.T, c *clerk, n int) data {
	t.Helper()
	d := data{}
	for i := range n {
		k := fmt.Sprint("key-", i)
		d[k] = fmt.Sprint("value-", i)
		require.NoError(t, c.put(k, d[k]))
	}
	return d
}

// verify reads every key and appends to it.
func (d data) verify(t *testing.T, c *clerk, p string) {
	t.Helper()
	for k, v := range d {
		c.mustHold(t, k, v)
		c.mustAppend(t, k, p)
		d[k] += p
		c.mustHold(t, k, d[k])
	}
}

func TestJoinAndLeaveKeepData(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.join(t, 1)
	k := c.clerk(t)
	d := someKeys(t, k, 50)
	c.join(t, 2) // the move need not be complete
	d.verify(t, k, "a")
	c.join(t, 3)
	d.verify(t, k, "b")
	d.verify(t, c.clerk(t), "c")

	// After a group has left and is drained, the cluster works without it.
	c.settle(t, c.leave(t, 1))
	c.Group(1).Kill()
	d.verify(t, k, "d")
	c.settle(t, c.leave(t, 3))
	c.settle(t, c.join(t, 3))
	c.settle(t, c.leave(t, 3))
	c.Group(3).Kill()
	d.verify(t, c.clerk(t), "e")

	// The first group returns. It has missed some configs, which the
	// shardmasters no longer keep.
	c.startStopped(t)
	c.settle(t, c.join(t, 1))
	d.verify(t, k, "f")
	c.settle(t, c.leave(t, 2))
	c.Group(2).Kill()
	d.verify(t, k, "g")
}

func TestShardsReallyMove(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.join(t, 1)
	k := c.clerk(t)
	d := someKeys(t, k, 100)
	c.settle(t, c.join(t, 2))
	d.verify(t, k, "a")

	// One of two groups stops, so about half of the keys are reachable.
	c.Group(1).Kill()
	config, err := c.Masters.Newest(patiently(t))
	require.NoError(t, err)
	reached := make(chan string, len(d))
	var asking []func() error
	for key, value := range d {
		asking = append(asking, func() error {
			limit := 2 * time.Second
			if config.Owner[shard.Of([]byte(key))] == 2 {
				limit = patience
			}
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			got, err := k.getWithin(ctx, key)
			if err != nil {
				return nil //nolint:nilerror // the key is not reachable
			}
			if got != value {
				return fmt.Errorf("%s: %q, must be %q", key, got, value)
			}
			reached <- key
			return nil
		})
	}
	together(t, asking...)
	require.InDelta(t, len(d)/2, len(reached), float64(len(d))/5, "reachable of %d keys", len(d))

	c.startStopped(t)
	d.verify(t, k, "b")
}

func TestReconfigurationWithADeadReplicaInEachGroup(t *testing.T) {
	t.Parallel()
	random := newRandom(t)
	c := newCluster(t, 3)
	c.settle(t, c.join(t, 1, 2, 3))
	k := c.clerk(t)
	d := someKeys(t, k, 50)
	kill := func() {
		for _, g := range c.All() {
			g.Members[random.IntN(3)].Kill()
		}
	}
	kill()
	c.settle(t, c.leave(t, 1))
	d.verify(t, k, "a")
	c.settle(t, c.join(t, 1))
	d.verify(t, k, "b")
	c.settle(t, c.moveSome(t, random, d))
	d.verify(t, k, "c")

	// The other members fail. The remaining ones have all data.
	c.startStopped(t)
	for _, g := range c.All() {
		require.NoError(t, g.Converged(patiently(t)))
	}
	kill()
	d.verify(t, k, "d")
	c.settle(t, c.leave(t, 2))
	d.verify(t, c.clerk(t), "e")
}

// moveSome assigns the shards of some keys to random groups.
func (c *cluster) moveSome(t *testing.T, random *rand.Rand, d data) uint64 {
	t.Helper()
	var config uint64
	for k := range d {
		if random.IntN(4) == 0 || config == 0 {
			var err error
			config, err = c.move(patiently(t), k, c.someGroup(random))
			require.NoError(t, err)
		}
	}
	return config
}

func TestConcurrentPutsGetsAppendsAndMoves(t *testing.T) {
	t.Parallel()
	random := newRandom(t)
	concurrentMoves(t, newCluster(t, 3), random, 30)
}

func TestConcurrentPutsGetsAppendsAndMovesUnreliable(t *testing.T) {
	t.Parallel()
	random := newRandom(t)
	reserveProcessor(t)
	o := process.Options{Shardmasters: 3, Groups: 3, Network: process.Unreliable, Seed: random.Uint64()}
	concurrentMoves(t, &cluster{process.StartCluster(t, o)}, random, 30)
}

// concurrentMoves runs clients that work on their own keys and on a shared one.
// Meanwhile the shards of these keys move, and groups leave and join.
func concurrentMoves(t *testing.T, c *cluster, random *rand.Rand, changes int) {
	t.Helper()
	for i := range c.Groups {
		c.join(t, shard.GroupID(i+1))
	}
	var workers []*worker
	var doing []func() error
	moving, cancel := context.WithCancel(t.Context())
	for n := range 6 {
		w := &worker{number: n, k: c.clerk(t)}
		workers = append(workers, w)
		doing = append(doing, func() error { return w.work(moving) })
	}
	doing = append(doing, func() error {
		defer cancel()
		return c.change(t.Context(), random, changes, len(workers))
	})
	together(t, doing...)

	k := c.clerk(t)
	value, err := k.get(sharedKey)
	require.NoError(t, err)
	var rounds []int
	for _, w := range workers {
		require.NotZero(t, w.rounds, "worker %d was served", w.number)
		rounds = append(rounds, w.rounds)
		k.mustHold(t, w.key(), w.value)
	}
	requirePieces(t, value, rounds)
	t.Log("rounds of each worker:", rounds)
}

// sharedKey is the key that all workers append to.
const sharedKey = "shared"

// worker is a client with a key of its own, so it knows the expected value.
type worker struct {
	number int
	k      *clerk
	rounds int
	value  string
}

func (w *worker) key() string { return ownKey(w.number) }

func ownKey(number int) string { return fmt.Sprint("of-", number) }

func (w *worker) work(ctx context.Context) error {
	for process.Sleep(ctx, 10*time.Millisecond) { // leaves the processors to other scenarios
		if err := w.k.append(sharedKey, piece(w.number, w.rounds)); err != nil {
			return fmt.Errorf("worker %d: %w", w.number, err)
		}
		w.rounds++
		change, p := w.k.append, fmt.Sprint(w.rounds, " ")
		if w.rounds%8 == 0 {
			change, w.value = w.k.put, ""
		}
		w.value += p
		if err := change(w.key(), p); err != nil {
			return fmt.Errorf("worker %d: %w", w.number, err)
		}
		got, err := w.k.get(w.key())
		if err == nil && got != w.value {
			err = fmt.Errorf("%q, must be %q", got, w.value)
		}
		if err != nil {
			return fmt.Errorf("worker %d: %w", w.number, err)
		}
	}
	return nil
}

// change makes changes of the config. They move the keys of the workers and the
// shared key, and sometimes a group leaves and rejoins.
func (c *cluster) change(ctx context.Context, random *rand.Rand, changes, workers int) error {
	ctx, cancel := context.WithTimeout(ctx, 3*patience)
	defer cancel()
	var config uint64
	var left shard.GroupID // the group outside the config, if any
	for i := range changes {
		var err error
		to := c.someGroup(random)
		switch {
		case left == to, left != 0 && i%10 == 9:
			config, err = c.joinOne(ctx, left)
			left = 0
		case left == 0 && i%10 == 4:
			config, err = c.Masters.Leave(ctx, to)
			left = to
		case i%2 == 0:
			config, err = c.move(ctx, sharedKey, to)
		default:
			config, err = c.move(ctx, ownKey(random.IntN(workers)), to)
		}
		if err == nil && i%3 == 0 { // sometimes several configs are pending
			err = c.Settled(ctx, config)
		}
		if err != nil {
			return fmt.Errorf("change %d: %w", i, err)
		}
	}
	return c.Settled(ctx, config)
}
