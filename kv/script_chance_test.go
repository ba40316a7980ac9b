package kv_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
)

// call answers a script as a member does: with its trial, or else through the log. Time passes between the two.
func (m *scripted) call(words ...string) (reply string, logged bool) {
	m.Sleep(time.Duration(m.Store.Work()%7) * time.Millisecond)
	if reply := m.try(words...); reply != "" {
		return reply, false
	}
	m.Sleep(time.Duration(m.Store.Work()%11) * time.Millisecond)
	return m.log(words...), true
}

// requireShare requires that about a quarter of some calls have the reply 1. A second draw would leave a sixteenth.
func requireShare(t *testing.T, name string, call func() string) {
	t.Helper()
	const calls, p = 1000, 0.25
	hits := 0
	for range calls {
		reply := call()
		require.Contains(t, []string{":0\r\n", ":1\r\n"}, reply, name)
		hits += strings.Count(reply, "1")
	}
	require.InDelta(t, p*calls, hits, 5*math.Sqrt(calls*p*(1-p)), name)
}

// oneInFour has conditions that are true in a quarter of all runs, on the keys of newChancy.
var oneInFour = []string{
	"math.random() < 0.25",
	"select(2, pcall(math.random, 4)) == 1",
	"coroutine.wrap(function() return math.random(4) end)() == 1",
	"redis.call('srandmember', 'set') == 'a'",
	"redis.call('hrandfield', 'hash') == 'a'",
	"redis.call('zrandmember', 'zset') == 'a'",
	"redis.call('randomkey') == 'set'",
}

func newChancy(t *testing.T) *scripted {
	t.Helper()
	return newScripted(t, release.Current, "SADD set a b c d", "HSET hash a 1 b 1 c 1 d 1", "ZADD zset 1 a 1 b 1 c 1 d", "SET lease 1 EX 100000")
}

func TestATrialKeepsTheDistributionOfOutcomes(t *testing.T) {
	for _, condition := range oneInFour {
		for head, needsLog := range map[string]string{"": "redis.call('incr', 'lease')", "#!lua flags=no-writes\n": "redis.call('time')"} {
			m := newChancy(t)
			source := head + "if " + condition + " then " + needsLog + " return 1 end return 0"
			sha := m.load(source)
			requireShare(t, source, func() string {
				m.Sleep(time.Millisecond)
				reply, _ := m.call("EVALSHA", sha, "0")
				return reply
			})
		}
	}
}

// Under a lease, a script that shows the time runs again.
func TestARepeatedQueryDrawsOnce(t *testing.T) {
	for _, condition := range oneInFour {
		m := newChancy(t)
		query := m.encode("EVAL_RO", "if "+condition+" then redis.call('pttl', 'lease') return 1 end return 0", "0")
		requireShare(t, condition, func() string {
			reply, _, ok := m.Store.QueryOn(kv.QueryTerms{TimeIsBound: true}, nil, m.Now, query)
			if !ok {
				reply, _ = m.Store.Query(nil, m.Now, query)
			}
			return string(reply)
		})
	}
}

func TestScriptsThatDoNotActOnChanceKeepTheirTrials(t *testing.T) {
	m := newChancy(t)
	for _, source := range []string{
		"if redis.call('exists', 'lease') == 0 then return redis.call('set', 'lease', 1) end return redis.call('pttl', 'lease')",
		"math.randomseed(7) return math.random(100)",
		"#!lua flags=no-writes\nreturn {math.random(100), redis.call('srandmember', 'set')}",
	} {
		sha := m.load(source)
		for range 3 {
			_, logged := m.call("EVALSHA", sha, "0")
			require.False(t, logged, source)
		}
	}
}

func TestALimiterThatReadsATimeRefusesWithoutTheLog(t *testing.T) {
	for _, read := range []string{"'pttl', 'lease'", "'ttl', 'lease'", "'httl', 'hash', 'FIELDS', 1, 'a'", "'xinfo', 'consumers', 'jobs', 'g'"} {
		m := newChancy(t)
		m.Do("HEXPIRE hash 1000 FIELDS 1 a")
		m.Do("XGROUP CREATE jobs g 0 MKSTREAM")
		m.Do("XGROUP CREATECONSUMER jobs g worker")
		var neededLog bool
		m.Store.ObserveScripts(func(_ []byte, needed bool) { neededLog = needed })
		sha := m.load("local wait = redis.call(" + read + ") if redis.call('get', 'used') == '2' then return wait end return redis.call('incr', 'used')")
		for i := range 4 {
			_, logged := m.call("EVALSHA", sha, "0")
			require.Equal(t, i < 2, logged, read)
		}
		m.log("EVALSHA", sha, "0")
		require.False(t, neededLog, "a logged refusal tells the member that trials pay")
	}
}

// Samplers use TIME as a source of chance.
func TestTheTimeOfAScriptHasMicroseconds(t *testing.T) {
	for _, command := range []string{"EVAL", "EVAL_RO"} {
		m, calls := newChancy(t), 0
		words := []string{command, "return redis.call('time')[2] % 100 < 25 and 1 or 0", "0"}
		requireShare(t, command, func() string {
			calls++
			m.Sleep(time.Duration(2000+calls*calls%997) * time.Microsecond)
			reply, _ := m.call(words...)
			return reply
		})
	}
}
