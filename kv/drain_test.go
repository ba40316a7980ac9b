package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/script"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/kv/internal/image"
	"diskv/tests/support/kvtest"
)

// shortages has the states in which a queue must drain, by the code of their refusal.
var shortages = []struct {
	name, code string
	begin      func(*scripted)
}{
	{"low disk", "MISCONF", func(m *scripted) { m.stamps.LowDisk = true }},
	{"full memory", "OOM", func(m *scripted) { m.limitBelow(1) }},
	{"far above maxmemory", "OOM", func(m *scripted) { m.limitBelow(10 << 20) }},
}

func (m *scripted) limitBelow(excess int64) {
	m.Store.LimitMemory(m.Store.Memory() - excess)
	m.Begin()
}

func newQueues(t *testing.T, level release.Level) *scripted {
	t.Helper()
	m := newScripted(t, level, "SETRANGE ballast 5500000 x", "SETRANGE more 5500000 x", "SADD members a b", "XADD events 1 f v", "XGROUP CREATE events workers 0")
	m.log(evalWords("for i = 1, 2000 do redis.call('rpush', 'jobs', i) redis.call('zadd', 'delayed', i, i) end", "")...)
	return m
}

func transactionOf(lines ...[]string) (words []string) {
	words = []string{"DISKV.EXEC", "", "0"}
	for _, line := range lines {
		words = append(append(words, fmt.Sprint(len(line))), line...)
	}
	return words
}

func TestAMoveIsNoGrowth(t *testing.T) {
	for _, shortage := range shortages {
		for _, level := range []release.Level{release.Fifth, release.DrainingWorkers} {
			m := newQueues(t, level)
			shortage.begin(m)
			for _, line := range []string{"LMOVE jobs a LEFT RIGHT", "RPOPLPUSH jobs b", "BLMOVE jobs c LEFT RIGHT 0", "BRPOPLPUSH jobs d 0"} {
				for _, words := range [][]string{strings.Fields(line), transactionOf(strings.Fields(line)), evalWords(callArgs, line)} {
					reply := m.log(words...)
					require.Equal(t, level == release.Fifth, strings.Contains(reply, shortage.code), "%s, %q: %s", shortage.name, words, reply)
				}
			}
			require.Contains(t, m.log(transactionOf(strings.Fields("RPOPLPUSH jobs a"), strings.Fields("RPUSH jobs x"))...), shortage.code)
			require.Contains(t, m.log("RPUSH", "jobs", "x"), shortage.code)
		}
	}
}

func TestWorkersTakeAndAcknowledgeTheirJobs(t *testing.T) {
	for _, shortage := range shortages {
		m := newQueues(t, release.Current)
		shortage.begin(m)
		for _, line := range []string{
			"XREADGROUP GROUP workers a STREAMS events >", "XCLAIM events workers b 0 1", "XAUTOCLAIM events workers c 0 0", "XNACK events workers FAIL IDS 1 1",
			"XACK events workers 1", "SMOVE members taken a",
			"SADD app:_kombu.binding.celery x", "SET unacked_mutex x NX", "ZADD unacked_index 1 tag", "HSET unacked tag job",
		} {
			require.NotContains(t, m.log(strings.Fields(line)...), "-"+shortage.code, "%s: %s", shortage.name, line)
		}
		require.Equal(t, ":3\r\n", m.log("EXISTS", "taken", "unacked", "unacked_index"))
		require.Contains(t, m.log("HSET", "acked", "tag", "job"), shortage.code)
	}
}

func TestARenewalIsNoGrowth(t *testing.T) {
	for _, shortage := range shortages {
		for _, level := range []release.Level{release.Fifth, release.DrainingWorkers} {
			m := newQueues(t, level)
			m.log("SET", "lock", "token", "PX", "30000")
			m.log("SET", "plain", "token")
			m.log("SET", "large", strings.Repeat("x", 2000), "PX", "30000")
			shortage.begin(m)
			for line, renews := range map[string]bool{
				"SET lock token PX 30000": true, "SET lock other xx ex 30": true, "SETEX lock 30 token": true,
				"SET lock longer PX 30000": false, "SET lock token": false, "SET lock token NX PX 30000": false,
				"SET plain token PX 30000": false, "SET absent token PX 30000": false, "SETEX large 30 " + strings.Repeat("x", 1025): false,
			} {
				for _, words := range [][]string{strings.Fields(line), evalWords(callArgs, line)} {
					reply := m.log(words...)
					require.Equal(t, renews && level != release.Fifth, !strings.Contains(reply, shortage.code), "%s, %.80q: %s", shortage.name, words, reply)
				}
			}
		}
	}
}

func TestAFailedJobOfSidekiqKeepsItsRetry(t *testing.T) {
	const fresh, failed = `{"jid":"1","retry":true}`, `{"jid":"1","retry":true,"retry_count":0}`
	for _, shortage := range shortages {
		m := newQueues(t, release.Current)
		shortage.begin(m)
		for _, line := range []string{"ZADD retry 1", "ZADD dead 1", "LPUSH queue:default"} {
			require.Equal(t, ":1\r\n", m.log(append(strings.Fields(line), failed)...), line)
			require.Contains(t, m.log(append(strings.Fields(line), fresh)...), shortage.code, line)
		}
		require.Equal(t, ":1\r\n", m.log("SADD", "queues", "default"))
	}
}

func TestAScheduledJobOfSidekiqEntersItsQueue(t *testing.T) {
	for _, shortage := range shortages {
		m := newQueues(t, release.Current)
		shortage.begin(m)
		for job, scheduled := range map[string]bool{
			`{"created_at":1798700000.25,"enqueued_at":1798700005.1}`:                          true,
			`{"created_at":1798700000250,"jid":"1","enqueued_at":1798700001250}`:               true,
			`{"created_at":1798700000.9995,"enqueued_at":1798700001.0001}`:                     false,
			`{"created_at":1798700000250,"enqueued_at":1798700000251}`:                         false,
			`{"args":[{"created_at":1}],"created_at":1798700000.5,"enqueued_at":1798700000.5}`: false,
			`{"enqueued_at":1798700005.1}`:                                                     false,
			`{"created_at":`:                                                                   false,
		} {
			reply := m.log("LPUSH", "queue:default", job)
			require.Equal(t, scheduled, !strings.Contains(reply, shortage.code), job)
		}
	}
}

func TestAWorkerMayReturnItsJob(t *testing.T) {
	const sidekiq = `{"jid":"1","created_at":1798700000.5,"enqueued_at":1798700000.5}`
	celery := func(headers string) string {
		return `{"headers": {` + headers + `}, "properties": {"delivery_tag": "1"}}`
	}
	for _, shortage := range shortages {
		m := newQueues(t, release.Current)
		shortage.begin(m)
		for _, c := range []struct {
			words  []string
			passes bool
		}{
			{[]string{"RPUSH", "queue:default", sidekiq, sidekiq}, true},
			{[]string{"LPUSH", "queue:default", sidekiq}, false},
			{[]string{"RPUSH", "queue:default", "other"}, false},
			{[]string{"LPUSH", "celery", celery(`"retries": 1`)}, true},
			{[]string{"RPUSH", "celery", celery(`"retries": 0, "redelivered": true`)}, true},
			{[]string{"LPUSH", "celery", celery(`"retries": 0`)}, false},
			{[]string{"LPUSH", "celery", `{"retries": 1}`}, false},
			{evalWords("redis.call('set', 'bull:q:stalled-check', 1, 'px', 30000) return redis.call('sadd', 'bull:q:stalled', 7)", ""), true},
		} {
			reply := m.log(c.words...)
			require.Equal(t, c.passes, !strings.Contains(reply, shortage.code), "%s: %q: %s", shortage.name, c.words, reply)
		}
	}
}

func TestFailingJobsPauseTheirWorkersBeforeOneIsLost(t *testing.T) {
	const workers = 20
	m := newQueues(t, release.Current)
	m.log(evalWords("for i = 1, 1000 do redis.call('lpush', 'queue:default', i) end", "")...)
	m.limitBelow(10 << 20)
	var taken []string
	fail := func() {
		failed := `{"retry_count":0,"error":"` + taken[0] + strings.Repeat("x", 10_000) + `"}`
		require.Equal(t, ":1\r\n", m.log("ZADD", "retry", "1", failed))
		taken = taken[1:]
	}
	for {
		reply := m.log("BRPOP", "queue:default", "2")
		if strings.HasPrefix(reply, "-OOM") {
			break
		}
		require.Contains(t, reply, "queue:default")
		taken = append(taken, reply)
		if len(taken) == workers {
			fail()
		}
	}
	for len(taken) > 0 {
		fail()
	}
	require.Contains(t, m.log("BRPOP", "celery", "celery\x06\x163", "1"), "-OOM")
	require.Contains(t, m.log("BRPOP", "jobs", "1"), "2000", "a pop that no push follows")
	m.log("DEL", "retry")
	require.Contains(t, m.log("BRPOP", "queue:default", "2"), "queue:default")
}

func TestAScriptAddsOnlyIfItLeavesAKeySmaller(t *testing.T) {
	const add = " redis.call('rpush', 'results', ('x'):rep(ARGV[1])) return 1"
	for _, shortage := range []int{0, 2} {
		m, code := newQueues(t, release.Current), "-"+shortages[shortage].code
		m.log("SET", "lock", "a")
		shortages[shortage].begin(m)
		for _, c := range []struct{ first, size, want string }{
			{"redis.call('lpop', 'jobs')", "1000", ":1"},
			{"redis.call('rpoplpush', 'jobs', 'active')", "1000", ":1"},
			{"for i = 1, 1000 do redis.call('xadd', 'events', '*', 'event', 'waiting', 'id', redis.call('zpopmin', 'delayed')[1]) end", "1", ":1"},
			{"redis.call('lpop', 'jobs')", "17000", code},
			{"redis.call('expire', 'jobs', 1000)", "10", code},
			{"redis.call('lmove', 'jobs', 'jobs', 'left', 'right')", "10", code},
			{"redis.call('del', 'lock') redis.call('set', 'lock', 'b')", "10", code},
			{"redis.call('rpush', 'jobs', redis.call('lpop', 'jobs'))", "10", code},
			{"redis.call('del', 'lock')", "10", ":1"},
		} {
			state := func() string {
				return m.log(evalWords("return {redis.call('dump', 'jobs'), redis.call('ttl', 'jobs'), redis.call('llen', 'results')}", "")...)
			}
			before := state()
			reply := m.log(evalWords(c.first+add, c.size)...)
			require.True(t, strings.HasPrefix(reply, c.want), "%s: %s", c.first, reply)
			require.Equal(t, c.want == code, before == state(), c.first)
		}
		require.Equal(t, ":1\r\n", m.log(evalWords(callArgs, "EXPIRE jobs 1000")...), "a script that adds nothing needs no deletion")
	}
}

func TestAWorkerStoresItsResultSeveralTimes(t *testing.T) {
	const finish = "redis.call('lpop', 'jobs') for i = 1, %d do redis.call('rpush', 'results', ARGV[1]) end return 1"
	for _, shortage := range []int{0, 2} {
		m, code := newQueues(t, release.Current), "-"+shortages[shortage].code
		shortages[shortage].begin(m)
		for _, c := range []struct {
			size, copies int
			want         string
		}{{9000, 2, ":1"}, {64 << 10, 3, ":1"}, {9000, 6, code}, {120_000, 2, code}} {
			reply := m.log(evalWords(fmt.Sprintf(finish, c.copies), strings.Repeat("x", c.size))...)
			require.True(t, strings.HasPrefix(reply, c.want), "%+v: %s", c, reply)
		}
	}
}

func TestTheReserveForWorkersIsBounded(t *testing.T) {
	m := newQueues(t, release.Current)
	m.limitBelow(10 << 20)
	start := m.Store.Memory()
	work := evalWords("redis.call('lpop', 'jobs') return redis.call('rpush', 'results', ('x'):rep(10000))", "")
	for m.log(work...)[0] != '-' {
		m.limitBelow(m.Store.Memory() - 1<<20)
	}
	require.InDelta(t, 4<<20, m.Store.Memory()-start, 16<<10)
	m.log("HSET", "unacked", "tag", strings.Repeat("x", 20_000))
	require.Contains(t, m.log("RPOPLPUSH", "jobs", "active"), "-OOM")
	require.Contains(t, m.log("XREADGROUP", "GROUP", "workers", "a", "STREAMS", "events", ">"), "-OOM")

	t.Log("a member that starts from a snapshot knows how much is used")
	m.Store = kvtest.CopyOf(t, m.Store)
	m.limitBelow(m.Store.Memory() - 1<<20)
	require.Contains(t, m.log(work...), "-OOM")
	m.log("DEL", "results")
	require.Equal(t, ":1\r\n", m.log(work...))
}

func TestTheRecordOfTheReserve(t *testing.T) {
	m := newScripted(t, release.Current, "SETRANGE ballast 5000000 x")
	m.Store.LimitMemory(1)
	m.Begin()
	records := kvtest.Snapshot(t, m.Store)
	for i, record := range records {
		if record[0] != image.DrainReserve {
			continue
		}
		require.EqualValues(t, 0x4c4b70, m.Store.Memory())
		require.Equal(t, golden.Hex("25 000000 00000000 704b4c0000000000"), record)
		records[i] = golden.Hex("25 000000 00000000 0000000000000000")
		_, err := kvtest.Restore(records)
		require.ErrorIs(t, err, kv.ErrRecord)
		return
	}
	t.Fatal("the image lacks the record")
}

// ioredis passes NOSCRIPT on to the application if that follows its EVAL.
func TestANewWorkerStoresItsScripts(t *testing.T) {
	for _, shortage := range shortages {
		m := newQueues(t, release.Current)
		shortage.begin(m)
		source := "return redis.call('lpop', 'jobs') " + strings.Repeat(" ", 20_000)
		before := m.Store.Memory()
		require.Equal(t, "$1\r\n1\r\n", m.log("EVAL", source, "0"))
		require.Equal(t, "$1\r\n2\r\n", m.log("EVALSHA", script.SHA([]byte(source)), "0"), shortage.name)
		require.LessOrEqual(t, m.Store.Memory(), before)

		loaded := 0
		for loaded < 100 && m.log("SCRIPT", "LOAD", fmt.Sprintf("return %-1000d", loaded))[0] == '$' {
			loaded++
		}
		require.Equal(t, 17, loaded, shortage.name)
	}
}

func TestTheScriptsOfEVALDoNotGrowAFullGroup(t *testing.T) {
	m := newScripted(t, release.Current, "SET k v")
	m.limitBelow(1)
	before := m.Store.Memory()
	for i := range 300 {
		m.log("EVAL", fmt.Sprintf("return %-20000d", i), "0")
	}
	require.Equal(t, before, m.Store.Memory())
	require.InDelta(t, 100, m.Store.Programs().Scripts, 5)
}

// A member that has replayed the rise of the level has compiled its scripts by older rules than one that starts from a snapshot.
func TestTheMemoryOfAScriptDoesNotDependOnItsAge(t *testing.T) {
	for level := release.First; level < release.Current; level++ {
		m := newScripted(t, level)
		m.load("local a, b = {1, 2, 'text'}, function(...) return 1e3 end for i = 1, 3 do a, b = b, a end return cjson.encode(a)")
		m.Store.RaiseLevel(release.Current)
		require.Equal(t, m.Store.Memory(), kvtest.CopyOf(t, m.Store).Memory(), level)
	}
}
