package main

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestRemovalIsRepeated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, inproc.Joinable)
		do := at(t, g.Addrs[0])
		require.Contains(t, succeeds(t, do("member", "remove", "2", g.Addrs[1])), "nothing to do: member 2 is at "+g.Addrs[2])
		succeeds(t, do("member", "remove", "2"))
		require.Error(t, g.AwaitEnd(2))
		g.Join()
		require.Equal(t, "nothing to do: group 1 has no member 2\n", succeeds(t, do("member", "remove", "2")))
		require.Contains(t, succeeds(t, do("member", "list")), "has 3 voters")
	})
}

func TestDeadOneOfTwoIsRemovedByForce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 2, inproc.Joinable)
		do := at(t, g.Addrs[0])
		succeeds(t, do("set", "k", "v"))
		g.Stop(1)
		g.Stop(0) // a power cut, after which only one machine returns
		g.Run(0)
		retried(t, "no leader that answers", do, "member", "list")
		fails(t, cli.ExitFailure, "diskvctl member remove --force 1", do("member", "remove", "1", "--timeout", "1s"))
		fails(t, cli.ExitFailure, "it can give up only member 1", do("member", "remove", "0", "--force"))
		require.Contains(t, succeeds(t, do("member", "remove", "1", "--force")), "is removed, and its machine may be switched off: group 1 has 1 voter")
		require.Contains(t, succeeds(t, do("get", "k")), "v")
	})
}

// The new machine gets a place of its own after diskvctl has read the list. The proxy hides it there.
func TestReplacementThatAJoinOvertakes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, inproc.Joinable)
		successor := g.Addrs[g.Join()]
		do := at(t, startProxy(t, g.Addrs[0], 0, strings.NewReplacer(successor, successor[:len(successor)-1]+"x")))
		require.Contains(t, succeeds(t, do("member", "replace", "2", successor)), "member 3 counts: group 1 has 3 voters")
		require.Error(t, g.AwaitEnd(2))
	})
}

func TestMemberThatAwaitsItsPlaceGetsNoCommandLine(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, inproc.Joinable)
		do := at(t, g.Addrs[0])
		g.Stop(2)
		retried(t, `survives no failure`, do, "member", "list")
		spare := g.Spare(func(o *server.Options) { o.AwaitPlace = true })

		var got outcome
		var replacing sync.WaitGroup
		replacing.Go(func() { got = do("member", "replace", "2", g.Addrs[spare]) })
		g.Run(spare)
		replacing.Wait()
		require.Contains(t, succeeds(t, got), "member 2 counts: group 1 has 3 voters")
		if !bubble.Real { // on a busy machine, the member may take longer than arrivalTime
			require.NotContains(t, got.stdout, "diskvd --join")
		}
	})
}
