package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/tests/support/bubble"
)

const noPlace = "the group has no place for this member"

func (s *site) quarantinedLogs(name string) []string {
	s.t.Helper()
	logs, err := filepath.Glob(filepath.Join(s.dir(name), "quarantine", "*", "wal"))
	require.NoError(s.t, err)
	return logs
}

func TestSupervisedMembersFollowTheGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		const three, five = "--await-place --peers @a,@b,@c", "--await-place --peers @a,@b,@c,@d,@e"
		d := s.start("d", five)
		d.says(t, "peer is unreachable") // it has started as a founder
		a, _, c := s.start("a", three+" --bootstrap"), s.start("b", three+" --bootstrap"), s.start("c", three+" --bootstrap")
		await(t, s.addr("c"), "OK", "SET", "k", "v")
		d.says(t, noPlace)
		s.start("e", three).says(t, noPlace)
		require.NotContains(t, a.stderr.String(), "member joins")

		t.Log("ids differ from the list, and a founder misses the change")
		s.votes("c", 2)
		c.end()
		s.change("a", "ADD", s.addr("e"))
		s.change("a", "ADD", s.addr("d"))
		s.votes("e", 3)
		s.votes("d", 4)
		c = s.start("c", five)
		s.votes("c", 2)

		t.Log("a founder loses its disk")
		c.end()
		require.NoError(t, os.RemoveAll(s.dir("c")))
		c = s.start("c", five)
		s.votes("c", 2)

		t.Log("one member is removed while it runs, and one while it is down")
		s.change("a", "REMOVE", "2")
		c.says(t, "member 2 was removed from its group, so it waits")
		c.says(t, noPlace)
		d.end()
		s.change("a", "REMOVE", "4")
		s.start("d", five).says(t, noPlace)
		require.DirExists(t, filepath.Join(s.dir("d"), "wal"), "the data stays until there is a place")
		s.change("a", "ADD", s.addr("d"))
		s.change("a", "ADD", s.addr("c"))
		s.votes("d", 5)
		s.votes("c", 6)
		require.Empty(t, s.quarantinedLogs("c"))
		require.NotContains(t, c.stderr.String(), "has lost its disk: it does not vote")
	})
}

func TestRetiredDataOfAnotherClusterIsKept(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, _, _, c := grown(t)
		s.change("a", "REMOVE", "2")
		c.retires(t, "member 2 was removed")
		s.start("x", "--bootstrap")
		await(t, s.addr("x"), "OK", "SET", "k", "v")
		c = s.start("c", "--await-place --join @x")
		c.says(t, noPlace)
		require.Equal(t, cli.ExitOK, c.end())
		require.True(t, datadir.Retired(nil, s.dir("c")))

		s.change("x", "ADD", s.addr("c"))
		s.start("c", "--await-place --join @x")
		s.votes("c", 1)
		require.Len(t, s.quarantinedLogs("c"), 1)

		s.fails("y", "--await-place", cli.ExitUsage, "give --peers or --join")
		s.fails("y", "--await-init --bootstrap", cli.ExitUsage, "give only one of them")
		s.fails("y", "--await-place --peers @x,@y --index 1", cli.ExitUsage, "the group chooses the id")
		s.fails("y", "--await-place --join @x --replace 1", cli.ExitUsage, "give only one of them")
	})
}

func TestSingleNodeIsNoFounderOfOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		b := s.start("b", "--bootstrap")
		await(t, s.addr("b"), "OK", "SET", "k", "v")
		b.end()
		s.fails("b", "--await-place --peers @a,@b,@c", cli.ExitFailure, "belongs to member 0, not to member 1")
	})
}
