package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/shard"
	"diskv/tests/support/size"
)

// limitedAt returns a machine with a feature level and a command-time-limit.
func limitedAt(t *testing.T, level release.Level, millis int) *machine {
	t.Helper()
	m := limited(t, millis)
	m.store.RaiseLevel(level)
	return m
}

func loopOf(rounds int, body string) string {
	return fmt.Sprintf(`EVAL "local r=redis.call for i=1,%d do %s end return 1" 0`, rounds, body)
}

// Valkey needs about 2 ms for each of these scripts.
func TestSmallStepsInALoopAreCheap(t *testing.T) {
	for _, body := range []string{
		"r('SETBIT','flat',i*7919%100000,1)", "r('SETRANGE','paged',i*7919%100000,'ab')", "r('APPEND','a'..i%2,'abcdefgh')",
		"r('BITFIELD','flat','INCRBY','u8',i,1,'INCRBY','u8',90000,1)",
		"r('PFADD','sparse'..i%4,i)", "r('PFADD','dense',i)", "r('PFCOUNT','dense')",
		"r('KEYS','*')", "r('SCAN',0)", "r('RANDOMKEY')", "r('FLUSHDB')", "r('SET','k',i) r('FLUSHALL')",
	} {
		m := limitedAt(t, release.CheapLoops, 10)
		m.expect("PFADD dense a", ":1", "PFDEBUG TODENSE dense", ":1")
		require.Equal(t, ":1\r\n", m.do(loopOf(2000, body)), body)
	}
}

// Level 0.2 copies a string for each edit, and decodes all registers of a HyperLogLog.
func TestEditsInPlaceEqualEditsOfCopies(t *testing.T) {
	steps := []string{
		"SETBIT $k $n 1", "SETBIT $k $n 0", "SETRANGE $k $n $v", "SETRANGE $k $n $v", "SETRANGE $k 4090 $v", "APPEND $k $v",
		"BITFIELD $k INCRBY u8 $n 1 INCRBY i16 $n 3", "GET $k", "COPY $k $k REPLACE", "RENAME $k $k", "EXPIRE $k 1000",
		"COPY $k $k DB 1 REPLACE", "PFADD $p $v", "PFADD $p $v $v $v", "PFCOUNT $p", "COPY $p $p REPLACE", "GET $p",
	}
	rare := []string{"DEL $k", "MOVE $k 1", "SWAPDB 0 1", "FLUSHDB", "PFDEBUG TODENSE $p", "PFMERGE $p $p", "BITOP OR $k $k"}
	random := rand.New(rand.NewPCG(1, 2))
	fill := func(step string, length int) string {
		words := strings.Fields(step)
		for i, word := range words {
			switch word {
			case "$k", "$p":
				word = fmt.Sprint(word[1:], random.IntN(2))
			case "$n":
				word = fmt.Sprint(random.IntN(length))
			case "$v":
				word = fmt.Sprint("v", random.Uint64())
			}
			words[i] = "'" + word + "'"
		}
		return "all[#all+1]=redis.sha1hex(cjson.encode(redis.pcall(" + strings.Join(words, ",") + ")))"
	}
	copying, editing := limitedAt(t, release.Second, 1000), limitedAt(t, release.CheapLoops, 1000)
	for round := range size.Pick(6, 12) {
		length := []int{3000, 17_000, 40_000}[round%3]
		script := "local all={} "
		for range 150 {
			from := steps
			if random.IntN(30) == 0 {
				from = rare
			}
			script += fill(from[random.IntN(len(from))], length) + " "
		}
		image := editing.store.Image()
		want := records(t, image)
		editing.store.LimitWorkingMemory(8 << 20)
		require.Contains(t, editing.do(fmt.Sprintf(`EVAL "%s return ('x'):rep(1e7)" 0`, script)), "OOM")
		for _, line := range []string{
			`EVAL "` + script + ` return all" 0`, "MGET k0 k1 p0 p1", "KEYS *", loopOf(1, []string{"", "", "r('FLUSHALL')"}[round%4%3]),
		} {
			require.Equal(t, copying.do(line), editing.do(line), "round %d: %.40s", round, line)
		}
		require.Equal(t, want, records(t, image), "an image has changed")
	}
}

func TestCommandPaysForItsFeed(t *testing.T) {
	const body = "r('COPY','events','latest','REPLACE') r('XTRIM','latest','MAXLEN',10) r('SADD','s',-i) r('SUNIONSTORE','u','s')"
	m := limitedAt(t, release.PaidFeed, 30)
	m.expect(loopOf(3000, "r('XADD','events',i..'-0','n',i)"), ":1", loopOf(600, "r('SADD','s',i)"), ":1", loopOf(150, body), ":1")
	feed := m.startFeed()
	twin := copyOf(t, m.store) // its trees have other shapes
	from, slot, work, twinWork := len(m.log), m.slot, m.store.Work(), twin.Work()
	m.expect(loopOf(3, body), ":1")
	replay(twin, slot, m.log[from:])
	require.Equal(t, m.store.Work()-work, twin.Work()-twinWork)
	require.NotEmpty(t, feed.bytes())

	require.Equal(t, overTime, m.do(loopOf(149, body)))
	require.Empty(t, feed.bytes())
	m.resume()
	m.expect("SET k v", "OK")
	require.NotEmpty(t, feed.bytes(), "the feed goes on")
}

func TestAPenaltyConcernsOnlyTheScriptThatHasOverrun(t *testing.T) {
	for _, command := range []string{"EVAL", "EVAL_RO"} {
		m := limitedAt(t, release.OwnPenalties, 4)
		loop := func(variant int, rounds float64) string {
			defer m.resume()
			return m.do(fmt.Sprintf(`%s "for i=1,tonumber(ARGV[1]) do end return %d" 0 %g`, command, variant, rounds))
		}
		const small, medium, endless, punished = 10, 3.5e5, 1e18, "may take only 2 ms"
		for variant := range 5 {
			require.Equal(t, overTime, loop(variant, endless))
		}
		if command == "EVAL" {
			m.store = copyOf(t, m.store)
		}
		require.Equal(t, ":9\r\n", loop(9, medium), "another script")
		require.Equal(t, ":1\r\n", loop(1, medium), "other arguments")
		require.Contains(t, loop(1, endless), punished)

		require.Equal(t, overTime, loop(1, 2*endless))
		require.Equal(t, overTime, loop(1, 3*endless))
		require.Contains(t, loop(1, medium), punished, "three strikes")
		require.Equal(t, ":1\r\n", loop(1, small))

		m.sleep(40 * time.Second)
		require.Equal(t, overTime, loop(7, endless))
		m.sleep(21 * time.Second)
		require.Equal(t, ":1\r\n", loop(1, medium), "the strike of another script prolongs nothing")
		require.Contains(t, loop(7, endless), punished)
	}
}

func TestStrikesHaveGoldenBytes(t *testing.T) {
	m := limitedAt(t, release.OwnPenalties, 1)
	m.do(`EVAL "while true do end" 0`)
	requireRecords(t, records(t, m.store.Image())[2:3], []string{
		"15000000 01000000 0200000000000000 6152e6cf8b010000 1d000000 00 12e865c2d519c6a8ed711a30d987cd9f 975ad85f 6152e6cf8b010000",
	})
}

func TestScriptPaysMoreForAHugeHash(t *testing.T) {
	price := func(valueBytes int) int64 {
		m := limitedAt(t, release.CheapLoops, 1000)
		m.expect(loopOf(200, fmt.Sprintf("r('HSET','h',i,('x'):rep(%d))", valueBytes)), ":1")
		before := m.store.Work()
		m.expect(loopOf(1000, "r('HEXISTS','h',i)"), ":1")
		return m.store.Work() - before
	}
	require.Greater(t, price(50_000), price(100)*5/4)
}

func TestAScriptPaysForTheSearchOfACursor(t *testing.T) {
	m := limitedAt(t, release.CheapLoops, 10)
	m.expect(loopOf(2000, "r('SET','{a}'..i,1)"), ":1")
	unknown := 1<<20 | uint64(shard.Of([]byte("a")))
	scans := func(n int) string {
		reply, _ := query(t, m.store, m.now, fmt.Sprintf(`EVAL_RO "for i=1,%d do redis.call('SCAN',%d) end return 1" 0`, n, unknown))
		return reply
	}
	require.Equal(t, ":1\r\n", scans(3))
	require.Equal(t, overTime, scans(300))
}
