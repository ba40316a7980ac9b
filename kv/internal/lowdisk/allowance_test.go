package lowdisk

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

var space = Space{ForWrites: 60 << 20, ForDeletions: 61 << 20}

func callOf(name string, bytes int) *Call {
	return &Call{Scripts: []Script{{Name: name}}, Bytes: bytes}
}

func newScript(name string, bytes int) *Call {
	return &Call{Scripts: []Script{{Name: name, Unknown: true}}, Bytes: bytes}
}

// untilBarred charges a call until it is barred, and returns the number of calls.
func untilBarred(a *Allowance, c *Call, o Outcome) (calls int) {
	for ; calls < 100_000 && a.Judge(c, space) == None && (!o.Idle || !a.BarsIdle(c)); calls++ {
		a.ChargeCall(c, o)
	}
	return calls
}

// untilSpent admits a plain write until it is refused, and returns its bytes.
func untilSpent(a *Allowance, from Source) (bytes int) {
	for a.Admit(from, 1024-framingBytes, space) {
		bytes += 1024
	}
	return bytes
}

func TestEachSourceLeavesAsMuchAsItWastes(t *testing.T) {
	var a Allowance
	for i, want := range []int{4096, 2048, 1024, 512, 256, 128, 64, 64, 64, 64} {
		require.Equal(t, want<<10, untilSpent(&a, Source{fmt.Sprint(i), Idle}))
	}
}

func TestTheAllowanceGrowsWithTheFreeSpace(t *testing.T) {
	var a Allowance
	a.Measure(180<<20, 0)
	for _, effect := range []Effect{Postpones, Idle, Refused} {
		require.Equal(t, Size/2, untilSpent(&a, Source{"stubborn", effect}), "no source takes a part of another")
	}
	require.Equal(t, 24<<10, untilBarred(&a, callOf("broadcast", usualArguments+1024), Outcome{}))
}

func TestNoWasteTouchesTheReservesOfWorkers(t *testing.T) {
	var a Allowance
	for i := range 300 {
		untilBarred(&a, callOf(fmt.Sprint(i), 1024), Outcome{Idle: true})
	}
	require.InDelta(t, 2*Size, a.wasted, 300<<10)
	require.Equal(t, Size/2, untilSpent(&a, Source{Effect: Overwrites}))
	require.Equal(t, 10<<10, untilBarred(&a, callOf("extend", 1024), Outcome{Renews: true}))
	require.Equal(t, 10<<10, untilBarred(&a, callOf("finish", 2000), Outcome{Growth: 2 << 10, Works: true}))
}

func TestAScriptThatOnlyPublishesLeavesHalfOfTheAllowance(t *testing.T) {
	var a Allowance
	for range 20_000 {
		a.ChargeCall(callOf("publish", 1024), Outcome{Idle: true})
	}
	require.EqualValues(t, Size/2, a.left())
}

func TestTheExcessOfACall(t *testing.T) {
	for _, c := range []struct{ bytes, growth, want int64 }{
		{10_000, 1000, 0}, {9100, 5000, 5000 - usualGrowth}, {29_000, 0, 20_000 - usualArguments}, {29_000, -1_000_000, 0},
	} {
		call := Call{Scripts: []Script{{SourceBytes: 9000}}, Bytes: int(c.bytes)}
		require.Equal(t, c.want, call.excess(Outcome{Growth: c.growth}), "%+v", c)
	}
}

func TestOnlyTheScriptsThatHaveWastedMuchAreBarred(t *testing.T) {
	var a Allowance
	a.ChargeCall(callOf("finish", 20_000), Outcome{Refused: true})
	require.InDelta(t, Size/2/1000, untilBarred(&a, newScript("add", 1000), Outcome{Refused: true}), 20)
	require.Equal(t, None, a.Judge(callOf("finish", 20_000), space))
	require.Equal(t, None, a.Judge(newScript("new", 20_000), space))
}

func TestRefusedProducersShareOneCeiling(t *testing.T) {
	var a Allowance
	a.Measure(180<<20, 0)
	for i, want := range []int{4096, 64, 64, 64} {
		require.Equal(t, want, untilBarred(&a, callOf(fmt.Sprint(i), 1024), Outcome{Refused: true}))
	}
}

func TestRefusedResultsBarNoSmallerOnes(t *testing.T) {
	var a Allowance
	untilBarred(&a, callOf("finish", 20_000), Outcome{Refused: true})
	for bytes, want := range map[int]Effect{30_000: Refused, 19_990: Refused, 3000: None} {
		require.Equal(t, want, a.Judge(callOf("finish", bytes), space), bytes)
	}
}

func TestAWorkerThatCannotFinishTakesNoJobs(t *testing.T) {
	var a Allowance
	take, pop := callOf("take", 300), callOf("pop", 100)
	a.ChargeCall(take, Outcome{Growth: 200, Works: true})
	a.ChargeCall(pop, Outcome{Growth: -100})
	untilBarred(&a, callOf("publish", 50_000), Outcome{})
	require.Equal(t, None, a.Judge(take, space))

	require.Equal(t, 10<<10, untilBarred(&a, callOf("finish", 2000), Outcome{Growth: 2 << 10, Works: true}))
	require.Equal(t, Results, a.Judge(take, space))
	require.Equal(t, None, a.Judge(pop, space))
}

func TestLargeCallsUnderWayCount(t *testing.T) {
	var a Allowance
	a.ChargeCall(callOf("finish", 300), Outcome{Works: true})
	for range 4 {
		require.True(t, a.AdmitCall(callOf("add", 1<<20)))
	}
	require.False(t, a.AdmitCall(callOf("add", 1<<20)))
	require.True(t, a.AdmitCall(callOf("add", 100)))
	require.True(t, a.AdmitCall(callOf("finish", 1<<20)))
	a.ForgetPending()
	require.True(t, a.AdmitCall(callOf("add", 1<<20)))
}

func TestNewScriptsAreBarredTogether(t *testing.T) {
	var a Allowance
	for i := 0; a.wasted < Size/2; i++ {
		a.ChargeCall(newScript(fmt.Sprint(i), 500), Outcome{Refused: true})
	}
	require.Len(t, a.sources, maxSources)
	require.Equal(t, Refused, a.Judge(newScript("new", 2000), space))
	require.Equal(t, None, a.Judge(newScript("new", 100), space))
	require.Equal(t, None, a.Judge(callOf("stored", 2000), space))
}

func TestTheIdleCallsOfManyScriptsAreBounded(t *testing.T) {
	for _, call := range []func(string, int) *Call{callOf, newScript} {
		var a Allowance
		for i := range 20_000 {
			if c := call(fmt.Sprint(i), 1000); !a.BarsIdle(c) {
				a.ChargeCall(c, Outcome{Idle: true})
			}
		}
		require.InDelta(t, 2*Size, a.wasted, 1000)
	}
}

func TestASpentReserveBarsNewScriptsOnlyIfTheyUseItToo(t *testing.T) {
	var a Allowance
	a.Measure(space.ForWrites, 0)
	results := Outcome{Growth: 20 << 10, Works: true}
	untilBarred(&a, callOf("finish", 2000), results)
	require.Equal(t, None, a.Judge(newScript("drain", 3000), space))
	calls := 0
	for ; calls < 2000 && a.Judge(newScript(fmt.Sprint(calls), 3000), space) == None; calls++ {
		a.ChargeCall(newScript(fmt.Sprint(calls), 3000), results)
	}
	require.Less(t, calls, 2000)
}
