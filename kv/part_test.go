package kv

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/seq"
	"diskv/internal/wire"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

func twoParts() []byte {
	entries := seq.Seq{Form: draft.HashedForm}
	it := keyspace.NewCollection(TypeHash, []byte("k"), entries.Splice(0, 0,
		seq.Entry{Key: draft.AppendHashed(nil, []byte("a")), Value: []byte("1")}, seq.Entry{Key: draft.AppendHashed(nil, []byte("b"))}), 5)
	b, next := appendPart(nil, &it, 0, 1)
	b, _ = appendPart(b, &it, next, 1)
	return b
}

func TestPartsGolden(t *testing.T) {
	want := `0500000000000000 02 01000000 6b 0a000000 01 01 05 01 c1d04330 61 31
		0500000000000000 02 01000000 6b 09000000 01 02 05 00 d280b0c4 62
		05 03000000 0100000000000000 0200 6b`
	cursor := position{kind: behindItem, batch: 3, sent: 1, shard: 2, key: []byte("k")}
	require.Equal(t, strings.Join(strings.Fields(want), ""), hex.EncodeToString(cursor.append(twoParts())))
}

func FuzzPart(f *testing.F) {
	f.Add(twoParts())
	f.Fuzz(func(t *testing.T, b []byte) {
		in := wire.NewReader(b)
		if p := readPart(in); in.Err() == nil && p.kind != TypeString {
			it := keyspace.NewCollection(p.kind, p.key, new(seq.Seq).Splice(0, 0, p.entries...), p.expiry)
			again, _ := appendPart(nil, &it, 0, len(b))
			require.Equal(t, p.entries, readPart(wire.NewReader(again)).entries)
		}
	})
}
