package undo

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/history"
)

func TestOnlyAnAddressWithAPortTellsThatASlotHasOneClient(t *testing.T) {
	t.Parallel()
	for client, one := range map[history.Client]bool{
		{Addr: "10.0.0.1:5120"}:                  true,
		{Addr: "/run/diskv.sock:0"}:              false,
		{Addr: "/run/diskv.sock:0", Name: "web"}: false,
		{}:                                       false,
	} {
		s := selected{selection: &history.Selection{Slots: []history.Position{{Slot: 7}}}}
		for n := range 2 {
			var w history.Write
			w.Origin = history.Position{Slot: 7, N: n + 1}
			w.Client = client
			s.add(describe(&w, 0), "")
		}
		require.Equal(t, one, s.checkBareSlot() == nil, client)
	}
}
