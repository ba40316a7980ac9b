package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
)

// screen returns the refusal of a command before the log.
func (m *scripted) screen(words ...string) string {
	return m.Store.RefuseOnLowDisk(m.encode(words...), m.Now, kv.LogSpace{ForWrites: 20 << 20, ForDeletions: 21 << 20})
}

func TestALowDiskRefusesBeforeTheLogWhatTheStateWould(t *testing.T) {
	const add = " return redis.call('rpush', 'jobs', 'x')"
	script := func(source string) []string { return evalWords(source, "") }
	for _, level := range []release.Level{release.StampedLowDisk, release.Current} {
		m := newScripted(t, level, "RPUSH jobs 1 2 3 4 5 6", "SET lease 1 EX 1000")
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

			{[]string{"SCRIPT", "LOAD", callArgs}, false},
			{script("redis.call('time') return redis.call('lpop', 'jobs')"), false},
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
		require.Empty(t, m.screen(script("math.random()"+add)...), "the log would draw another number")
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

func TestCallsThatWasteALowDiskAreBarred(t *testing.T) {
	payload := strings.Repeat("x", 15_000)
	for name, call := range map[string]func(i int) []string{
		"refused after a change": func(int) []string {
			return evalWords("redis.call('expire', 'jobs', 1000) return redis.call('rpush', 'new', ARGV[1], ARGV[1])", payload)
		},
		"ignores its refusal": func(int) []string { return evalWords("redis.pcall('rpush', 'new', ARGV[1]) return 1", payload) },
		"adds more than it takes": func(int) []string {
			return evalWords("redis.call('lpop', 'jobs') return redis.call('rpush', 'new', ('x'):rep(15000))", "")
		},
		"publishes": func(int) []string { return evalWords("return redis.call('publish', 'news', ARGV[1])", payload) },
		"behind a plain write": func(int) []string {
			return transactionOf([]string{"DEL", "absent"}, evalWords("return redis.call('rpush', 'new', ARGV[1])", payload))
		},
		"has a new source each time": func(i int) []string {
			return evalWords(fmt.Sprintf("redis.call('expire', 'jobs', 1000) redis.call('rpush', 'new', '%d%s', '%[2]s')", i, payload), "")
		},
	} {
		for _, level := range []release.Level{release.StampedLowDisk, release.Current} {
			m := newQueues(t, level)
			m.stamps.LowDisk = true
			calls := 0
			for ; m.screen(call(calls)...) == "" && calls < 1000; calls++ {
				m.log(call(calls)...)
			}
			require.Contains(t, m.screen(call(calls)...), "used up their share", name)
			require.InDelta(t, 240, calls, 110, name)

			require.Empty(t, m.screen(evalWords("return redis.call('del', 'jobs')", "")...), name)
			m.Store.EndLowDisk()
			require.Empty(t, m.screen(call(calls)...), name)
		}
	}
}

func TestLargeArgumentsDoNotBarAScriptFromDeleting(t *testing.T) {
	const deletes, keeps = "return redis.call('del', KEYS[1])", "return redis.call('persist', KEYS[1])"
	large := strings.Repeat("x", 20_000)
	m := newScripted(t, release.Current, "SET small 1", "SETRANGE first 30000 x", "SETRANGE second 30000 x")
	untilRefused := func(words ...string) (calls int) {
		for ; calls < 1000 && m.screen(words...) == ""; calls++ {
			m.log(words...)
		}
		return calls
	}
	for i := range 300 {
		m.log("SET", fmt.Sprint(i), "1")
	}
	m.stamps.LowDisk = true
	for i := 0; i < 300 && m.screen("EVAL", deletes, "1", fmt.Sprint(i), large) == ""; i++ {
		m.log("EVAL", deletes, "1", fmt.Sprint(i), large)
	}
	require.Contains(t, m.screen("EVAL", deletes, "1", "small", large), "large calls of this script")
	require.Equal(t, 1, untilRefused("EVAL", deletes, "1", "first", large), "the key pays for one call")
	require.Empty(t, m.screen("EVAL", deletes, "1", "small"))

	require.InDelta(t, 220, untilRefused("EVAL", keeps, "1", "second", large), 30, "a key that stays pays for nothing")
	require.Empty(t, m.screen("EVAL", deletes, "1", "second"))
}

func TestAWorkerIsNeverBarred(t *testing.T) {
	m := newQueues(t, release.Current)
	m.stamps.LowDisk = true
	source := "redis.call('set', 'result:' .. redis.call('lpop', 'jobs'), ARGV[1]) return 1 --" + strings.Repeat("-", 15_000)
	for range 1000 {
		call := evalWords(source, strings.Repeat("x", 700))
		require.Empty(t, m.screen(call...))
		require.Equal(t, ":1\r\n", m.log(call...))
	}
}

func TestWorkersWithResultsUsePlentyOfSpace(t *testing.T) {
	m := newQueues(t, release.Current)
	m.stamps.LowDisk = true
	finish := evalWords("redis.call('lpop', 'jobs') return redis.call('rpush', 'results', ARGV[1], ARGV[1])", strings.Repeat("x", 7000))
	free := int64(74 << 20)
	untilBarred := func() (jobs int) {
		for ; jobs < 2000; jobs++ {
			call := m.encode(finish...)
			if m.Store.RefuseOnLowDisk(call, m.Now, kv.LogSpace{ForWrites: free, ForDeletions: free}) != "" {
				break
			}
			require.Equal(t, byte(':'), m.log(finish...)[0])
			free -= int64(len(call))
		}
		return jobs
	}
	require.InDelta(t, 1350, untilBarred(), 150, "10 MiB of plenty, and then the share")
	m.log("DEL", "results")
	require.InDelta(t, 40, untilBarred(), 39, "the deletion gives back all but the log")
	require.Greater(t, free, int64(60<<20))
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

func TestRenewalsHaveAShareOfALowDisk(t *testing.T) {
	line := "SETEX lock 100 " + strings.Repeat("x", 1000)
	for _, renewal := range [][]string{strings.Fields(line), evalWords(callArgs, line)} {
		m := newScripted(t, release.Current, line)
		m.stamps.LowDisk = true
		renewals := 0
		for ; renewals < 5000 && m.screen(renewal...) == ""; renewals++ {
			require.Equal(t, "+OK\r\n", m.log(renewal...))
		}
		require.InDelta(t, 3800, renewals, 500)
	}
}

func TestPollsThatFindNothingHaveAShareOfALowDisk(t *testing.T) {
	testIdlePolls(t, "redis.call('time')", true)
	testIdlePolls(t, "math.random()", false)
}

func testIdlePolls(t *testing.T, first string, passesWithJob bool) {
	t.Helper()
	m := newScripted(t, release.Current)
	poll := evalWords(first+" if redis.call('exists', 'jobs') == 1 then return redis.call('lpop', 'jobs') end", "")
	poll = append(poll, strings.Repeat("a", 1500))
	m.log(poll...)
	m.stamps.LowDisk = true
	polls := 0
	for ; polls < 4000 && m.screen(poll...) == ""; polls++ {
		m.log(poll...)
	}
	require.Greater(t, polls, 2000)
	require.Contains(t, m.screen(poll...), "change nothing")
	require.Equal(t, passesWithJob, m.screen(transactionOf(poll, []string{"DEL", "k"})...) == "")
	m.stamps.LowDisk = false
	m.log("RPUSH", "jobs", "1")
	m.stamps.LowDisk = true
	require.Equal(t, passesWithJob, m.screen(poll...) == "")
}

func TestIdlePollsLeaveTheChanceOfOtherScripts(t *testing.T) {
	m := newQueues(t, release.Current)
	m.stamps.LowDisk = true
	poll := evalWords("redis.call('time')", strings.Repeat("a", 1500))
	for polls := 0; polls < 4000 && m.screen(poll...) == ""; polls++ {
		m.log(poll...)
	}
	require.Contains(t, m.screen(poll...), "change nothing")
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
