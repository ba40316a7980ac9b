package lowdisk

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheCostOfACall(t *testing.T) {
	withSource := []Script{{SourceBytes: 9000}}
	for call, want := range map[Call]int64{
		{Bytes: 9100, Refused: true}:        9100,
		{Bytes: 10_000, Growth: 1000}:       0,
		{Bytes: 9100, Growth: 5000}:         5000 - usualGrowth,
		{Bytes: 29_000}:                     20_000 - usualArguments,
		{Bytes: 29_000, Growth: -1_000_000}: 0,
	} {
		require.Equal(t, want, call.cost(withSource), "%+v", call)
	}
}

func TestOnlyTheScriptsThatHaveUsedTheShareAreBarred(t *testing.T) {
	var a Account
	producer, worker := []Script{{Name: "producer"}}, []Script{{Name: "worker"}}
	a.Charge(worker, Call{Bytes: 20_000, Refused: true})
	for range Share / 1000 {
		if a.Bars(producer, 1000) {
			break
		}
		a.Charge(producer, Call{Bytes: 1000, Refused: true})
	}
	require.InDelta(t, Share, a.total, 1000)
	require.True(t, a.Bars(producer, 1000))
	require.False(t, a.Bars(worker, 20_000))
	require.False(t, a.Bars([]Script{{Name: "new", Unknown: true}}, 20_000))
}

func TestNewSourcesAreBarredTogether(t *testing.T) {
	var a Account
	for i := 0; a.total < Share; i++ {
		a.Charge([]Script{{Name: fmt.Sprint(i), Unknown: true}}, Call{Bytes: 500, Refused: true})
	}
	require.Len(t, a.byScript, maxScripts)
	require.True(t, a.Bars([]Script{{Name: "new", Unknown: true}}, 2000))
	require.False(t, a.Bars([]Script{{Name: "new", Unknown: true}}, 100))
	require.False(t, a.Bars([]Script{{Name: "stored"}}, 2000))
}
