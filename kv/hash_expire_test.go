package kv_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/shard"
)

// brief returns a reply on one line.
func brief(reply string) string { return strings.Join(strings.Fields(reply), " ") }

func (m *machine) requireReplies(steps [][2]string) {
	m.t.Helper()
	for _, step := range steps {
		require.Equal(m.t, step[1], brief(m.do(step[0])), step[0])
	}
}

func TestRepliesForDatesOfFields(t *testing.T) {
	const miscounted = "-ERR numfields should be greater than 0 and match the provided number of fields"
	newMachine(t).raised().requireReplies([][2]string{
		{"HEXPIRE h 10 FIELDS 2 a b", "*2 :-2 :-2"},
		{"HSET h a 1 b 2 fields 3", ":3"},
		{"HEXPIRE h 10 NX FIELDS 3 a a c", "*3 :1 :0 :-2"},
		{"HPEXPIRE h 20500 FIELDS 1 fields GT", "*1 :0"},
		{"HPEXPIRE h 20500 FIELDS 1 fields LT", "*1 :1"},
		{"HTTL h FIELDS 4 a b fields c", "*4 :10 :-1 :21 :-2"},
		{"HPTTL h FIELDS 1 fields", "*1 :20500"},
		{"HEXPIRETIME h FIELDS 1 a", "*1 :1700000010"},
		{"HINCRBYFLOAT h a 0.5", "$3 1.5"},
		{"HSETNX h a 7", ":0"},
		{"HSTRLEN h a", ":3"},
		{"HPEXPIRETIME h FIELDS 1 a", "*1 :1700000010000"},
		{"OBJECT ENCODING h", "$9 hashtable"},
		{"HPEXPIREAT h 9223372036854775807 FIELDS 1 b", "*1 :1"},
		{"HPEXPIRETIME h FIELDS 1 b", "*1 :9223372036854775807"},
		{"HGETEX h PERSIST FIELDS 2 b c", "*2 $1 2 _"},
		{"HSETEX h NX FIELDS 1 c 3", ":0"},
		{"HSETEX h FXX FIELDS 2 a 1 c 3", ":0"},
		{"HSETEX h FIELDS 1 c 3 FNX XX EX 5", ":1"},
		{"HEXPIREAT h 0 FIELDS 2 c c", "*2 :2 :-2"},
		{"HSETEX gone EXAT 0 FIELDS 1 a 1", ":1"},
		{"EXISTS gone", ":0"},

		{"HEXPIRE h 10 FIELDS 1 a b", miscounted},
		{"HEXPIRE h 10 FIELDS 0 a", miscounted},
		{"HEXPIRE h 10 NX 1 a", miscounted},
		{"HSETEX h FIELDS 9223372036854775807 a 1", miscounted},
		{"HGETDEL h FIELDS 2 a", miscounted},
		{"HTTL h FIELDS 2 a", "-ERR syntax error"},
		{"HGETEX h EX 1 PERSIST FIELDS 1 a", "-ERR syntax error"},
		{"HGETEX h FNX FIELDS 1 a", "-ERR syntax error"},
		{"HEXPIRE h 10 GT LT FIELDS 1 a", "-ERR GT and LT options at the same time are not compatible"},
		{"HEXPIRE h -1 FIELDS 1 a", "-ERR invalid expire time in 'hexpire' command"},
		{"HPEXPIRE h 9223372036854775807 FIELDS 1 a", "-ERR invalid expire time in 'hpexpire' command"},
		{"HSETEX h EX x FIELDS 1 a 1", "-ERR value is not an integer or out of range"},
		{"SET s 1", "+OK"},
		{"HSETEX s PX 0 FIELDS 1 a 1", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
		{"SCAN 0 NOVALUES", "-ERR NOVALUES option can only be used in HSCAN"},
		{"HLEN h", ":3"},
	})
}

func TestEventsOfDatesOfFields(t *testing.T) {
	m := newMachine(t).raised()
	do := m.listen()
	do("DISKV.SETTINGS notify-keyspace-events EA")
	for _, step := range [][2]string{
		{"HSETEX h EX 9 FIELDS 3 a 1 b 2 c 3", "hset h, hexpire h"},
		{"HEXPIRE h 9 FIELDS 2 a b", "hexpire h"},
		{"HEXPIRE h 9 NX FIELDS 1 a", ""},
		{"HPERSIST h FIELDS 1 a", "hpersist h"},
		{"HGETEX h PERSIST FIELDS 1 a", ""},
		{"HGETEX h PX 0 FIELDS 1 a", "hexpired h"},
		{"HGETDEL h FIELDS 1 b", "hdel h"},
		{"HSETEX h PX 0 FIELDS 1 c 1", "hset h, hexpire h, hexpired h, del h"},
		{"HSETEX h PX 1500 FIELDS 2 a 1 b 2", "hset h, hexpire h"},
		{"HPEXPIRE h 500 FIELDS 1 a", "hexpire h"},
	} {
		require.Equal(t, step[1], do(step[0]), step[0])
	}
	m.sleep(time.Second)
	require.Equal(t, "hexpired h", do("HLEN h"), "a query waits for the time to be chosen")
	m.sleep(time.Second)
	require.Equal(t, "hexpired h, del h", do("EXISTS h"))
	require.EqualValues(t, 4, m.store.ExpiredFields())
	require.Zero(t, m.store.Expired())
}

// A command may meet expired fields before their regular removal.
func TestExpiredFieldsThatAreNotRemovedYet(t *testing.T) {
	m := newMachine(t).raised()
	do := m.listen()
	m.clog(10_000)
	do("HSETEX {k}whole PX 10 FIELDS 2 a 1 b 2")
	do("HSETEX {k}part PX 10 FIELDS 2 a 1 b 2")
	do("HSET {k}part c 3")
	do("RPUSH {k}list part")
	do("DISKV.SETTINGS notify-keyspace-events Egh")
	token := strings.Fields(m.do("DISKV.WATCH {k}part"))[1]
	m.sleep(time.Second)
	m.requireReplies([][2]string{
		{"DBSIZE", ":3"},
		{"TYPE {k}whole", "+none"},
		{"SCAN 0 MATCH *whole COUNT 1000", "*2 $1 0 *0"},
		{"SORT {k}list BY nosort GET {k}*->a GET {k}*->c", "*2 _ $1 3"},
		{"DISKV.EXEC {k} 1 " + token + " {k}part 2 HLEN {k}part", "_"},
	})
	require.Equal(t, 4, m.store.Keys())
	own := func(line string) string { return strings.ReplaceAll(do(line), "hexpired clog, ", "") }
	require.Equal(t, "hexpired {k}whole, del {k}whole, hset {k}whole", own("HSET {k}whole a 5"))
	require.Equal(t, "hexpired {k}part, hincrby {k}part", own("HINCRBY {k}part a 5"))
	require.Equal(t, "hexpired {k}part, hdel {k}part, del {k}part", own("HDEL {k}part a c"))
	for range 20 {
		m.begin()
	}
	require.EqualValues(t, 10_004, m.store.ExpiredFields())
}

func TestRemovalOfFieldsIsBounded(t *testing.T) {
	const n = 50_000
	m := newMachine(t).raised()
	m.do("HSET clog stays 1")
	m.do("EXPIRE clog 100")
	plain := m.store.Memory()
	m.clog(n)
	at, ok := m.store.NextExpiry()
	require.True(t, ok)
	require.Equal(t, m.now+int64(time.Millisecond), at)
	m.sleep(time.Second)
	for removed := int64(512); removed < n; removed += 512 {
		m.begin()
		require.Equal(t, removed, m.store.ExpiredFields())
	}
	m.begin()
	m.requireReplies([][2]string{{"HGETALL clog", "%1 $5 stays $1 1"}, {"TTL clog", ":99"}})
	require.InDelta(t, plain, m.store.Memory(), 4, "only the hash of the name remains")
	slot, _ := m.store.MassDeletion()
	require.Zero(t, slot)
}

func TestRemovalOfFieldsKeepsUpWithWrites(t *testing.T) {
	m := newMachine(t).raised()
	m.clog(5000)
	m.sleep(time.Second)
	line := "HSETEX other EX 10 FIELDS 5000"
	for i := range 5000 {
		line += " f" + strconv.Itoa(i) + " 1"
	}
	m.doArgs(words(line))
	require.EqualValues(t, 5000, m.store.ExpiredFields())
}

func TestHashWithoutLiveFieldsIsRemovedInOneStep(t *testing.T) {
	m := newMachine(t).raised()
	m.clog(5000)
	m.do("HDEL clog stays")
	m.do("COPY clog copy")
	m.sleep(time.Second)
	m.begin()
	require.Zero(t, m.store.Keys())
	require.EqualValues(t, 10_000, m.store.ExpiredFields())
}

func TestRandomFieldDoesNotPassAllExpiredOnes(t *testing.T) {
	m := newMachine(t).raised()
	m.clog(20_000)
	line := "HSET clog"
	for i := range 5000 {
		line += " live" + strconv.Itoa(i) + " 1"
	}
	m.doArgs(words(line))
	m.sleep(time.Second)
	m.begin()
	before := m.store.Work()
	require.Regexp(t, "live|stays", m.do("HRANDFIELD clog"))
	require.Less(t, m.store.Work()-before, int64(200_000))
}

func TestLongReadWaitsForExpiredFields(t *testing.T) {
	m := newMachine(t).raised()
	m.do("HSETEX h PX 10 FIELDS 1 a 1")
	m.do("HSETEX h PX 2000 FIELDS 1 b 2")
	m.sleep(time.Second)
	_, long, ok := m.tryRead(words("HGETALL h"))
	require.False(t, ok)
	require.Nil(t, long)
	m.begin()
	long = m.beginRead(words("HGETALL h"))
	m.sleep(time.Hour)
	m.begin()
	reply, _ := m.finishRead(long)
	require.Equal(t, "%1 $1 b $1 2", brief(reply))
	require.Zero(t, m.store.Keys())
}

func TestDatesOfFieldsAreUndone(t *testing.T) {
	m := newMachine(t).raised()
	for i := range 300 {
		m.do(fmt.Sprintf("HSETEX h EX %d FIELDS 1 f%d v", 100+i, i))
	}
	m.do("DISKV.SETTINGS command-time-limit 5")
	memory := m.store.Memory()
	require.Contains(t, m.do(`EVAL "redis.call('HEXPIRE','h',1,'FIELDS',1,'f7') redis.call('HEXPIRE','h',0,'FIELDS',1,'f0')`+
		` redis.call('HPERSIST','h','FIELDS',2,'f1','f7') redis.call('FLUSHALL') while true do end" 0`), "command-time-limit")
	require.InDelta(t, memory, m.store.Memory(), 1000, "the script may be cached")
	m.requireReplies([][2]string{{"HTTL h FIELDS 3 f0 f1 f7", "*3 :100 :101 :107"}})
	require.Zero(t, m.store.ExpiredFields())
	require.NoError(t, m.store.CheckCollections())
	kv.RequireInvariants(t, m.store)
}

func TestDatesOfFieldsFollowTheirDatabase(t *testing.T) {
	m := newMachine(t).raised()
	m.do("HSETEX moved PX 10 FIELDS 1 a 1")
	m.do("MOVE moved 1")
	m.do("HSETEX swapped PX 20 FIELDS 1 a 1")
	m.do("SWAPDB 0 2")
	m.do("HSETEX flushed PX 5 FIELDS 1 a 1")
	m.do("FLUSHDB")
	require.Equal(t, []kv.DatabaseSize{{Number: 1, Keys: 1, Dated: 1}, {Number: 2, Keys: 1, Dated: 1}}, m.store.Databases())
	kv.RequireInvariants(t, m.store)
	m.sleep(time.Second)
	m.begin()
	require.Zero(t, m.store.Keys())
}

// A field keeps its time to live, although the groups have different log times and the hash takes many chunks.
func TestDatesOfFieldsMigrate(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	a, b := newGroup(t, 1).raised(), newGroup(t, 2)
	a.take(c[1], c[0])
	a.do("HSETEX small EX 7 FIELDS 1 a 1")
	for i := range 500 {
		a.do(fmt.Sprintf("HSETEX large EX %d FIELDS 1 f%d v", 10+i, i))
	}
	a.do("EXPIRE large 1000")
	a.take(c[2], nil)
	b.sleep(-time.Hour / 2)
	b.raised().take(c[2], c[1])
	b.pull(a, 2000)
	kv.RequireInvariants(t, a.store)
	kv.RequireInvariants(t, b.store)
	b.requireReplies([][2]string{
		{"HTTL small FIELDS 1 a", "*1 :7"},
		{"HEXPIRE large 8 FIELDS 1 f1", "*1 :1"},
		{"HTTL large FIELDS 3 f0 f1 f499", "*3 :10 :8 :509"},
	})
	b.sleep(20 * time.Second)
	b.requireReplies([][2]string{{"HLEN large", ":489"}, {"DBSIZE", ":1"}, {"TTL large", ":980"}})
	require.NoError(t, b.store.CheckCollections())
	kv.RequireInvariants(t, b.store)
}

// The payload has dates of the wall clock, and comes in several parts.
func TestDatesOfFieldsAreRestored(t *testing.T) {
	const n = 10_000
	from, to := newMachine(t).raised(), newMachine(t).raised()
	to.store.SetWallOffset(int64(time.Minute))
	from.clog(n)
	from.do("HEXPIRE clog 100 FIELDS 1 7")
	from.do("HPERSIST clog FIELDS 1 8")
	from.do("RENAME clog k")
	require.Equal(t, "+OK\r\n", to.restoreK(from.dumpK()))
	to.requireReplies([][2]string{{"HLEN k", ":3"}, {"HTTL k FIELDS 3 6 7 8", "*3 :-2 :40 :-1"}})
	require.NoError(t, to.store.CheckCollections())
	require.Contains(t, newMachine(t).restoreK(from.dumpK()), "-ERR", "feature level 0.1 has no such hash")
}

func TestHashKeepsItsOrderUpToTheSetting(t *testing.T) {
	m := newMachine(t).raised()
	m.do("DISKV.SETTINGS hash-max-listpack-value 100000")
	for _, field := range []string{"d", "c", "b", "a"} {
		m.doArgs(words("HSET h " + field + " " + strings.Repeat("x", 20_000)))
	}
	m.requireReplies([][2]string{{"HKEYS h", "*4 $1 d $1 c $1 b $1 a"}})
}

func TestWatchersAndCachesLearnOfExpiredFields(t *testing.T) {
	m := newMachine(t).raised()
	m.do("HSET h a 1 b 2")
	m.do("HEXPIRE h 1 FIELDS 1 a")
	token, changes := m.watch("h"), &seen{}
	m.store.Observe(changes)
	m.sleep(time.Second)
	m.begin()
	require.Len(t, *changes, 1)
	require.Equal(t, "_\r\n", m.do("DISKV.EXEC h 1 "+token+" h 2 HLEN h"))
}
