//go:build e2e

package scenarios

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

var steps = flag.Int("scenarios.steps", 20, "changes of the config under crashes and disk losses")

// Groups join and leave and shards move at random. Members of groups and
// shardmasters crash and lose their disks, one at a time. Clients write and
// read throughout.
func TestMovesUnderCrashesAndDiskLosses(t *testing.T) {
	t.Parallel()
	random := newRandom(t)
	c := newCluster(t, 4)
	c.settle(t, c.join(t, 1, 2))
	load := workload.StartTest(t, process.Client(t, c.Shardmasters.Public), 6)
	load.AwaitWrites(500) // keys in many shards
	harming, stop := context.WithCancel(t.Context())
	walking := rand.New(rand.NewPCG(random.Uint64(), 0))
	together(t,
		func() error {
			defer stop()
			return c.walk(t.Context(), walking, *steps)
		},
		func() error { return harm(harming, random, c.All()...) },
	)
	load.Verify()
	for _, g := range c.All() {
		require.NoError(t, g.Converged(patiently(t)))
	}
}

// walk makes random changes of the config: a member group leaves, another group
// joins, or some shards move.
func (c *cluster) walk(ctx context.Context, random *rand.Rand, steps int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(steps+1)*patience)
	defer cancel()
	var num uint64
	for i := range steps {
		config, err := c.Masters.Newest(ctx)
		if err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
		id := c.someGroup(random)
		_, member := config.Group(id)
		switch {
		case !member:
			num, err = c.joinOne(ctx, id)
		case random.IntN(3) == 0 && len(config.Groups) > 1:
			num, err = c.Masters.Leave(ctx, id)
		default:
			first := shard.ID(random.IntN(shard.Count))
			last := min(first+shard.ID(random.IntN(3000)), shard.Count-1)
			num, err = c.Masters.Move(ctx, shard.Range{First: first, Last: last}, id)
		}
		if err == nil && random.IntN(2) == 0 { // sometimes several configs are pending
			err = c.Settled(ctx, num)
		}
		if err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
	}
	return c.Settled(ctx, num)
}
