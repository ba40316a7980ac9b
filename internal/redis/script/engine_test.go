package script_test

import (
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"diskv/internal/golden"
	"diskv/internal/redis/lua"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/internal/redis/verdict"
)

const fullBudget = 64 << 20

//go:embed testdata/redis.txt
var recorded string

// host answers every command with one reply.
type host struct {
	reply    string
	messages []string
}

func (h *host) Execute(dst []byte, _ [][]byte, _ bool) []byte { return append(dst, h.reply...) }
func (h *host) Permits([][]byte) (bool, bool)                 { return true, true }
func (h *host) Grow(dst []byte, n int) []byte                 { return slices.Grow(dst, n) }
func (h *host) Draws()                                        {}
func (h *host) Work() int                                     { return 0 }
func (h *host) Log(_ int, message string)                     { h.messages = append(h.messages[:0], message) }

// budget bounds work and memory, and records their use.
type budget struct {
	work, memory int
	spent, held  int
	refused      bool
	tight        bool           // Spare reports none, so every Hold has a walk
	onPass       func(work int) // sees Spend and Pass
}

func (b *budget) Spend(work int) bool {
	b.Pass(work)
	b.spent += work
	return b.Hold(0)
}

func (b *budget) Pass(work int) bool {
	if b.onPass != nil {
		b.onPass(work)
	}
	return !b.refused
}

func (b *budget) Hold(bytes int) bool {
	b.held += bytes
	b.refused = b.refused || b.spent > b.work || b.held > b.memory
	return !b.refused
}

func (b *budget) Free(bytes int) { b.held -= bytes }

func (b *budget) Spare() int {
	if b.tight {
		return 0
	}
	return b.memory - b.held
}

// outcome is everything that replicas must agree on.
type outcome struct {
	reply string
	err   error
	work  int
}

// engine is an engine with the rules of one feature level.
type engine struct {
	*script.Engine
	rules script.Rules
}

func newEngine(rules script.Rules) engine { return engine{script.NewEngine(script.Redis70), rules} }

func evalAt(h script.Host, e engine, source string, work int, args ...[]byte) outcome {
	return evalWithin(h, e, source, &budget{work: work, memory: min(work, fullBudget)}, args...)
}

func evalWithin(h script.Host, e engine, source string, b *budget, args ...[]byte) outcome {
	if e.rules == script.First() {
		b.memory = math.MaxInt
	}
	s, err := script.Compile(source, b, e.rules)
	if err != nil {
		return outcome{reply: string(resp.AppendError(nil, err.Error())), work: b.spent}
	}
	reply, err := e.Eval(nil, s, script.Run{Host: h, Args: args, Budget: b, Rules: e.rules})
	return outcome{string(reply), err, b.spent}
}

func eval(e engine, source string, budget int, args ...[]byte) outcome {
	return evalAt(&host{reply: "$1\r\nv\r\n"}, e, source, budget, args...)
}

// requireSound requires an exhausted budget, or one reply that a member can forward.
func requireSound(t *testing.T, o outcome, source string) {
	t.Helper()
	if o.err != nil {
		require.ErrorIs(t, o.err, lua.ErrBudget, source)
		return
	}
	require.NotContains(t, o.reply, lua.ErrInternal.Error(), source)
	r := resp.NewReplyReader(strings.NewReader("*1\r\n"+o.reply), resp.ReplyOptions{})
	v, err := r.ReadReply()
	require.NoError(t, err, source)
	require.Equal(t, verdict.Decided, verdict.Of(v.Elems[0]), source)
	_, err = r.ReadReply()
	require.ErrorIs(t, err, io.EOF, source)
}

// The expected replies are recordings of Redis 7.0.15. To record again:
//
//	cd tests/compat && go test -run TestLuaOfARealRedis -compat.record
func TestRepliesAreThoseThatRedisGave(t *testing.T) {
	defer goleak.VerifyNone(t) // of coroutines
	require.Equal(t, 36499108, replayRecorded(t, script.First()), "prices belong to the log format")
	require.Equal(t, 13523515, replayRecorded(t, script.Second()), "prices belong to the log format")
	require.Equal(t, 12266579, replayRecorded(t, script.Third()), "prices belong to the log format")
	require.Equal(t, 12436923, replayRecorded(t, script.Fourth()), "prices belong to the log format")
	require.Equal(t, 12316275, replayRecorded(t, script.Fifth()), "prices belong to the log format")
}

// replayRecorded returns the work of all scripts.
func replayRecorded(t *testing.T, rules script.Rules) (work int) {
	t.Helper()
	e := newEngine(rules)
	for _, section := range golden.ParseScripts(recorded) {
		for _, step := range section.Steps {
			o := eval(e, step.Line, fullBudget)
			require.Equal(t, eval(newEngine(rules), step.Line, fullBudget), o, "earlier scripts have no influence")
			require.NoError(t, o.err, step.Line)
			v, err := resp.NewReplyReader(strings.NewReader(o.reply), resp.ReplyOptions{}).ReadReply()
			require.NoError(t, err, step.Line)
			assert.Equal(t, step.Reply, golden.OneLine(string(resp.AppendValue(nil, v))), step.Line)
			work += o.work
		}
	}
	return work
}

func TestScriptsLeaveNoTrace(t *testing.T) {
	const probe = `return {tostring({}), math.random(1e6), cjson.encode(math.pi), true, #KEYS, ('x'):len()}`
	e := newEngine(script.Second())
	want := eval(e, probe, fullBudget)
	for _, source := range []string{
		`math.randomseed(5) cjson.encode_number_precision(2) redis.setresp(3) KEYS[1]={}`,
		`getmetatable('').__index = {}`,
		`local function f() return 1+f() end f()`,
		`coroutine.wrap(function() while true do end end)()`,
	} {
		eval(e, source, 1<<20)
		require.Equal(t, want, eval(e, probe, fullBudget), source)
	}
}

// A run reuses the memory of the previous one, however that has ended.
func TestNoValueSurvivesARun(t *testing.T) {
	const fill = `for n = 0, 20 do
		local t = setmetatable({}, {__index = function() return n end})
		for i = 1, n do t[i], t['k' .. i], ARGV[i] = 'old', t, t end
		setmetatable(KEYS, getmetatable(t))
		pcall(cjson.encode, {'old', type})
	end `
	const probe = `local seen = {#ARGV, tostring(KEYS.x)}
	for n = 0, 20 do
		local t, keys = {}, 0
		for i = 1, n do t[i], t[-i] = i, i end
		for _ in pairs(t) do keys = keys + 1 end
		seen[#seen + 1] = cjson.encode({keys, #t, tostring(t.k1), tostring(function() return n end)})
	end
	return seen`
	for _, rules := range []script.Rules{script.First(), script.Fifth()} {
		want := eval(newEngine(rules), probe, fullBudget)
		require.Contains(t, want.reply, `[40,20,"nil",`)
		e := newEngine(rules)
		for _, end := range []string{`return 1`, `error(ARGV)`, `while true do end`, `coroutine.wrap(function() coroutine.yield({}) end)()`} {
			for _, walks := range []bool{false, true} {
				evalWithin(new(host), e, fill+end, &budget{work: 4 << 20, memory: fullBudget, tight: walks})
				require.Equal(t, want, eval(e, probe, fullBudget), end)
			}
		}
	}
}

func TestASmallScriptAllocatesOnlyItsStrings(t *testing.T) {
	e := newEngine(script.Fifth())
	run := script.Run{Host: &host{reply: ":1\r\n"}, Keys: [][]byte{[]byte("key")}, Budget: new(lua.Allowance(math.MaxInt)), Rules: e.rules}
	s, err := script.Compile(`local t = {1, n = redis.call('incr', KEYS[1])} return t.n`, run.Budget, e.rules)
	require.NoError(t, err)
	var reply []byte
	allocations := testing.AllocsPerRun(100, func() { reply, err = e.Eval(reply[:0], s, run) })
	require.NoError(t, err)
	require.Equal(t, ":1\r\n", string(reply))
	require.LessOrEqual(t, allocations, 2.0)
}

func TestNaNHasOneForm(t *testing.T) {
	const source = `local n=struct.unpack('>d',ARGV[1]) local t={[.1]=1,[.2]=2,[.3]=3,[.4]=4}
		return {n, n..'', ('%f'):format(n), struct.pack('fdl',n,n,n), cmsgpack.pack(n), bit.tobit(n), t[n]}`
	e := newEngine(script.Second())
	want := eval(e, source, fullBudget, golden.Hex("7ff8000000000000"))
	for _, bits := range []string{"fff8000000000000", "7ff8000000000001", "7fffffffffffffff"} {
		require.Equal(t, want, eval(e, source, fullBudget, golden.Hex(bits)))
	}
}

func TestScriptsCannotForgeRefusals(t *testing.T) {
	e := newEngine(script.Second())
	for _, text := range []string{"MOVED 1 a:1", "TRYAGAIN\nx", "WRONGSHARD 1 1", "SESSIONEXPIRED x", "ERR Protocol error"} {
		for _, source := range []string{`return {err=ARGV[1]}`, `error({err=ARGV[1]})`} {
			require.Regexp(t, "^-ERR script returned '", eval(e, source, fullBudget, []byte(text)).reply)
		}
	}
}

func TestRepliesOfCommandsBecomeValues(t *testing.T) {
	h := &host{reply: "*7\r\n+a\r\n-E b\r\n:1\r\n,1.5\r\n%1\r\n$1\r\nk\r\n:2\r\n~1\r\n:3\r\n_\r\n"}
	for version, want := range map[int]string{
		2: `[{"ok":"a"},{"err":"E b"},1,"1.5",["k",2],[3],false]`,
		3: `[{"ok":"a"},{"err":"E b"},1,{"double":1.5},{"map":{"k":2}},{"set":[null,null,true]}]`,
	} {
		source := fmt.Sprintf(`redis.setresp(%d) return {ok=cjson.encode(redis.call('x'))}`, version)
		require.Equal(t, "+"+want+"\r\n", evalAt(h, newEngine(script.Second()), source, fullBudget).reply)
	}
}

func TestOnlyPanicsOfTheHostEndTheProcess(t *testing.T) {
	const source = `pcall(redis.call, 'x')`
	require.ErrorIs(t, evalAt(&host{reply: "?\r\n"}, newEngine(script.Second()), source, fullBudget).err, lua.ErrInternal)
	require.Panics(t, func() { evalAt((*host)(nil), newEngine(script.Second()), source, fullBudget) })
}

func TestVariablesOfALibraryDoNotOutliveACall(t *testing.T) {
	e, h := newEngine(script.Second()), &host{}
	l, err := e.Load("#!lua name=l\nlocal n=0 redis.log(3,'loaded',n) redis.register_function('f', function() n=n+1 return n end)", h, new(script.Allowance(math.MaxInt)), e.rules)
	require.NoError(t, err)
	require.Equal(t, []string{"loaded 0"}, h.messages)
	for range 2 {
		reply, err := e.Call(nil, l.Functions[0], script.Run{Host: h, Budget: new(script.Allowance(math.MaxInt)), Rules: e.rules})
		require.NoError(t, err)
		require.Equal(t, ":1\r\n", string(reply))
	}
}

func FuzzEval(f *testing.F) {
	for _, section := range golden.ParseScripts(recorded) {
		for _, step := range section.Steps {
			f.Add(step.Line)
		}
	}
	f.Add("#!lua flags=no-writes\nreturn 1")
	f.Add("#!lua name=l\nredis.register_function{function_name='f', callback=function() end, flags={'allow-oom'}}")
	used := newEngine(script.Second())
	f.Fuzz(func(t *testing.T, source string) {
		if _, err := used.Load(source, nil, new(script.Allowance(1<<19)), used.rules); err != nil {
			require.NotContains(t, err.Error(), lua.ErrInternal.Error())
		}
		o := eval(used, source, 1<<19)
		requireSound(t, o, source)
		require.Equal(t, eval(newEngine(script.Second()), source, 1<<19), o)
	})
}

// FuzzDecoders feeds all functions that parse strings.
func FuzzDecoders(f *testing.F) {
	const source = `for _, f in ipairs{cjson.decode, cmsgpack.unpack, struct.unpack, struct.pack, tonumber, string.format, string.gsub} do
		pcall(f, ARGV[1]) pcall(f, ARGV[1], ARGV[2]) pcall(f, ARGV[2], ARGV[1], ARGV[2]) end
		return cjson.decode(cjson.encode(ARGV[1])) == cmsgpack.unpack(cmsgpack.pack(ARGV[1]))`
	for _, s := range []string{`{"a":[1e3,"\ud83d\ude00"]}`, "\x82\xa1a\xcd\x01\x02\x01\x91\xc0", "!4>bc0si3", "%-5.2f%q", "^(%b())[^%d-x]*%1%f[a]"} {
		f.Add([]byte(s), bytes.Repeat([]byte{'1'}, 9))
	}
	e := newEngine(script.Second())
	f.Fuzz(func(t *testing.T, a, b []byte) {
		o := eval(e, source, 1<<20, a, b)
		if requireSound(t, o, source); o.err == nil {
			require.Equal(t, ":1\r\n", o.reply)
		}
	})
}
