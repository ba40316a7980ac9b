//go:build e2e

package scenarios

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/shard/master"
	"diskv/tests/support/process"
)

// A config never changes after it was returned. It survives kills of any
// members, of all at once, and the loss of one disk.
func TestShardmastersAreKilledWhileConfigsChange(t *testing.T) {
	t.Parallel()
	c := process.StartCluster(t, process.Options{Shardmasters: 3, Args: []string{"--snapshot-min-bytes", "4096"}})
	g := c.Shardmasters

	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	var mu sync.Mutex
	configs := make(map[uint64]string) // by number, as returned
	writing.Go(func() { changeConfigs(ctx, t, c, &mu, configs) })
	t.Cleanup(writing.Wait)
	made := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(configs)
	}
	awaitMore := func(n int) {
		want := made() + n
		require.Eventually(t, func() bool { return made() >= want }, patience, time.Millisecond)
	}

	for range *kills {
		awaitMore(20)
		leader := leaderOf(t, g)
		leader.Kill()
		awaitMore(20)
		restart(t, leader)
	}
	awaitMore(10)
	lost := leaderOf(t, g)
	require.NoError(t, lost.LoseDisk())
	awaitMore(10)
	restart(t, lost)
	awaitMore(10)
	restartAll(t, g)
	awaitMore(10)
	stop()
	writing.Wait()
	require.NoError(t, g.Converged(patiently(t)))

	for _, m := range g.Members {
		conn, err := m.Dial()
		require.NoError(t, err)
		for num, want := range configs {
			v, err := conn.Do("DISKV.SHARDS", "QUERY", strconv.FormatUint(num, 10))
			require.NoError(t, err, "shardmaster %d, config %d", m.Index, num)
			require.Equal(t, want, string(v.Str), "shardmaster %d, config %d", m.Index, num)
		}
		conn.Close()
	}
	t.Logf("%d kills, %d configs", *kills, len(configs))
}

// changeConfigs creates configs and records the content of each.
func changeConfigs(ctx context.Context, t *testing.T, c *process.Cluster, mu *sync.Mutex, configs map[uint64]string) {
	t.Helper()
	for i := 0; process.Sleep(ctx, time.Millisecond); i++ {
		var num uint64
		var err error
		switch id := shard.GroupID(2 + i%3); {
		// No group reports progress, so the shardmasters keep all configs. Near
		// the limit they accept only new addresses.
		case i == 0 || i > master.MaxKept/2:
			num, err = c.Masters.Join(ctx, 1, []string{fmt.Sprint("a:", 1+i%1000)})
		case i/3%3 == 0:
			num, err = c.Masters.Join(ctx, id, []string{fmt.Sprintf("b:%d", id)})
		case i/3%3 == 1:
			num, err = c.Masters.Move(ctx, shard.Range{Last: shard.ID(i)}, 1)
		default:
			num, err = c.Masters.Leave(ctx, id)
		}
		var config *shard.Config
		if err == nil {
			config, err = c.Masters.Query(ctx, num)
		}
		if err != nil {
			if ctx.Err() == nil {
				t.Errorf("change %d: %v", i, err)
			}
			return
		}
		mu.Lock()
		configs[num] = string(config.Append(nil))
		mu.Unlock()
	}
}
