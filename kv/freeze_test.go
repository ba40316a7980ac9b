package kv_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/kv/internal/sharding"
	"diskv/shard"
)

// taggedShards returns n hash tags of different shards, and the shards.
func taggedShards(n int) (tags []string, ids []shard.ID) {
	for i := range n {
		tag := fmt.Sprintf("{%d}", i)
		tags, ids = append(tags, tag), append(ids, shard.Of([]byte(tag)))
	}
	return tags, ids
}

// batchesMove returns group 1, which loses five shards to group 2, and group 2,
// which awaits them. Four shards have one key each, of 100, 200, 300 and 400
// bytes. The fifth is empty.
func batchesMove(t *testing.T) (a, b *machine, tags []string, ids []shard.ID) {
	t.Helper()
	tags, ids = taggedShards(5)
	c := configs(give(1, 0, shard.Count-1), func(c *shard.Config) {
		for _, id := range ids {
			give(2, id, id)(c)
		}
	}, give(1, 0, 0), give(1, 0, 0))
	a, b = newGroup(t, 1), newGroup(t, 2)
	a.take(c[1], c[0])
	for i, tag := range tags[:4] {
		a.do("SET " + tag + " " + strings.Repeat("x", 100*(i+1)))
	}
	require.Equal(t, "+OK\r\n", a.take(c[2], nil))
	require.Equal(t, "+OK\r\n", b.take(c[2], c[1]))
	return a, b, tags, ids
}

func (m *machine) states(ids []shard.ID) string {
	var s []string
	for _, id := range ids {
		s = append(s, m.store.Shards().ShardState(id).String())
	}
	return strings.Join(s, " ")
}

func TestFreezeTakesItsBytesFromTheWaitingOnes(t *testing.T) {
	a, _, _, _ := batchesMove(t)
	total := a.store.Shards().WaitingBytes(a.store.Migration().Outgoing[0])
	a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, total/2))
	d := a.store.Migration().Outgoing[0]
	require.Positive(t, d.Bytes)
	require.Equal(t, total, d.Bytes+a.store.Shards().WaitingBytes(d))
}

func TestAScriptCannotFlushBesideTheLastFrozenBatch(t *testing.T) {
	const flush = "EVAL return(redis.call([[FLUSHALL]])) 0"
	a, _, _, _ := batchesMove(t)
	a.store.RaiseLevel(release.NoFlushDuringMoves)
	require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 1<<20)))
	require.Zero(t, a.store.Migration().Outgoing[0].Waiting)
	require.Contains(t, a.do(flush), "shards of this group are moving")
	require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendRelease(nil, 2, 2)))
	a.expect(flush, "+OK")
}

func TestACacheWhoseVictimsAreFrozenServesItsOtherShards(t *testing.T) {
	const script = `EVAL return(redis.call([[SET]],KEYS[1],1)) 1 other`
	for policy, want := range map[string]string{"volatile-lru": "+OK", "noeviction": "OOM"} {
		a, _, tags, _ := batchesMove(t)
		a.store.RaiseLevel(release.MovingVictims)
		a.expect("EXPIRE "+tags[0]+" 3600", ":1")
		a.expect(fmt.Sprint("DISKV.SETTINGS maxmemory-policy ", policy, " maxmemory ", a.store.Memory()/2), "+OK")
		require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 1<<20)))
		require.False(t, a.store.CanEvict())
		require.Contains(t, a.do("SET other v"), want, policy)
		require.Contains(t, a.do(script), want, policy)
		a.do("SETRANGE other 1100000 v")
		require.Contains(t, a.do("SET other v"), "-OOM", "the reserve is bounded")
	}
}

func TestShardsLeaveInBatchesSmallOnesFirst(t *testing.T) {
	a, b, tags, ids := batchesMove(t)
	freeze := func(batch uint32, bytes int64) string {
		return a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, batch, bytes))
	}
	leaves := func(batches, shards, waiting int, bytes int64) {
		t.Helper()
		require.Equal(t, []kv.Departure{{
			Config: 2, To: groupOf(2), Batches: batches, Shards: shards, Waiting: waiting, Bytes: bytes,
		}}, a.store.Migration().Outgoing)
		kv.RequireInvariants(t, a.store)
	}
	require.Equal(t, "leaving leaving leaving leaving leaving", a.states(ids))
	leaves(0, 0, 5, 0)
	require.Equal(t, "+OK\r\n", freeze(0, 400))
	require.Equal(t, "elsewhere elsewhere leaving leaving elsewhere", a.states(ids))
	o, _ := a.store.Shards().Outgoing(2, 2, 0)
	require.NotNil(t, o)
	size := a.store.Migration().Outgoing[0].Bytes
	leaves(1, 3, 2, size)

	// The group still serves the other shards. A repeated command, or one for
	// another batch, changes nothing.
	require.Equal(t, ":301\r\n", a.do("APPEND "+tags[2]+" y"))
	for _, batch := range []uint32{0, 2} {
		require.Equal(t, fmt.Sprintf("-STALEFREEZE the next batch for group 2 is 1, not %d\r\n", batch), freeze(batch, 400))
	}
	for _, other := range [][]byte{kv.MigrationFormat.AppendFreeze(nil, 1, 2, 1, 0), kv.MigrationFormat.AppendFreeze(nil, 2, 3, 1, 0)} {
		require.Contains(t, a.apply(other), "-"+sharding.CodeStaleFreeze+" no shards are waiting to migrate")
	}
	leaves(1, 3, 2, size)

	// A shard that is larger than a batch leaves alone.
	require.Equal(t, "+OK\r\n", freeze(1, 0))
	require.Equal(t, "elsewhere elsewhere elsewhere leaving elsewhere", a.states(ids))
	b.pull(a, 1<<20) // freezes the last one
	require.Equal(t, "elsewhere elsewhere elsewhere elsewhere elsewhere", a.states(ids))
	require.Equal(t, "served served served served served", b.states(ids))
	require.Equal(t, ":301\r\n", b.do("STRLEN "+tags[2]))
	require.Contains(t, freeze(3, 0), "-"+sharding.CodeStaleFreeze+" ")
	require.Equal(t, 3, a.store.Migration().Outgoing[0].Batches)
	require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendRelease(nil, 2, 2)))
	require.Empty(t, a.store.Migration().Outgoing)
	kv.RequireInvariants(t, a.store)
	require.Zero(t, a.store.Keys())
}

// A batch is at least as large as the sessions that every batch carries.
// Otherwise the sessions would be most of the stream.
func TestBatchGrowsWithItsSessions(t *testing.T) {
	a, _, _, ids := batchesMove(t)
	for i := range 20 {
		a.do(once(kv.NewSessionID(epoch, uint64(i)), 1, "stays", "INCR stays"))
	}
	a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 0))
	require.Equal(t, "elsewhere elsewhere elsewhere leaving elsewhere", a.states(ids))
}

// The source serves each shard until it freezes the shard's batch, even if the
// target has to pass the shard on.
func TestUnfrozenShardsAreServedAcrossConfigs(t *testing.T) {
	a, b, tags, ids := batchesMove(t)
	third := newGroup(t, 3)
	require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 250)))
	require.Equal(t, "elsewhere leaving leaving leaving elsewhere", a.states(ids))
	second := a.store.Migration().Config
	next := *second
	next.Num++
	give(3, ids[3], ids[3])(&next) // group 2 has to pass it on
	give(3, 0, 0)(&next)
	require.Equal(t, "+OK\r\n", a.take(&next, nil))
	require.Equal(t, "+OK\r\n", third.take(&next, second))
	require.Equal(t, "elsewhere leaving leaving leaving elsewhere", a.states(ids))
	require.Equal(t, ":401\r\n", a.do("APPEND "+tags[3]+" y"))
	kv.RequireInvariants(t, a.store)
	out := a.store.Migration().Outgoing
	require.Equal(t, []kv.Departure{
		{Config: 2, To: groupOf(2), Batches: 1, Shards: 2, Waiting: 3, Bytes: out[0].Bytes},
		{Config: 3, To: groupOf(3), Waiting: 1},
	}, out)
	a.store = copyOf(t, a.store)
	kv.RequireInvariants(t, a.store)

	b.pull(a, 100)
	require.Equal(t, "served served served served served", b.states(ids))
	require.Equal(t, uint64(2), b.store.Migration().Settled)
	require.Equal(t, "+OK\r\n", b.take(&next, nil))
	third.pull(a, 100)
	third.pull(b, 100)
	require.Equal(t, uint64(3), third.store.Migration().Settled)
	require.Equal(t, ":401\r\n", third.do("STRLEN "+tags[3]))
}

// The group still serves a leaving shard. It takes a config that returns the
// shard only after the other group has had it.
func TestShardCannotReturnBeforeItLeaves(t *testing.T) {
	a, b, tags, ids := batchesMove(t)
	next := *a.store.Migration().Config
	next.Num++
	give(1, ids[3], ids[3])(&next)
	h := a.store.Migration()
	require.False(t, h.CanTake(&next))
	require.Equal(t, fmt.Sprintf("-STALECONFIG shard %d, which config 3 returns to this group, has not migrated away yet\r\n", ids[3]),
		a.take(&next, nil))
	require.Equal(t, ":401\r\n", a.do("APPEND "+tags[3]+" y"))
	b.pull(a, 100)
	require.Equal(t, "+OK\r\n", a.take(&next, nil))
	require.Equal(t, "+OK\r\n", b.take(&next, nil))
	a.pull(b, 100)
	require.Equal(t, ":402\r\n", a.do("APPEND "+tags[3]+" y"))
	kv.RequireInvariants(t, a.store)
}

// The second batch carries the operations since the first one. The target knows
// them before it serves their shard.
func TestSessionsContinueBetweenBatches(t *testing.T) {
	a, b, tags, ids := batchesMove(t)
	small, large := tags[0], tags[3]
	id := kv.NewSessionID(epoch, 7)
	op := func(seq int, key string) string { return once(id, seq, key, "APPEND "+key+" z") }
	require.Equal(t, ":101\r\n", a.do(op(1, small)))
	require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 700)))
	install := func(batch uint32) {
		o, ok := a.store.Shards().Outgoing(2, 2, batch)
		require.True(t, ok)
		chunk, err := o.Chunk(b.store.Migration().Incoming[0].Cursor, 1<<20)
		require.NoError(t, err)
		require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
		require.Contains(t, b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)), "-"+sharding.CodeStaleChunk+" ")
	}
	install(0)
	require.Equal(t, "served served served awaited served", b.states(ids))
	require.Equal(t, shard.GroupID(1), b.store.Shards().AwaitedFrom(ids[3]))
	require.Zero(t, b.store.Shards().AwaitedFrom(ids[0]))
	require.Equal(t, golden.Hex("04 01000000"), b.store.Migration().Incoming[0].Cursor, "at the start of batch 1")
	require.Equal(t, ":101\r\n", b.do(op(1, small)), "a retry")

	require.Equal(t, ":102\r\n", b.do(op(2, small)))
	require.Equal(t, ":401\r\n", a.do(op(3, large)), "the other group's numbers are its own")
	require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 1, 0)))
	install(1)
	require.Equal(t, uint64(2), b.store.Migration().Settled)
	require.Equal(t, ":401\r\n", b.do(op(3, large)), "a retry, where the shard is now")
	require.Contains(t, b.do(op(1, small)), "-"+kv.CodeStaleSeq+" ", "a late copy")
	require.Contains(t, b.do(op(2, small)), "-"+kv.CodeStaleSeq+" ")
	require.Equal(t, ":401\r\n", b.do("STRLEN "+large))
}

// An image has the unfrozen shards, and the frozen ones with their batches.
func TestBatchesAreInImages(t *testing.T) {
	a, b, _, ids := batchesMove(t)
	for batch := range uint32(2) {
		require.Equal(t, "+OK\r\n", a.apply(kv.MigrationFormat.AppendFreeze(nil, 2, 2, batch, 400)))
	}
	all := records(t, a.store.Image())
	var heads [][]byte
	for _, r := range all {
		if r[0] == 7 || r[0] == 8 {
			heads = append(heads, r)
		}
	}
	number := func(of ...shard.ID) string {
		slices.Sort(of)
		s := ""
		for _, id := range of {
			s += fmt.Sprintf("%02x%02x", byte(id), byte(id>>8))
		}
		return s
	}
	const target = "0200000000000000 01000000 07000000 686f7374323a31"
	requireRecords(t, heads, []string{
		"07000000 01000000 0200000000000000" + target + number(ids[3]),
		"08000000 03000000 0200000000000000 00002a36fe9c9717 0000000000000000 00000000" + target + number(ids[0], ids[1], ids[4]),
		"08000000 01000000 0200000000000000 00002a36fe9c9717 0000000000000000 01000000" + target + number(ids[2]),
	})
	a.store = copyOf(t, a.store)
	kv.RequireInvariants(t, a.store)
	b.pull(a, 150)
	require.Equal(t, uint64(2), b.store.Migration().Settled)

	change := func(record int, at int, to byte) {
		bad := slices.Clone(all)
		i := slices.IndexFunc(all, func(r []byte) bool { return &r[0] == &heads[record][0] })
		bad[i] = bytes.Clone(all[i])
		bad[i][at] = to
		_, err := restore(bad)
		require.ErrorIs(t, err, kv.ErrRecord, "record %d, byte %d", record, at)
	}
	change(0, 4, 0)  // no such shard
	change(0, 8, 3)  // a config that does not exist yet
	change(0, 16, 1) // from the group to itself
	change(1, 32, 1) // batch 1 comes first
	change(2, 32, 2) // batch 1 is missing
	change(2, 32, 0) // batch 0 comes twice
}
