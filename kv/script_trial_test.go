package kv_test

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

// Scripts that run their arguments as one command.
const (
	callArgs  = "return redis.call(unpack(ARGV))"
	pcallArgs = "return redis.pcall(unpack(ARGV))"
)

// longSource is too long for the script with which a worker starts.
var longSource = "return 1" + strings.Repeat(" ", 1024)

// scripted is a machine that runs commands as trials and in the log, with stamps.
type scripted struct {
	*kvtest.Machine
	stamps kv.Command
	terms  kv.QueryTerms // of its trials
}

func newScripted(t *testing.T, level release.Level, lines ...string) *scripted {
	t.Helper()
	m := &scripted{Machine: kvtest.New(t)}
	m.Store.RaiseLevel(level)
	for _, line := range lines {
		require.NotEqual(t, byte('-'), m.Do(line)[0], line)
	}
	return m
}

func (m *scripted) encode(words ...string) []byte {
	cmd := m.stamps
	for _, word := range words {
		cmd.Args = append(cmd.Args, []byte(word))
	}
	return cmd.Append(nil)
}

// try returns the reply of a trial, which is empty if the script needs the log.
func (m *scripted) try(words ...string) string {
	m.T.Helper()
	terms := m.terms
	terms.Long, terms.Allowance = true, kv.ReadAllowance
	reply, long, ok := m.Store.QueryOn(terms, []byte("x"), m.Now, m.encode(words...))
	require.True(m.T, ok && long == nil, words)
	return string(reply[1:])
}

func (m *scripted) log(words ...string) string {
	defer kvtest.EndStall(m.Store)
	return m.Apply(m.encode(words...))
}

func (m *scripted) load(source string) (sha string) {
	return string(kvtest.Read(m.T, []byte(m.log("SCRIPT", "LOAD", source))).Str)
}

// evalWords returns the words of an EVAL without keys.
func evalWords(source, line string) []string {
	return append([]string{"EVAL", source, "0"}, strings.Fields(line)...)
}

// Each command meets keys of each type. The feed is on, because only this member would send what a trial has added to it.
func TestEachTrialAnswersLikeTheLog(t *testing.T) {
	m := newScripted(t, release.Current, "DISKV.FEED seed", "SET string 1 PX 5000", "APPEND string 0", "HSET hash 0 1", "RPUSH list 0", "SADD set 0",
		"ZADD zset 1 0", "XADD stream 1-1 0 1", `JSON.SET json $ [1]`, "BF.ADD bloom 0", "PFADD hll 0")
	sha := m.load(pcallArgs)
	var answered []string
	for _, spec := range kv.Commands().All() {
		digest, fed, replies := m.Store.Digest(), m.Store.Feed().End(), map[string]string{}
		for _, key := range strings.Fields("absent string hash list set zset stream json bloom hll") {
			for _, form := range []string{"K", "K 0", "K 0 -1", "K list", "K list LEFT LEFT", "K list 0", "K list LEFT LEFT 0", "1 K LEFT", "0 1 K LEFT", "1 K MIN", "0 1 K MIN", "K - +", "ENCODING K"} {
				line := spec.Name + " " + strings.ReplaceAll(form, "K", key)
				if reply := m.try(append([]string{"EVALSHA", sha, "0"}, strings.Fields(line)...)...); reply != "" {
					replies[line] = reply
				}
			}
		}
		require.Equal(t, digest, m.Store.Digest(), spec.Name)
		require.Equal(t, fed, m.Store.Feed().End(), spec.Name)
		for line, reply := range replies {
			require.Equal(t, reply, m.log(evalWords(pcallArgs, line)...), line)
			require.Zero(t, m.Store.Effects(), line)
			if reply[0] != '-' {
				answered = append(answered, line)
			}
		}
	}
	require.Subset(t, answered, []string{"get string", "pttl string", "hgetall hash", "xrange stream - +", "json.get json", "del absent",
		"rpop absent", "lmove absent list LEFT LEFT", "rpoplpush absent list", "zpopmin absent", "zremrangebyscore absent 0 -1", "blmpop 0 1 absent LEFT",
		"setnx string 0", "sadd set 0", "pfadd hll 0", "hdel hash list"})
}

func TestAScriptTriesAHeldLockWithoutTheLog(t *testing.T) {
	m := newScripted(t, release.Current, "SET lock owner PX 5000", "RPUSH list a")
	for line, want := range map[string]string{
		"SET lock me NX PX 100": "_\r\n", "SET list me NX": "_\r\n", "SETNX lock me": ":0\r\n",
		"SET lock me": "", "SET lock me XX": "", "SET lock me NX GET": "", "SET free me NX": "",
	} {
		require.Equal(t, want, m.try(append([]string{"EVALSHA", m.load(callArgs), "0"}, strings.Fields(line)...)...), line)
	}
	m.Now += int64(6 * time.Second)
	require.Empty(t, m.try("EVALSHA", m.load(callArgs), "0", "SET", "lock", "me", "NX"), "the lock has expired")
}

func TestAScriptPollsAStreamWithoutTheLog(t *testing.T) {
	m := newScripted(t, release.Current, "XADD s 1-1 f v", "XADD s 2-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", "XGROUP CREATE s unread 0")
	var neededLog bool
	m.Store.ObserveScripts(func(_ []byte, needed bool) { neededLog = needed })
	call := func(line string) []string {
		return append([]string{"EVALSHA", m.load(pcallArgs), "0"}, strings.Fields(line)...)
	}
	idle := []string{"XAUTOCLAIM s g c 60000 0", "XREADGROUP GROUP g c STREAMS s >", "XTRIM s MAXLEN 2", "XTRIM s MAXLEN ~ 1", "XTRIM absent MINID 5"}
	for _, line := range idle {
		words := call(line)
		m.Now += int64(100 * time.Millisecond)
		reply := m.try(words...)
		require.NotEmpty(t, reply, line)
		require.Equal(t, reply, m.log(words...), line)
		require.False(t, neededLog, line)
	}
	for _, line := range []string{"XAUTOCLAIM s g c 0 0", "XREADGROUP GROUP unread c STREAMS s >", "XTRIM s MAXLEN 1"} {
		words := call(line)
		digest := m.Store.Digest()
		require.Empty(t, m.try(words...), line)
		require.Equal(t, digest, m.Store.Digest(), line)
		m.log(words...)
		require.True(t, neededLog, line)
	}
	m.Now += int64(2 * time.Second)
	for _, line := range []string{idle[1], "XAUTOCLAIM s g c 60000 2"} {
		require.Empty(t, m.try(call(line)...), "the consumer must be refreshed")
	}
	m.log(call(idle[1])...)
	require.NotEmpty(t, m.try(call(idle[1])...), "a refresh does not end the later trials")
}

func TestARateLimiterRefusesWithoutTheLog(t *testing.T) {
	const limiter = `redis.call('zremrangebyscore', 'calls', 0, ARGV[1] - 10)
		if redis.call('zcard', 'calls') >= 2 then return 0 end
		return redis.call('zadd', 'calls', ARGV[1], ARGV[1])`
	m := newScripted(t, release.Current, "ZADD calls 1 1 2 2 3 3")
	var neededLog bool
	m.Store.ObserveScripts(func(_ []byte, needed bool) { neededLog = needed })
	sha := m.load(limiter)
	require.Equal(t, ":0\r\n", m.try("EVALSHA", sha, "0", "10"))
	require.Equal(t, ":0\r\n", m.log("EVALSHA", sha, "0", "10"))
	require.False(t, neededLog)

	digest := m.Store.Digest()
	require.Empty(t, m.try("EVALSHA", sha, "0", "11"), "it drops the oldest call")
	require.Equal(t, digest, m.Store.Digest())
	require.Equal(t, ":3\r\n", m.log("ZCARD", "calls"))
	require.Equal(t, ":0\r\n", m.log("EVALSHA", sha, "0", "11"))
	require.True(t, neededLog)
}

func TestWhatEndsATrial(t *testing.T) {
	m := newScripted(t, release.Current, "SET k 1", "RPUSH list a", "DISKV.SETTINGS command-time-limit 40")
	var observed []bool
	m.Store.ObserveScripts(func(_ []byte, neededLog bool) { observed = append(observed, neededLog) })
	for source, needsLog := range map[string]bool{
		"return {redis.call('get','k'), os.clock() * 1e9}":                         false,
		"return redis.call('hget','k','f')":                                        false,
		"redis.pcall('nosuch') redis.call('select',1) return redis.call('dbsize')": false,
		"return redis.call('lpop','absent') or redis.call('info','keyspace')":      false,
		"error('mine')":                                       false,
		"#!lua\nreturn redis.call('get','k')":                 false,
		"#!lua flags=no-writes\nreturn redis.call('get','k')": false,

		"redis.call('incr','k') return 1":                                                    true,
		"redis.pcall('incr','k') return 1":                                                   true,
		"pcall(redis.call,'incr','k') return 1":                                              true,
		"xpcall(function() redis.call('incr','k') end, function() end) return 1":             true,
		"coroutine.resume(coroutine.create(function() redis.call('incr','k') end)) return 1": true,
		"return redis.pcall('lmove','list','list','left','right')":                           true,
		"return redis.pcall('publish','c','m')":                                              true,
		"return redis.pcall('spublish','c','m')":                                             true,
		"return redis.pcall('pubsub','numsub','c')":                                          true,
		"return redis.pcall('pubsub','shardnumsub','c')":                                     true,
		"math.random() return 1":                                                             true,
		"redis.pcall('randomkey') return 1":                                                  true,
		"return redis.pcall('time')":                                                         true,
		"return redis.pcall('scan',0)":                                                       true,
		"return redis.pcall('object','idletime','k')":                                        true,
		"#!lua flags=no-writes\nreturn redis.pcall('del','absent')":                          true,
		"while os.clock() < 0.015 do end return 1":                                           true,
		"while true do end":                                                                  true,
	} {
		sha := m.load(source)
		digest := m.Store.Digest()
		observed = nil
		reply := m.try("EVALSHA", sha, "0")
		require.Equal(t, needsLog, reply == "", "%s: %s", source, reply)
		require.Equal(t, digest, m.Store.Digest(), source)
		require.Empty(t, m.Store.TakeOverruns(), source)
		if logged := m.log("EVALSHA", sha, "0"); needsLog {
			require.Equal(t, []bool{true}, observed, source)
		} else {
			require.Equal(t, logged, reply, source)
			require.Equal(t, []bool{false, false}, observed, source)
		}
		m.Store.TakeOverruns()
	}
}

func TestATrialUsesOnlyTheProgramsOfTheGroup(t *testing.T) {
	m := newScripted(t, release.Current, `FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 7 end)"`)
	require.Equal(t, ":7\r\n", m.try("FCALL", "f", "0"))
	require.Equal(t, m.log("FCALL", "g", "0"), m.try("FCALL", "g", "0"))

	const source, sha = "return 1", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
	require.Equal(t, ":1\r\n", m.try("EVAL_RO", source, "0"))
	require.Equal(t, ":1\r\n", m.try("EVALSHA_RO", sha, "0"))
	require.Contains(t, m.try("EVALSHA", sha, "0"), "-NOSCRIPT")
	require.Empty(t, m.try("EVAL", source, "0"), "the log stores it")
	m.log("EVAL", source, "0")
	require.Equal(t, ":1\r\n", m.try("EVAL", source, "0"))
	require.Equal(t, ":1\r\n", m.try("EVALSHA", sha, "0"))
}

func TestATrialLeavesRefusalsToTheLog(t *testing.T) {
	for name, begin := range map[string]func(*scripted){
		"NOREPLICAS": func(m *scripted) { m.stamps.FewReplicas = true },
		"OOM":        func(m *scripted) { m.Store.LimitMemory(1) },
		"READONLY":   func(m *scripted) { m.Do("DISKV.FOLLOW source:1") },
	} {
		m := newScripted(t, release.Current, "SET k 1")
		declared, plain := m.load("#!lua\nreturn 1"), m.load(pcallArgs)
		begin(m)
		for _, words := range [][]string{{"EVALSHA", declared, "0"}, {"EVALSHA", plain, "0", "LPUSHX", "absent", "l"}} {
			require.Empty(t, m.try(words...), name)
			require.Contains(t, m.log(words...), "-"+name)
		}
		require.Equal(t, "$1\r\n1\r\n", m.try("EVALSHA", plain, "0", "GET", "k"), name)
	}
}

func TestATrialWaitsForTheExpiryOfItsKey(t *testing.T) {
	m := newScripted(t, release.Current, "SET k 1 PX 10")
	m.load(callArgs)
	m.Sleep(10 * time.Millisecond)
	_, ok := m.Store.Query(nil, m.Now, m.encode(evalWords(callArgs, "GET k")...))
	require.False(t, ok)
	require.Empty(t, m.try(evalWords(callArgs, "DEL k")...))
	m.Begin()
	require.Equal(t, "_\r\n", m.try(evalWords(callArgs, "GET k")...))
}

// traces collects all that a store reports about scripts.
type traces []string

func (r *traces) add(words ...any)                     { *r = append(*r, strings.TrimSpace(fmt.Sprintln(words...))) }
func (r *traces) Changed(key []byte, _ bool)           { r.add("changed", string(key)) }
func (r *traces) ChangedAll()                          { r.add("changed all") }
func (r *traces) Flushed()                             { r.ChangedAll() }
func (r *traces) Swapped()                             { r.ChangedAll() }
func (r *traces) ShardLeft(shard.ID, iter.Seq[[]byte]) { r.ChangedAll() }
func (r *traces) WantsReads() bool                     { return true }
func (r *traces) Read(key []byte)                      { r.add("read", string(key)) }
func (r *traces) Executed(spec *kv.Spec, _ bool)       { r.add("executed", spec.Name) }
func (r *traces) Rejected(spec *kv.Spec)               { r.add("rejected", spec.Name) }
func (r *traces) Caught(text []byte)                   { r.add("caught", string(text[:3])) }

func TestADeclinedTrialLeavesNoTrace(t *testing.T) {
	m := newScripted(t, release.Current, "DISKV.SETTINGS maxmemory-policy allkeys-lfu lfu-log-factor 0", "SET k 1")
	sha := m.load(`redis.call('get','k') redis.pcall('get') redis.pcall('hlen','k') redis.log(redis.LOG_WARNING,'hi')
		if ARGV[1] then redis.call('incr','n') end return 1`)
	var got traces
	m.Store.Observe(&got)
	m.Store.CountIn(&got)
	m.Store.Scripts().Trace = func(_ uint8, args [][]byte) { got.add("traced", string(args[0]), m.Store.Scripts().TracesLogged()) }
	counts := func() string {
		hits, misses := m.Store.Counts().Hits, m.Store.Counts().Misses
		var misfits []string
		for _, misfit := range m.Store.ClusterCheck().Misfits() {
			misfits = append(misfits, fmt.Sprint(misfit.Calls))
		}
		return fmt.Sprint(hits, misses, misfits, m.Store.Scripts().TakeMessages())
	}
	frequency := m.Do("OBJECT FREQ k")
	m.Store.ResetCounts()

	require.Empty(t, m.try("EVALSHA", sha, "0", "write"))
	require.Empty(t, got)
	require.Equal(t, "0 0 [] []", counts())
	require.Equal(t, frequency, m.Do("OBJECT FREQ k"))

	m.Store.ResetCounts()
	require.Equal(t, ":1\r\n", m.try("EVALSHA", sha, "0"))
	require.ElementsMatch(t, traces{"read k", "read k", "executed get", "executed hlen", "rejected get", "caught ERR", "caught WRO", "traced get false", "traced hlen false"}, got)
	require.Equal(t, "2 0 [2] [{3 hi true}]", counts())
	require.NotEqual(t, frequency, m.Do("OBJECT FREQ k"))
}

// Its side effects outgrow their memory.
func TestALongTrialCountsEachCommandOnce(t *testing.T) {
	m := newScripted(t, release.Current)
	var got traces
	m.Store.CountIn(&got)
	sha := m.load("local key = string.rep('k', 50000) for i = 1, 300 do redis.call('get', key) end return 1")
	require.Equal(t, ":1\r\n", m.try("EVALSHA", sha, "0"))
	require.Len(t, got, 300)
}

func TestOnlyTheLogPublishesAMiss(t *testing.T) {
	m := newScripted(t, release.Current, "DISKV.SETTINGS notify-keyspace-events Em", "SET k 1")
	m.load(callArgs)
	m.Store.Listen(func(p kv.Publication) { t.Errorf("a trial has published %s", p.Channel) })
	require.NotEmpty(t, m.try(evalWords(callArgs, "GET k")...))
	require.Empty(t, m.try(evalWords(callArgs, "GET absent")...))
}

func TestReadsOfAScriptPrecedeOnlyLaterChanges(t *testing.T) {
	for calls, want := range map[string]string{
		"set k 1, get k":                            "changed k, read k",
		"get k, set k 1":                            "read k, changed k",
		"get k, set k 1, get k":                     "read k, changed k, read k",
		"set k 1, get k, append k 2":                "read k, changed k",
		"append k 1, append k 2, get k, append k 3": "read k, changed k",
		"set k 1, get k, pexpire k 100":             "read k, changed k",
		"hset h a 1, hlen h, hset h b 1":            "read h, changed h",
		"set k 1, get k, set other 1":               "changed k, changed other, read k",
		"set k 1, get k, set k 2 nx":                "changed k, read k",
		"set k 1, get k, flushall, get other":       "read k, changed k, changed all, read other",
		"set k 1, get k, select 1, set k 2":         "read k, changed k, changed k",
	} {
		m := newScripted(t, release.Current)
		var got traces
		m.Store.Observe(&got)
		m.log(append([]string{"EVAL", "for _, line in ipairs(ARGV) do local words = {} for w in line:gmatch('%S+') do words[#words+1] = w end redis.call(unpack(words)) end", "0"},
			strings.Split(calls, ", ")...)...)
		require.Equal(t, want, strings.Join(got, ", "), calls)
	}
}

func TestReadsOfATransactionPrecedeOnlyLaterChanges(t *testing.T) {
	for calls, want := range map[string]string{
		"set k 1, get k, eval return 0":         "changed k, read k",
		"set k 1, get k, set other 1":           "changed k, changed other, read k",
		"set k 1, get k, append k 2":            "read k, changed k",
		"get k, eval redis.call('set','k',1) 0": "read k, changed k",
		"get k, set k 1, get k":                 "read k, changed k, read k",
	} {
		m := newScripted(t, release.Current)
		var got traces
		m.Store.Observe(&got)
		var lines [][]string
		for line := range strings.SplitSeq(calls, ", ") {
			lines = append(lines, strings.Fields(line))
		}
		m.log(transactionOf(lines...)...)
		require.Equal(t, want, strings.Join(got, ", "), calls)
	}
}

func TestALowDiskRefusesOnlyWhatNeedsMore(t *testing.T) {
	for level, scripts := range map[release.Level]int{release.StampedLowDisk: 1, release.DrainingWorkers: 5} {
		lowDiskRefusesOnlyWhatNeedsMore(t, level, scripts)
	}
}

// scripts is the number of sources that the group has in the end.
func lowDiskRefusesOnlyWhatNeedsMore(t *testing.T, level release.Level, scripts int) {
	t.Helper()
	const library = "#!lua name=l\nredis.register_function('f', function(_, args) return redis.call(unpack(args)) end)"
	m := newScripted(t, level, "MSET a 1 b 2 c 3", "RPUSH jobs 1", "SETRANGE large 20000 x")
	m.load(callArgs)
	m.log("FUNCTION", "LOAD", library)
	m.stamps.LowDisk = true
	for _, tc := range []struct {
		words []string
		want  string
	}{
		{evalWords(callArgs, "GET a"), "1"},
		{evalWords(callArgs, "DEL a"), ":1"},
		{evalWords(callArgs, "SET a 1"), "-MISCONF a disk"},
		{evalWords(pcallArgs, "SET a 1"), "-MISCONF a disk"},
		{[]string{"FCALL", "f", "0", "DEL", "b"}, ":1"},
		{[]string{"FCALL", "f", "0", "SET", "b", "1"}, "-MISCONF a disk"},
		{evalWords("return redis.call('RPUSH','active',redis.call('LPOP','jobs'))", ""), ":1"},
		{evalWords("redis.call('DEL','absent') return redis.call('SET','a',1)", ""), "-MISCONF a disk"},
		{evalWords("redis.call('LREM','active',0,'absent') return redis.call('SET','a',1)", ""), "-MISCONF a disk"},
		{evalWords("redis.call('DEL','c') return redis.call('RPUSH','active',string.rep('x',20000))", ""), "-MISCONF a disk"},
		{evalWords("return redis.call('SET','moved',redis.call('GETDEL','large'))", ""), "+OK"},
		{evalWords("redis.pcall('SET','a',1) return redis.call('EXISTS','a')", ""), ":0"},
		{evalWords("local refusal = redis.pcall('SET','a',1) redis.call('DEL','active') return refusal", ""), "-ERR script returned"},
		{[]string{"DISKV.EXEC", "c", "0", "2", "DEL", "c", "6", "EVAL", callArgs, "0", "SET", "a", "1"}, "-MISCONF a disk"},
		{[]string{"EXISTS", "a", "b", "c"}, ":1"},
		{[]string{"SCRIPT", "LOAD", callArgs}, "$40"},
		{[]string{"SCRIPT", "LOAD", longSource}, "-MISCONF a disk"},
		{[]string{"FUNCTION", "LOAD", "REPLACE", library}, "$1\r\nl"},
		{[]string{"FUNCTION", "LOAD", "REPLACE", library + " "}, "-MISCONF a disk"},
	} {
		reply := m.log(tc.words...)
		require.Contains(t, reply, tc.want, tc.words)
		require.Equal(t, tc.want[0] == '-', reply[0] == '-', "%q: %s", tc.words, reply)
	}
	require.Equal(t, scripts, m.Store.Programs().Scripts)

	m.stamps.Session, m.stamps.Seq, m.stamps.Owner = kv.NewSessionID(m.Now, 1), 1, kv.OwnedByUser
	require.Contains(t, m.log(evalWords(callArgs, "INCR n")...), "-MISCONF")
	m.stamps.LowDisk = false
	require.Equal(t, ":1\r\n", m.log(evalWords(callArgs, "INCR n")...), "a session does not remember the refusal")

	old := newScripted(t, release.Fourth)
	old.stamps.LowDisk = true
	require.Contains(t, old.log("DEL", "a"), "-ERR malformed command")
}

func TestATrialGivesTheRefusalOfALowDisk(t *testing.T) {
	m := newScripted(t, release.Current, "SET k 1")
	m.load(callArgs)
	m.stamps.LowDisk = true
	for source, want := range map[string]string{
		callArgs:  "-MISCONF a disk",
		pcallArgs: "-MISCONF a disk", // the group does not have this source
		"redis.call('DEL','absent') return redis.call(unpack(ARGV))": "-MISCONF a disk",
		"redis.pcall(unpack(ARGV)) return 7":                         ":7",
	} {
		reply := m.try(evalWords(source, "SET a 1")...)
		require.Contains(t, reply, want, source)
		require.Equal(t, m.log(evalWords(source, "SET a 1")...), reply, source)
	}
	require.Empty(t, m.try(evalWords("redis.pcall('SET','a',1) return redis.call('DEL','k')", "")...))
}

// The trials of many clients can precede the first logged run, which would give the script a strike.
func TestEndlessTrialsGetATinyBudget(t *testing.T) {
	m := newScripted(t, release.Current, "DISKV.SETTINGS command-time-limit 100")
	sha := m.load("while os.clock() < tonumber(ARGV[1]) do end return 1")
	require.Equal(t, ":1\r\n", m.try("EVALSHA", sha, "0", "0.005"))
	digest := m.Store.Digest()
	for _, seconds := range []string{"1", "2", "3"} {
		require.Empty(t, m.try("EVALSHA", sha, "0", seconds))
	}
	require.Equal(t, digest, m.Store.Digest())
	require.Empty(t, m.try("EVALSHA", sha, "0", "0.005"))
	require.Equal(t, ":1\r\n", m.try("EVALSHA", sha, "0", "0"))
	require.Equal(t, ":1\r\n", m.log("EVALSHA", sha, "0", "0.005"), "the log knows nothing of that")

	m.Sleep(2 * time.Minute)
	require.Equal(t, ":1\r\n", m.try("EVALSHA", sha, "0", "0.005"))
}

func TestAFullGroupLoadsThePrograms(t *testing.T) {
	const library = "#!lua name=l\nredis.register_function('f', function() return 1 end)"
	for level, refused := range map[release.Level]bool{release.Fourth: true, release.ReloadsWhenFull: false} {
		m := newScripted(t, level)
		m.load(callArgs)
		m.log(evalWords(pcallArgs, "PING")...)
		m.log("FUNCTION", "LOAD", library)
		m.Store.LimitMemory(1)
		used := m.Store.Memory()
		for _, words := range [][]string{{"SCRIPT", "LOAD", callArgs}, {"SCRIPT", "LOAD", pcallArgs}, {"FUNCTION", "LOAD", "REPLACE", library}} {
			require.Equal(t, refused, m.log(words...)[0] == '-', words)
		}
		require.Contains(t, m.log("SCRIPT", "LOAD", library), "-OOM")
		require.Contains(t, m.log("FUNCTION", "LOAD", "REPLACE", library+" "), "-OOM")
		require.Equal(t, used, m.Store.Memory())
	}
}

func TestTheLimitOnKeysSparesOtherArgumentsInKEYS(t *testing.T) {
	const tooLarge = "-ERR key exceeds maximum allowed size"
	long := strings.Repeat("x", kv.MaxKey+1)
	for level, want := range map[release.Level]string{release.Fourth: tooLarge, release.LongKeyArguments: ":65537"} {
		m := newScripted(t, level)
		call := []string{"EVAL", "return #KEYS[1]", "1", long}
		require.Contains(t, m.log(call...), want)
		require.Contains(t, m.try(call...), want)
		require.Contains(t, m.try("EVAL_RO", "return #KEYS[2]", "2", "k", long), want)
		require.Contains(t, m.log(slices.Concat([]string{"DISKV.EXEC", long, "0", "4"}, call)...), want)
		require.Contains(t, golden.OneLine(m.log("EVAL", "return redis.call('SET', KEYS[1], 1)", "1", long)), tooLarge)
		require.Contains(t, m.log("DISKV.EXEC", "k", "1", m.Watch("k"), long, "2", "GET", "k"), tooLarge)
		require.Contains(t, m.log("DISKV.EXEC", long, "0", "2", "GET", long), tooLarge)
		require.Zero(t, m.Store.Keys())
	}
}
