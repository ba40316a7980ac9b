package kv_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/kv/internal/scripting"
	"diskv/shard"
)

const loadLibrary = `FUNCTION LOAD "#!lua name=l\nredis.register_function('f',function()end)"`

// expect executes pairs of a command and a part of its reply in one line.
func (m *machine) expect(pairs ...string) {
	m.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		require.Contains(m.t, golden.OneLine(m.do(pairs[i])), pairs[i+1], pairs[i])
	}
}

func sha(source string) string { return script.SHA([]byte(source)) }

func TestAScriptOverItsLimitsChangesNothing(t *testing.T) {
	const changes = `redis.call('append','a','x') redis.call('del','b') redis.call('setex','c',5,'v') redis.call('flushall') `
	for _, line := range []string{
		`EVAL "` + changes + `while true do pcall(function() while true do end end) end" 0`,
		`EVAL "` + changes + `for i=1,1e9 do redis.pcall('set',i,i) end" 0`,
		`EVAL "` + changes + `return ('x'):rep(9e6)" 0`,
		`DISKV.EXEC "" 0 2 SCRIPT FLUSH 2 FUNCTION FLUSH 3 SCRIPT LOAD "" 3 EVAL "('x'):rep(1e9)" 0`,
	} {
		m := newMachine(t)
		m.expect("SET a 1", "OK", "SET b 2 EX 100", "OK", `EVAL "return 1" 0`, ":1", loadLibrary, "$1|l")
		idle := copyOf(t, m.store)
		m.expect(line, "-ERR not executed")
		idle.Begin(m.slot, m.now)
		require.Equal(t, idle.Digest(), m.store.Digest(), line)
		require.Equal(t, idle.Memory(), m.store.Memory(), line)
		kv.RequireInvariants(t, m.store)
	}
}

// The leader also answers queries, and the other member starts from an image each time.
func TestScriptsAreTheSameOnEveryMember(t *testing.T) {
	const source = `local c = redis.call('scan', ARGV[1], 'count', 2)
		for i = 1, 5 do redis.call('set', '{a}' .. math.random(1e9), tostring({}) .. redis.call('time')[2]) end
		return {c, redis.call('randomkey')}`
	m := newMachine(t)
	m.expect(fmt.Sprintf("SCRIPT LOAD %q", source), sha(source))
	for range 5 {
		other, from := copyOf(t, m.store), m.slot
		m.sleep(time.Millisecond)
		m.expect(`EVAL_RO "return math.random(9)" 0`, ":")
		cursor := read(t, []byte(m.do("SCAN 0 COUNT 2"))).Elems[0].Str
		reply := m.do(fmt.Sprintf(`DISKV.EXEC "" 0 4 EVALSHA %s 0 %s 4 EVALSHA %[1]s 0 0`, sha(source), cursor))
		require.Equal(t, []string{reply}, replay(other, from, m.log[from:]))
		require.Equal(t, other.Digest(), m.store.Digest())
	}
	require.Equal(t, 50, m.store.Keys(), "each run has other random numbers")
}

func TestProgramsInImagesAndDumps(t *testing.T) {
	m := newMachine(t)
	m.expect(loadLibrary, "l", `SCRIPT LOAD "--"`, sha("--"), `EVAL " " 0`, "_")
	library := fmt.Sprintf("37000000 %x", args(t, loadLibrary)[2])
	image, memory, dump := m.store.Image(), m.store.Memory(), read(t, []byte(m.do("FUNCTION DUMP"))).Str
	require.Equal(t, withChecksum(golden.Hex("01 01000000"+library)), dump)
	counts := m.store.Programs()
	require.Equal(t, kv.ProgramCounts{Scripts: 2, Libraries: 1, Functions: 1, Memory: memory, LibraryMemory: counts.LibraryMemory}, counts)
	m.expect("SCRIPT FLUSH", "OK", "FUNCTION FLUSH", "OK")
	require.Zero(t, m.store.Memory())

	all := records(t, image)
	require.Equal(t, golden.Hex(`
		0a000000 03000000 // programs
		00 01000000 20    // of EVAL
		01 02000000 2d2d  // of SCRIPT LOAD
		02`+library), all[1])
	described, err := new(kv.ImageReader).Read(all[1])
	require.NoError(t, err)
	require.Len(t, described.Programs, 3)
	m.store, err = restore(all)
	require.NoError(t, err)
	require.Equal(t, counts, m.store.Programs())
	m.expect("EVALSHA "+sha(" ")+" 0", "_", "FCALL f 0", "_")

	for policy, want := range map[string]string{"APPEND": "-ERR Library l already exists", "REPLACE": "+OK", "FLUSH": "+OK"} {
		require.Equal(t, want+"\r\n", m.doArgs(append(args(t, "FUNCTION RESTORE"), dump, []byte(policy))))
		require.Equal(t, memory, m.store.Memory())
	}
	all[1][13] = '('
	_, err = restore(all)
	require.ErrorIs(t, err, kv.ErrRecord)
}

func TestLibrariesHaveTheFormatOfRedisAtTheSecondLevel(t *testing.T) {
	first, second := newMachine(t), secondMachine(t)
	first.expect(loadLibrary, "l")
	dumpOf := func(m *machine) []byte { return read(t, []byte(m.do("FUNCTION DUMP"))).Str }
	restoreIn := func(m *machine, dump []byte) string {
		return m.doArgs(append(args(t, "FUNCTION RESTORE"), dump, []byte("FLUSH")))
	}
	ofRedis := rdb.Seal(golden.Hex(fmt.Sprintf("f5 37 %x", args(t, loadLibrary)[2])))
	for _, dump := range [][]byte{dumpOf(first), ofRedis} {
		second.expect("FUNCTION FLUSH", "OK")
		require.Equal(t, "+OK\r\n", restoreIn(second, dump))
		require.Equal(t, ofRedis, dumpOf(second))
	}
	require.Contains(t, restoreIn(first, ofRedis), "-ERR")
}

func withChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(b[:len(b):len(b)], crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}

func FuzzFunctionRestore(f *testing.F) {
	f.Add(append(golden.Hex("01 01000000 37000000"), args(f, loadLibrary)[2]...))
	f.Fuzz(func(t *testing.T, dump []byte) {
		m := newMachine(t)
		m.doArgs(append(args(t, "FUNCTION RESTORE"), withChecksum(dump)))
		require.Equal(t, m.store.Programs(), copyOf(t, m.store).Programs())
	})
}

func TestStoredProgramsAreBounded(t *testing.T) {
	const limit = 1 << 20
	m := newMachine(t)
	m.expect(`SCRIPT LOAD "--"`, "$40")
	loaded := m.store.Memory()
	for i := range 60 {
		if i == 50 {
			m.store = copyOf(t, m.store) // an image keeps the order
		}
		m.store.LimitMemory(limit)
		m.expect(fmt.Sprintf(`EVAL "return %d" 0`, i), ":")
	}
	require.LessOrEqual(t, m.store.Memory(), loaded+limit/8)
	for i := range 60 {
		kept := m.do("SCRIPT EXISTS "+sha(fmt.Sprint("return ", i))) == "*1\r\n:1\r\n"
		require.Equal(t, i > 60-m.store.Programs().Scripts, kept, i)
	}
	m.expect("SCRIPT EXISTS "+sha("--"), ":1")

	m.store.LimitMemory(0)
	for i, want := range []string{"$1", "$1", "too large"} {
		source := fmt.Appendf(nil, "#!lua name=%d\nredis.register_function(%[1]d, function() end) --%s", i, strings.Repeat("x", 1e6))
		require.Contains(t, m.doArgs(append(args(t, "FUNCTION LOAD"), source)), want)
	}
}

func TestScriptsInAFullGroup(t *testing.T) {
	m := newMachine(t)
	m.expect("SETRANGE large 9999 x", ":10000")
	m.store.LimitMemory(1)
	m.expect(
		`EVAL "return redis.call('strlen','large')" 0`, ":10000",
		`EVAL "return redis.call('set','k',1)" 0`, "-OOM",
		`EVAL "#!lua\nreturn 1" 0`, "-OOM",
		`SCRIPT LOAD ""`, "-OOM",
		loadLibrary, "-OOM",
		`EVAL "redis.call('del','k') return redis.call('set','k',1)" 0`, "+OK",
		`EVAL "#!lua flags=allow-oom\nreturn redis.call('setrange','large',5e6,'x')" 0`, ":5000001",
		`EVAL "#!lua flags=allow-oom\nreturn redis.call('set','k',1)" 0`, "-OOM", // the reserve is used up
		`DISKV.EXEC "" 0 3 EVAL "return redis.call('del','large')" 0`, ":1",
	)
	require.Zero(t, m.store.Programs())
}

func TestScriptsSeeExpiry(t *testing.T) {
	m := newMachine(t)
	m.expect("SET k v PX 10", "OK")
	m.sleep(10 * time.Millisecond)
	m.expect(`EVAL_RO "return {redis.call('exists','k'), redis.call('time')}" 0`, "*2|:0|*2|$10|1700000000|$5|10000")
	require.Len(t, m.log, 2, "the answer has waited for log time")
	for round := range 4 {
		m.sleep(time.Second)
		m.expect(fmt.Sprint(`EVAL "for i=1,2000 do redis.call('psetex',ARGV[1]..i,1,'') end" 0 `, round), "_")
	}
	require.Equal(t, 2000, m.store.Keys(), "removal keeps up")
}

func TestAScriptInASessionRunsOnce(t *testing.T) {
	m := newMachine(t)
	line := fmt.Sprintf(`DISKV.ONCE n %s 1 EVAL "redis.log(2,'ran') error(redis.call('incr','n'))" 1 n`, kv.NewSessionID(m.now, 1))
	m.expect(line, ": 1 script", line, ": 1 script", "GET n", "$1|1")
	require.Equal(t, []scripting.Message{{Level: 2, Text: "ran"}}, m.store.Scripts().TakeMessages())
}

func TestScriptsInAShardedGroup(t *testing.T) {
	m, far := newGroup(t, 1), shard.Of([]byte("far"))
	all := configs(func(c *shard.Config) { give(1, 0, shard.Count-1)(c); give(2, far, far)(c) })
	m.take(all[1], all[0])
	m.expect(
		`EVAL "return 1" 1 far`, "-WRONGSHARD",
		`EVAL "return 1" 2 a b`, "-CROSSSLOT",
		`EVAL "return redis.call('incr','far')" 1 a`, "non local key",
		`EVAL "return redis.call('mset','a',1,'far',1)" 1 a`, "-CROSSSLOT",
		`EVAL "return redis.call('incr','b')" 1 a`, ":1",
		`EVAL "#!lua\nreturn redis.call('incr','b')" 1 a`, "do not hash to the same slot",
		`EVAL "#!lua flags=allow-cross-slot-keys\nreturn redis.call('incr','b')" 1 a`, ":2",
		`EVAL "#!lua flags=no-cluster\n" 0`, "Can not run script on cluster",
	)
	kv.RequireInvariants(t, m.store)
}

func BenchmarkEvalSHA(b *testing.B) {
	const source = `local n = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], ARGV[1]) return n > 100`
	s := kv.New()
	reply := s.Apply(nil, (&kv.Command{Args: args(b, fmt.Sprintf("SCRIPT LOAD %q", source))}).Append(nil))
	command := (&kv.Command{Args: args(b, "EVALSHA "+sha(source)+" 1 k 1000")}).Append(nil)
	b.ReportAllocs()
	for b.Loop() {
		reply = s.Apply(reply[:0], command)
	}
}

func BenchmarkLongScripts(b *testing.B) {
	document := "[" + strings.Repeat(`{"id": 12345, "tags": ["a", "b"]}, `, 100_000) + "1]"
	for name, source := range map[string]string{
		"calls": `for i=1,50000 do redis.call('set','s:'..i,i) end`,
		"json":  `return #cjson.decode(ARGV[1])`,
		"loop":  `local n=0 for i=1,1e6 do n=n+i%7 end`,
	} {
		b.Run(name, func(b *testing.B) {
			s := kv.New()
			s.RaiseLevel(release.Second)
			command := (&kv.Command{Args: [][]byte{[]byte("EVAL"), []byte(source), []byte("0"), []byte(document)}}).Append(nil)
			b.ReportAllocs()
			for b.Loop() {
				require.NotEqual(b, byte('-'), s.Apply(nil, command)[0])
			}
		})
	}
}
