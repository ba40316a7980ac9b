package sharding

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv/internal/image"
	"diskv/shard"
)

// frozen is moving after the freeze.
func frozen(t *testing.T) (a, b *group) {
	t.Helper()
	a, b = moving(t)
	require.Empty(t, a.do(format.AppendFreeze(nil, 2, 2, 0, 1)))
	return a, b
}

func (g *group) arrival() Arrival { return g.Arrival(g.Migration().Incoming[0]) }

func (g *group) state() ShardState { return g.ShardState(shard.Of(key)) }

// next returns the command that installs the next chunk from a source.
func (g *group) next(source *group, limit int) []byte {
	g.t.Helper()
	in := g.Migration().Incoming[0]
	number, err := format.CursorBatch(in.Cursor)
	require.NoError(g.t, err)
	batch, ok := source.Outgoing(in.Config, in.To, number)
	require.True(g.t, ok)
	chunk, err := batch.Chunk(in.Cursor, limit)
	require.NoError(g.t, err)
	return format.AppendInstall(nil, in.Config, in.From.ID, chunk)
}

func TestCallOffsHaveGoldenBytes(t *testing.T) {
	for want, command := range map[string][]byte{
		`810e0000 0200000000000000 0100000000000000 03000000`:             format.AppendCallOff(nil, 2, 1, 3),
		`810f0000 0200000000000000 0100000000000000 03000000 01000000 80`: format.AppendThaw(nil, 2, 1, Arrival{Floor: 3, Awaited: []byte{0x80}}),
		`81100000 0200000000000000 0100000000000000`:                      format.AppendSeal(nil, 2, 1),
	} {
		require.Equal(t, golden.Hex(want), command)
		_, err := Decode(command, release.CallOff-1)
		require.ErrorIs(t, err, image.ErrKind)
	}
}

func TestACalledOffShardReturnsAndMovesAgain(t *testing.T) {
	a, b := frozen(t)
	first := b.next(a, 0)
	require.Empty(t, b.do(first))
	require.Equal(t, 1, b.MovingKeys())
	late := b.next(a, 0)

	require.Empty(t, b.do(format.AppendCallOff(nil, 2, 1, 1)))
	require.Zero(t, b.space.Bytes)
	require.Contains(t, b.do(late), CodeStaleChunk)
	require.Contains(t, b.do(first), CodeStaleChunk)
	require.True(t, a.MayFreeze(2, 2, 1))
	thaw := format.AppendThaw(nil, 2, 2, b.arrival())
	require.Empty(t, a.do(thaw))
	require.Equal(t, []ShardState{Leaving, Awaited}, []ShardState{a.state(), b.state()})
	require.Equal(t, 1, a.dataOf(shard.Of(key)).Deadlines.Len())
	require.Contains(t, a.do(format.AppendRelease(nil, 2, 2)), CodeTooEarly)

	require.Empty(t, a.do(format.AppendFreeze(nil, 2, 2, 1, 1)))
	require.Contains(t, b.do(format.AppendCallOff(nil, 2, 1, 1)), CodeStaleChunk)
	require.Empty(t, b.do(b.next(a, MaxChunk)))
	require.Empty(t, a.do(thaw))
	require.Equal(t, []ShardState{Elsewhere, Served}, []ShardState{a.state(), b.state()}, "a late thaw")
	require.Empty(t, a.do(format.AppendRelease(nil, 2, 2)))
	require.Zero(t, a.space.Bytes)
}

func TestOnlyAnAwaitedShardThaws(t *testing.T) {
	a, _ := frozen(t)
	require.Empty(t, a.do(format.AppendThaw(nil, 2, 2, Arrival{Floor: 1, Awaited: make([]byte, bitmapBytes)})))
	require.Equal(t, Elsewhere, a.state())
}

func TestARestartedStreamKeepsItsFloor(t *testing.T) {
	a, b := frozen(t)
	late := b.next(a, MaxChunk)
	require.Empty(t, b.do(format.AppendCallOff(nil, 2, 1, 1)))
	source := Source{Config: 2, From: b.config.Groups[0], To: 2, Shards: []shard.Range{{Last: shard.Count - 1}}}
	require.Empty(t, b.do(format.AppendRedirect(nil, 2, 1, 2, []Source{source})))
	require.Contains(t, b.do(late), CodeStaleChunk)
	a.BeginAnew(0)
	require.Empty(t, b.do(b.next(a, MaxChunk)))
	require.Equal(t, Served, b.state())
}

func TestASealedBatchNeverThaws(t *testing.T) {
	a, b := frozen(t)
	require.Empty(t, b.do(format.AppendCallOff(nil, 2, 1, 1)))
	require.Empty(t, a.do(format.AppendSeal(nil, 2, 2)))
	require.Empty(t, a.do(format.AppendThaw(nil, 2, 2, b.arrival())))
	require.Equal(t, Elsewhere, a.state())
}

func TestAnHeirPassesAnEmptiedBatch(t *testing.T) {
	a, b := frozen(t)
	_, survivor := moving(t)
	require.Empty(t, b.do(format.AppendCallOff(nil, 2, 1, 1)))
	require.Empty(t, a.do(format.AppendThaw(nil, 2, 2, b.arrival())))
	survivor.BeginAnew(0)
	require.True(t, survivor.arrival().Heir)
	require.Contains(t, survivor.do(format.AppendCallOff(nil, 2, 1, 1)), CodeStaleChunk)
	require.Empty(t, survivor.do(survivor.next(a, MaxChunk)))
	require.Equal(t, Awaited, survivor.state())
	require.Empty(t, a.do(format.AppendFreeze(nil, 2, 2, 1, 1)))
	require.Empty(t, survivor.do(survivor.next(a, MaxChunk)))
	require.Equal(t, Held, survivor.state())
}

func TestAShardThawsAfterAConfigHasGivenItBack(t *testing.T) {
	a, b := frozen(t)
	third := *a.config
	third.Num, third.Owner[shard.Of(key)] = 3, 1
	require.Empty(t, a.do(format.AppendTakeConfig(nil, &third, nil)))
	require.Empty(t, b.do(format.AppendCallOff(nil, 2, 1, 1)))
	require.Empty(t, a.do(format.AppendThaw(nil, 2, 2, b.arrival())))
	require.Equal(t, Leaving, a.state())

	source := Source{Config: 2, From: a.config.Groups[0], To: 2, Shards: []shard.Range{{Last: shard.Count - 1}}}
	require.Empty(t, a.do(format.AppendRedirect(nil, 3, 2, 1, []Source{source})), "group 2 is forfeited")
	require.Equal(t, Awaited, a.state())
	require.Empty(t, a.do(a.next(a, MaxChunk)))
	require.Empty(t, a.do(a.next(a, MaxChunk)))
	require.Equal(t, Served, a.state())
	require.Equal(t, 1, a.dataOf(shard.Of(key)).Items.Len())
}
