package script_test

import (
	_ "embed"
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"diskv/internal/script"
)

//go:embed testdata/usual.txt
var usual string

var nominal = flag.Duration("prices", 0, "time limit with which TestPrices measures each script")

// workPerMilli converts command-time-limit to work.
const workPerMilli = 655_360

// TestPrices compares the processor time of endless scripts with the time for which they have paid,
// and finds their longest silence toward the budget. Hostile scripts may be faster than their price.
func TestPrices(t *testing.T) {
	if *nominal == 0 {
		t.Skip("takes minutes; run it with -prices 300ms -v")
	}
	e := newEngine(script.Fourth())
	for list, least := range map[string]float64{usual: 0.5, hostile: 0} {
		for line := range strings.Lines(list) {
			name, source, ok := strings.Cut(line, "\t")
			if !ok {
				continue
			}
			t.Run(name, func(t *testing.T) {
				var took, paid, silence time.Duration
				for range 5 { // other processes disturb the caches
					took, paid, silence = measure(t, e, source)
					if took < 2*max(paid, *nominal/2) && float64(took) >= least*float64(paid) {
						break
					}
				}
				t.Logf("%5.2f times %4d ms, silent for %3d ms: %s", float64(took)/float64(paid), paid.Milliseconds(), silence.Milliseconds(), name)
				assert.Less(t, took, 2*max(paid, *nominal/2))
				assert.GreaterOrEqual(t, float64(took), least*float64(paid))
			})
		}
	}
}

// measure runs a script up to the nominal limit.
func measure(t *testing.T, e engine, source string) (took, paid, silence time.Duration) {
	t.Helper()
	b := &budget{work: int(nominal.Milliseconds()) * workPerMilli, memory: 128 << 20}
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

func TestTheFourthRulesRaiseOnlyPricesThatWereTooLow(t *testing.T) {
	price := func(r script.Rules, source string) float64 {
		b := &budget{work: fullBudget, memory: 128 << 20}
		requireSound(t, evalWithin(&host{}, newEngine(r), source, b), source)
		return float64(b.spent)
	}
	for source, factor := range map[string]float64{
		"for i=1,1e5 do end":                                         2,
		"for i=1,1e5 do repeat until true end":                       1.33,
		"local x,y=1e-310 for i=1,1e5 do y=x*1.1 end":                4.5,
		"local a=('x'):rep(1e5) for i=1,1e3 do local c=a<a end":      7.5,
		"local s=('x'):rep(1e3) for i=1,1e3 do redis.sha1hex(s) end": 2,
		"local n=0 for i=1,1e5 do n=n+i*2-0*i end":                   1,
	} {
		assert.InEpsilon(t, factor, price(script.Fourth(), source)/price(script.Third(), source), 0.1, source)
	}
}
