package archive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestAFailedRequestBringsNoOldUsersBack(t *testing.T) {
	r := archived(t, "v")
	h, moment := r.outline(), Target{Slot: 6}
	newest := r.id.key(r.history().Segments[3].name())
	r.store.Store = watched{r.store.Store, func(name string) error { return map[string]error{newest: errDown}[name] }}
	_, err := h.Present(t.Context(), moment, 0, nil)
	require.ErrorContains(t, err, "repeat the command")
	_, err = h.Preview(t.Context(), moment, 0, nil)
	require.ErrorIs(t, err, errDown)
	_, err = h.Present(t.Context(), moment, 9, nil)
	require.NoError(t, err)
}

func TestADamagedEndLeavesTheUsersBeforeIt(t *testing.T) {
	r := archived(t, "v")
	r.spoil(r.history().Segments[3])
	for moment, want := range map[paxos.Slot]paxos.Slot{6: 9, 9: 0} {
		p, err := r.outline().Present(t.Context(), Target{Slot: moment}, 0, nil)
		require.NoError(t, err)
		require.Equal(t, want, p.slot)
		preview, err := r.outline().Preview(t.Context(), Target{Slot: moment}, 0, nil)
		require.NoError(t, err)
		require.EqualValues(t, 9, preview.UsersSlot)
		require.Error(t, preview.Doubt)
		require.Error(t, p.Doubt)
	}
}
