package kv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/shard"
)

func TestAPlainGroupTakesAnyKeys(t *testing.T) {
	m := newMachine(t)
	transfer := once(kv.NewSessionID(m.now, 1), 1, "c", "DISKV.EXEC b 0 2 DECR c 2 INCR d")
	m.expect(
		"MSETEX 2 a 1 b 2 EX 9", ":1", "MSETNX c 1 b 1", ":0",
		"RENAME a c", "+OK", "COPY b d", ":1", "TTL c", ":9", "LCS b d", "$1|2",
		transfer, "*2|:0|:3", transfer, "*2|:0|:3",
		"DISKV.EXEC a 0 3 SET {r}1 v 3 DISKV.RANGE {r} {r}~", "$4|{r}1",
		`EVAL "#!lua\nredis.call('rename','d','e') return redis.call('mget','c','e')" 2 a b`, "*2|$1|0|$1|3",
		`EVAL "redis.call('del','b','c','e') return ('x'):rep(1e9)" 0`, "not executed", "EXISTS a b c d e", ":3",
	)
	kv.RequireInvariants(t, m.store)
	require.Equal(t, m.store.Digest(), copyOf(t, m.store).Digest())

	for _, change := range []string{"INCR b", "DEL b"} {
		line := "DISKV.EXEC a 1 " + m.watch("a b") + " b 2 INCR c"
		m.expect(line, "*1", change, ":", line, "_")
	}
}

func TestAShardedGroupRefusesKeysOfSeveralShards(t *testing.T) {
	m := newGroup(t, 1)
	all := configs(give(1, 0, shard.Count-1))
	m.take(all[1], all[0])
	for _, line := range []string{
		"MGET a b", "MSET a 1 b 2", "DEL a b", "EXISTS a b", "MSETEX 2 a 1 b 2", "DISKV.WATCH k l",
		"DISKV.EXEC k 0 2 INCR l", "DISKV.EXEC k 1 0-1 l 2 GET k", "DISKV.EXEC k 0 2 GET k 3 MGET k l",
		"DISKV.EXEC {other} 0 3 OBJECT ENCODING {k}a", once(kv.NewSessionID(m.now, 1), 1, "a", "MSET a 1 b 2"),
	} {
		m.expect(line, "-CROSSSLOT")
	}
	require.Zero(t, m.store.Keys())
	require.Zero(t, m.store.Sessions())
}
