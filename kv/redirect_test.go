package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/kv/internal/sharding"
	"diskv/shard"
)

var allShards = []shard.Range{{First: 0, Last: shard.Count - 1}}

// Group 2 is gone. It never fetched its shards from group 1, and had to pass
// them on to groups 1 and 3.
func TestForfeitedShardsComeFromEarlierOwners(t *testing.T) {
	tags, ids := taggedShards(4)
	lost := shard.ID(0) // group 2 had it and still keeps it
	c := configs(give(1, 0, shard.Count-1), func(c *shard.Config) {
		for _, id := range ids {
			give(2, id, id)(c)
		}
	}, func(c *shard.Config) {
		give(3, ids[0], ids[0])(c)
		give(3, ids[1], ids[1])(c)
		give(1, ids[2], ids[2])(c)
		give(1, ids[3], ids[3])(c)
	})
	c[0].Owner[lost], c[1].Owner[lost], c[2].Owner[lost] = 0, 2, 2
	give(2, lost, lost)(c[1])
	give(3, lost, lost)(c[3])
	one, three := newGroup(t, 1), newGroup(t, 3)
	one.take(c[1], c[0])
	for i, tag := range tags {
		require.Equal(t, "+OK\r\n", one.do("SET "+tag+" "+strings.Repeat("x", 10*(i+1))))
	}
	require.Equal(t, "+OK\r\n", one.take(c[2], nil))
	require.Equal(t, "+OK\r\n", three.take(c[3], c[2]))
	require.Equal(t, "leaving leaving leaving leaving", one.states(ids))
	require.Equal(t, "awaited awaited elsewhere elsewhere", three.states(ids))

	var theirs []shard.Range
	for id, owner := range c[1].Owner {
		if owner == 1 {
			theirs = append(theirs, shard.Range{First: shard.ID(id), Last: shard.ID(id)})
		}
	}
	sources := []kv.Source{{Config: 2, From: groupOf(1), To: 2, Shards: theirs}}
	redirect := func(m *machine) string {
		return m.apply(kv.MigrationFormat.AppendRedirect(nil, 3, 2, m.store.Migration().Group, sources))
	}
	require.Equal(t, "+OK\r\n", redirect(three))
	require.Equal(t, kv.Served, three.store.Shards().ShardState(lost), "group 2 alone had it")
	require.Equal(t, "awaited awaited elsewhere elsewhere", three.states(ids))
	kv.RequireInvariants(t, three.store)
	three.pull(one, 1)
	require.Equal(t, "served served elsewhere elsewhere", three.states(ids))
	require.Equal(t, ":20\r\n", three.do("STRLEN "+tags[1]))
	require.Equal(t, uint64(3), three.store.Migration().Settled)
	kv.RequireInvariants(t, three.store)
	require.Contains(t, redirect(three), "-"+sharding.CodeStaleChunk+" ")

	// Group 1 also gets back shards that it still keeps itself.
	for batch := 0; one.store.Migration().Outgoing[0].Waiting > 0; batch++ {
		one.freeze(2, 2, batch)
	}
	require.Equal(t, "+OK\r\n", one.take(c[3], nil))
	require.Equal(t, "+OK\r\n", redirect(one))
	require.Equal(t, "elsewhere elsewhere awaited awaited", one.states(ids))
	one.pull(one, 1)
	require.Equal(t, "elsewhere elsewhere served served", one.states(ids))
	require.Equal(t, ":40\r\n", one.do("STRLEN "+tags[3]))
	kv.RequireInvariants(t, one.store)
	require.Equal(t, "+OK\r\n", one.apply(kv.MigrationFormat.AppendRelease(nil, 2, 2)))
	kv.RequireInvariants(t, one.store)
}

// The survivor of group 1 had not yet learned that shards went to group 2.
func TestRecoveredGroupServesItsShards(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 12182, 12182), give(2, 0, 0))
	one, two := newGroup(t, 1), newGroup(t, 2)
	one.take(c[1], c[0])
	one.do("SET foo old")
	one.do("SET bar old")
	again := newGroup(t, 1)
	again.store = copyOf(t, one.store)
	one.take(c[2], nil)
	two.take(c[2], c[1])
	two.pull(one, 1<<20)
	require.Equal(t, "+OK\r\n", two.do("SET foo new"))

	again.store.BeginAnew()
	kv.RequireInvariants(t, again.store)
	require.True(t, again.store.Migration().Detached)
	for _, line := range []string{"GET foo", "SET foo x", "GET bar"} {
		require.Contains(t, again.do(line), "-WRONGSHARD ", line)
	}
	require.Contains(t, again.do("FLUSHALL"), "-CLUSTERDOWN this group serves nothing until")
	require.Contains(t, again.do("DBSIZE"), "-CLUSTERDOWN ")
	require.Contains(t, again.apply(kv.MigrationFormat.AppendAttach(nil, 2)), "-"+sharding.CodeStaleConfig+" ")
	require.Equal(t, "+OK\r\n", again.take(c[2], nil))
	require.Equal(t, kv.Elsewhere, again.store.Shards().ShardState(12182), "nobody serves a shard here that has to leave")
	kv.RequireInvariants(t, again.store)
	require.Equal(t, "+OK\r\n", again.apply(kv.MigrationFormat.AppendAttach(nil, 2)))
	require.Equal(t, "-WRONGSHARD 12182 2\r\n", again.do("GET foo"))
	require.Equal(t, "$3\r\nold\r\n", again.do("GET bar"))
	require.Equal(t, "+OK\r\n", again.apply(kv.MigrationFormat.AppendRelease(nil, 2, 2)))
	require.Equal(t, "+OK\r\n", again.take(c[3], nil))
	kv.RequireInvariants(t, again.store)

	require.Equal(t, "+OK\r\n", again.apply(kv.MigrationFormat.AppendDetach(nil)), "another group has its place")
	require.Contains(t, again.do("GET bar"), "-WRONGSHARD ")
	kv.RequireInvariants(t, again.store)
}

// The group keeps the shards that it holds and owns in the oldest config of the
// shardmasters.
func TestRecoveredGroupSkipsConfigs(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, 4000), give(2, 12182, 12182), give(1, 0, 0))
	one := newGroup(t, 1)
	one.take(c[1], c[0])
	one.do("SET foo old")
	one.do("SET bar old")
	one.take(c[2], nil)
	one.freeze(2, 2, 0)
	require.Contains(t, one.apply(kv.MigrationFormat.AppendJump(nil, c[4])), "-"+sharding.CodeStaleConfig+" ")
	one.store.BeginAnew()
	kv.RequireInvariants(t, one.store)
	require.Equal(t, "+OK\r\n", one.apply(kv.MigrationFormat.AppendJump(nil, c[4])))
	kv.RequireInvariants(t, one.store)
	require.Contains(t, one.apply(kv.MigrationFormat.AppendJump(nil, c[4])), "-"+sharding.CodeStaleConfig+" ")
	require.Equal(t, "+OK\r\n", one.apply(kv.MigrationFormat.AppendAttach(nil, 4)))
	h := one.store.Migration()
	require.Equal(t, []any{uint64(4), 0, 0}, []any{h.Settled, len(h.Incoming), len(h.Outgoing)})
	require.Equal(t, kv.Served, one.store.Shards().ShardState(0))
	require.Contains(t, one.do("GET foo"), "-WRONGSHARD ")
	require.Equal(t, "$3\r\nold\r\n", one.do("GET bar"))
	require.Equal(t, ":1\r\n", one.do("DBSIZE"))
	kv.RequireInvariants(t, one.store)
}

// After its source began anew, a stream restarts with other batches. Shards
// that have already arrived stay as they are.
func TestStreamRestartsWithRecoveredSource(t *testing.T) {
	a, b, tags, ids := batchesMove(t)
	again := newGroup(t, 1)
	again.store = copyOf(t, a.store)
	require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 700)))
	install := func(from *machine, entries int) {
		for range entries {
			in := b.store.Migration().Incoming[0]
			batch, err := kv.MigrationFormat.CursorBatch(in.Cursor)
			require.NoError(t, err)
			o, ok := from.store.Shards().Outgoing(2, 2, batch)
			require.True(t, ok)
			chunk, err := o.Chunk(in.Cursor, 0)
			require.NoError(t, err)
			require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
		}
	}
	install(a, 4) // the empty shard, the first one, and a key of the second one
	require.Equal(t, "served awaited awaited awaited served", b.states(ids))
	require.Equal(t, ":101\r\n", b.do("APPEND "+tags[0]+" y"))

	again.store.BeginAnew()
	cursor := b.store.Migration().Incoming[0].Cursor
	batch, err := kv.MigrationFormat.CursorBatch(cursor)
	require.NoError(t, err)
	o, ok := again.store.Shards().Outgoing(2, 2, batch)
	require.True(t, ok, "batch 0 is the first one")
	_, err = o.Chunk(cursor, 0)
	require.ErrorContains(t, err, "cursor belongs to another batch")
	restart := []kv.Source{{Config: 2, From: groupOf(1), To: 2, Shards: allShards}}
	require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendRedirect(nil, 2, 1, 2, restart)))
	kv.RequireInvariants(t, b.store)
	install(again, 3)
	kv.RequireInvariants(t, b.store)
	b.pull(again, 1)
	require.Equal(t, "served served served served served", b.states(ids))
	require.Equal(t, ":101\r\n", b.do("STRLEN "+tags[0]))
	require.Equal(t, ":400\r\n", b.do("STRLEN "+tags[3]))
	kv.RequireInvariants(t, b.store)
}
