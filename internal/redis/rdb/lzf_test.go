package rdb

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInflateAgreesWithSingleTokens(t *testing.T) {
	chance := rand.New(rand.NewPCG(1, 2))
	for round := range 2000 {
		in, size := randomTokens(chance)
		damaged := round%2 == 1
		if damaged {
			in[chance.IntN(len(in))] = byte(chance.Uint32())
		}
		slow := reader{decoding: &decoding{budget: unlimited{}}, rest: in}
		want := make([]byte, 0, size)
		for len(slow.rest) > 0 && slow.err == nil {
			want = slow.token(want)
		}
		valid := slow.require(len(want) == size)
		require.True(t, valid || damaged)

		fast := reader{decoding: &decoding{budget: unlimited{}}, rest: in}
		got := fast.inflate(uint64(size))
		require.Equal(t, slow.err, fast.err)
		if valid {
			require.Equal(t, want, got)
		}
	}
}

// randomTokens returns valid LZF, and the size of its content.
func randomTokens(chance *rand.Rand) (in []byte, size int) {
	for range 1 + chance.IntN(40) {
		if size == 0 || chance.IntN(2) == 0 {
			length := 1 + chance.IntN(32)
			in = append(in, byte(length-1))
			for range length {
				in = append(in, byte(chance.Uint32()))
			}
			size += length
			continue
		}
		length, distance := 1+chance.IntN(10), chance.IntN(size)>>chance.IntN(8)
		in = append(in, byte(min(length, 7)<<5|distance>>8))
		if length >= 7 {
			in = append(in, byte(length-7))
		}
		in = append(in, byte(distance))
		size += length + 2
	}
	return in, size
}
