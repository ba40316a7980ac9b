package hll

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
)

func numbers(from, to int) (elements [][]byte) {
	for i := from; i < to; i++ {
		elements = append(elements, []byte(strconv.Itoa(i)))
	}
	return elements
}

func TestGoldenBytes(t *testing.T) {
	s, _ := New().Add(slices.Values(bytes.Fields([]byte("a b c"))), 3000)
	require.Equal(t, golden.Hex(`
		48594c4c 01 000000 0000000000000080 // magic, sparse, unused, no cached count
		60f3 80 50b1 84 4bfb 80 425a        // zeros around the values 1, 2, 1`), []byte(s))

	r := Registers{1, 2, 3, 63}
	require.Equal(t, golden.Hex(`48594c4c 00 000000 0000000000000080 8130fc 00`), []byte(r.Encode(s, 3000)[:20]))
}

// The counts are those of Redis 7.0.15 for the numbers from 0 on.
func TestCountsOfRedis(t *testing.T) {
	s, from := New(), 0
	for _, step := range [][2]int{{10, 10}, {1000, 1001}, {5000, 4985}, {100000, 99565}} {
		s, _ = s.Add(slices.Values(numbers(from, step[0])), 3000)
		var r Registers
		require.True(t, r.Merge(s))
		require.EqualValues(t, step[1], r.Count())
		require.Equal(t, step[0] > 1000, s.Dense())
		from = step[0]
	}
}

func TestCountNeverOverflows(t *testing.T) {
	for rank := byte(maxRank - 1); rank < 64; rank++ {
		r := Registers(bytes.Repeat([]byte{rank}, registers))
		require.Equal(t, int64(math.MaxInt64), r.Count())
	}
}

func TestCorruptRunsAreRefused(t *testing.T) {
	for _, runs := range []string{"", "7f", "7ffe", "7fff 00", "7ffe 81", "7fff 7fff 7fff 7fff 7fff"} {
		require.False(t, new(Registers).Merge(append(New()[:headSize], golden.Hex(runs)...)), runs)
	}
}

func FuzzSketch(f *testing.F) {
	for _, n := range []int{1, 100, 5000} {
		s, _ := New().Add(slices.Values(numbers(0, n)), 3000)
		f.Add([]byte(s), []byte("element"))
	}
	f.Fuzz(func(t *testing.T, b, element []byte) {
		s, ok := Parse(slices.Clone(b))
		if !ok {
			return
		}
		var want, got Registers
		next, ok := s.Add(slices.Values([][]byte{element}), 3000)
		require.Equal(t, b, []byte(s))
		require.Equal(t, want.Merge(s), ok)
		require.GreaterOrEqual(t, want.Count(), int64(0))
		i, rank := locate(element)
		if require.Equal(t, ok && rank > want[i], next != nil); next != nil {
			want[i] = rank
			require.True(t, got.Merge(next))
			require.Equal(t, want[:], got[:])
		}
	})
}

func TestSelfTestPasses(t *testing.T) { require.NoError(t, SelfTest()) }

func TestOneElementEditsTheRunsLikeAllRegisters(t *testing.T) {
	s, edited := New(), 0
	for n := 0; !s.Dense(); n++ {
		element := []byte(strconv.Itoa(n % 2500))
		want, _ := s.Add(slices.Values([][]byte{element}), 3000)
		if got, ok := s.AddSparse(element, 3000); ok {
			require.Equal(t, want, got)
			edited++
		}
		if want != nil {
			s = want
		}
	}
	require.Greater(t, edited, 1400)
	_, ok := New()[:headSize+1].AddSparse([]byte("a"), 3000)
	require.False(t, ok, "a corrupt sketch")
}
