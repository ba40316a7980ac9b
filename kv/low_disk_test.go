package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
)

// screen returns the refusal of a command before the log.
func (m *scripted) screen(words ...string) string {
	return m.Store.RefuseOnLowDisk(m.encode(words...), m.Now, kv.LogSpace{ForWrites: 20 << 20, ForDeletions: 21 << 20})
}

func TestALowDiskRefusesBeforeTheLogWhatTheStateWould(t *testing.T) {
	const add = " return redis.call('rpush', 'jobs', 'x')"
	const addMuch = " return redis.call('rpush', 'new', ('x'):rep(20000))"
	script := func(source string) []string { return evalWords(source, "") }
	for _, level := range []release.Level{release.StampedLowDisk, release.Current} {
		m := newScripted(t, level, "RPUSH jobs 1 2 3 4 5 6", "SET lease 1 EX 1000", "XADD events 1 f v", "XGROUP CREATE events g 0")
		m.load(callArgs)
		m.log("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('add', function() redis.call('time')"+add+" end)")
		var got traces
		m.Store.Observe(&got)
		m.Store.CountIn(&got)
		m.Store.PauseEvery(1, func() bool {
			got.add("paused")
			return true
		})
		m.stamps.LowDisk = true
		for _, c := range []struct {
			words   []string
			refused bool
		}{
			{script("redis.call('time')" + add), true},
			{script("redis.call('pttl', 'lease') redis.call('del', 'absent')" + add), true},
			{[]string{"FCALL", "add", "0"}, true},
			{transactionOf([]string{"GET", "lease"}, script("return 1"), script(add)), true},
			{[]string{"SCRIPT", "LOAD", longSource}, true},
			{script("math.random()" + add), true},
			{script("redis.call('expire', 'lease', 2000) redis.call('publish', 'news', 1)" + addMuch), true},
			{script("redis.call('lpop', 'jobs') redis.call('scan', 0) redis.call('xtrim', 'events', 'maxlen', 0)" + addMuch), true},
			{script("redis.call('xreadgroup', 'group', 'g', 'c', 'streams', 'events', '>')" + addMuch), true},
			{transactionOf([]string{"DEL", "lease"}, []string{"XTRIM", "events", "MAXLEN", "0"}, []string{"PUBLISH", "news", "1"}, script(add)), true},

			{[]string{"SCRIPT", "LOAD", callArgs}, false},
			{script("redis.call('time') return redis.call('lpop', 'jobs')"), false},
			{script("redis.call('lpop', 'jobs')" + add), false},
			{script("redis.pcall('set', 'k', 1) return 7"), false},
			{script("if math.random() < 2 then return 1 end" + add), false},
			{transactionOf([]string{"GET", "lease"}, script("return redis.call('get', 'lease')")), false},
			{transactionOf([]string{"DEL", "lease"}, script("if redis.call('exists', 'lease') == 0 then return 0 end"+add)), false},
		} {
			digest := m.Store.Digest()
			got = nil
			require.Equal(t, c.refused, m.screen(c.words...) != "", c.words)
			require.Equal(t, digest, m.Store.Digest(), c.words)
			require.Empty(t, got, c.words)
			require.Equal(t, c.refused, strings.HasPrefix(m.log(c.words...), "-MISCONF "), c.words)
		}
		require.Empty(t, m.screen(script("while true do end")...))
	}
}

func TestALowDiskLeavesARepeatedOperationToItsSession(t *testing.T) {
	m := newScripted(t, release.Current, "RPUSH jobs 1")
	m.stamps = kv.Command{LowDisk: true, Session: kv.NewSessionID(m.Now, 1), Seq: 1, Owner: kv.OwnedByUser}
	call := evalWords("return redis.call('lpop', 'jobs') or redis.call('set', 'idle', 1)", "")
	require.Equal(t, "$1\r\n1\r\n", m.log(call...))
	require.Empty(t, m.screen(call...))
	m.stamps.Seq++
	require.NotEmpty(t, m.screen(call...))
}

// inVain is the text of the error for a write whose dry run has shown no effect.
const inVain = "used up their share"

// repeatUntilRefused logs a call while its member lets it pass, and returns the number of calls.
func (m *scripted) repeatUntilRefused(words ...string) (calls int) {
	for ; calls < 1000 && m.screen(words...) == ""; calls++ {
		m.log(words...)
	}
	return calls
}

// spendLowDisk uses up the space for writes in vain.
func (m *scripted) spendLowDisk() {
	poll := evalWords("redis.call('time')", strings.Repeat("x", 100_000))
	m.repeatUntilRefused(poll...)
	require.Contains(m.T, m.screen(poll...), inVain)
}

func TestALowDiskBoundsTheCallsThatEnterTheLogInVain(t *testing.T) {
	const add = " return redis.call('rpush', 'new', ARGV[1], ARGV[1])"
	payload := strings.Repeat("x", 400_000)
	for name, call := range map[string][]string{
		"too long for a dry run":         evalWords("while os.clock() < 0.02 do end"+add, payload),
		"behind a write that would last": evalWords("redis.pcall('ft.dropindex', 'absent')"+add, payload),
		"the same in a transaction":      transactionOf([]string{"SWAPDB", "1", "2"}, evalWords(add, payload)),
		"ignores its refusal":            evalWords("redis.pcall('rpush', 'new', ARGV[1]) return 1", payload),
		"a poll that reads the clock":    evalWords("redis.call('time') return redis.call('lpop', 'absent')", payload),
	} {
		m := newQueues(t, release.Current)
		m.stamps.LowDisk = true
		require.Equal(t, 11, m.repeatUntilRefused(call...), name)
		require.Contains(t, m.screen(call...), inVain, name)
		require.Empty(t, m.screen(evalWords("return redis.call('del', 'jobs')", payload)...), name)
		m.Store.EndLowDisk()
		require.Empty(t, m.screen(call...), name)
	}
}

func TestNoWriteWithAnEffectCountsAsInVain(t *testing.T) {
	padding := strings.Repeat("x", 400_000)
	for _, source := range []string{
		"return redis.call('rpoplpush', 'jobs', 'jobs')",
		"return redis.call('set', 'lock', 1, 'ex', 100)",
		"while os.clock() < 0.02 do end return redis.call('lpop', 'jobs')",
	} {
		m := newQueues(t, release.Current)
		m.log("SET", "lock", "1", "EX", "100")
		m.stamps.LowDisk = true
		for range 12 {
			require.Empty(t, m.screen(evalWords(source, padding)...), source)
			require.NotEqual(t, byte('-'), m.log(evalWords(source, padding)...)[0], source)
		}
		require.Empty(t, m.screen(evalWords("redis.call('time')", "")...), source)
	}
}

func TestWorkersDrainAfterWritesInVain(t *testing.T) {
	m := newQueues(t, release.Current)
	m.log("SET", "lock", "1", "EX", "100")
	m.Store.Listen(func(kv.Publication) {})
	m.stamps.LowDisk = true
	m.spendLowDisk()
	pass := func(words []string) {
		require.Empty(t, m.Store.AdmitIdle(m.encode(words...), m.Now), words)
		require.Empty(t, m.screen(words...), words)
		require.NotEqual(t, byte('-'), m.log(words...)[0], words)
	}
	for i, inScript := range []bool{false, true} {
		id := fmt.Sprint(i + 1)
		for _, line := range []string{
			"LMOVE jobs active LEFT LEFT", "LREM active 1 " + id, "RPOPLPUSH jobs jobs", "RPOPLPUSH jobs active", "LMOVE active jobs LEFT RIGHT",
			"LMOVE jobs jobs LEFT RIGHT", "SPOP members", "ZPOPMIN delayed", "SET lock 2 EX 200", "EXPIRE lock 300",
			"XREADGROUP GROUP workers w STREAMS events >", "XAUTOCLAIM events workers other 0 0", "XACK events workers 1", "XGROUP SETID events workers 0",
		} {
			if inScript {
				pass(evalWords(callArgs, line))
			} else {
				pass(strings.Fields(line))
			}
		}
	}
	pass(evalWords(callArgs, "PUBLISH news x"))
	pass(transactionOf([]string{"PUBLISH", "news", "x"}, evalWords(callArgs, "LPOP jobs")))
	pass(evalWords("redis.call('time') math.random() return redis.call('lpop', 'jobs')", ""))
	pass([]string{"SCRIPT", "LOAD", "return 1"})
}

func TestAWorkerWithValuesOnDiskDrainsAfterWritesInVain(t *testing.T) {
	m := newScripted(t, release.Current)
	withDisk(m.Machine)
	m.log("RPUSH", "jobs", valueNumber(1), valueNumber(2))
	cold.SpillNow(m.Store.Values())
	m.Store.Values().OnMiss(func([]*cold.Fetch, bool) error { return cold.ErrLater })
	m.stamps.LowDisk = true
	m.spendLowDisk()
	require.Empty(t, m.screen(evalWords(callArgs, "LPOP jobs")...))
}

func TestAWorkerIsNeverBarred(t *testing.T) {
	m := newQueues(t, release.Current)
	m.stamps.LowDisk = true
	m.spendLowDisk()
	source := "redis.call('set', 'result:' .. redis.call('lpop', 'jobs'), ARGV[1]) return 1 --" + strings.Repeat("-", 15_000)
	for range 1000 {
		call := evalWords(source, strings.Repeat("x", 700))
		require.Empty(t, m.screen(call...))
		require.Equal(t, ":1\r\n", m.log(call...))
	}
}

func TestANearlyFullDiskTakesOnlyDeletions(t *testing.T) {
	m := newQueues(t, release.Current)
	for line, passes := range map[string]bool{
		"DEL absent jobs": true, "UNLINK jobs": true, "FLUSHALL": true, "DISKV.SETTINGS maxmemory 0": true, "HSET unacked tag job": true,
		"DISKV.EXEC k 0 2 DEL absent 2 GET k 2 DEL jobs": true,

		"DEL absent": false, "EXPIRE jobs 10": false, "LPOP jobs": false, "RPOPLPUSH jobs jobs": false, "SREM members absent": false,
		"EVAL return 0": false, "SCRIPT LOAD return": false, "PUBLISH news x": false, "DISKV.MESSAGES publish news x": false,
		"DISKV.EXEC k 0 2 DEL absent": false, "DISKV.EXEC k 0 2 DEL jobs 3 PUBLISH news x": false,
	} {
		refusal := m.Store.RefuseOnLowDisk(m.encode(strings.Fields(line)...), m.Now, kv.LogSpace{ForDeletions: 100_000})
		require.Equal(t, passes, refusal == "", line)
		refusal = m.Store.RefuseOnLowDisk(m.encode(strings.Fields(line)...), m.Now, kv.LogSpace{})
		require.Equal(t, line == "FLUSHALL", refusal == "", line)
	}
	m.log("FLUSHALL")
	require.NotEmpty(t, m.Store.RefuseOnLowDisk(m.encode("FLUSHDB"), m.Now, kv.LogSpace{ForDeletions: 1000}))
}

func TestSmallDeletionsLeaveTheSpaceForLargeOnes(t *testing.T) {
	m := newScripted(t, release.Current, "SET small 1")
	for range 100 {
		m.log("RPUSH", "queue", strings.Repeat("x", 1000))
	}
	absent := strings.Repeat("a", 2000)
	plenty := kv.LogSpace{ForDeletions: 100_000}
	last := kv.LogSpace{ForWrites: -80_000, ForDeletions: 20_000}
	for name, c := range map[string]struct {
		words        []string
		plenty, last bool
	}{
		"a small key":              {[]string{"DEL", "small", "absent"}, true, false},
		"a large key":              {[]string{"DEL", "queue", absent}, true, true},
		"a flush":                  {[]string{"FLUSHDB"}, true, true},
		"mostly absent names":      {[]string{"UNLINK", "small", absent}, false, false},
		"one name many times":      {strings.Fields("DEL" + strings.Repeat(" small", 1000)), false, false},
		"a transaction that reads": {transactionOf([]string{"EXISTS", "queue", absent}, []string{"DEL", "small"}), false, false},
		"a transaction":            {transactionOf([]string{"DEL", absent}, []string{"DEL", "queue"}), true, true},
	} {
		require.Equal(t, c.plenty, m.Store.RefuseOnLowDisk(m.encode(c.words...), m.Now, plenty) == "", name)
		require.Equal(t, c.last, m.Store.RefuseOnLowDisk(m.encode(c.words...), m.Now, last) == "", name)
	}
}

func TestALowDiskKeepsTheChancesOfAScript(t *testing.T) {
	m := newQueues(t, release.Current)
	m.stamps.LowDisk = true
	for _, chance := range []string{"math.random() < 0.3", "redis.sha1hex(redis.call('time')[2]) < '4d'"} {
		sample, pops := evalWords("if "+chance+" then return redis.call('lpop', 'jobs') end return 0", ""), 0
		for range 1000 {
			m.Now += 1_001_000
			m.Begin()
			require.Empty(t, m.screen(sample...), chance)
			if m.log(sample...) != ":0\r\n" {
				pops++
			}
		}
		require.InDelta(t, 300, pops, 90, chance)
	}
}

func TestRepeatedCommandsOfAnOperatorLeaveTheSpaceForDeletions(t *testing.T) {
	for _, line := range []string{"FT.DROPINDEX absent", "DISKV.EXEC k 0 1 FLUSHDB", "DISKV.SETTINGS maxmemory 0", "HSET unacked tag job"} {
		m, space := newQueues(t, release.Current), kv.LogSpace{ForDeletions: 100_000}
		passed := 0
		for passed < 1000 && m.Store.RefuseOnLowDisk(m.encode(strings.Fields(line)...), m.Now, space) == "" {
			passed++
		}
		require.InDelta(t, 70, passed, 20, line)
		require.Empty(t, m.Store.RefuseOnLowDisk(m.encode("DEL", "jobs"), m.Now, space))
	}
}
