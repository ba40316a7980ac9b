package process

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server/transport"
)

func TestLinkConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var numbers, frames []byte
		for n := range byte(100) {
			numbers = append(numbers, n)
			frames = transport.AppendFrame(frames, transport.LaneControl, []byte{n})
		}
		l := newLink()
		var took time.Duration
		send := func(c Condition) (got []byte) {
			l.set(c)
			var out bytes.Buffer
			begun := time.Now()
			l.forward(t.Context(), &out, bytes.NewReader(frames), rand.New(rand.NewPCG(1, 1)))
			took = time.Since(begun)
			for f, err := transport.ReadFrame(&out); err == nil; f, err = transport.ReadFrame(&out) {
				got = append(got, f.Bytes[len(f.Bytes)-1])
			}
			return got
		}
		require.Equal(t, numbers, send(Condition{}))
		require.Zero(t, took)
		require.Empty(t, send(Condition{Refused: true}))

		time.AfterFunc(time.Hour, func() { l.set(Condition{}) })
		require.Equal(t, numbers, send(Condition{Cut: true}))
		require.Equal(t, time.Hour, took, "the messages arrive after the cut")

		require.Equal(t, numbers, send(Condition{Delay: time.Second}))
		require.InDelta(t, 0.9, took.Seconds(), 0.1)

		got := send(Condition{Delay: time.Second, Reorder: true, Duplicate: 0.3})
		require.Greater(t, len(got), 110)
		require.False(t, slices.IsSorted(got))
		require.Subset(t, got, numbers, "no message is lost")

		got = send(Condition{Loss: 0.5})
		require.IsIncreasing(t, got)
		require.InDelta(t, 50, len(got), 20)
	})
}
