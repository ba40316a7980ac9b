package resume

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestADroppedMessageIsAGapOnlyOnItsChannel(t *testing.T) {
	r, c := keeping()
	publish(r, plain(peer, 8), "a")
	r.Tick(0)
	publish(r, plain(peer, 9), "b")
	ids, gap := resumeAt(r, c, "b")
	require.Equal(t, []ID{plain(peer, 9)}, ids)
	require.False(t, gap)
	_, gap = resumeAt(r, c, "b", "a")
	require.True(t, gap)
	_, gap = resumeAt(r, c)
	require.True(t, gap, "a pattern may match it")

	for range 2 * keptEras {
		r.Want()
		r.Tick(0)
	}
	_, gap = resumeAt(r, c, "c")
	require.True(t, gap, "the ring has forgotten the channel")
	require.Zero(t, r.Bytes())
}

func TestNobodyRestsWhileAProcessStarts(t *testing.T) {
	r, _ := keeping()
	for range startTicks {
		r.Tick(plenty)
	}
	rest := r.Rest(0)
	require.True(t, r.Lasts(rest))
	r.Introduce(stranger)
	r.Tick(plenty)
	require.False(t, r.Lasts(rest))
}

// The subscriber gets its positions from one member, and may resume at the other one in any second.
func TestASubscriberThatRestsCanResumeAtAnyTime(t *testing.T) {
	for _, perTick := range []int{3, 1000, 5000} {
		dice := rand.New(rand.NewPCG(1, uint64(perTick)))
		here, there := NewRing(own), NewRing(stranger)
		here.Introduce(stranger)
		for range dice.IntN(keptEras) {
			there.Tick(plenty)
		}
		var c Cursor
		var rest Rest
		next, positions, ticks := plain(peer, 0), 0, min(4*keptEras, 100_000/perTick)
		for range ticks {
			for _, r := range []*Ring{here, there} {
				r.Want()
				r.Introduce(peer)
				r.Tick(1 << 30)
			}
			if !here.Lasts(rest) {
				require.False(t, c.Advance(here.Position()))
				rest = here.Rest(dice.Uint64())
				positions++
			}
			for range perTick {
				next.Number++
				m := Message{ID: next, Channel: strconv.AppendUint(nil, next.Number, 10)}
				here.Add(m, 1<<30)
				there.Add(m, 1<<30)
			}
			_, gap := resumeAt(there, slices.Clone(c), "quiet")
			require.False(t, gap, perTick)
		}
		require.True(t, perTick > 3 || positions <= startTicks+ticks/restEras, positions)
		require.LessOrEqual(t, there.traces.bytes(), int64(2*keptEras*eraChannels*traceBytes))
	}
}
