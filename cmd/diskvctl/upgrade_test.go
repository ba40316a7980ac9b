package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestUpgrade(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		next := release.Current + 1
		g := inproc.Start(t, 3)
		g.Upgrade(next)
		do := at(t, g.Addrs[1])
		says := func(want string) func() bool {
			return func() bool {
				got := do("upgrade", "status")
				return got.status == cli.ExitOK && strings.Contains(got.stdout, want)
			}
		}
		require.Eventually(t, says("the leader raises it to "+next.String()+" in 2"), time.Minute, 10*time.Millisecond) // 23h59m or 24h0m
		require.Eventually(t, func() bool { return do("upgrade", "finish").status == cli.ExitOK }, time.Minute, 10*time.Millisecond)
		require.Eventually(t, says("feature level "+next.String()+": every member supports it"), time.Minute, 10*time.Millisecond)
	})
}

func TestAnUpgradeOfSomeMembersIsNotCalledComplete(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		next := release.Current + 1
		g := inproc.Start(t, 3)
		g.Stop(0)
		g.Options[0].Replica.Level = next
		g.Run(0)
		g.AwaitReady()
		do := at(t, g.Addrs[1])
		require.Eventually(t, func() bool {
			return strings.Contains(do("upgrade", "status").stdout, "only some members support "+next.String())
		}, time.Minute, 10*time.Millisecond)
	})
}

func TestAnUpgradedPartOfAClusterSaysWhatItWaitsFor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		upgraded, old := inproc.StartSharded(t, masters, 1, 1), inproc.StartSharded(t, masters, 2, 1)
		atMasters, atGroup := at(t, masters.Addrs...), at(t, upgraded.Addrs...)
		require.Equal(t, cli.ExitOK, atMasters("shard", "join", "1", upgraded.Addrs[0]).status)
		require.Equal(t, cli.ExitOK, atMasters("shard", "join", "2", old.Addrs[0]).status)
		masters.Upgrade(release.Current + 1)
		upgraded.Upgrade(release.Current + 1)
		require.Eventually(t, func() bool {
			return strings.Contains(atMasters("upgrade", "status").stdout, "wait for all groups") &&
				strings.Contains(atGroup("upgrade", "status").stdout, "follows the level of its shardmasters")
		}, time.Minute, 10*time.Millisecond)
		require.Contains(t, atGroup("upgrade", "finish").stdout, "run diskvctl upgrade finish at one of them")
	})
}
