package script_test

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"diskv/internal/golden"
	"diskv/internal/redis/lua"
	"diskv/internal/redis/script"
)

const smallMemory = 2 << 20

// big defines a function that returns a new string of 100 KB.
const big = `local function big() return ('x'):rep(1e5) end `

func evalInSmallMemory(source string) (outcome, *budget) {
	b := &budget{work: 1 << 30, memory: smallMemory}
	return evalWithin(&host{reply: "$100000\r\n" + strings.Repeat("x", 1e5) + "\r\n"}, newEngine(script.Second()), big+source, b), b
}

func TestGarbageDoesNotEndAScript(t *testing.T) {
	defer goleak.VerifyNone(t) // of coroutines
	for name, source := range map[string]string{
		"strings":        `for i=1,100 do local s=big() end`,
		"cycles":         `for i=1,3e4 do local t={} t.self=t end`,
		"replies":        `for i=1,100 do redis.call('get','k') end`,
		"one string":     `local s,t=big(),{} for i=1,1e3 do t[i]=s big() end`,
		"short parts":    `local t={} for i=1,100 do t[i]=big():sub(1,3) end`,
		"errors":         `for i=1,100 do pcall(function() return big()..error(big()) end) end`,
		"callbacks":      `big():gsub('x',function() end)`,
		"chunks":         `for i=1,50 do loadstring('return "'..big()..'"')() end`,
		"coroutines":     `for i=1,200 do coroutine.wrap(function() local s=big() coroutine.yield() end)() end`,
		"a dropped list": `local t=big():rep(12) select('#',unpack({},1,1000)) t=nil t=big():rep(12)`,
		"old frames":     `local function f(n) local s=big() if n>0 then f(n-1) end end f(12) local s=big():rep(12)`,
	} {
		o, b := evalInSmallMemory(source)
		require.Equal(t, outcome{reply: "_\r\n", work: o.work}, o, name)
		require.Zero(t, b.held, name)
	}
}

// Each script keeps 20 MB in a place of its own.
func TestLiveValuesStayWithinTheMemory(t *testing.T) {
	defer goleak.VerifyNone(t)
	sources := map[string]string{
		"keys":       `local t={} for i=1,200 do t[big()..i]=1 end`,
		"arguments":  `for i=1,200 do ARGV[i]=big() end`,
		"reply":      `local s,t=big(),{} for i=1,200 do t[i]=s end return t`,
		"buffer":     `local s,t=big(),{} for i=1,200 do t[i]=s end table.concat(t)`,
		"json":       `cjson.decode('['..('[],'):rep(2e5)..'1]')`,
		"msgpack":    `cmsgpack.unpack('\221\0\3\0\0'..('\144'):rep(2e5))`,
		"metatables": `local t for i=1,200 do t=setmetatable({},{t,big()}) end`,
	}
	for _, kept := range []string{
		`big()`, `redis.call('get','k')`, `(function(s) return function() return s end end)(big())`, `big():gmatch('x')`,
		`loadstring('return "'..big()..'"')`, `loadstring('return "'..big()..'"')()`,
		`(function() local f=coroutine.wrap(function(s) coroutine.yield() end) f(big()) return f end)()`,
	} {
		sources[kept] = `local t={} for i=1,200 do t[i]=` + kept + ` end`
	}
	for _, statement := range []string{
		`local s=big() f(n-1)`, `local _=big()==f(n-1)`, `local _=({big()})[f(n-1)]`, `local _={x=big(),y=f(n-1)}`,
		`local _={[big()]=f(n-1)}`, `({big()}).x=f(n-1)`, `({})[big()]=f(n-1)`, `big():gmatch('x')(f(n-1))`,
		`for _ in pairs({1,big()}) do f(n-1) break end`, `local _=big()..f(n-1)`, `for i=big(),f(n-1) do end`,
	} {
		sources[statement] = `local function f(n) if n>0 then ` + statement + ` end return 1 end f(200)`
	}
	for name, source := range sources {
		o, b := evalInSmallMemory(source)
		require.ErrorIs(t, o.err, lua.ErrBudget, name)
		require.Less(t, o.work, b.work, name)
	}
}

func TestWalksChangeNoResult(t *testing.T) {
	sources := []string{
		`local f=coroutine.wrap(function() for i=1,100 do coroutine.yield(i,big()) end end) local n=0 for i in f do n=n+i end return n`,
		`local n=0 for i=1,100 do n=n+coroutine.wrap(function(s) return #s end)((big()..big()):sub(i)) end return n`,
		`local n=0 for i=1,100 do big() n=n+select(-1,coroutine.wrap(function() return pcall(string.byte,('a'):rep(50*i),1,-1) end)()) end return n`,
	}
	for _, section := range golden.ParseScripts(recorded) {
		for _, step := range section.Steps {
			sources = append(sources, step.Line)
		}
	}
	e := newEngine(script.Second())
	for _, source := range sources {
		if strings.Contains(source, "big()") {
			source = big + source
		}
		want := eval(e, source, 1<<30)
		got := evalWithin(&host{reply: "$1\r\nv\r\n"}, e, source, &budget{work: 1 << 30, memory: math.MaxInt, tight: true})
		require.Equal(t, want.reply, got.reply, source)
	}
}

// heapHost measures the heap at each command.
type heapHost struct {
	host
	engine  engine
	budget  *budget
	heap    []int
	counted []int
}

func (h *heapHost) Execute(dst []byte, _ [][]byte, _ bool) []byte {
	h.engine.Collect()
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	h.heap, h.counted = append(h.heap, int(stats.HeapAlloc)), append(h.counted, h.budget.held)
	return append(dst, ":1\r\n"...)
}

func TestTheHeapIsNearTheCount(t *testing.T) {
	for _, kept := range []string{
		`'key:'..i`, `{id=i,tags={'a','b'}}`, `function() return i end`, `('x'):rep(2000):sub(1,9)`,
		`cjson.decode('{"a":"b","c":"'..('x'):rep(2000)..'"}').a`, `string.format('%s:%d','job',i)`,
		`loadstring('local a={x=1,y="b"} if a.x>0 then a.y=a.y..a.x end return a')`,
	} {
		h := &heapHost{engine: newEngine(script.Second()), budget: &budget{work: 1 << 30, memory: fullBudget}}
		o := evalWithin(h, h.engine, fmt.Sprintf(`redis.call('x') local t={} for i=1,4096 do t[i]=%s end redis.call('x')`, kept), h.budget)
		require.NoError(t, o.err)
		require.InDelta(t, 1, float64(h.heap[1]-h.heap[0])/float64(h.counted[1]-h.counted[0]), 0.5, kept)
	}
}

// Each operation pays for 8 MB in advance. The budget must still see its progress in small steps.
func TestLongOperationsLetTheBudgetPause(t *testing.T) {
	const size = 8 << 20
	e, text := newEngine(script.Second()), []byte(strings.Repeat("x", size))
	passes := func(source string) (n int) {
		b := &budget{work: 1 << 30, memory: 1 << 30, onPass: func(int) { n++ }}
		require.NoError(t, evalWithin(&host{reply: ":1\r\n"}, e, "local s=ARGV[1]; "+source, b, text).err)
		return n
	}
	idle := passes("")
	require.Greater(t, idle, size>>20)
	for _, source := range []string{
		`local t=s..'x'`, `('x'):rep(#s)`, `s:sub(2)`, `s:upper()`, `table.concat({s})`, `redis.sha1hex(s)`, `redis.call(s)`, `return s`,
		`cmsgpack.pack(s)`, `struct.pack('s',s)`, `--[[` + string(text) + `]]`,
	} {
		require.Greater(t, passes(source)-idle, size>>20, source[:min(len(source), 30)])
	}
}
