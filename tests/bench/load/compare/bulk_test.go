package main

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBulkRowsHaveMediansAndRatiosByRound(t *testing.T) {
	n := &numbers{Bulk: map[string]*bulkResults{
		"move":          {origin: origin{Date: "2026-01-02"}, Scale: 0.5, Rounds: []pair{{40, 8}, {63, 9}, {60, 10}}},
		"restart-saved": {origin: origin{Date: "2026-01-02"}, Scale: 1, Rounds: []pair{{2, 4}}},
	}}
	page, err := n.page()
	require.NoError(t, err)
	require.Contains(t, string(page), "2026-01-02:")
	require.Contains(t, string(page), "| restart with five million keys in a snapshot | 2.0 s | Valkey | 4.0 s | 0.5× |\n"+
		"| move of 1 GiB in shards of 128 KiB (`--scale 0.5`) | 60 MiB/s | the previous release | 9.0 MiB/s | 6.0× (5.0–7.0) |\n")
	require.NotContains(t, string(page), "| import of")
}

func TestEachSideIsFirstInTurn(t *testing.T) {
	calls := 0.0
	next := func() (float64, error) {
		calls++
		return calls, nil
	}
	for round, want := range []pair{{1, 2}, {4, 3}} {
		got, err := inTurn(next, next)(round)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	_, err := inTurn(next, func() (float64, error) { return 0, io.EOF })(0)
	require.ErrorIs(t, err, io.EOF)
}

func TestBulkPartsAreSelectedAloneOrTogether(t *testing.T) {
	parts, err := parseParts("Move,zones")
	require.NoError(t, err)
	require.Equal(t, []string{"move", "zones"}, parts)
	parts, err = parseParts("bulk")
	require.NoError(t, err)
	require.Len(t, parts, len(bulkParts))
	_, err = parseParts("rejoin")
	require.ErrorContains(t, err, "rejoin-small")
}
