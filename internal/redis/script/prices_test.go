package script_test

import (
	_ "embed"
	"flag"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"diskv/internal/redis/script"
	"diskv/tests/support/yardstick"
)

//go:embed testdata/usual.txt
var usual string

var nominal = flag.Duration("prices", 0, "time limit with which TestPrices measures each script")

// workPerMilli converts command-time-limit to work.
const workPerMilli = 655_360

// TestPrices compares the CPU time of endless scripts, on the reference CPU, with the time for which they have paid,
// and finds their longest silence toward the budget. Hostile scripts may be faster than their price.
func TestPrices(t *testing.T) {
	if *nominal == 0 {
		t.Skip("takes minutes; run it with -prices 300ms -v")
	}
	stick := yardstick.New()
	e := newEngine(script.Fifth())
	for list, least := range map[string]float64{usual: 0.5, hostile: 0} {
		for line := range strings.Lines(list) {
			name, source, ok := strings.Cut(line, "\t")
			if !ok {
				continue
			}
			t.Run(name, func(t *testing.T) {
				var paid, silence time.Duration
				best := math.Inf(1)
				try := func() {
					var took time.Duration
					took, paid, silence = measure(t, e, source)
					best = min(best, float64(took))
				}
				fastEnough := func(s yardstick.Slowdown) bool { return best/s.Most < float64(2*max(paid, *nominal/2)) }
				slowEnough := func(s yardstick.Slowdown) bool { return best/s.Least >= least*float64(paid) }
				s := stick.Repeat(try, func(s yardstick.Slowdown) bool { return fastEnough(s) && slowEnough(s) })
				t.Logf("%5.2f times %4d ms, silent for %3d ms, on a CPU that is %.2f to %.2f times as slow: %s",
					best/float64(paid), paid.Milliseconds(), silence.Milliseconds(), s.Least, s.Most, name)
				assert.True(t, fastEnough(s), "it takes at least twice the time for which it pays")
				assert.True(t, slowEnough(s), "it takes less than half the time for which it pays")
			})
		}
	}
}

// measure runs a script up to the nominal limit.
func measure(t *testing.T, e engine, source string) (took, paid, silence time.Duration) {
	t.Helper()
	b := &budget{work: int(nominal.Milliseconds()) * workPerMilli, memory: 128 << 20}
	runtime.GC() // otherwise the heap of an earlier script decides how often the collector runs
	start := processorTime(t)
	last, due := start, 0
	b.onPass = func(work int) {
		if due += work; due >= workPerMilli {
			now := processorTime(t)
			last, silence, due = now, max(silence, now-last), 0
		}
	}
	requireSound(t, evalWithin(&host{reply: "$1\r\nv\r\n"}, e, source, b), source)
	return processorTime(t) - start, time.Duration(min(b.spent, b.work)) * time.Millisecond / workPerMilli, silence
}

func price(t *testing.T, r script.Rules, source string) float64 {
	t.Helper()
	b := &budget{work: fullBudget, memory: 128 << 20}
	requireSound(t, evalWithin(&host{reply: "$1\r\nv\r\n"}, newEngine(r), source, b), source)
	return float64(b.spent)
}

func TestTheFourthRulesRaiseOnlyPricesThatWereTooLow(t *testing.T) {
	for source, factor := range map[string]float64{
		"for i=1,1e5 do end":                                         2,
		"for i=1,1e5 do repeat until true end":                       1.33,
		"local x,y=1e-310 for i=1,1e5 do y=x*1.1 end":                4.5,
		"local a=('x'):rep(1e5) for i=1,1e3 do local c=a<a end":      7.5,
		"local s=('x'):rep(1e3) for i=1,1e3 do redis.sha1hex(s) end": 2,
		"local n=0 for i=1,1e5 do n=n+i*2-0*i end":                   1,
	} {
		assert.InEpsilon(t, factor, price(t, script.Fourth(), source)/price(t, script.Third(), source), 0.1, source)
	}
}

func TestTheFifthRulesChangeOnlyPricesThatWereOff(t *testing.T) {
	for source, factor := range map[string]float64{
		"local a for i=1,1e4 do a" + strings.Repeat(",a", 99) + "=1 end": 2,
		"for i=1,1e4 do local a" + strings.Repeat(",a", 99) + " end":     2,
		"for i=1,1e5 do end": 0.75,
		"for i=1,1e4 do redis.call('HGET','key','field') end":                       0.85,
		"local s=('word '):rep(1e4) for w in s:gmatch('%S+') do end":                0.73,
		"local s=('x'):rep(1e5) for i=1,100 do local t=s..s end":                    0.55,
		"local s=('do local a={x=1} end '):rep(1e3) for i=1,9 do loadstring(s) end": 0.61,
		"local n=0 for i=1,1e5 do n=n+i*2-0*i end":                                  1,
	} {
		assert.InEpsilon(t, factor, price(t, script.Fifth(), source)/price(t, script.Fourth(), source), 0.05, source)
	}
}
