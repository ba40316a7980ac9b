package kv_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

// runOf returns the entries of a run without an origin.
func runOf(t *testing.T, terms origin.Terms, lines ...string) [][]byte {
	t.Helper()
	var commands [][]byte
	for _, line := range lines {
		commands = append(commands, (&kv.Command{Args: kvtest.Args(t, line)}).Append(nil))
	}
	return slices.Collect(origin.NewBundle(&terms, commands).Entries())
}

// applyAll returns the first word of the reply to each entry.
func applyAll(s *kv.Store, entries [][]byte) (replies []string) {
	for _, entry := range entries {
		word, _, _ := strings.Cut(string(s.Apply(nil, entry)), "\r\n")
		word, _, _ = strings.Cut(word, " ")
		replies = append(replies, word)
	}
	return replies
}

// sentBack is the first word of [kv.SentBack].
const sentBack = "!9"

func TestARunNeedsItsLevel(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Runs - 1)
	m.Begin()
	require.Equal(t, []string{"-ERR", "-ERR"}, applyAll(m.Store, runOf(t, origin.Terms{}, "INCR n", "INCR n")))
	require.Equal(t, ":0\r\n", m.Do("EXISTS n"))
}

func TestAMissedShardStopsOnlyAnOrderedRun(t *testing.T) {
	m := kvtest.NewGroup(t, 1)
	m.Store.RaiseLevel(release.Runs)
	own := shard.Of([]byte("own"))
	require.Equal(t, "+OK\r\n", m.Take(kvtest.Configs(kvtest.Give(1, own, own))[1], nil))
	lines := []string{"INCR own", "INCR foreign", "INCR own"}
	m.Begin()
	require.Equal(t, []string{":1", "-WRONGSHARD", "-WRONGSHARD"}, applyAll(m.Store, runOf(t, origin.Terms{Ordered: true}, lines...)))
	require.Equal(t, []string{":2", "-WRONGSHARD", ":3"}, applyAll(m.Store, runOf(t, origin.Terms{}, lines...)))
}

func TestLargeRepliesEndACountedRun(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Runs)
	m.Do("SETRANGE large 19999 x")
	lines := []string{"GETEX large", "GETEX large", "INCR n", "INCR n"}
	m.Begin()
	require.Equal(t, []string{"$20000", "$20000", sentBack, ""}, applyAll(m.Store, runOf(t, origin.Terms{Counted: true, Bound: 32 << 10}, lines...)))
	require.Equal(t, []string{"$20000", "$20000", ":1", ":2"}, applyAll(m.Store, runOf(t, origin.Terms{}, lines...)))
}

func TestAStallEndsARunAndBeginsBehindIt(t *testing.T) {
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.Runs)
	m.Do("DISKV.SETTINGS command-time-limit 5")
	entries := runOf(t, origin.Terms{}, slices.Repeat([]string{"INCR n"}, 20_000)...)
	m.Begin()
	replies := applyAll(m.Store, entries[:len(entries)-1])
	executed := slices.Index(replies, sentBack)
	require.Positive(t, executed)
	require.Empty(t, strings.Join(replies[executed+1:], ""))
	require.Zero(t, m.Store.Stalled(), "the leader must not propose the rest of the run again")

	require.Empty(t, m.Store.Apply(nil, entries[len(entries)-1]))
	stalled := m.Store.Stalled()
	require.NotZero(t, stalled)
	require.Equal(t, []string{"", ""}, applyAll(m.Store, runOf(t, origin.Terms{}, "INCR n", "INCR n")))
	m.Begin()
	m.Store.Apply(nil, origin.Head{Kind: origin.Mark, Seen: stalled}.Append(nil, nil))
	require.Equal(t, fmt.Sprintf(":%d\r\n", executed+1), m.Do("INCR n"))
}
