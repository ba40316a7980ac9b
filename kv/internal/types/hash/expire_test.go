package hash_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/kvtest"
)

// brief returns a reply on one line.
func brief(reply string) string { return strings.Join(strings.Fields(reply), " ") }

func requireReplies(m *kvtest.Machine, steps [][2]string) {
	m.T.Helper()
	for _, step := range steps {
		require.Equal(m.T, step[1], brief(m.Do(step[0])), step[0])
	}
}

func TestRepliesForDatesOfFields(t *testing.T) {
	const miscounted = "-ERR numfields should be greater than 0 and match the provided number of fields"
	m := kvtest.New(t).Raised()
	requireReplies(m, [][2]string{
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
	m := kvtest.New(t).Raised()
	do := m.Listen()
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
	m.Sleep(time.Second)
	require.Equal(t, "hexpired h", do("HLEN h"), "a query waits for the time to be chosen")
	m.Sleep(time.Second)
	require.Equal(t, "hexpired h, del h", do("EXISTS h"))
	require.EqualValues(t, 4, m.Store.Counts().ExpiredFields)
	require.Zero(t, m.Store.Counts().ExpiredKeys)
}

// A command may meet expired fields before their regular removal.
func TestExpiredFieldsThatAreNotRemovedYet(t *testing.T) {
	m := kvtest.New(t).Raised()
	do := m.Listen()
	clog(m, 10_000)
	do("HSETEX {k}whole PX 10 FIELDS 2 a 1 b 2")
	do("HSETEX {k}part PX 10 FIELDS 2 a 1 b 2")
	do("HSET {k}part c 3")
	do("RPUSH {k}list part")
	do("DISKV.SETTINGS notify-keyspace-events Egh")
	token := strings.Fields(m.Do("DISKV.WATCH {k}part"))[1]
	m.Sleep(time.Second)
	requireReplies(m, [][2]string{
		{"DBSIZE", ":3"},
		{"TYPE {k}whole", "+none"},
		{"SCAN 0 MATCH *whole COUNT 1000", "*2 $1 0 *0"},
		{"SORT {k}list BY nosort GET {k}*->a GET {k}*->c", "*2 _ $1 3"},
		{"DISKV.EXEC {k} 1 " + token + " {k}part 2 HLEN {k}part", "_"},
	})
	require.Equal(t, 4, m.Store.Keys())
	own := func(line string) string { return strings.ReplaceAll(do(line), "hexpired clog, ", "") }
	require.Equal(t, "hexpired {k}whole, del {k}whole, hset {k}whole", own("HSET {k}whole a 5"))
	require.Equal(t, "hexpired {k}part, hincrby {k}part", own("HINCRBY {k}part a 5"))
	require.Equal(t, "hexpired {k}part, hdel {k}part, del {k}part", own("HDEL {k}part a c"))
	for range 20 {
		m.Begin()
	}
	require.EqualValues(t, 10_004, m.Store.Counts().ExpiredFields)
}

func TestRemovalOfFieldsIsBounded(t *testing.T) {
	const n = 50_000
	m := kvtest.New(t).Raised()
	m.Do("HSET clog stays 1")
	m.Do("EXPIRE clog 100")
	plain := m.Store.Memory()
	clog(m, n)
	at, ok := m.Store.NextExpiry()
	require.True(t, ok)
	require.Equal(t, m.Now+int64(time.Millisecond), at)
	m.Sleep(time.Second)
	for removed := int64(512); removed < n; removed += 512 {
		m.Begin()
		require.Equal(t, removed, m.Store.Counts().ExpiredFields)
	}
	m.Begin()
	requireReplies(m, [][2]string{{"HGETALL clog", "%1 $5 stays $1 1"}, {"TTL clog", ":99"}})
	require.InDelta(t, plain, m.Store.Memory(), 4, "only the hash of the name remains")
	slot, _ := m.Store.MassDeletion()
	require.Zero(t, slot)
}

func TestRemovalOfFieldsKeepsUpWithWrites(t *testing.T) {
	m := kvtest.New(t).Raised()
	clog(m, 5000)
	m.Sleep(time.Second)
	line := "HSETEX other EX 10 FIELDS 5000"
	for i := range 5000 {
		line += " f" + strconv.Itoa(i) + " 1"
	}
	m.DoArgs(kvtest.Args(t, line))
	require.EqualValues(t, 5000, m.Store.Counts().ExpiredFields)
}

func TestHashWithoutLiveFieldsIsRemovedInOneStep(t *testing.T) {
	m := kvtest.New(t).Raised()
	clog(m, 5000)
	m.Do("HDEL clog stays")
	m.Do("COPY clog copy")
	m.Sleep(time.Second)
	m.Begin()
	require.Zero(t, m.Store.Keys())
	require.EqualValues(t, 10_000, m.Store.Counts().ExpiredFields)
}

func TestRandomFieldDoesNotPassAllExpiredOnes(t *testing.T) {
	m := kvtest.New(t).Raised()
	clog(m, 20_000)
	line := "HSET clog"
	for i := range 5000 {
		line += " live" + strconv.Itoa(i) + " 1"
	}
	m.DoArgs(kvtest.Args(t, line))
	m.Sleep(time.Second)
	m.Begin()
	before := m.Store.Work()
	require.Regexp(t, "live|stays", m.Do("HRANDFIELD clog"))
	require.Less(t, m.Store.Work()-before, int64(200_000))
}

// The payload has dates of the wall clock, and comes in several parts.
func TestDatesOfFieldsAreRestored(t *testing.T) {
	const n = 10_000
	from, to := kvtest.New(t).Raised(), kvtest.New(t).Raised()
	to.Store.SetWallOffset(int64(time.Minute))
	clog(from, n)
	from.Do("HEXPIRE clog 100 FIELDS 1 7")
	from.Do("HPERSIST clog FIELDS 1 8")
	from.Do("RENAME clog k")
	require.Equal(t, "+OK\r\n", to.RestoreKey("k", from.Dump("k")))
	requireReplies(to, [][2]string{{"HLEN k", ":3"}, {"HTTL k FIELDS 3 6 7 8", "*3 :-2 :40 :-1"}})
	require.NoError(t, to.Store.CheckCollections())
	require.Contains(t, kvtest.New(t).RestoreKey("k", from.Dump("k")), "-ERR", "feature level 0.1 has no such hash")
}

func TestHashKeepsItsOrderUpToTheSetting(t *testing.T) {
	m := kvtest.New(t).Raised()
	m.Do("DISKV.SETTINGS hash-max-listpack-value 100000")
	for _, field := range []string{"d", "c", "b", "a"} {
		m.DoArgs(kvtest.Args(t, "HSET h "+field+" "+strings.Repeat("x", 20_000)))
	}
	requireReplies(m, [][2]string{{"HKEYS h", "*4 $1 d $1 c $1 b $1 a"}})
}

// clog gives the store so many expired fields that those of the model stay for some commands. One
// field has no date, because the store would otherwise remove the key at once.
func clog(m *kvtest.Machine, fields int) {
	m.Do("HSET clog stays 1")
	words := kvtest.Args(m.T, fmt.Sprintf("HSETEX clog PX 1 FIELDS %d", fields))
	for i := range fields {
		words = append(words, strconv.AppendInt(nil, int64(i), 10), nil)
	}
	require.Equal(m.T, ":1\r\n", m.DoArgs(words))
}
