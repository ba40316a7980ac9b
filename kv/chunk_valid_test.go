package kv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// The checks accept the values that commands make, wherever a chunk ends.
func TestValidCollectionsPassTheChecksOfChunks(t *testing.T) {
	moving := shard.Of([]byte("m"))
	c := configs(give(1, 0, shard.Count-1), give(2, moving, moving))
	a := newGroup(t, 1)
	a.take(c[1], c[0])
	a.mustDo(append(everyType("{m}", 1), everyType("{m}", 2)...)...)
	want := a.store.Image().DataDigest()
	a.take(c[2], nil)
	a.freeze(2, 2, 0)
	out, _ := a.store.Shards().Outgoing(2, 2, 0)
	for _, limit := range []int{0, 300, kv.MaxChunk} {
		b := newGroup(t, 2)
		b.store.RaiseLevel(release.Second)
		b.take(c[2], c[1])
		for n := 1; len(b.store.Migration().Incoming) > 0; n++ {
			chunk, err := out.Chunk(b.store.Migration().Incoming[0].Cursor, limit)
			require.NoError(t, err)
			require.NoError(t, b.store.Shards().CheckChunk(chunk))
			require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
			if n%100 == 0 { // a restart in the middle of a collection
				b.store = copyOf(t, b.store)
				b.store.RaiseLevel(release.Second)
			}
		}
		require.Equal(t, want, b.store.Image().DataDigest(), "limit %d", limit)
	}
}
