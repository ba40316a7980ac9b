package main

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBulkRowsShowTheRoundWithTheMedianRatio(t *testing.T) {
	n := &numbers{Bulk: map[string]*bulkResults{
		"move":         {amount: smallShards.amount(settings{Scale: 0.5}), Rounds: []pair{{40, 8}, {63, 9}, {30, 5}}},
		"rejoin-large": {amount: largeValues.amount(settings{Scale: 0.5}), Rounds: []pair{{2, 4}}},
		"rejoin-small": {amount: smallValues.amount(settings{Scale: 0.5}), Rounds: []pair{{3, 4}}},
	}}
	details := rendered(t, n, detailsFile)
	require.Contains(t, details, "| move of 512 MiB in 4,096 shards | 30 MiB/s | the previous release | 5.0 MiB/s | 6.0× (5.0–7.0) |\n")
	require.NotContains(t, details, "| import of")
	page := rendered(t, n, pageFile)
	require.Contains(t, page, "| lost disk, 125,000 values of 4,000 bytes | 2.0 s | Valkey's full copy | 4.0 s | 0.5× |\n")
	require.Contains(t, page, "**4.3 s for each GiB**")
	require.Contains(t, page, "**2.0 s for each million keys**")
	require.NotContains(t, page, "| move of")
}

func TestEachSideIsFirstInTurn(t *testing.T) {
	calls := 0.0
	next := func() (float64, error) {
		calls++
		return calls, nil
	}
	b := &bench{settings: settings{Rounds: 2}, say: io.Discard}
	r, err := b.compareTwo(t.Context(), amount{}, next, next)
	require.NoError(t, err)
	require.Equal(t, []pair{{1, 2}, {4, 3}}, r.Rounds)
	_, err = b.compareTwo(t.Context(), amount{}, func() (float64, error) { return 0, io.EOF }, next)
	require.ErrorIs(t, err, io.EOF)
}
