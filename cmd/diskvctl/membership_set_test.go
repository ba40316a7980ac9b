package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestMemberSet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, inproc.Joinable)
		do, stop := at(t, g.Addrs[0]), keepWriting(t, openClient(t, g))
		g.Spare()
		g.Spare()
		set := func(n int, flags ...string) outcome {
			return do(append(append([]string{"member", "set"}, g.Addrs[:n]...), flags...)...)
		}
		fails(t, cli.ExitUsage, "is given twice", set(3, g.Addrs[1]))
		require.Zero(t, parse[memberList](t, set(3, "--json")).Changes)

		t.Log("a mistyped address costs no member")
		fails(t, cli.ExitFailure, "was not removed, because member 3 at "+g.Addrs[2]+"x is not up to date", set(2, g.Addrs[2]+"x", "--wait", "0"))
		require.Len(t, parse[memberList](t, set(3, "--json")).Members, 3)

		require.Len(t, parse[memberList](t, set(5, "--wait", "0", "--json")).Members, 5)
		fails(t, exitUnsettled, "the new members keep their places", set(5, "--wait", "50ms"))
		g.Run(3)
		g.Run(4)
		require.Contains(t, succeeds(t, set(5)), "has 5 voters")

		t.Log("a dead member and the leader go")
		retried(t, g.Addrs[3]+" leads", do, "leader", "move", "4") // the mistyped address has had the id 3
		g.Stop(4)
		require.Contains(t, succeeds(t, set(3)), "has 3 voters")
		require.Error(t, g.AwaitEnd(3))
		stop()

		t.Log("a list without a leader proves nothing")
		g.Stop(1)
		g.Stop(2)
		retried(t, "no leader that answers", do, "member", "list")
		got := set(3, "--timeout", "500ms")
		require.NotEqual(t, cli.ExitOK, got.status, got.stdout)
	})
}

func TestMembersThatMustStay(t *testing.T) {
	leader := 3
	l := memberList{Leader: &leader, Members: []listedMember{
		{ID: 0, Address: "a", State: placeVoter, Health: healthCurrent, Drained: true},
		{ID: 1, Address: "b", State: placeJoining, Health: healthCurrent},
		{ID: 3, Address: "c", State: placeVoter, Health: healthCurrent},
		{ID: 4, Address: "d", State: placeVoter, Health: healthCurrent},
		{ID: 5, Address: "e", State: placeVoter, Health: healthSilent},
	}}
	require.Empty(t, l.unfit([]string{"a", "c"}, false))
	require.Equal(t, "member 0 at a is drained", l.unfit([]string{"c", "a"}, true))
	require.Equal(t, "member 1 at b does not count yet", l.unfit([]string{"b"}, true))
	require.Equal(t, "member 5 at e is not up to date (does not answer)", l.unfit([]string{"e"}, true))
	require.Equal(t, []listedMember{l.Members[4], l.Members[3], l.Members[2]}, l.without([]string{"a", "b"}), "the order of removal")
}
