package kv_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/clienttag"
	"diskv/internal/state/origin"
	"diskv/kv"
)

func TestClientChangesNoReplyPriceOrDigest(t *testing.T) {
	plain, named := machineAt(t, release.LoggedClients), machineAt(t, release.LoggedClients)
	named.client = clienttag.New("10.0.0.7:51234", strings.Repeat("n", 200))
	for _, line := range []string{
		"DISKV.SETTINGS command-time-limit 10", "SET k v EX 10", "RPUSH l a b", "BLPOP l 0", "INCR k", "DISKV.EXEC k 0 2 INCR n 2 DEL k",
		forEach(100, `'incr', 'n'`), "FLUSHALL", forEach(1e9, `'incr', 'n'`),
	} {
		require.Equal(t, plain.do(line), named.do(line), line)
		require.Equal(t, plain.store.Effects(), named.store.Effects(), line)
		require.Equal(t, plain.store.Memory(), named.store.Memory(), line)
		require.Equal(t, plain.store.Work(), named.store.Work(), line)
	}
}

func TestClientNeedsItsLevel(t *testing.T) {
	m := machineAt(t, release.LoggedClients-1)
	m.client = clienttag.New("h:1", "")
	require.Contains(t, m.do("SET k v"), "-ERR malformed command in the log", "as in release 0.4")
	m.store.RaiseLevel(release.LoggedClients)
	require.NotZero(t, m.store.Settings().LogClients)
	m.mustDo("DISKV.SETTINGS log-clients no")
	require.Zero(t, m.store.Settings().LogClients)
}

// BenchmarkClientOfAPipeline measures the steps that handle the client of a piped SET: its encoding, its run, and the
// execution at three members. One operation is a pipeline of 16 commands.
func BenchmarkClientOfAPipeline(b *testing.B) {
	for name, client := range map[string]clienttag.Tag{"without": nil, "with": clienttag.New("10.0.0.7:51234", "billing-worker-7f9c6d5b8-x2k4q")} {
		b.Run(name, func(b *testing.B) {
			s := kv.New()
			s.RaiseLevel(release.Current)
			cmd := kv.Command{Args: [][]byte{[]byte("SET"), []byte("key"), make([]byte, 100)}}
			var reply []byte
			commands := make([][]byte, 16)
			for b.Loop() {
				for i := range commands {
					commands[i] = cmd.Append(commands[i][:0])
				}
				bundle := origin.NewBundle(&origin.Terms{Client: client}, commands)
				for range 3 {
					for step := range bundle.Entries() {
						reply = s.Apply(reply[:0], step)
					}
				}
			}
			require.Equal(b, "+OK\r\n", string(reply))
		})
	}
}

// withKeys returns a store with the keys k1 to k2000.
func withKeys(t *testing.T) *machine {
	t.Helper()
	m := machineAt(t, release.Current)
	m.mustDo(forEach(2000, `'set', 'k' .. i, i`))
	m.client = clienttag.New("10.0.0.7:1", "ops")
	return m
}

func TestDeletionsNameTheirWrites(t *testing.T) {
	for name, tc := range map[string]struct {
		lines   []string
		command string
		keys    int64
	}{
		"flush":             {[]string{"FLUSHALL"}, "flushall", 2000},
		"flush and refill":  {[]string{`EVAL "redis.call('flushdb') for i = 1, 3000 do redis.call('set', i, i) end" 0`}, "eval", 2000},
		"many keys at once": {[]string{"UNLINK " + strings.Join(repeated(200, "k%d"), " ")}, "unlink", 200},
		"one by one":        {repeated(250, "DEL k%d"), "del", 250},
		"dates in the past": {repeated(200, "PEXPIREAT k%d 1"), "pexpireat", 200},
		"script":            {[]string{forEach(1500, `'del', 'k' .. i`)}, "eval", 1500},
	} {
		m := withKeys(t)
		first := m.slot + 1
		m.mustDo(tc.lines...)
		found := m.store.Deletions().Announced()
		require.Len(t, found, 1, name)
		d := found[0]
		require.Equal(t, []any{first, 1, m.slot, 1}, []any{d.First.Slot, d.First.N, d.Last.Slot, d.Last.N}, name)
		require.Equal(t, []any{tc.keys, tc.command, "10.0.0.7:1 (ops)"}, []any{d.Keys, d.Last.Command, d.Last.Client.String()}, name)
		require.True(t, d.OneConnection, name)
		require.Equal(t, m.now/int64(time.Millisecond), d.Last.Date, name)
		slot, _ := m.store.MassDeletion()
		require.GreaterOrEqual(t, slot, first, "the member keeps its files: %s", name)
	}
}

func TestOldJobsDoNotPayForAMassDeletion(t *testing.T) {
	m := withKeys(t)
	m.mustDo(forEach(5000, `'rpush', 'q', i`), "LPOP q 5000")
	m.mustDo(repeated(2000, "DEL k%d")...)
	require.Len(t, m.store.Deletions().Announced(), 1)
}

func TestDeletionCountsTheCommandsOfItsSlot(t *testing.T) {
	m := withKeys(t)
	m.mustDo("SET a b")
	m.store.Apply(nil, []byte("malformed"))
	m.store.Apply(nil, (&kv.Command{Args: args(t, "FLUSHDB")}).Append(nil))
	require.Equal(t, 3, m.store.Deletions().Announced()[0].First.N)
}

func TestDropOfAnIndexIsBlamedForItsLaterSteps(t *testing.T) {
	m := withKeys(t)
	m.mustDo("FT.CREATE i PREFIX 1 d: SCHEMA t TAG", forEach(2000, `'hset', 'd:' .. i, 't', 'x'`), "FT.DROPINDEX i DD")
	slot := m.slot
	for range 100 {
		m.sleep(100 * time.Millisecond)
		m.store.LimitMemory(0) // each batch has a limit, without which no step is taken
		m.begin()
	}
	found := m.store.Deletions().Announced()
	require.Len(t, found, 1)
	require.Equal(t, []any{slot, slot, int64(2000), "ft.dropindex"}, []any{found[0].First.Slot, found[0].Last.Slot, found[0].Keys, found[0].Last.Command})
}

func TestRoutineWorkIsNoDeletionToAnnounce(t *testing.T) {
	// works runs some lines for each of 500 jobs.
	works := func(m *machine, formats ...string) {
		for i := range 500 {
			for _, format := range formats {
				m.mustDo(repeated(i+1, format)[i])
			}
		}
	}
	for name, work := range map[string]func(m *machine){
		"few keys": func(m *machine) { m.mustDo(repeated(199, "DEL k%d")...) },
		"list of jobs": func(m *machine) {
			m.mustDo(forEach(500, `'rpush', 'q', i`))
			works(m, "LREM q 1 %d", "DEL k%d")
		},
		"jobs in a script": func(m *machine) {
			m.mustDo(forEach(500, `'zadd', 'q', i, i`))
			m.mustDo(`EVAL "for i = 1, 500 do redis.call('zpopmin', 'q') redis.call('del', 'k' .. i, 'k' .. 500 + i, 'k' .. 1000 + i) end" 0`)
		},
		"jobs in a batch": func(m *machine) {
			m.mustDo(forEach(500, `'sadd', 'q', i`), "SPOP q 300", "DEL "+strings.Join(repeated(600, "k%d"), " "))
		},
		"stream of jobs": func(m *machine) {
			m.mustDo(forEach(500, `'xadd', 'q', i .. '-0', 'f', 'v'`), "XGROUP CREATE q g 0", "XREADGROUP GROUP g c STREAMS q >")
			works(m, "XACK q g %d-0", "DEL k%d")
		},
		"many small queues": func(m *machine) {
			m.mustDo(forEach(500, `'rpush', 'q' .. i, i`))
			works(m, "LPOP q%d", "DEL k%d")
		},
		"locks":          func(m *machine) { works(m, "SET lock%d x", "DEL lock%d") },
		"moved keys":     func(m *machine) { m.mustDo(forEach(500, `'rename', 'k' .. i, 'n' .. i`), "SWAPDB 0 1", "FLUSHDB") },
		"undone command": func(m *machine) { m.do(`EVAL "redis.call('flushall') while true do end" 0`) },
		"expiry": func(m *machine) {
			m.mustDo(forEach(1000, `'pexpire', 'k' .. i, 1`))
			m.sleep(time.Second)
			m.mustDo(forEach(1000, `'del', 'k' .. i`))
			require.Equal(t, 1000, m.store.Keys())
		},
		"eviction": func(m *machine) {
			m.mustDo("DISKV.SETTINGS maxmemory-policy allkeys-lru")
			m.store.LimitMemory(10_000)
			m.apply(m.store.Eviction(10_000, m.now))
			m.do("SET k v")
			require.Less(t, m.store.Keys(), 1800)
		},
	} {
		m := withKeys(t)
		m.mustDo("DISKV.SETTINGS command-time-limit 50")
		work(m)
		require.Empty(t, m.store.Deletions().Announced(), name)
	}
}

func TestOnlyKeysOfItsKindMakeUpForADeletion(t *testing.T) {
	for created, announced := range map[string][]int64{"session:%d": {300}, "k%d0000": nil} {
		m := withKeys(t)
		creations := repeated(300, "SET "+created+" v")
		for i, deletion := range repeated(300, "DEL k%d") {
			m.mustDo(deletion, creations[i])
		}
		if created != "session:%d" {
			m.mustDo(repeated(300, "SET tmp:%d v")...)
			m.mustDo(forEach(300, `'rename', 'tmp:' .. i, 'done:' .. i`), "DEL tmp:1 done:1")
		}
		var keys []int64
		for _, d := range m.store.Deletions().Announced() {
			keys = append(keys, d.Keys)
		}
		require.Equal(t, announced, keys, created)
		slot, _ := m.store.MassDeletion()
		require.Equal(t, announced != nil, slot != 0, "the member keeps its files")
	}
}

func TestUnusualTrimIsAnnounced(t *testing.T) {
	const element = `string.rep('e', 1000)`
	list, zset, stream := `'rpush', 'q', `+element, `'zadd', 'q', i, i .. `+element, `'xadd', 'q', '*', 'f', `+element
	for _, c := range []struct {
		fill      string
		lines     []string
		announced int
	}{
		{list, []string{"LTRIM q 0 998", "LTRIM q 0 9"}, 1},
		{list, []string{"LTRIM q 1 0"}, 1},
		{zset, []string{"ZREMRANGEBYSCORE q 0 900"}, 1},
		{zset, []string{"ZREMRANGEBYRANK q 0 -1"}, 1},
		{stream, []string{"XTRIM q MAXLEN 10"}, 1},
		{stream, []string{"XTRIM q MAXLEN 700"}, 0},
		{list, []string{"LTRIM q 350 -1", "LTRIM q 350 -1", "LTRIM q 350 -1"}, 0},
		{list, []string{"LPOP q 900"}, 0},
	} {
		m := withKeys(t)
		m.mustDo(forEach(1000, c.fill))
		m.mustDo(c.lines...)
		found := m.store.Deletions().Announced()
		require.Len(t, found, c.announced, c.lines)
		if c.announced > 0 {
			require.Greater(t, found[0].Trimmed, int64(800_000), c.lines)
		}
	}
}

func TestOtherWorkOfAClientHidesNoDeletion(t *testing.T) {
	for name, c := range map[string]struct{ before, loop []string }{
		"a marker for each key": {loop: repeated(300, "DISKV.EXEC k 0 2 DEL k%[1]d 3 SET purged:%[1]d 1")},
		"a set of the keys":     {loop: repeated(300, "DISKV.EXEC k 0 2 DEL k%[1]d 3 SADD purged:all %[1]d")},
		"a large trim":          {[]string{forEach(1000, `'rpush', 'q', string.rep('e', 1000)`), "LTRIM q 0 0"}, repeated(300, "DEL k%d")},
		"their queue": {
			[]string{forEach(300, `'rpush', 'q', 'x'`), "RPUSH q stays"},
			[]string{`EVAL "for i = 1, 300 do redis.call('del', 'k' .. i) end redis.call('lrem', 'q', 0, 'x')" 0`},
		},
	} {
		m := withKeys(t)
		m.mustDo(c.before...)
		first := m.slot + 1
		m.mustDo(c.loop...)
		found := m.store.Deletions().Announced()
		require.NotEmpty(t, found, name)
		d := found[len(found)-1]
		require.Equal(t, []any{first, m.slot, int64(300)}, []any{d.First.Slot, d.Last.Slot, d.Keys}, name)
	}
}

func TestUndosAreToldApartByTheirRuns(t *testing.T) {
	m := withKeys(t)
	send := func(run, kind string) uint64 {
		m.mustDo("DISKV.EXEC diskv-import:" + run + "{1}:" + kind + ":1.1 0 3 SET a b")
		return m.slot
	}
	want := []uint64{send("0000000a", "undo"), send("0000000b", "merge"), send("", "undo")}
	send("0000000a", "undone")
	send("0000000b", "joint")
	send("", "undo")
	m.now += int64(time.Minute)
	send("0000000b", "undo")
	want = append(want, send("", "undo"))
	var got []uint64
	for _, u := range m.store.Deletions().Undos() {
		got = append(got, u.Slot)
	}
	require.Equal(t, want, got)
}

func TestFirstDeletionOfADeleterDelaysAnIdleSnapshot(t *testing.T) {
	m := withKeys(t)
	m.mustDo("DEL k1")
	require.Zero(t, m.store.Shrinking())
	m.client = clienttag.New("10.0.0.7:2", "").AsDeleter()
	m.mustDo("DEL k2")
	require.Equal(t, m.now, m.store.Shrinking())
}
