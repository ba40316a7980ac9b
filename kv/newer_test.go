package kv_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// The expected replies are recordings of Valkey 9.1 and Redis 8.8:
//
//	cd tests/compat && go test -run TestNewerRepliesAreThoseOfRealServers [-compat.record]
func TestRepliesMatchNewerRecordings(t *testing.T) {
	for _, dir := range []string{"valkey", "redis8"} {
		for _, script := range recordingsIn(t, dir) {
			t.Run(dir+"/"+script.Name, func(t *testing.T) {
				m := secondMachine(t)
				for _, step := range script.Steps {
					assert.Equal(t, step.Reply, golden.OneLine(m.do(step.Line)), step.Line)
				}
				require.NoError(t, m.store.CheckCollections())
				require.Equal(t, m.store.Digest(), copyOf(t, m.store).Digest())
			})
		}
	}
}

// A logged script of level 0.1 may have these commands, and must get the error of release 0.1.
func TestNewerOptionsNeedTheirLevel(t *testing.T) {
	for line, refusal := range map[string]string{
		"SET k v IFNE x":         "syntax error",
		"BITOP ONE d k":          "syntax error",
		"ZSCAN z 0 NOSCORES":     "syntax error",
		"ZRANK z a WITHSCORE":    "Wrong number of args calling Redis command",
		"XTRIM x MAXLEN 0 ACKED": "syntax error",
		"XREADGROUP GROUP g c CLAIM 0 BLOCK 0 STREAMS x >": "syntax error",
		"XDELEX x IDS 1 1":                    "Unknown Redis command",
		"ZUNION 1 z AGGREGATE COUNT":          "syntax error",
		"GEOSEARCH z BYPOLYGON 3 0 0 0 1 1 1": "syntax error",
		"XREAD STREAMS x +":                   "Invalid stream ID",
		"BLPOP l 0":                           "not allowed from script",
		"WAIT 0 0":                            "Unknown Redis command",
	} {
		m := newMachine(t)
		m.expect("ZADD z 1.1 a", ":1", "XGROUP CREATE x g 0 MKSTREAM", "+OK")
		script := `EVAL "return redis.pcall(unpack(ARGV))" 0 ` + line
		m.expect(script, refusal)
		m.store.RaiseLevel(release.Second)
		require.NotEqual(t, "-", m.do(script)[:1], line)
	}
	for _, line := range []string{
		"SET k v IFNE x", "BITOP ONE d k", "ZRANK z a WITHSCORE", "XADD x ACKED * f v", "DIGEST k",
	} {
		p, refusal := kv.Prepare(args(t, line))
		require.Nil(t, refusal, line)
		require.Equal(t, release.Second, p.Level, line)
	}
}

// MULTI checks no options, so a member of release 0.1 logs this transaction. It sees no key after CLAIM.
func TestNewerOptionsNameNoKeysAtTheFirstLevel(t *testing.T) {
	const claim = "XREADGROUP GROUP g c CLAIM 0 STREAMS other >"
	m, c := newGroup(t, 1), configs(give(1, 0, shard.Count-1))
	m.take(c[1], c[0])
	logged := kv.Command{Args: kv.TransactionArgs([]byte("a"), nil, [][][]byte{args(t, "SET a 1"), args(t, claim)})}
	require.Equal(t, "*2\r\n+OK\r\n-ERR syntax error\r\n", m.apply(logged.Append(nil)))

	m = newMachine(t)
	m.expect("DISKV.ACL SETUSER app on ~app:* +@all", "*2")
	m.user = "app"
	for _, level := range []struct {
		release.Level
		permitted string
	}{{release.First, ":1"}, {release.Second, "_"}} {
		m.store.RaiseLevel(level.Level)
		for _, line := range []string{claim, "ZRANK other m WITHSCORE"} {
			m.expect(`EVAL "return redis.acl_check_cmd(unpack(ARGV))" 0 `+line, level.permitted)
		}
	}
}

// A member that restores an image runs the body again at the new level.
func TestLibrariesAreEqualOnAllMembersAfterANewLevel(t *testing.T) {
	m := newMachine(t)
	m.expect(`FUNCTION LOAD "#!lua name=l\nredis.register_function('v' .. redis.REDIS_VERSION_NUM, function() return redis.REDIS_VERSION end)"`, "l")
	m.expect("FCALL v458752 0", "7.0.0", `EVAL "return server" 0`, "nonexistent global")
	m.store.RaiseLevel(release.Second)
	before := m.store.Programs()
	m.expect("FCALL v459268 0", "7.2.4")
	m.store = copyOf(t, m.store)
	require.Equal(t, before, m.store.Programs())
	m.expect("FCALL v459268 0", "7.2.4")
}

func TestARiseHandsOutTheLibrariesThatItDrops(t *testing.T) {
	const picky = "#!lua name=picky\nif redis.REDIS_VERSION ~= '7.0.0' then missing() end redis.register_function('f', function() return 1 end)"
	m := newMachine(t)
	m.expect(fmt.Sprintf("FUNCTION LOAD %q", picky), "picky", `FUNCTION LOAD "#!lua name=sound\nredis.register_function('g', function() return 2 end)"`, "sound")
	m.store.RaiseLevel(release.Second)
	m.store.RaiseLevel(release.Current)
	m.expect("FCALL f 0", "Function not found", "FCALL g 0", ":2")
	dropped := m.store.TakeDroppedLibraries()
	require.Len(t, dropped, 1)
	require.Equal(t, []string{"picky", picky}, []string{dropped[0].Name, dropped[0].Source})
	require.ErrorContains(t, dropped[0].Cause, "missing")
	require.Empty(t, m.store.TakeDroppedLibraries())
}

func TestClockOfScriptsIsEqualOnAllMembers(t *testing.T) {
	m := secondMachine(t)
	reply := m.do(`EVAL "local n = 0 while os.clock() < 0.002 do n = redis.call('incr', 'n') end return {n, os.clock() * 1e9}" 0`)
	require.Greater(t, read(t, []byte(reply)).Elems[0].Int, int64(10))
	require.Equal(t, []string{reply}, replay(secondMachine(t).store, 0, m.log))
}

func TestConsumersHaveTwoDates(t *testing.T) {
	m := secondMachine(t)
	dates := func(idle, inactive int) {
		t.Helper()
		m.store = copyOf(t, m.store)
		m.expect("XINFO CONSUMERS x g", fmt.Sprintf("idle|:%d|$8|inactive|:%d", idle, inactive))
	}
	m.expect("XGROUP CREATE x g 0 MKSTREAM", "+OK", "XREADGROUP GROUP g c STREAMS x >", "_")
	m.sleep(10 * time.Millisecond)
	dates(10, -1)
	m.expect("XADD x 1 f v", "1-0", "XREADGROUP GROUP g c STREAMS x >", "1-0")
	m.sleep(20 * time.Millisecond)
	dates(20, 20)
	m.expect("XREADGROUP GROUP g c STREAMS x 0", "1-0", "XCLAIM x g c 999 1", "*0")
	m.sleep(5 * time.Millisecond)
	dates(5, 25)
	m.expect("XAUTOCLAIM x g c 0 -", "1-0")
	dates(0, 0)
}

func TestBlockedConsumersShowThatTheyAreAlive(t *testing.T) {
	const wait = "XREADGROUP GROUP g c BLOCK 0 STREAMS x >"
	l := newWaitingLeader(t)
	l.store.RaiseLevel(release.Second)
	l.settle("XGROUP CREATE x g 0 MKSTREAM")
	for _, step := range []struct {
		after time.Duration
		slots int
	}{{0, 1}, {900 * time.Millisecond, 0}, {200 * time.Millisecond, 1}} {
		l.sleep(step.after)
		l.begin()
		c := l.enter(wait)
		require.Equal(t, step.slots, l.settle(), "a wait writes at most once a second")
		require.Equal(t, "blocked", c.state)
		l.Leave(&c.Waiter)
	}
	l.expect("XINFO CONSUMERS x g", "idle|:0")

	newest, consumer := l.enter("XREAD BLOCK 0 STREAMS y +"), l.enter(wait)
	l.settle()
	l.settle(`EVAL "for i = 1, 2 do redis.call('xadd', 'y', i, 'f', 'v') end" 0`, "SET x v")
	require.Equal(t, "y 2-0 f v", newest.state)
	require.Contains(t, consumer.state, "WRONGTYPE")
}
