//go:build e2e

package scenarios

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/tests/support/process"
)

// A single node grows to 3 and 5 members, shrinks to 3, and becomes the first of two sharded groups.
// At each size leaders are killed and disks are lost. Go clients check that the history is
// linearizable, and an application at the founder never sees an error.
func TestGrowthFromOneNodeToTwoGroups(t *testing.T) {
	t.Parallel()
	c := process.StartCluster(t, process.Options{Size: 1, Alone: true, Password: password, Args: []string{"--snapshot-min-bytes", "65536"}})
	g := c.Group(1)
	founder, op, load := g.Members[0], newOperator(t, g, password), startLoad(t, g)
	load.AwaitWrites(100)
	restart(t, founder)
	app := startApplication(t, founder)
	progress := func(stage string) {
		t.Helper()
		load.AwaitWrites(50)
		app.await()
		t.Logf("%5.1f s: %s", load.Now().Seconds(), stage)
	}
	progress("1 member")

	added := op.add(2)
	first, second := added[0], added[1]
	op.awaitVoters(3)
	progress("3 members")
	op.moveLeader(first)
	loseAll(t, first)
	progress("the leader has lost its disk")
	recoverDisks(t, first)

	added = op.add(2)
	third, fourth := added[0], added[1]
	op.awaitVoters(5)
	progress("5 members")
	op.moveLeader(third)
	process.Kill(third, second)
	require.NoError(t, second.LoseDisk())
	progress("the leader is dead, and a follower has lost its disk")
	require.NoError(t, second.Start())
	fifth := op.replace(third)
	require.NoError(t, second.Readmitted(t.Context(), 0))
	op.awaitVoters(5)
	progress("a new machine has replaced the leader")

	op.moveLeader(second)
	first.Kill()
	op.remove(second)
	op.remove(first)
	op.awaitVoters(3)
	progress("3 members, without the leader and a dead one")
	op.moveLeader(fourth)
	fourth.Kill()
	progress("the leader is dead")
	restart(t, fourth)

	require.NoError(t, c.Extend(patiently(t), 3))
	op.do("cluster create %s", strings.Join(c.Shardmasters.Public, ","))
	progress("1 sharded group")
	op.moveLeader(fifth)
	heir := c.Group(2)
	receiver := leaderOf(t, heir)
	config, err := c.Masters.Join(patiently(t), 2, heir.Public)
	require.NoError(t, err)
	loseAll(t, fifth)
	progress("the leader has lost its disk during the migration")
	require.NoError(t, fifth.Start())
	require.NoError(t, c.Settled(t.Context(), config))
	loseAll(t, receiver)
	progress("2 groups, and the second has lost a disk")
	recoverDisks(t, receiver)
	require.NoError(t, fifth.Readmitted(t.Context(), 0))
	op.awaitVoters(3)

	app.finish()
	requireTagsInBothGroups(t, c)
	finish(t, g, load)
	require.NoError(t, heir.Converged(t.Context()))
}

// requireTagsInBothGroups checks that the application has used the keys of two groups.
func requireTagsInBothGroups(t *testing.T, c *process.Cluster) {
	t.Helper()
	config, err := c.Masters.Newest(patiently(t))
	require.NoError(t, err)
	owners := make(map[shard.GroupID]bool)
	for _, tag := range appTags {
		owners[config.Owner[shard.Of([]byte(tag))]] = true
	}
	require.Len(t, owners, 2)
}
