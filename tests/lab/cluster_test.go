package lab

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/shard"
	"diskv/tests/process"
)

// cluster is several groups of three members, three shardmasters and a client
// of theirs.
type cluster struct {
	*process.Cluster
	masters *client.Shardmaster
}

// newCluster starts groups that have not joined yet. All connections pass
// through the network, unless it is nil.
func newCluster(t *testing.T, groups int, network *process.Network) *cluster {
	t.Helper()
	c, err := process.NewCluster(process.ClusterOptions{
		Binary: binary, Dir: t.TempDir(), Shardmasters: 3, Groups: groups, Size: 3, Network: network,
	})
	require.NoError(t, err)
	t.Cleanup(func() {
		c.Close()
		showOutput(t, "shardmasters,", c.Shardmasters)
		for _, g := range c.Groups {
			showOutput(t, "group,", g)
		}
	})
	require.NoError(t, c.Start())
	lab := &cluster{Cluster: c}
	persist(t, func(ctx context.Context) (err error) {
		lab.masters, err = client.OpenShardmaster(ctx, c.Shardmasters.Public...)
		return err
	})
	t.Cleanup(lab.masters.Close)
	return lab
}

func (c *cluster) clerk(t *testing.T) *clerk {
	t.Helper()
	return newClerk(t, c.Shardmasters.Public)
}

func (c *cluster) joinOne(ctx context.Context, id shard.GroupID) (config uint64, err error) {
	return c.masters.Join(ctx, id, c.Group(id).Public)
}

// move assigns the shard of a key to a group.
func (c *cluster) move(ctx context.Context, key string, to shard.GroupID) (config uint64, err error) {
	id := shard.Of([]byte(key))
	return c.masters.Move(ctx, shard.Range{First: id, Last: id}, to)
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
	config, err := c.masters.Leave(patiently(t), id)
	require.NoError(t, err)
	return config
}

// settle waits until the groups serve a config.
func (c *cluster) settle(t *testing.T, config uint64) {
	t.Helper()
	require.NoError(t, c.Settled(patiently(t), c.masters, config))
}

// someGroup returns the number of a random group.
func (c *cluster) someGroup(chance *rand.Rand) shard.GroupID {
	return shard.GroupID(1 + chance.IntN(len(c.Groups)))
}
