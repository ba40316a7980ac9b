package kv

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/wire"
	"diskv/kv/internal/keyspace"
)

// stringParts returns a string that ends two bytes after its first part, and both parts.
func stringParts() (value, first, last []byte) {
	value = append(bytes.Repeat([]byte{'a'}, stringPartBytes), "yz"...)
	it := keyspace.NewItem(TypeString, []byte("k"), value, 5)
	first, next := appendItemPart(nil, &it, 0, partBytes, true)
	last, _ = appendItemPart(nil, &it, next, partBytes, true)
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
		head, p := readPart(wire.NewReader(first)), readPart(in)
		if in.Err() != nil || p.first != head.next || !bytes.Equal(p.key, head.key) {
			return
		}
		d := new(keyspace.NewSpace()).NewShard()
		receive(d, &head, 1, 0)
		it, _ := receive(d, &p, 1, 0)
		require.True(t, it.Paged())
		require.Equal(t, p.value, it.Slice(stringPartBytes, it.ValueLen()))
	})
}
