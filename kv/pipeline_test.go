package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

func TestMissedShardStopsItsPipeline(t *testing.T) {
	m := kvtest.NewGroup(t, 1)
	m.Store.RaiseLevel(release.OrderedPipelines)
	own := shard.Of([]byte("own"))
	configs := kvtest.Configs(kvtest.Give(1, own, own))
	require.Equal(t, "+OK\r\n", m.Take(configs[1], nil))
	// A line that begins with + follows the one before it.
	expect := func(line, want string) {
		t.Helper()
		words, follows := strings.CutPrefix(line, "+")
		cmd := kv.Command{Args: kvtest.Args(t, words), Follows: follows}
		require.Regexp(t, "^"+want, string(m.Store.Apply(nil, cmd.Append(nil))), line)
	}
	m.Begin()
	expect("INCR own", ":1")
	expect("+INCR own", ":2")
	expect("+INCR foreign", "-WRONGSHARD")
	expect("+INCR own", "-WRONGSHARD")
	expect("BLPOP {own}list 0", "_")
	expect("+FLUSHALL", "-WRONGSHARD")

	expect("INCR own", ":3")
	expect("+LPOP own", "-WRONGTYPE")
	expect("+INCR own", ":4")

	expect("INCR foreign", "-WRONGSHARD")
	m.Begin()
	expect("+INCR own", ":5")
}

func TestMarkOfAPipelineNeedsItsLevel(t *testing.T) {
	cmd := kv.Command{Args: kvtest.Args(t, "INCR n"), Follows: true}
	require.Contains(t, kvtest.New(t).Apply(cmd.Append(nil)), "unknown version")
}

func TestLargeRepliesSendTheRestOfAPipelineBack(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.CountedReplies)
	m.Do("SETRANGE large 7000 x")
	// A line that begins with ( opens a count, and one with + is counted.
	apply := func(line string) string {
		words := strings.TrimLeft(line, "(+")
		cmd := kv.Command{Args: kvtest.Args(t, words), OpensCount: line[0] == '(', ReplyBound: 32 << 10, Counted: line[0] == '+'}
		return string(m.Store.Apply(nil, cmd.Append(nil)))
	}
	m.Begin()
	require.Equal(t, kv.SentBack, apply("+INCR n"), "a stall has split the pipeline")
	require.Equal(t, ":1\r\n", apply("(INCR n"))
	for range 5 {
		require.Greater(t, len(apply("+GETEX large")), 7000)
	}
	require.Equal(t, kv.SentBack, apply("+INCR n"))
	require.Equal(t, "_\r\n", apply("BLPOP list 0"))
	require.Equal(t, kv.SentBack, apply("+INCR n"), "the attempt of a blocked client does not end the pipeline")
	require.Equal(t, ":2\r\n", apply("INCR n"))
	require.Equal(t, ":3\r\n", apply("(INCR n"))
	require.Equal(t, ":4\r\n", apply("+INCR n"))
}

func TestAPopThatHasToWaitSendsTheRestBack(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.CountedReplies)
	m.Do("XGROUP CREATE s g $ MKSTREAM")
	m.Do("RPUSH filled job")
	for words, waits := range map[string]bool{
		"BLPOP empty 0":        true,
		"BLPOP empty filled 0": false,
		"LPOP empty":           false,
		"XREADGROUP GROUP g c BLOCK 0 STREAMS s >": true,
		"XREADGROUP GROUP g c STREAMS s >":         false,
	} {
		pop := kv.Command{Args: kvtest.Args(t, words), OpensCount: true, ReplyBound: 32 << 10}
		next := kv.Command{Args: kvtest.Args(t, "INCR n"), Counted: true}
		m.Begin()
		m.Store.Apply(nil, pop.Append(nil))
		require.Equal(t, waits, string(m.Store.Apply(nil, next.Append(nil))) == kv.SentBack, words)
	}
}

func TestAPopThatMissesItsShardSendsTheRestBack(t *testing.T) {
	m := kvtest.NewGroup(t, 1)
	m.Store.RaiseLevel(release.CountedReplies)
	own := shard.Of([]byte("own"))
	require.Equal(t, "+OK\r\n", m.Take(kvtest.Configs(kvtest.Give(1, own, own))[1], nil))
	foreign := kv.Command{Args: kvtest.Args(t, "BLPOP foreign 0"), OpensCount: true, ReplyBound: 32 << 10}
	next := kv.Command{Args: kvtest.Args(t, "BLPOP own 0"), Counted: true}
	m.Begin()
	require.Contains(t, string(m.Store.Apply(nil, foreign.Append(nil))), "-WRONGSHARD")
	require.Equal(t, kv.SentBack, string(m.Store.Apply(nil, next.Append(nil))))
}

func TestMarksOfACountNeedTheirLevel(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Fifth)
	for _, cmd := range []kv.Command{{OpensCount: true}, {Counted: true}} {
		cmd.Args = kvtest.Args(t, "INCR n")
		require.Contains(t, m.Apply(cmd.Append(nil)), "unknown version")
	}
}
