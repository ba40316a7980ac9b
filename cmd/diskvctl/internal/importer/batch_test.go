package importer

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/shard"
)

func TestBatchesHaveEachKeyOnceInTheOrderOfShards(t *testing.T) {
	const keys = 40_000
	for sharded, width := range map[bool]shard.ID{false: rangeShards, true: 1} {
		seen := map[string]bool{}
		q := &batcher{sharded: sharded, send: func(b *batch) error {
			b.sort()
			var ids []shard.ID
			for _, it := range b.all() {
				key := string(b.key(it))
				if seen[key] || string(b.value(it)[:len(key)]) != key {
					return fmt.Errorf("%s is repeated, or has another value", key)
				}
				seen[key], ids = true, append(ids, shard.Of(b.key(it)))
			}
			require.True(t, slices.IsSorted(ids))
			require.Equal(t, ids[0]/width, ids[len(ids)-1]/width)
			require.LessOrEqual(t, b.cost, batchBytes)
			return nil
		}}
		value := make([]byte, 200)
		for i := range keys {
			r := rdb.Record{Key: fmt.Append(nil, "key:", i), Value: rdb.Value{Kind: rdb.KindString, Strings: [][]byte{value}}}
			copy(value, r.Key)
			require.NoError(t, q.add(&r))
		}
		require.True(t, sharded || len(seen) > 0, "the target waits for the whole source")
		require.NoError(t, q.flush())
		require.Len(t, seen, keys)
	}
}

func TestRecycledBatchesHaveOnlyTheirOwnPayloads(t *testing.T) {
	const keys = 10_000
	seen := map[string]bool{}
	q := new(batcher)
	q.send = func(b *batch) error {
		defer q.recycle(b)
		b.sort()
		for _, it := range b.all() {
			require.True(t, bytes.HasSuffix(b.value(it), make([]byte, 8)))
			require.NoError(t, b.visit(it, func(r *rdb.Record) error {
				require.False(t, seen[string(r.Key)])
				require.Equal(t, [][]byte{r.Key}, r.Value.Strings)
				seen[string(r.Key)] = true
				return nil
			}))
		}
		return nil
	}
	for i := range keys {
		key := fmt.Append(nil, i)
		require.NoError(t, q.add(&rdb.Record{Key: key, Value: rdb.Value{Kind: rdb.KindSet, Strings: [][]byte{key}}}))
	}
	require.NoError(t, q.flush())
	require.Len(t, seen, keys)
}
