package program

import (
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv/internal/work"
)

// numbered returns a script with so many lines of about 50 bytes.
func numbered(t *testing.T, number, lines int) *script.Script {
	t.Helper()
	return compiled(t, strings.Repeat("if redis.call('get', KEYS[1]) then return 1 end\n", lines)+fmt.Sprint("return ", number))
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestStoredProgramsTakeWhatTheyCount(t *testing.T) {
	engine := new(Engine)
	libraryWith(t, engine, "first", "f")
	for name, add := range map[string]func(*Edit, int){
		"scripts": func(e *Edit, i int) {
			e.AddScript(numbered(t, i, 10), Loaded, RoomFor(release.Current, Loaded, 0, false))
		},
		"libraries": func(e *Edit, i int) {
			require.NoError(t, e.Load(libraryWith(t, engine, fmt.Sprint("l", i), fmt.Sprint("f", i)), false))
		},
	} {
		before, e := heapBytes(), edit(NewSet(), 1, 100)
		for i := range 1000 {
			add(e, i)
		}
		taken, counted := heapBytes()-before, e.Result().Memory(release.Current)
		require.InDelta(t, 1, float64(taken)/float64(counted), 0.5, name)
		require.Less(t, counted, int64(2<<20), name)
	}
}

func TestLoadedScriptsStayWithinTheirShare(t *testing.T) {
	const limit = 16 << 20
	room, e, other := RoomFor(release.Current, Loaded, limit, false), edit(NewSet(), 1, 100), NewSet()
	var last *script.Script
	for i := range 400 {
		last = compiled(t, fmt.Sprintf("return %d --%s", i, strings.Repeat("x", 10_000)))
		e.AddScript(last, Loaded, room)
		changes, _, _ := e.Result().After(uint64(i))
		var err error
		other, _, err = other.Merged(changes, new(Engine), release.Current, limit)
		require.NoError(t, err)
	}
	for _, p := range []*Set{e.Result(), other} {
		require.InDelta(t, limit/scriptShare-10_000, p.Memory(release.Current), 10_000)
		require.NotNil(t, p.Script(last.SHA))
	}
	huge := compiled(t, "return '"+strings.Repeat("x", limit/scriptShare)+"'")
	require.True(t, room.Fits(huge))
	e.AddScript(huge, Loaded, room)
	require.True(t, e.Result().Script(huge.SHA).Compiled(), "a heavy script stays compiled")
	require.EqualValues(t, math.MaxInt64, RoomFor(release.Fifth, Loaded, limit, false).memory)
}

// owner has a fixed limit, and all scripts that are not gone.
type owner struct {
	limit int64
	gone  map[*script.Script]bool
}

func (o *owner) CompiledLimit() int64      { return o.limit }
func (o *owner) Has(s *script.Script) bool { return !o.gone[s] }

func (o *owner) run(k *Compiled, s *script.Script) *script.Script {
	return k.Runnable(s, release.Current, new(work.Of(math.MaxInt/2)), o)
}

func TestOnlyScriptsInUseStayCompiled(t *testing.T) {
	k, o := new(Compiled), &owner{limit: leastCompiled}
	hot, once := stored(numbered(t, -1, 100)), stored(numbered(t, -2, 100))
	require.False(t, hot.Compiled())
	first, unused := o.run(k, hot), o.run(k, once)
	require.True(t, first.Compiled())
	for i := range 200 {
		o.run(k, stored(numbered(t, i, 100)))
		require.Same(t, first, o.run(k, hot))
		require.LessOrEqual(t, k.Bytes(), o.limit)
	}
	require.Less(t, len(k.cache.entries), 50)
	require.NotSame(t, unused, o.run(k, once))
}

func TestScriptsInTurnStayCompiledAsFarAsTheyFit(t *testing.T) {
	k, o := new(Compiled), &owner{limit: math.MaxInt64}
	forms := make([]*script.Script, 50)
	scripts := make([]*script.Script, len(forms))
	for i := range scripts {
		scripts[i] = stored(numbered(t, i, 100))
	}
	misses := func() (n int) {
		for i, s := range scripts {
			if form := o.run(k, s); form != forms[i] {
				forms[i] = form
				n++
			}
		}
		return n
	}
	misses()
	o.limit = k.Bytes()
	require.Greater(t, o.limit, int64(leastCompiled))
	require.Zero(t, misses())
	o.limit--
	k.Trim(o)
	require.LessOrEqual(t, k.Bytes(), o.limit)
	require.Less(t, misses()+misses(), len(scripts)/2)
}

func TestEvictedScriptsLeaveTheCompiledOnes(t *testing.T) {
	k, o := new(Compiled), &owner{limit: math.MaxInt64, gone: map[*script.Script]bool{}}
	for i := range 100 {
		s := stored(numbered(t, i, 100))
		o.run(k, s)
		o.gone[s] = true
	}
	require.LessOrEqual(t, k.Bytes(), int64(leastCompiled))
}

func TestNoPriceDependsOnWhatIsCompiled(t *testing.T) {
	a, b := stored(numbered(t, 1, 5)), stored(numbered(t, 2, 9))
	var k Compiled
	price := func(level release.Level, scripts ...*script.Script) int {
		budget := new(work.Of(math.MaxInt / 2))
		for _, s := range scripts {
			k.Runnable(s, level, budget, &owner{limit: mostCompiled})
		}
		return budget.Used()
	}
	for range 2 { // cold, and then warm
		k.BeginTransaction()
		require.Equal(t, a.Weight+b.Weight, price(release.Sixth, a, a, b, b, a))
		require.Zero(t, price(release.Fifth, a, b, a))
		k.EndTransaction()
		require.Zero(t, price(release.Current, a, b, a))
		k.BeginTransaction()
		require.Equal(t, b.Weight, price(release.Current, a, a, b, b, a, b))
		k.EndTransaction()
	}
}

func TestATransactionPinsScriptsInHalfOfItsMemory(t *testing.T) {
	k, o := new(Compiled), &owner{}
	var scripts []*script.Script
	for i := range 40 {
		scripts = append(scripts, stored(numbered(t, 10+i, 100)))
	}
	memory, weight := scripts[0].Memory, scripts[0].Weight
	budget := new(work.Of(math.MaxInt / 2))
	budget.LimitMemory(60 * memory)
	round := func() (forms []*script.Script) {
		for _, s := range scripts {
			forms = append(forms, k.Runnable(s, release.Current, budget, o))
		}
		return forms
	}
	k.BeginTransaction()
	first := round()
	require.Equal(t, 30*memory, budget.Spare())
	require.Equal(t, 39*weight, budget.Used())
	second := round()
	require.Equal(t, 49*weight, budget.Used(), "the others pay for each change")
	require.True(t, slices.Equal(first[:30], second[:30]), "whatever the cache holds")
	require.False(t, budget.Overdrawn())
}
