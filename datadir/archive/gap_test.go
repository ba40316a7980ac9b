package archive

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMissingSegmentBeforeTheNewestMoment(t *testing.T) {
	r := archived(t, "v")
	r.delete(r.history().Segments[2])
	require.ErrorContains(t, r.history().Verify(t.Context(), nil), "slot 7 is missing")
	r.refuses(Target{}, "give --at 6")
	r.refuses(Target{Time: dateOf(11)}, "give --at 6")
	r.restores(Target{Slot: 6}, 6)

	r.writers[0].upkeep.hasten()
	r.work(r.writers[0])
	r.restores(Target{}, 12)
}

func TestVerifyTellsTheRetentionFromALoss(t *testing.T) {
	r := archived(t, "v")
	before := r.history()
	_, err := r.history().Prune(t.Context(), dateOf(7))
	require.NoError(t, err)
	require.NoError(t, before.Verify(t.Context(), nil))
	require.EqualValues(t, 5, before.Spans()[0].From.Slot)

	before = r.history()
	r.delete(before.Segments[1])
	require.ErrorContains(t, before.Verify(t.Context(), nil), "slot 7 is missing")
}

func TestVerifyTellsALostSegmentFromAGap(t *testing.T) {
	r := newRig(t)
	r.raise()
	r.choose(1)
	r.backUp()
	r.choose(2)
	w := r.writer(leading)                 // begins after the backup
	for _, n := range []int{2, 40, 2, 2} { // with an outage
		r.choose(n)
		r.work(w)
	}
	r.choose(2)
	r.backUp() // ahead of the log
	r.covers(2, 2, 6, 6, 46, 50, 52, 52)

	h := r.history()
	last := len(h.Segments) - 1
	r.delete(h.Segments[last])
	require.ErrorContains(t, r.history().Verify(t.Context(), nil), "slots 49 to 50 are missing")
	r.work(w)
	r.delete(h.Segments[last-1])
	require.ErrorContains(t, r.history().Verify(t.Context(), nil), "slots 47 to 50 are missing")
	r.restores(Target{}, 52)

	_, err := r.history().Prune(t.Context(), dateOf(100))
	require.NoError(t, err)
	require.Empty(t, r.history().gaps)
	r.covers(52, 52)
}
