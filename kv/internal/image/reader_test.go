package image

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// read restores the keys among some records, and skips the content of other parts.
func read(records [][]byte) (*keyspace.Space, error) {
	space := keyspace.NewSpace()
	r := NewReader(&space)
	for _, b := range records {
		in := wire.NewReader(b)
		switch kind, count := r.Begin(in); kind {
		case State:
			r.ReadHeader(in, count)
		case Keys:
			r.ReadKeys(in, count, nil)
		case End:
			r.ReadEnd(in, 0)
		default:
			in.Fixed(in.Len())
		}
		if err := in.Close(); err != nil {
			return nil, err
		}
	}
	return &space, nil
}

func TestOnlyTheWrittenOrderOfRecordsIsRead(t *testing.T) {
	space := keyspace.NewSpace()
	for n := range 3 {
		key := []byte{byte(n)}
		space.Replace(&space.DBs[0], shard.Of(key), keyspace.NewItem(keyspace.TypeString, key, make([]byte, recordTarget/2), 5))
	}
	var all [][]byte
	w := NewWriter(func(b []byte) error {
		all = append(all, bytes.Clone(b))
		return nil
	}, false)
	w.Header(Header{Slot: 1, Level: release.Current})
	w.Record(Source, slices.Clip)
	w.Database(&space.DBs[0])
	w.End(3, 0)
	require.Len(t, all, 5, "the keys fill two records")

	back, err := read(all)
	require.NoError(t, err)
	require.Equal(t, []int64{3, 3, space.Bytes}, []int64{int64(back.Keys), int64(back.Expires), back.Bytes})
	for i := range all[1:] {
		swapped := slices.Clone(all)
		swapped[i], swapped[i+1] = all[i+1], all[i]
		_, err := read(swapped)
		require.Error(t, err, "records %d and %d", i, i+1)
	}
	_, err = read(slices.Delete(slices.Clone(all), 2, 3))
	require.ErrorIs(t, err, errCounts)
	_, err = read([][]byte{all[0], record.AppendHead(nil, 0xff, 0)})
	require.ErrorIs(t, err, ErrKind)
}

func TestEachLevelHasAFormatOfItsOwn(t *testing.T) {
	var formats []uint32
	for level := release.First; level <= release.Current; level++ {
		formats = append(formats, formatAt(level))
	}
	require.Equal(t, []uint32{3, 4, 5, 6, 7, 8, 9, 10}, formats, "an older release must refuse an image before it meets a new record")
}
