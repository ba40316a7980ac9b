package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
)

// A logged script of level 0.7 may have these commands, and must get the error of release 0.7.
func TestOptionsOfNewerServersNeedTheirLevel(t *testing.T) {
	for line, refusal := range map[string]string{
		"MOVE z 1 REPLACE":            "Wrong number of args",
		"SISMEMBER s m XX":            "Wrong number of args",
		"ZRANGE z 0 1 XX":             "syntax error",
		"INCREX n NX":                 "syntax error",
		"LMOVEM a b LEFT LEFT":        "Unknown command",
		"BLMOVEM a b LEFT LEFT 0":     "Unknown command",
		"ZMOVE z y MIN":               "Unknown command",
		"BZMOVE z y MIN 0":            "Unknown command",
		"ZMOVEMEMBER z y MEMBERS 1 a": "Unknown command",
		"SDIFFCARD 1 s":               "Unknown command",
		"SUNIONCARD 1 s":              "Unknown command",
	} {
		m := machineAt(t, release.Seventh)
		script := `EVAL "return redis.pcall(unpack(ARGV))" 0 ` + line
		m.expect("ZADD z 1 a", ":1", script, refusal)
		m.store.RaiseLevel(release.Eighth)
		require.NotEqual(t, "-", m.do(script)[:1], line)
		p, _ := kv.Prepare(args(t, line))
		require.Equal(t, release.Eighth, p.Level, line)
	}
	m := machineAt(t, release.Seventh)
	m.expect("SET k v", "OK", "MOVE k 1 REPLACE", "0.8", "DISKV.EXEC k 0 3 DISKV.IF XX k 2 DEL k", "0.8", "MOVE k 1", ":1")
}

func TestTheLagOfLevel07CountsTrimmedEntries(t *testing.T) {
	m := machineAt(t, release.Seventh)
	m.expect("XGROUP CREATE x g 0 MKSTREAM", "OK", "XADD x 1 f v", "1-0", "XREADGROUP GROUP g c STREAMS x >", "1-0")
	m.expect("XADD x 2 f v", "2-0", "XADD x MAXLEN 1 3 f v", "3-0", "XINFO GROUPS x", "lag|:2")
	m.store.RaiseLevel(release.LagAfterTrims)
	m.expect("XINFO GROUPS x", "lag|:1")
}

func TestTheDefaultBoundsOfLevel07AreInfinite(t *testing.T) {
	m := machineAt(t, release.Seventh)
	m.expect("SET n -1e4932", "OK", "INCREX n BYFLOAT -1e4932 SATURATE", "would overflow", "INCREX m BYFLOAT 1 UBOUND -inf", "*2|,0|,0")
	m.store.RaiseLevel(release.FiniteBounds)
	m.expect("INCREX n BYFLOAT -1e4932 SATURATE", ",-118973149535723176502126385303", "INCREX m BYFLOAT 1 UBOUND -inf", "LBOUND can't be greater")
}

func TestLevel07SearchesNamesThatAreOutOfOrder(t *testing.T) {
	m := machineAt(t, release.Seventh)
	m.expect("ZADD z 1 a 2 b 0 c", ":3", "ZLEXCOUNT z [b [c", ":1")
	m.store.RaiseLevel(release.WalkedNames)
	m.expect("ZLEXCOUNT z [b [c", ":3")
}

// The events are those of Redis 8.12.
func TestEventsOfBulkMoves(t *testing.T) {
	m := machineAt(t, release.Current)
	m.expect("RPUSH a 1 2 3", ":3", "ZADD z 1 a 2 b 3 c 4 d", ":4", "ZADD y 4 d", ":1", "DISKV.SETTINGS notify-keyspace-events EA", "")
	events := m.listen()
	for _, step := range [][2]string{
		{"LMOVEM a a LEFT RIGHT COUNT 3 OBO", "rpush a, lpop a"},
		{"LMOVEM a b RIGHT LEFT EXACTLY 4 OBO", ""},
		{"LMOVEM a b RIGHT LEFT COUNT 4 OBO", "lpush b, rpop a, del a"},
		{"ZMOVE z y MAX", "zpopmax z"},
		{"ZMOVE z y MIN", "zpopmin z, zadd y"},
		{"ZMOVE z y BYSCORE 2 2", "zrem z, zadd y"},
		{"ZMOVEMEMBER z y XX MEMBERS 1 c", ""},
		{"ZMOVEMEMBER z y MEMBERS 1 c", "zrem z, del z, zadd y"},
	} {
		require.Equal(t, step[1], events(step[0]), step[0])
	}
}

func TestABulkMoveIsNoGrowth(t *testing.T) {
	for _, shortage := range shortages {
		m := newQueues(t, release.Current)
		m.Expect("ZADD due 1 a 2 b 3 c 4 d 5 e 6 f", ":6")
		shortage.begin(m)
		for _, line := range []string{"LMOVEM jobs a LEFT RIGHT COUNT 2 OBO", "ZMOVE due b MIN", "ZMOVEMEMBER due b MEMBERS 1 f"} {
			for _, words := range [][]string{strings.Fields(line), transactionOf(strings.Fields(line)), evalWords(callArgs, line)} {
				require.NotContains(t, m.log(words...), shortage.code, "%s, %q", shortage.name, words)
			}
		}
		m.Expect("LLEN a", "6", "ZCARD b", "4")
	}
}

func TestABulkMoveHasNoRefund(t *testing.T) {
	reply := resp.Value{Kind: resp.KindArray, Elems: []resp.Value{{Str: []byte("x")}, {Str: []byte("y")}}}
	for _, line := range []string{"BLMOVEM a b LEFT LEFT 0 COUNT 2 OBO", "BZMOVE a b MIN 0 COUNT 2"} {
		p, _ := kv.Prepare(args(t, line))
		require.Nil(t, new(p.Wait()).Refund(reply), line)
	}
}

func TestTooFewElementsAreNotWithheld(t *testing.T) {
	l := newWaitingLeader(t)
	l.store.RaiseLevel(release.Current)
	c := l.enter("BLMOVEM k j LEFT RIGHT 0 EXACTLY 2 OBO")
	l.settle(scriptPush + "k a")
	require.Equal(t, "1", l.query("LLEN k"))
	l.Expire(&c.Waiter)
	require.Equal(t, "left", c.state)
	require.Zero(t, l.attempts)
}

func TestConditionsAreOnlyTheFirstCommand(t *testing.T) {
	m := machineAt(t, release.Current)
	require.Equal(t, "*1\r\n+OK\r\n", m.do("DISKV.EXEC k 0 3 DISKV.IF NX k 3 SET k v"))
	require.Equal(t, "_\r\n", m.do("DISKV.EXEC k 0 3 DISKV.IF NX k 3 SET k v"))
	m.expect("DISKV.EXEC k 0 2 DEL k 3 DISKV.IF NX k", "not allowed in transactions", "DISKV.IF IFEQ k v", ":1")
}
