package seq

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

type countingCopier struct{ bytes int }

func (*countingCopier) Reserve(n int) []byte { return make([]byte, 0, n) }

func (c *countingCopier) Append(dst, more []byte) []byte {
	c.bytes += len(more)
	return append(dst, more...)
}

func TestSpliceWithLeavesLargeEntriesToTheCopier(t *testing.T) {
	small, large := Entry{Key: []byte("s")}, Entry{Key: []byte("k"), Value: bytes.Repeat([]byte("v"), largeEntry)}
	encoded := func(s Seq) (all []byte) {
		for _, e := range s.Forward(0, s.Len()) {
			all = e.Append(all)
		}
		require.Len(t, all, s.Bytes())
		return all
	}
	var old Seq
	for i := range 200 {
		old = old.Splice(i, i, Entry{Key: []byte{byte(i)}})
	}
	for _, add := range [][]Entry{{large}, {small, large, large, small}} {
		for _, at := range [][2]int{{0, 0}, {0, 200}, {70, 150}, {200, 200}} {
			var c countingCopier
			require.True(t, bytes.Equal(encoded(old.Splice(at[0], at[1], add...)), encoded(old.SpliceWith(&c, at[0], at[1], add...))))
			require.Equal(t, (len(add)+1)/2*(largeEntry+1), c.bytes)
		}
	}
}
