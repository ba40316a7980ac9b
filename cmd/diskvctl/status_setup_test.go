package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// Groups from before level 0.3 each have their own users and settings. A tunnel shows such a difference.
func TestStatusNamesTheUsersInWhichGroupsDiffer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1, withSecret)
		one, two := inproc.StartSharded(t, masters, 1, 1, withSecret), inproc.StartSharded(t, masters, 2, 1, withSecret)
		do := loggedIn(t, one.Addrs[0])
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))
		a := dialPlain(t, one.Addrs[0], clusterPassword)
		a.expect("OK", "ACL", "SETUSER", "app", "on", "~old")
		a.expect("OK", "ACL", "SETUSER", "fired", "on")
		a.expect("OK", "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
		retried(t, "next: nothing to do", do, "status")

		other := startProxy(t, two.Addrs[0], 0, strings.NewReplacer("~old", "~new", "user fired", "user hired", "allkeys-lru", "allkeys-lfu"))
		got := loggedIn(t, other)("status")
		require.Equal(t, cli.ExitOK, got.status)
		require.Contains(t, got.stdout, `
user "app" differs: variant 1 in group 1; variant 2 in group 2
user "fired" differs: variant 1 in group 1; absent in group 2
user "hired" differs: absent in group 1; variant 2 in group 2
setting "maxmemory-policy" differs: "allkeys-lru" in group 1; "allkeys-lfu" in group 2
next: the groups disagree on user "app". Send ACL SETUSER`)
	})
}
