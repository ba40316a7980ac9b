package work

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/piece"
)

func TestLongCopiesPause(t *testing.T) {
	b, pauses := Of(1), 0
	b.PauseEvery(StepBytes, func() bool {
		pauses++
		return true
	})
	long := bytes.Repeat([]byte("0123456"), StepBytes/2)
	out := b.Append([]byte("ab"), long)
	require.Equal(t, 3, pauses)
	out = b.Insert(out, 1, []byte("head"))
	require.Equal(t, 6, pauses)
	out = b.Grow(out, StepBytes)
	require.Equal(t, 9, pauses)
	require.True(t, bytes.Equal(slices.Concat([]byte("aheadb"), long), out))
	require.Zero(t, b.Spent())
}

func TestAPileKeepsItsOrder(t *testing.T) {
	var p Pile[int]
	for _, n := range []int{0, 3, chunkLength, 2*chunkLength + 1, 1, chunkLength + 1, keptChunks*chunkLength + 1, 2} {
		for i := range n {
			p.Add(i)
		}
		next := 0
		for v := range p.All() {
			require.Equal(t, next, *v)
			require.Same(t, v, p.At(next))
			next++
		}
		require.Equal(t, n, next)
		require.Equal(t, n, p.Len())
		p.Clear()
	}
}

func TestALongReplyLeavesLittleGarbage(t *testing.T) {
	const memory, value = 66 << 20, 2_000_000
	b := Of(1)
	b.LimitMemory(memory)
	var out []byte
	allocated := 0
	for len(out)+value <= memory/2 {
		before := cap(out)
		out = b.Grow(out, value)[:len(out)+value]
		if cap(out) != before {
			allocated += cap(out)
		}
	}
	require.Less(t, allocated, memory*4/5)
}

func TestFitCopiesOnlyABufferWithMuchUnusedRoom(t *testing.T) {
	b := Of(1)
	roomy := append(make([]byte, 0, 6*StepBytes), bytes.Repeat([]byte("01"), StepBytes/2)...)
	fitted := b.Fit(roomy)
	require.True(t, bytes.Equal(roomy, fitted))
	require.Less(t, cap(fitted), 2*StepBytes)
	snug := roomy[:3*StepBytes]
	require.Same(t, &snug[0], &b.Fit(snug)[0])
}

func TestAWaitForRoomPausesAndIsFree(t *testing.T) {
	steps := 3
	piece.DelayLargeBuffers(func(int) piece.Wait {
		return func() bool {
			steps--
			return steps >= 0
		}
	})
	b, pauses := Of(1), 0
	b.PauseEvery(StepBytes, func() bool {
		pauses++
		return true
	})
	b.Grow(nil, StepBytes)
	require.Zero(t, pauses)
	b.Grow(nil, 4*StepBytes)
	require.Equal(t, 3, pauses)
	require.Zero(t, b.Spent())
}
