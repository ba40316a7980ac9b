package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/upstream"
)

func lenient(t *testing.T) *follower {
	t.Helper()
	f := streaming(t)
	f.store.RaiseLevel(release.LenientFollowing)
	return f
}

func TestTheSourceDecidesWhichMessageIsARepetition(t *testing.T) {
	f := lenient(t)
	f.stream("XADD s IDMP p i 1-1 f v", "XADD s IDMP p i * f v", "XADD s IDMPAUTO p 2-1 f v", "XADD s IDMPAUTO p * f v", "XADD none IDMP p i * f v")
	require.Equal(t, ":2\r\n", f.do("XLEN s"), "by the group's clock both messages are long forgotten")
	require.Equal(t, ":0\r\n", f.do("EXISTS none"))

	now := f.date(0)
	f.stream("XCFGSET s IDMP-DURATION 500", fmt.Sprintf("XADD s IDMP p j %d-1 f v", now), fmt.Sprintf("XADD s IDMP p j %d-2 f v", now))
	f.restart()
	f.do(`DISKV.FOLLOW ""`)
	f.sleep(400 * time.Second)
	require.Contains(t, f.do("XADD s IDMP p j * f v"), fmt.Sprint(now, "-2"), "a repetition after the move")
	require.Equal(t, ":4\r\n", f.do("XLEN s"))
}

func TestAScriptThatFailedAtTheSourceStopsNothing(t *testing.T) {
	const failing = `EVAL "redis.call('incr', 'n') redis.call('lpush', 'n', 1)" 0`
	f := lenient(t)
	f.stream(failing, failing+";INCR n", `EVAL "redis.call('incr', 'n') return redis.error_reply('no')" 0`)
	require.Equal(t, "$1\r\n4\r\n", f.do("GET n"))
	for _, line := range []string{`EVAL "redis.call('ts.add', 'k')" 0`, `EVAL "redis.call('select', 99)" 0`, "EVALSHA " + strings.Repeat("0", 40) + " 0"} {
		f := lenient(t)
		require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Apply}, line)), "was refused", line)
	}
	f = streaming(t)
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Apply}, failing)), "WRONGTYPE", "level 0.2 stops")
}

func TestASecondCopyHasRoomBesideTheOldData(t *testing.T) {
	const limit = 1 << 20
	for _, c := range []struct {
		old, next int // percent of the limit
		problem   string
	}{{65, 65, ""}, {90, 90, upstream.Crowded}, {0, 120, upstream.NoMemory}} {
		f := lenient(t)
		f.store.LimitMemory(limit)
		sets := func(n int) (lines []string) {
			for i := range n {
				lines = append(lines, fmt.Sprint("SETRANGE k", i, " ", limit/100, " x"))
			}
			return lines
		}
		f.stream(sets(c.old)...)
		f.claim()
		f.beginCopy()
		reply := f.apply(f.next(upstream.Step{Kind: upstream.Load}, sets(c.next)...))
		if c.problem == "" {
			f.must(upstream.Step{Kind: upstream.Switch})
		}
		require.Contains(t, reply, c.problem)
		require.Equal(t, c.old, f.store.Keys())
	}
}

func TestOnlyAStopForMemoryIsResumed(t *testing.T) {
	f := lenient(t)
	f.stream("SET a 1")
	f.store.LimitMemory(1)
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Apply}, `EVAL "redis.call('set', 'b', 1)" 0`)), upstream.NoMemory)
	f.restart()
	f.store.LimitMemory(0)
	f.claim()
	require.Equal(t, upstream.Position{ID: "id", Offset: 110}, f.store.Source().Position)
	f.must(upstream.Step{Kind: upstream.Continue, Text: "id"})

	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Apply}, "TS.ADD k")), "diskv lacks")
	require.Contains(t, f.apply((&upstream.Link{Number: f.store.Source().Link + 1}).Claim()), "STALELINK")
}

func TestDiscardedKeysAreLoadingUntilACopyIsWhole(t *testing.T) {
	f := lenient(t)
	f.stream("SET old 1", "FT.CREATE index SCHEMA f TAG", "HSET document f v")
	f.claim()
	f.beginCopy()
	f.must(upstream.Step{Kind: upstream.Discard})
	require.NotContains(t, f.do("FT.SEARCH index *"), "document")
	require.NotContains(t, f.do("FT._LIST"), "index")
	f.load("SET lost 1")
	require.Zero(t, f.store.Keys())
	f.restart()
	f.claim()
	require.Empty(t, f.store.Source().ID, "the stream cannot continue")
	f.beginCopy()
	for _, line := range []string{"GET old", "DBSIZE", "EVAL \"return 1\" 0"} {
		require.Contains(t, f.do(line), "-LOADING", line)
	}
	require.Contains(t, f.do(`DISKV.FOLLOW ""`), "would be empty")
	f.load("SET new 1")
	f.must(upstream.Step{Kind: upstream.Switch})
	require.Equal(t, ":1\r\n", f.do("EXISTS old lost new"))
	require.Equal(t, "+OK\r\n", f.do(`DISKV.FOLLOW ""`))

	f = newFollower(t, "SET old 1")
	f.beginCopy()
	require.Contains(t, f.apply(f.next(upstream.Step{Kind: upstream.Discard})), "malformed", "level 0.2")
}
