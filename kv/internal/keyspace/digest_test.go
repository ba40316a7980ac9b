package keyspace

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
)

func TestDigestIgnoresPacking(t *testing.T) {
	digest := func(it Item) uint64 {
		s := NewSpace()
		s.addChangeEffect(&s.DBs[0], it, 0)
		return s.Effects
	}
	key := []byte("k")
	for _, size := range []int{1, 14, 200} {
		var entries seq.Seq
		for i := range digestedEntries + 2 {
			entries = entries.Splice(i, i, seq.Entry{Key: bytes.Repeat([]byte{byte(i)}, size)})
			packed := NewItemOf(TypeList, key, seq.PackedHead+entries.Bytes(), 0)
			entries.Pack(packed.Flat()[:0])
			require.Equal(t, digest(NewLarge(TypeList, key, new(entries), 0)), digest(packed), "%d entries of %d bytes", i+1, size)
		}
	}
}
