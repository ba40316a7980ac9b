package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

func TestADryRunLeavesBlockedClientsAlone(t *testing.T) {
	l := newWaitingLeader(t)
	l.store.RaiseLevel(release.Current)
	l.settle("RPUSH source a")
	client := l.enter("BLPOP jobs 0")
	for _, line := range []string{"RPUSH jobs a", "LMOVE source jobs LEFT LEFT", "RENAME source jobs"} {
		p := l.prepare(line)
		changes, known := l.store.RunDry(p.Command.Append(nil), l.now)
		require.True(t, changes && known, line)
		l.Step()
		require.Zero(t, l.attempts, line)
	}

	l.propose(scriptPush + "jobs a")
	l.applySlot()
	for _, line := range []string{"LREM jobs 0 other", "SET jobs v NX", "PERSIST jobs", "LPOP jobs 0"} {
		p := l.prepare(line)
		reply, _ := l.store.Query(nil, l.now, p.Command.Append(nil))
		require.Empty(t, reply, "%s has seen an element that is promised to the client", line)
	}
	l.settle()
	require.Equal(t, "jobs a", client.state)
}

func TestATrialDoesNotActOnAClockThatMayBeAhead(t *testing.T) {
	m := newScripted(t, release.Current, "SET lock other PX 9000")
	deadline := fmt.Sprint(kvtest.Read(t, []byte(m.log("PEXPIRETIME", "lock"))).Int - 8950)
	ahead := m.Now + int64(100*time.Millisecond)
	for line, want := range map[string]string{"SET lock me NX PX 50": "_\r\n", "PEXPIRE lock 8950 LT": "", "SET free me NX PXAT " + deadline: ""} {
		reply, _, _ := m.Store.QueryOn(kv.QueryTerms{TimeIsBound: true}, nil, ahead, m.encode(strings.Fields(line)...))
		require.Equal(t, want, string(reply), line)
	}
}

func TestTheLogGetsEachWriteWithAnEffectOrARefusal(t *testing.T) {
	m := newScripted(t, release.Current, "SET lock other PX 1000", "RPUSH list a")
	declines := func(lines ...string) {
		t.Helper()
		digest := m.Store.Digest()
		for _, line := range lines {
			require.Empty(t, m.try(strings.Fields(line)...), line)
		}
		require.Equal(t, digest, m.Store.Digest())
	}
	declines("RPOP list", "DEL absent list", "SET free me NX", "SETNX free me", "GETEX lock PERSIST")
	m.stamps.FewReplicas = true
	declines("RPOP absent", "SET lock me NX")
	m.stamps.FewReplicas = false
	require.Equal(t, "_\r\n", m.try("SET", "lock", "me", "NX"))
	m.Now += int64(time.Second)
	declines("SET lock me NX", "DEL lock")
}

func TestATrialUndoesAChangeOfElements(t *testing.T) {
	m := newScripted(t, release.Current, "HSET hash a 1 b 2", "HPEXPIRE hash 1000 FIELDS 1 b", "SADD set a", "ZADD zset 1 a 2 b", "RPUSH list a b a",
		"PFADD sketch a", "SET string 1")
	require.Equal(t, ":0\r\n", m.try("HSETNX", "hash", "b", "3"))
	m.Now += int64(2 * time.Second)
	state := func() (replies []string) {
		for _, read := range []string{"HGET hash a", "SMEMBERS set", "ZRANGE zset 0 -1", "LRANGE list 0 -1", "EXISTS absent", "GET sketch", "GET string"} {
			replies = append(replies, m.log(strings.Fields(read)...))
		}
		return replies
	}
	require.Empty(t, m.try("HSETNX", "hash", "b", "3"), "an expired field")
	before := state()
	for _, line := range []string{"HDEL hash x a", "HSETNX absent a 1", "SADD set a b", "SREM set a", "ZREMRANGEBYSCORE zset 0 1", "LREM list 0 a",
		"ZADD zset GT 3 a", "PFADD absent", "PFADD sketch b", "SETBIT string 0 1", "SETBIT string 99 1", "DELIFEQ string 1"} {
		digest := m.Store.Digest()
		require.Empty(t, m.try(strings.Fields(line)...), line)
		require.Equal(t, digest, m.Store.Digest(), line)
		require.Equal(t, before, state(), line)
	}
}

func TestAPollOfAStreamIsTriedWhileItsConsumerWasSeenLately(t *testing.T) {
	read, claim := strings.Fields("XREADGROUP GROUP g c STREAMS s >"), strings.Fields("XAUTOCLAIM s g c 5000 0")
	m := newScripted(t, release.Current, "XGROUP CREATE s g $ MKSTREAM")
	for _, poll := range [][]string{read, claim, strings.Fields("XREADGROUP GROUP g c STREAMS s 0")} {
		require.Empty(t, m.try(poll...), "an unknown or silent consumer")
		reply := m.log(poll...)
		digest := m.Store.Digest()
		m.Now += int64(900 * time.Millisecond)
		require.Equal(t, reply, m.try(poll...))
		require.Equal(t, digest, m.Store.Digest())
		m.Now += int64(200 * time.Millisecond)
	}
	m.log(read...)
	m.log("XADD", "s", "1-1", "f", "v")
	require.Empty(t, m.try(read...), "a new entry")
	m.log(read...)
	pending := m.log("XPENDING", "s", "g", "-", "+", "1")
	require.Empty(t, m.try(strings.Fields("XREADGROUP GROUP g c STREAMS s 0")...), "a second delivery")
	require.Equal(t, pending, m.log("XPENDING", "s", "g", "-", "+", "1"))
	require.Empty(t, m.try(strings.Fields("XREADGROUP GROUP g c CLAIM 0 STREAMS s >")...), "an idle entry")
	require.Empty(t, m.try(strings.Fields("XAUTOCLAIM s g c 0 0")...), "an idle entry")
	reply := m.try(claim...)
	require.Equal(t, m.log(claim...), reply)
	require.Equal(t, ":0\r\n", m.try("XACK", "s", "g", "2-2"))
	require.Empty(t, m.try("XACK", "s", "g", "1-1"), "a pending entry")
	m.log("XDEL", "s", "1-1")
	require.Empty(t, m.try(claim...), "a pending entry that the stream has lost")
}

func TestOnlyTheLoadOfALoadedScriptIsTried(t *testing.T) {
	load := []string{"script", "Load", "return 1"}
	m := newScripted(t, release.Current)
	require.Empty(t, m.try(load...), "an unknown script")
	m.log("EVAL", "return 1", "0")
	require.Empty(t, m.try(load...), "later scripts of EVAL would evict it")
	reply := m.log(load...)
	m.log("SCRIPT", "LOAD", "return 2")
	digest := m.Store.Digest()
	require.Equal(t, reply, m.try(load...))
	require.Equal(t, digest, m.Store.Digest())
	m.log("SCRIPT", "FLUSH")
	require.Empty(t, m.try(load...), "a flushed script")

	require.False(t, m.Store.Footprint(m.encode(load...), func([]byte) {}), "under a lease it must wait for an unapplied flush")

	group := sharingGroup(t, 1, `SCRIPT LOAD "return 1"`)
	group.store.RaiseLevel(release.Current)
	answer, ok := group.store.Query(nil, group.now, m.encode(load...))
	require.True(t, ok)
	require.Empty(t, answer, "another group may lack it")
}

func TestARepeatedLoadSavesItsScriptFromEviction(t *testing.T) {
	m := newScripted(t, release.Current, "DISKV.SETTINGS maxmemory 16000000")
	load := []string{"SCRIPT", "LOAD", "return 1"}
	logged, oldest := 0, m.load("return 0")
	for i := range 100 {
		if m.try(load...) == "" {
			m.log(load...)
			logged++
		}
		m.load(fmt.Sprintf("return %d --%s", i, strings.Repeat("x", 50_000)))
		require.Equal(t, "*1\r\n:1\r\n", m.log("SCRIPT", "EXISTS", sha("return 1")))
	}
	require.Less(t, logged, 90)
	require.Equal(t, "*1\r\n:0\r\n", m.log("SCRIPT", "EXISTS", oldest))
}

func TestATrimIsTriedWhileItRemovesNothing(t *testing.T) {
	m := newScripted(t, release.Current, "DISKV.FEED seed", "SET string 1")
	for i := range 250 {
		m.log("XADD", "s", fmt.Sprint(i+1), "f", "v")
	}
	m.log("XGROUP", "CREATE", "s", "g", "0")
	for _, options := range []string{"s MAXLEN 250", "s MAXLEN ~ 151", "s MINID 1", "s MINID ~ 100", "s MAXLEN ~ 0 LIMIT 99", "absent MAXLEN 0", "string MAXLEN 0"} {
		trim, fed := strings.Fields("XTRIM "+options), m.Store.Feed().End()
		reply := m.try(trim...)
		require.Equal(t, m.log(trim...), reply, options)
		require.Zero(t, m.Store.Effects(), options)
		require.Equal(t, fed, m.Store.Feed().End(), options)
	}
	for _, options := range []string{"MAXLEN 249", "MAXLEN ~ 150", "MINID 2", "MINID ~ 101", "MAXLEN 0 DELREF", "MAXLEN 0 ACKED"} {
		require.Empty(t, m.try(strings.Fields("XTRIM s "+options)...), options)
		require.Equal(t, ":250\r\n", m.log("XLEN", "s"))
	}
	require.Equal(t, ":100\r\n", m.log("XTRIM", "s", "MAXLEN", "~", "150"))
}
