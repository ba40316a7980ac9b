package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestStatusNamesTheUsersInWhichUpgradedGroupsDiffer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		old := inproc.Supporting(release.Second)
		masters := inproc.StartShardmasters(t, 1, withSecret, old)
		one, two := inproc.StartSharded(t, masters, 1, 1, withSecret, old), inproc.StartSharded(t, masters, 2, 1, withSecret, old)
		do := loggedIn(t, one.Addrs[0])
		require.Equal(t, cli.ExitOK, do("shard", "join", "1", one.Addrs[0]).status)
		require.Equal(t, cli.ExitOK, do("shard", "join", "2", two.Addrs[0]).status)
		require.Contains(t, do("status").stdout, "next: nothing to do")

		a, b := dialPlain(t, one.Addrs[0], clusterPassword), dialPlain(t, two.Addrs[0], clusterPassword)
		a.expect("OK", "ACL", "SETUSER", "app", "on", ">new")
		b.expect("OK", "ACL", "SETUSER", "app", "on", ">old")
		b.expect("OK", "ACL", "SETUSER", "fired", "on", ">pw")
		b.expect("OK", "CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", "100mb")
		for _, g := range []*inproc.Group{one, two, masters} {
			g.Upgrade(release.SharedSetup)
		}
		require.Equal(t, cli.ExitOK, loggedIn(t, masters.Addrs[0])("upgrade", "finish").status)
		for _, g := range []*inproc.Group{one, two} {
			c := dialPlain(t, g.Addrs[0], clusterPassword)
			require.Eventually(t, func() bool { return strings.Contains(c.do("INFO", "diskv"), "feature_level:0.3") }, patience, pollInterval)
		}
		got := do("status")
		require.Equal(t, cli.ExitOK, got.status)
		require.Contains(t, got.stdout, `
user "app" differs: variant 1 in group 1; variant 2 in group 2
user "fired" differs: absent in group 1; variant 2 in group 2
setting "maxmemory-policy" differs: "noeviction" in group 1; "allkeys-lru" in group 2
next: the groups disagree on user "app". Send ACL SETUSER`)

		a = dialPlain(t, one.Addrs[0], clusterPassword)
		a.expect("OK", "ACL", "SETUSER", "app")
		a.expect("0", "ACL", "DELUSER", "fired")
		a.expect("OK", "CONFIG", "SET", "maxmemory-policy", "noeviction")
		require.Contains(t, do("status").stdout, "next: nothing to do")
		dialPlain(t, two.Addrs[0], "app", "new")
	})
}
