package backlog

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACursorOutlivesTheBacklogsBytes(t *testing.T) {
	const start, keep = 1000, 3 * blockBytes
	random, id := rand.NewChaCha8([32]byte{}), ID{1}
	b := New(Position{id, start})
	slow, _ := b.Seek(b.End())
	var all []byte
	read := func(c Cursor) (got []byte) {
		for c.Offset() < b.End().Offset {
			got = append(got, c.Next(b.End().Offset)...)
		}
		return got
	}
	for _, n := range []int{1, blockBytes - 1, 7, 5 * blockBytes, blockBytes - 7, 0, 99} {
		part := make([]byte, n)
		_, _ = random.Read(part)
		b.Append(part, keep)
		all = append(all, part...)

		kept := b.End().Offset - b.Start()
		require.True(t, kept >= min(keep, int64(len(all))) && kept < keep+blockBytes, kept)
		for _, offset := range []int64{b.Start(), b.Start() + kept/2, b.End().Offset} {
			c, ok := b.Seek(Position{id, offset})
			require.True(t, ok)
			require.Equal(t, string(all[offset-start:]), string(read(c)))
		}
		for _, p := range []Position{{id, b.Start() - 1}, {id, b.End().Offset + 1}, {ID{2}, b.Start()}} {
			_, ok := b.Seek(p)
			require.False(t, ok, p)
		}
	}
	require.Equal(t, all, read(slow))
}

func FuzzParsePosition(f *testing.F) {
	id := strings.Repeat("0a", 20)
	for _, text := range []string{id + ":14", id + ":-1", id, id[2:] + ":1", ":", id + ":99999999999999999999"} {
		_, ok := ParsePosition(text)
		require.Equal(f, text == id+":14", ok, text)
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if p, ok := ParsePosition(text); ok {
			again, _ := ParsePosition(p.String())
			require.Equal(t, p, again)
			require.GreaterOrEqual(t, p.Offset, int64(0))
		}
	})
}
