package bench

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/tests/support/process"
)

var percent = flag.Int("bench.percent", 100, "amount of data, relative to the documented measurements")

func scaled(n int) int { return n * *percent / 100 }

var (
	allShards = shard.Range{Last: shard.Count - 1}
	lowerHalf = shard.Range{Last: shard.Count/2 - 1}
	upperHalf = shard.Range{First: shard.Count / 2, Last: shard.Count - 1}
)

// keysIn returns n keys in a range of shards.
func keysIn(shards shard.Range, prefix string, n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		key := fmt.Sprintf("%s%012d", prefix, i)
		if id := shard.Of([]byte(key)); id >= shards.First && id <= shards.Last {
			keys = append(keys, key)
		}
	}
	return keys
}

// fill sets every key.
func fill(b *testing.B, g *process.Group, keys []string, valueBytes int) {
	b.Helper()
	var filling sync.WaitGroup
	for part := range slices.Chunk(keys, 1+len(keys)/200) {
		filling.Go(func() {
			c := &leaderConn{members: g.Public}
			defer c.disconnect()
			for _, key := range part {
				if !assert.NoError(b, c.set(b.Context(), key, string(noise(valueBytes)))) {
					return
				}
			}
		})
	}
	filling.Wait()
}

// steadyRate measures the writes per second after a warm-up.
func steadyRate(w *writers) float64 {
	time.Sleep(time.Second)
	rate, _ := w.rateDuring(func() { time.Sleep(5 * time.Second) })
	return rate
}

// figures are the results of one round, by unit.
type figures map[string]float64

// measure runs the rounds of a benchmark and reports the median of each figure.
func measure(b *testing.B, round func(n int) figures) {
	b.Helper()
	all := make(map[string][]float64)
	for n := 0; b.Loop(); n++ {
		result := round(n)
		fmt.Printf("%s, round %d: %v\n", b.Name(), n+1, result)
		for unit, x := range result {
			all[unit] = append(all[unit], x)
		}
	}
	for unit, xs := range all {
		slices.Sort(xs)
		b.ReportMetric(xs[len(xs)/2], unit)
	}
	b.ReportMetric(0, "ns/op")
}

// startCluster starts groups that have joined.
func startCluster(b *testing.B, groups int) *process.Cluster {
	b.Helper()
	c := process.StartCluster(b, process.Options{Shardmasters: 3, Groups: groups})
	require.NoError(b, c.JoinAll(b.Context()))
	return c
}

func move(b *testing.B, c *process.Cluster, shards shard.Range, to int) {
	b.Helper()
	config, err := c.Masters.Move(b.Context(), shards, shard.GroupID(to))
	require.NoError(b, err)
	require.NoError(b, c.Settled(b.Context(), config))
}

// Half of the keys of group 1 move to group 2 and back, while group 3 is under load.
func BenchmarkMigration(b *testing.B) {
	c := startCluster(b, 3)
	move(b, c, lowerHalf, 1)
	move(b, c, upperHalf, 3)
	fill(b, c.Group(1), keysIn(lowerHalf, "key:", scaled(1_000_000)), 100)
	w := startWriters(b, c.Group(3), 64, keysIn(upperHalf, "key:", 100_000), 100)
	measure(b, func(n int) figures {
		before := steadyRate(w)
		during, seconds := w.rateDuring(func() { move(b, c, shard.Range{Last: shard.Count/4 - 1}, 2-n%2) })
		return figures{"writes/s-before": before, "ratio-during": during / before, "s-migration": seconds}
	})
}

// One client writes to a shard of 100 MiB while it moves.
func BenchmarkLargeShard(b *testing.B) {
	c := startCluster(b, 2)
	id := shard.Of([]byte("{large}"))
	large := shard.Range{First: id, Last: id}
	keys := keysIn(large, "{large}", scaled(100<<10))
	move(b, c, large, 1)
	fill(b, c.Group(1), keys, 1024)
	measure(b, func(n int) figures {
		w := startWriters(b, c.Group(1), 1, keys[:1], 1)
		_, seconds := w.rateDuring(func() { move(b, c, large, 2-n%2) })
		return figures{"ms-unavailable": w.latency(1), "s-migration": seconds}
	})
}

// The same 64 clients write to one group and to two, in turn.
func BenchmarkTwoGroups(b *testing.B) {
	one, two := startCluster(b, 1), startCluster(b, 2)
	move(b, two, lowerHalf, 1)
	move(b, two, upperHalf, 2)
	rate := func(c *process.Cluster) float64 {
		lower := startWriters(b, c.Group(1), 32, keysIn(lowerHalf, "key:", 50_000), 100)
		defer lower.stop()
		upper := startWriters(b, c.Group(1), 32, keysIn(upperHalf, "key:", 50_000), 100)
		defer upper.stop()
		return steadyRate(lower) + steadyRate(upper)
	}
	measure(b, func(int) figures { return figures{"writes/s-one": rate(one), "writes/s-two": rate(two)} })
}

// A follower of a group with 1 GiB of data loses its disk under load.
func BenchmarkLostDisk(b *testing.B) {
	g := process.StartGroup(b, process.Options{BootstrapOnce: true})
	keys := keysIn(allShards, "key:", scaled(1<<20))
	fill(b, g, keys, 1024)
	w := startWriters(b, g, 50, keys, 1024)
	measure(b, func(int) figures {
		before := steadyRate(w)
		leader, err := g.Leader(b.Context())
		require.NoError(b, err)
		lost := g.Members[(leader.Index+1)%3]
		require.NoError(b, lost.LoseDisk())
		require.NoError(b, lost.Start())
		during, seconds := w.rateDuring(func() { require.NoError(b, lost.Readmitted(b.Context(), 0)) })
		keyspace, err := lost.Do("INFO", "keyspace")
		require.NoError(b, err)
		require.Contains(b, keyspace, fmt.Sprintf("keys=%d,", len(keys)))
		require.Less(b, seconds, 60.0)
		return figures{"writes/s-before": before, "ratio-during": during / before, "s-until-vote": seconds}
	})
}

// Clients write 1 GiB to 100 MiB of live data, with and without snapshots in turn.
func BenchmarkSnapshots(b *testing.B) {
	keys := keysIn(allShards, "key:", scaled(100_000))
	measure(b, func(int) figures {
		result := figures{}
		for kind, args := range map[string][]string{"with": nil, "without": {"--snapshot-min-bytes", fmt.Sprint(1 << 50)}} {
			g := process.StartGroup(b, process.Options{Args: args})
			w := startWriters(b, g, 64, keys, 1024)
			var largest int64
			result["writes/s-"+kind], _ = w.rateDuring(func() {
				for ; w.count() < scaled(1<<20) && !b.Failed(); time.Sleep(50 * time.Millisecond) {
					for _, m := range g.Members {
						length, _ := process.DiskUse(m.Dir)
						largest = max(largest, length)
					}
				}
			})
			for _, p := range []float64{50, 99, 99.9} {
				result[fmt.Sprint("ms-p", p, "-", kind)] = w.latency(p / 100)
			}
			result["MiB-directory-"+kind] = float64(largest >> 20)
			for _, m := range g.Members {
				require.NoError(b, m.LoseDisk())
			}
		}
		return result
	})
}
