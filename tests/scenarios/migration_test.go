//go:build e2e

package scenarios

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/shard"
	"diskv/tests/support/process"
)

// After a migration, the new owner answers a repeated write of a session
// without executing it again. It refuses an older write.
func TestRetriesAndLateDuplicatesAfterMoves(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.settle(t, c.join(t, 1, 2, 3))
	owner := c.Group(1)
	// ask sends a command to the owner of the key.
	ask := func(command ...string) (v resp.Value, err error) {
		require.NoError(t, process.Await(t.Context(), "a final reply", func() error {
			v, err = dial(t, leaderOf(t, owner)).Do(command...)
			if verdict.CodeOf(err) == verdict.StaleSeq {
				return nil
			}
			return err
		}))
		return v, err
	}
	session, _ := ask("DISKV.SESSION")
	send := func(seq, piece string) (int64, error) {
		v, err := ask("DISKV.ONCE", "k", string(session.Str), seq, "APPEND", "k", piece)
		return v.Int, err
	}
	move := func(to shard.GroupID) {
		owner = c.Group(to)
		config, err := c.move(patiently(t), "k", to)
		require.NoError(t, err)
		c.settle(t, config)
	}
	move(1)
	for i, seq := range []string{"1", "2"} {
		n, err := send(seq, "ab")
		require.NoError(t, err)
		require.EqualValues(t, 2*(i+1), n)
	}
	for _, to := range []shard.GroupID{2, 3, 1, 2} {
		move(to)
		n, err := send("2", "ab")
		require.NoError(t, err)
		require.EqualValues(t, 4, n, "the first reply")
		var refused resp.ErrorReply
		_, err = send("1", "ab")
		require.ErrorAs(t, err, &refused)
		require.Equal(t, "STALESEQ", refused.Code())
	}
	n, err := send("3", "ab")
	require.NoError(t, err)
	require.EqualValues(t, 6, n)
	move(3)
	_, err = send("2", "ab")
	require.Error(t, err, "the next write has made it stale")
	c.clerk(t).mustHold(t, "k", "ababab")
}

// The other groups exchange shards while one group is down. They receive its
// shards when it is back.
func TestStoppedGroupDelaysNoOther(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.settle(t, c.join(t, 1, 2, 3))
	k := c.clerk(t)
	ctx := t.Context()
	for key, to := range map[string]shard.GroupID{"of-1": 1, "of-2": 2, "of-3": 3} {
		config, err := c.move(patiently(t), key, to)
		require.NoError(t, err)
		c.settle(t, config)
		require.NoError(t, k.put(key, key))
	}
	c.Group(1).Kill()
	for _, to := range []shard.GroupID{3, 2, 3} {
		_, err := c.move(patiently(t), "of-2", to)
		require.NoError(t, err)
		k.mustAppend(t, "of-2", ".")
		k.mustAppend(t, "of-3", ".")
	}
	k.mustHold(t, "of-2", "of-2...")
	k.mustHold(t, "of-3", "of-3...")

	// A shard of the stopped group is unavailable, without an effect on other
	// shards.
	config, err := c.move(patiently(t), "of-1", 2)
	require.NoError(t, err)
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err = k.getWithin(short, "of-1")
	require.Error(t, err)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	k.mustAppend(t, "of-2", ".")
	k.mustAppend(t, "of-3", ".")
	require.NoError(t, c.Group(1).Start())
	c.settle(t, config)
	k.mustHold(t, "of-1", "of-1")
	k.mustHold(t, "of-2", "of-2....")
	k.mustHold(t, "of-3", "of-3....")
}

// Without the shardmasters, the groups serve all keys, even after a restart.
func TestShardmastersAreNeededForChangesOnly(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.settle(t, c.join(t, 1, 2))
	k := c.clerk(t)
	d := someKeys(t, k, 20)
	c.Shardmasters.Kill()
	d.verify(t, k, "a")
	for _, g := range c.Groups {
		g.Kill()
		require.NoError(t, g.Start())
	}
	d.verify(t, k, "b")
	short, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err := c.Masters.Leave(short, 2)
	require.Error(t, err, "no shardmaster runs")
	d.verify(t, k, "c")

	require.NoError(t, c.Shardmasters.Start())
	c.settle(t, c.leave(t, 2))
	c.Group(2).Kill()
	d.verify(t, c.clerk(t), "d")
}
