//go:build e2e

package scenarios

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/tests/support/process"
)

// cluster is several groups of three members, and three shardmasters.
type cluster struct{ *process.Cluster }

// newCluster starts groups that have not joined yet.
func newCluster(t *testing.T, groups int) *cluster {
	t.Helper()
	reserveProcessor(t)
	return &cluster{process.StartCluster(t, process.Options{Shardmasters: 3, Groups: groups})}
}

func (c *cluster) clerk(t *testing.T) *clerk {
	t.Helper()
	return newClerk(t, c.Shardmasters.Public)
}

func (c *cluster) joinOne(ctx context.Context, id shard.GroupID) (config uint64, err error) {
	return c.Masters.Join(ctx, id, c.Group(id).Public)
}

// move assigns the shard of a key to a group.
func (c *cluster) move(ctx context.Context, key string, to shard.GroupID) (config uint64, err error) {
	id := shard.Of([]byte(key))
	return c.Masters.Move(ctx, shard.Range{First: id, Last: id}, to)
}

// join adds groups to the cluster and returns the number of the resulting
// config.
func (c *cluster) join(t *testing.T, ids ...shard.GroupID) (config uint64) {
	t.Helper()
	for _, id := range ids {
		var err error
		config, err = c.joinOne(patiently(t), id)
		require.NoError(t, err)
	}
	return config
}

func (c *cluster) leave(t *testing.T, id shard.GroupID) (config uint64) {
	t.Helper()
	config, err := c.Masters.Leave(patiently(t), id)
	require.NoError(t, err)
	return config
}

// settle waits until the groups serve a config.
func (c *cluster) settle(t *testing.T, config uint64) {
	t.Helper()
	require.NoError(t, c.Settled(patiently(t), config))
}

// someGroup returns the number of a random group.
func (c *cluster) someGroup(random *rand.Rand) shard.GroupID {
	return shard.GroupID(1 + random.IntN(len(c.Groups)))
}

// startStopped starts all members that are not running.
func (c *cluster) startStopped(t *testing.T) {
	t.Helper()
	for _, g := range c.All() {
		require.NoError(t, g.Start())
	}
}
