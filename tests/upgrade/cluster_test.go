//go:build e2e

package upgrade

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/sys/envelope"
	"diskv/shard"
	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

// Each group of a cluster is upgraded and rolled back in turn. After each step, shards move
// between the two groups in both directions, with their collections and sessions.
func TestShardsMoveBetweenReleases(t *testing.T) {
	b := withPrevious(t)
	old, present := b.old, b.present
	c := process.StartCluster(t, process.Options{Binary: old.Server(), Size: 1, Shardmasters: 1, Groups: 2, StoreArgs: []string{"--forward"}})
	ctx := t.Context()
	require.NoError(t, c.JoinAll(ctx))
	first := c.Group(1).Members[0]
	session := send(t, first, "DISKV.SESSION")
	load := workload.StartTest(t, process.Client(t, c.Addrs()), 2)
	const grow = `for i = 1, 200 do
		local n = redis.call('rpush', KEYS[1], i)
		redis.call('hset', KEYS[2], n, i) redis.call('zadd', KEYS[3], n, n) redis.call('xadd', KEYS[4], '*', 'f', n)
	end
	return {redis.call('hlen', KEYS[2]), redis.call('zcard', KEYS[3]), redis.call('xlen', KEYS[4])}`
	step := 0
	for _, to := range []process.Programs{present, old} {
		for _, g := range c.All() {
			require.NoError(t, g.Stop(process.Patiently(t)))
			g.Members[0].Binary = to.Server()
			require.NoError(t, g.Start())
			require.NoError(t, g.Ready(ctx))

			step++
			n := strconv.Itoa(200 * step)
			for _, tag := range []string{"{a}", "{b}"} {
				require.Equal(t, "["+n+" "+n+" "+n+"]", send(t, first, "EVAL", grow, "4", tag+"list", tag+"hash", tag+"zset", tag+"stream"))
				send(t, first, "JSON.SET", tag+"json", "$", "0", "NX")
				require.Equal(t, n, send(t, first, "JSON.NUMINCRBY", tag+"json", ".", "200"))
				send(t, first, "BF.ADD", tag+"filter", n)
				require.Equal(t, strconv.Itoa(step), send(t, first, "BF.CARD", tag+"filter"))
			}
			once := []string{"DISKV.ONCE", "{a}once", session, strconv.Itoa(step), "INCR", "{a}once"}
			send(t, first, once...)
			for _, id := range []shard.GroupID{1, 2} {
				config, err := c.Masters.Move(ctx, shard.Range{First: 0, Last: shard.Count - 1}, id)
				require.NoError(t, err)
				require.NoError(t, c.Settled(ctx, config))
				require.Equal(t, strconv.Itoa(step), send(t, first, once...))
				load.AwaitWrites(5)
			}
		}
	}
	load.Verify()
}

// The snapshot has a level that no earlier release supports, and an option that those before 0.4 do not know.
func TestOlderReleasesRefuseANewShardmaster(t *testing.T) { eachOlderRelease(t, refuseShardmaster) }

func TestThePreviousReleaseRefusesANewShardmaster(t *testing.T) {
	refuseShardmaster(t, withPrevious(t))
}

func refuseShardmaster(t *testing.T, b builds) {
	t.Helper()
	g := process.StartCluster(t, process.Options{Binary: b.present.Server(), Size: 1, Shardmasters: 1, Groups: 1}).Shardmasters
	m := g.Members[0]
	require.NoError(t, g.AwaitField(t.Context(), "feature_level", release.Current.String()))
	_, key, err := envelope.NewKey()
	require.NoError(t, err)
	_, err = b.present.Run(t.Context(), "diskvctl option set backup-public-key", string(key), "--addr", m.Addr)
	require.NoError(t, err)
	send(t, m, "SAVE")
	require.NoError(t, g.Stop(process.Patiently(t)))
	requireRefusal(t, m, b.old)
}
