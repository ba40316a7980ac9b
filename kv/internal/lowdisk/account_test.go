package lowdisk

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

var producer, taker, finisher, popper = []Script{{Name: "add"}}, []Script{{Name: "take"}}, []Script{{Name: "finish"}}, []Script{{Name: "pop"}}

// untilBarred charges a call until it is barred, and returns the number of calls.
func untilBarred(a *Account, scripts []Script, call Call, free int64) (calls int) {
	for ; calls < 100_000 && !a.Bars(scripts, call.Bytes, free) && !a.BarsLarge(scripts, call.Bytes, free, 0); calls++ {
		a.Charge(scripts, call)
	}
	return calls
}

func TestTheExcessOfACall(t *testing.T) {
	withSource := []Script{{SourceBytes: 9000}}
	for call, want := range map[Call]int64{
		{Bytes: 10_000, Growth: 1000}:       0,
		{Bytes: 9100, Growth: 5000}:         5000 - usualGrowth,
		{Bytes: 29_000}:                     20_000 - usualArguments,
		{Bytes: 29_000, Growth: -1_000_000}: 0,
	} {
		require.Equal(t, want, call.excess(withSource), "%+v", call)
	}
}

func TestOnlyTheScriptsThatHaveUsedTheShareAreBarred(t *testing.T) {
	var a Account
	a.Charge(finisher, Call{Bytes: 20_000, Refused: true})
	require.InDelta(t, Share/1000, untilBarred(&a, producer, Call{Bytes: 1000, Refused: true}, 1<<40), 20)
	require.False(t, a.Bars(finisher, 20_000, 0))
	require.False(t, a.Bars([]Script{{Name: "new", Unknown: true}}, 20_000, 0))
}

func TestRefusedResultsBarNoSmallerOnes(t *testing.T) {
	var a Account
	untilBarred(&a, finisher, Call{Bytes: 20_000, Refused: true}, 0)
	require.True(t, a.Bars(finisher, 30_000, 0))
	require.True(t, a.Bars(finisher, 19_990, 0))
	require.False(t, a.Bars(finisher, 3000, 0))
}

func TestAWorkerThatCannotFinishTakesNoJobs(t *testing.T) {
	const free = 60 << 20
	var a Account
	a.Charge(taker, Call{Bytes: 300, Growth: 200, Works: true})
	a.Charge(popper, Call{Bytes: 100, Growth: -100})
	publishing := a
	publishing.byScript = map[string]record{"take": a.byScript["take"]}

	require.Equal(t, 10<<10, untilBarred(&a, finisher, Call{Bytes: 2000, Growth: 2 << 10, Works: true}, free))
	require.True(t, a.Bars(taker, 300, free))
	require.False(t, a.Bars(popper, 100, free))

	untilBarred(&publishing, producer, Call{Bytes: 50_000}, free)
	require.False(t, publishing.Bars(taker, 300, free))
}

func TestLargeCallsUnderWayCountTowardTheShare(t *testing.T) {
	var a Account
	a.Charge(finisher, Call{Bytes: 300, Works: true})
	for range 4 {
		require.True(t, a.Admit(producer, 1<<20))
	}
	require.False(t, a.Admit(producer, 1<<20))
	require.True(t, a.Admit(producer, 100))
	require.True(t, a.Admit(finisher, 1<<20))
	a.ForgetPending()
	require.True(t, a.Admit(producer, 1<<20))
}

func TestNewSourcesAreBarredTogether(t *testing.T) {
	var a Account
	for i := 0; a.total.refused < Share; i++ {
		a.Charge([]Script{{Name: fmt.Sprint(i), Unknown: true}}, Call{Bytes: 500, Refused: true})
	}
	require.Len(t, a.byScript, maxScripts)
	require.True(t, a.Bars([]Script{{Name: "new", Unknown: true}}, 2000, 0))
	require.False(t, a.Bars([]Script{{Name: "new", Unknown: true}}, 100, 0))
	require.False(t, a.Bars([]Script{{Name: "stored"}}, 2000, 0))
}

func TestIdleCallsThatNoTrialForeseesAreBounded(t *testing.T) {
	for _, unknown := range []bool{false, true} {
		var a Account
		for i := range 20_000 {
			if scripts := []Script{{Name: fmt.Sprint(i), Unknown: unknown}}; !a.BarsIdleScripts(scripts) {
				a.Charge(scripts, Call{Bytes: 1000, Idle: true})
			}
		}
		require.InDelta(t, 2*Share, a.idle, 1000)
	}
}
