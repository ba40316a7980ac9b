package image

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/golden"
	"diskv/internal/wire"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

func twoParts() []byte {
	entries := seq.Seq{Form: draft.HashedForm}
	it := keyspace.NewCollection(keyspace.TypeHash, []byte("k"), entries.Splice(0, 0,
		seq.Entry{Key: draft.AppendHashed(nil, []byte("a")), Value: []byte("1")}, seq.Entry{Key: draft.AppendHashed(nil, []byte("b"))}), 5)
	b, next := appendPlainPart(nil, &it, 0, 1)
	b, _ = appendPlainPart(b, &it, next, 1)
	return b
}

func TestPartsGolden(t *testing.T) {
	want := `0500000000000000 02 01000000 6b 0a000000 01 01 05 01 c1d04330 61 31
		0500000000000000 02 01000000 6b 09000000 01 02 05 00 d280b0c4 62`
	require.Equal(t, strings.Join(strings.Fields(want), ""), hex.EncodeToString(twoParts()))
}

func FuzzPart(f *testing.F) {
	f.Add(twoParts())
	f.Fuzz(func(t *testing.T, b []byte) {
		in := wire.NewReader(b)
		if p := ReadPart(in); in.Err() == nil && p.Type != keyspace.TypeString {
			it := keyspace.NewCollection(p.Type, p.Key, new(seq.Seq).Splice(0, 0, p.Entries...), p.Expiry)
			again, _ := appendPlainPart(nil, &it, 0, len(b))
			require.Equal(t, p.Entries, ReadPart(wire.NewReader(again)).Entries)
		}
	})
}

// stringParts returns a string that ends two bytes after its first part, and both parts.
func stringParts() (value, first, last []byte) {
	value = append(bytes.Repeat([]byte{'a'}, stringPartBytes), "yz"...)
	it := keyspace.NewItem(keyspace.TypeString, []byte("k"), value, 5)
	first, next := AppendPart(nil, &it, 0, PartBytes, true)
	last, _ = AppendPart(nil, &it, next, PartBytes, true)
	return value, first, last
}

func TestPartsOfAStringHaveGoldenBytes(t *testing.T) {
	value, first, last := stringParts()
	head := golden.Hex(`0500000000000000 80 01000000 6b // expiry, type, key
		81fe0700 01 // length, place`)
	require.Equal(t, head, first[:len(head)])
	require.True(t, bytes.Equal(value[:stringPartBytes], first[len(head):]))
	require.Equal(t, golden.Hex(`0500000000000000 80 01000000 6b 05000000 80fa3f 797a`), last)
}

func FuzzStringPart(f *testing.F) {
	_, first, last := stringParts()
	f.Add(last)
	f.Fuzz(func(t *testing.T, b []byte) {
		in := wire.NewReader(b)
		head, p := ReadPart(wire.NewReader(first)), ReadPart(in)
		if in.Err() != nil || p.First != head.Next || !bytes.Equal(p.Key, head.Key) {
			return
		}
		s := new(keyspace.NewSpace())
		d := s.NewShard()
		Receive(s, d, &head, 1, 0)
		it := Receive(s, d, &p, 1, 0)
		require.True(t, it.Paged())
		require.Equal(t, p.Value, it.Slice(stringPartBytes, it.ValueLen()))
	})
}
