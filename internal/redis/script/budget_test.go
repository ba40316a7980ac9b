package script_test

import (
	_ "embed"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/script"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

//go:embed testdata/hostile.txt
var hostile string

var sweeps = flag.Int("sweeps", 8, "argument lists for each function in TestOddArguments, at the full size")

// brief reports whether to save time. The race detector makes scripts ten times slower.
func brief() bool {
	info, ok := debug.ReadBuildInfo()
	return !size.Full() || ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// bounds checks the cost of scripts. At the full size it compares their CPU time with that of a plain loop,
// so that the speed of the machine does not matter.
type bounds struct {
	engine engine
	budget int
	limit  time.Duration
}

func newBounds(t *testing.T, rules script.Rules, budget int) *bounds {
	t.Helper()
	b := &bounds{engine: newEngine(rules), budget: budget}
	start := processorTime(t)
	eval(b.engine, `local t={} for i=1,1e9 do t.x={i..''} end`, budget)
	b.limit = 20*(processorTime(t)-start) + 20*time.Millisecond
	return b
}

func (b *bounds) check(t *testing.T, name, source string) {
	t.Helper()
	for range 3 { // a collection may disturb one measurement
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		start := processorTime(t)
		o := eval(b.engine, source, b.budget)
		took := processorTime(t) - start
		runtime.ReadMemStats(&after)
		allocated := int(after.TotalAlloc - before.TotalAlloc)
		t.Logf("%6.1f ms %6d KiB %s", took.Seconds()*1e3, allocated>>10, name)
		requireSound(t, o, source)
		require.Less(t, allocated, 2*b.budget, source)
		if !size.Full() || took < b.limit {
			return
		}
	}
	t.Errorf("%s: slower than %v", name, b.limit)
}

// With -v the test prints the cost of each script.
func TestHostileScripts(t *testing.T) {
	budget := fullBudget
	if brief() {
		budget /= 16
	}
	b := newBounds(t, script.First(), budget)
	for line := range strings.Lines(hostile) {
		if name, source, ok := strings.Cut(line, "\t"); ok {
			b.check(t, name, source)
		}
	}
}

// Every function is called in an endless loop, with random odd arguments.
func TestOddArguments(t *testing.T) {
	b := newBounds(t, script.First(), 2<<20)
	names := eval(b.engine, `local r={} for k,v in pairs(_G) do
		if type(v)=='function' then r[#r+1]=k elseif type(v)=='table' and v~=_G then
			for name,f in pairs(v) do if type(f)=='function' then r[#r+1]=k..'.'..name end end
		end end return {ok=table.concat(r,' ')}`, fullBudget)
	functions := strings.Fields(names.reply[1:])
	require.Greater(t, len(functions), 100)
	odd := strings.Fields(`nil true 0 1 -1 2 16 0.7 2^31 -2^31 2^53 -2^63 1e308 5e-324 0/0 1/0 '' 'x' '.-' '%s'
		('x'):rep(1e5) ('1'):rep(1e5) ('\32'):rep(1e5) ('%'):rep(1e5) ('\0'):rep(1e5) {} {('x'):rep(5e3):byte(1,-1)} _G type loadstring('')`)
	rounds := *sweeps
	if brief() {
		rounds = 1
	}
	random := rand.New(rand.NewPCG(seed.Of(t), 2))
	for range rounds {
		for _, f := range functions {
			args := make([]string, 1+random.IntN(4))
			for i := range args {
				args[i] = odd[random.IntN(len(odd))]
			}
			call := f + ", " + strings.Join(args, ", ")
			b.check(t, call, fmt.Sprintf(`(function(...) while true do pcall(...) end end)(%s)`, call))
		}
	}
}
