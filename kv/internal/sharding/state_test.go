package sharding

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/session"
	"diskv/shard"
)

var format Format

func TestCursorWithinAnItemHasGoldenBytes(t *testing.T) {
	cursor := position{kind: behindItem, batch: 3, sent: 1, shard: 2, key: []byte("k")}
	require.Equal(t, golden.Hex(`05 03000000 0100000000000000 0200 6b`), cursor.encode())
}

// group is a state with a host that counts.
type group struct {
	*State
	t             *testing.T
	facts         Facts
	left, arrived int
}

func (g *group) ShardLeft(shard.ID, *keyspace.ShardData) { g.left++ }
func (g *group) ShardArrived(*keyspace.ShardData)        { g.arrived++ }
func (*group) ServiceChanged()                           {}

func (*group) CheckPart(*image.Part, *seq.Seq, release.Level) error { return nil }

func newGroup(t *testing.T, id shard.GroupID, logTime int64) *group {
	t.Helper()
	g := &group{t: t, facts: Facts{Level: release.Current, LogTime: logTime}}
	g.State = New(id, new(keyspace.NewSpace()), new(session.NewTable()), g)
	return g
}

func (g *group) do(command []byte) (refusal string) {
	g.t.Helper()
	c, err := Decode(command, g.facts.Level)
	require.NoError(g.t, err)
	refusal, _ = g.Apply(c, g.facts)
	_, err = g.Verify()
	require.NoError(g.t, err)
	return refusal
}

var key = []byte("k")

// moving returns two groups whose config moves the shard of key from a to b. The log time of b is a second ahead.
func moving(t *testing.T) (a, b *group) {
	t.Helper()
	first := shard.Config{Num: 1, Groups: []shard.Group{{ID: 1, Servers: []string{"a:1"}}, {ID: 2, Servers: []string{"b:1"}}}}
	for i := range first.Owner {
		first.Owner[i] = 1
	}
	second := first
	second.Num, second.Owner[shard.Of(key)] = 2, 2
	a, b = newGroup(t, 1, 0), newGroup(t, 2, 1000*nanosPerMilli)
	require.Empty(t, a.do(format.AppendTakeConfig(nil, &first, nil)))
	a.space.Replace(&a.space.DBs[0], shard.Of(key), keyspace.NewItem(keyspace.TypeString, key, []byte("v"), 500))
	require.Empty(t, a.do(format.AppendTakeConfig(nil, &second, nil)))
	require.Empty(t, b.do(format.AppendTakeConfig(nil, &second, &first)))
	return a, b
}

func TestAtMostOneGroupServesAMovingShard(t *testing.T) {
	a, b := moving(t)
	id := shard.Of(key)
	states := func() []ShardState { return []ShardState{a.ShardState(id), b.ShardState(id)} }
	require.Equal(t, []ShardState{Leaving, Awaited}, states())
	require.Contains(t, a.do(format.AppendRelease(nil, 2, 2)), CodeTooEarly)

	require.Empty(t, a.do(format.AppendFreeze(nil, 2, 2, 0, 1)))
	require.Contains(t, a.do(format.AppendFreeze(nil, 2, 2, 0, 1)), CodeStaleFreeze)
	require.Equal(t, []ShardState{Elsewhere, Awaited}, states())

	batch, _ := a.Outgoing(2, 2, 0)
	chunk, err := batch.Chunk(nil, MaxChunk)
	require.NoError(t, err)
	b.facts.Full = true
	require.Contains(t, b.do(format.AppendInstall(nil, 2, 1, chunk)), "OOM")
	b.facts.Full = false
	require.Empty(t, b.do(format.AppendInstall(nil, 2, 1, chunk)))
	require.Contains(t, b.do(format.AppendInstall(nil, 2, 1, chunk)), CodeStaleChunk)
	require.Equal(t, []ShardState{Elsewhere, Served}, states())
	it, _ := b.space.DBs[0].Get(id, key)
	require.EqualValues(t, 1500, it.Expiry(), "the key keeps its time to live")
	require.EqualValues(t, -1000, b.sessions.Offset(), "an empty group adopts the session time")

	require.Empty(t, a.do(format.AppendRelease(nil, 2, 2)))
	require.Zero(t, a.space.Bytes)
	require.Equal(t, []int{1, 1}, []int{a.left, b.arrived})
}

func TestASurvivorServesNothingUntilItsConfigIsConfirmed(t *testing.T) {
	a, _ := moving(t)
	a.BeginAnew(0)
	require.Equal(t, []ShardState{Held, Elsewhere}, []ShardState{a.ShardState(0), a.ShardState(shard.Of(key))})
	require.Contains(t, a.do(format.AppendAttach(nil, 1)), CodeStaleConfig)
	require.Empty(t, a.do(format.AppendAttach(nil, 2)))
	require.True(t, a.Serves(0))
}

func TestACommandNeedsItsLevel(t *testing.T) {
	for kind, level := range map[byte]release.Level{KindPrograms: release.SharedPrograms, KindSetupChanges: release.SharedSetup} {
		_, err := Decode(AppendPayload(nil, kind, nil), level-1)
		require.ErrorIs(t, err, image.ErrKind)
		_, err = Decode(AppendPayload(nil, kind, nil), level)
		require.NoError(t, err)
	}
}

func TestDescribe(t *testing.T) {
	one := &shard.Config{Num: 1, Groups: []shard.Group{{ID: 1, Servers: []string{"a:1"}}}}
	for i := range one.Owner {
		one.Owner[i] = 1
	}
	zero := &shard.Config{}
	take := format.AppendTakeConfig(nil, one, zero)
	require.True(t, IsCommand(take))
	h, err := format.Describe(take)
	require.NoError(t, err)
	require.Equal(t, MigrationCommand{Name: "take", Config: 1, Taken: one, Previous: zero}, h)
	h, err = format.Describe(format.AppendTakeConfig(nil, one, nil))
	require.NoError(t, err)
	require.Nil(t, h.Previous)

	head := ChunkHead{Config: 3, From: 2, To: 1, LogTime: 5, Start: []byte{}, Next: []byte{}, Last: true}
	chunk := appendChunk(nil, &head, []byte("x"))
	h, err = format.Describe(format.AppendInstall(nil, 3, 2, chunk))
	require.NoError(t, err)
	require.Equal(t, MigrationCommand{Name: "install", Config: 3, Group: 2, Chunk: &head, ChunkBytes: len(chunk)}, h)
	h, err = format.Describe(format.AppendInstall(nil, 3, 2, []byte("no chunk")))
	require.NoError(t, err, "it is refused when it is executed, by everybody alike")
	require.Nil(t, h.Chunk)

	h, err = format.Describe(format.AppendRelease(nil, 3, 2))
	require.NoError(t, err)
	require.Equal(t, MigrationCommand{Name: "release", Config: 3, Group: 2}, h)
	h, err = format.Describe(format.AppendFreeze(nil, 3, 2, 5, 1<<20))
	require.NoError(t, err)
	require.Equal(t, MigrationCommand{Name: "freeze", Config: 3, Group: 2, Batch: 5, BatchBytes: 1 << 20}, h)
	h, err = format.Describe([]byte{commandVersion, 99, 0, 0, 1, 2})
	require.NoError(t, err)
	require.Equal(t, "kind 99", h.Name)

	for _, bad := range [][]byte{nil, {commandVersion}, take[:len(take)-1], append(take[:len(take):len(take)], 0), {1, 1, 0, 0}} {
		_, err := format.Describe(bad)
		require.Error(t, err)
	}
}
