//go:build e2e

package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/shard"
	"diskv/tests/support/process"
)

// Shards move all the time, while a group and the shardmasters lose all their founders. Then every
// process restarts with its first command line, and two of the new ones with a damaged place.
func TestMembersChangeDuringMigrations(t *testing.T) {
	extra(t)
	random := newRandom(t)
	c := newCluster(t, 2)
	c.settle(t, c.join(t, 1, 2))
	load := startLoad(t, c.Group(1))
	load.AwaitWrites(300)

	moving, stop := context.WithCancel(t.Context())
	defer stop()
	moved := make(chan int, 1)
	go func() { moved <- c.shuffleShards(moving, random) }()
	for _, g := range []*process.Group{c.Group(2), c.Shardmasters} {
		op, founders := newOperator(t, g, ""), slices.Clone(g.Members)
		op.replace(founders[0])
		op.add(2)
		op.remove(founders[1])
		op.remove(founders[2])
		op.awaitVoters(3)
		load.AwaitWrites(100)
	}
	stop()
	require.Positive(t, <-moved)

	c.Masters.Close()
	var err error
	c.Masters, err = client.OpenShardmaster(patiently(t), c.Shardmasters.Public...)
	require.NoError(t, err)
	require.EventuallyWithT(t, func(e *assert.CollectT) {
		groups, err := c.Masters.Groups(patiently(t))
		require.NoError(e, err)
		require.ElementsMatch(e, c.Group(2).Public, groups[1].Servers)
	}, patience, 20*time.Millisecond)
	c.settle(t, c.leave(t, 2))
	for _, g := range c.All() {
		g.Kill()
		if g != c.Group(1) {
			require.NoError(t, os.WriteFile(filepath.Join(g.Members[0].Dir, "IDENTITY.place"), []byte("damaged"), 0o600))
		}
	}
	c.startStopped(t)
	c.settle(t, c.join(t, 2))
	load.AwaitWrites(100)
	finish(t, c.Group(1), load)
	require.NoError(t, c.Group(2).Converged(t.Context()))
	require.NoError(t, c.Shardmasters.Converged(t.Context()))
}

// shuffleShards moves random ranges between two groups until ctx ends, and returns their number.
func (c *cluster) shuffleShards(ctx context.Context, random *rand.Rand) (moved int) {
	for process.Sleep(ctx, 200*time.Millisecond) {
		var addrs []string
		for _, m := range c.Shardmasters.Machines() {
			addrs = append(addrs, m.Addr)
		}
		masters, err := client.OpenShardmaster(ctx, addrs...)
		if err != nil {
			continue
		}
		first := shard.ID(random.IntN(shard.Count / 2))
		if _, err := masters.Move(ctx, shard.Range{First: first, Last: first + shard.Count/4}, shard.GroupID(1+moved%2)); err == nil {
			moved++
		}
		masters.Close()
	}
	return moved
}

// The restored groups have ids from 0, although the voters had others, and they can change again.
func TestArchiveAndBackupAcrossChanges(t *testing.T) {
	extra(t)
	archived, backup := t.TempDir(), t.TempDir()
	g := newGroup(t, "--archive", archived, "--snapshot-min-bytes", "2000")
	op, k, keys := newOperator(t, g, ""), newClerk(t, g.Public), 0
	write := func() {
		for range 40 {
			keys++
			require.NoError(t, k.put(strconv.Itoa(keys), "value"))
		}
	}
	write()
	founders := slices.Clone(g.Members)
	op.moveLeader(op.add(2)[0])
	write()
	op.replace(leaderOf(t, g))
	write()
	for _, m := range others(g)[:2] {
		op.remove(m)
		write()
	}
	require.NotContains(t, g.Members, founders[0])
	op.do("backup --to %s", backup)
	require.Eventually(t, func() bool {
		h, err := archive.Find(t.Context(), archived)
		if err != nil {
			return false
		}
		state, err := h.Replay(t.Context(), archive.Target{}, nil)
		return err == nil && state.Machine.(datadir.Store).Keys() == keys
	}, patience, 50*time.Millisecond)
	g.Kill()

	for i, from := range []string{archived, backup} {
		_, err := op.programs.Run(t.Context(), "diskvctl backup verify", from)
		require.NoError(t, err)
		restored := process.StartGroup(t, process.Options{Formed: true, Prepare: func(m *process.Member) error {
			if m.Index < 0 { // joins later
				return nil
			}
			_, err := op.programs.Run(t.Context(), fmt.Sprintf("diskvctl restore --index %d --label copy%d --from", m.Index, i), from, "--dir", m.Dir)
			return err
		}})
		next := newOperator(t, restored, "")
		next.awaitVoters(3)
		next.replace(restored.Members[0])
		reader := newClerk(t, restored.Public)
		for key := range keys {
			reader.mustHold(t, strconv.Itoa(key+1), "value")
		}
	}
}
