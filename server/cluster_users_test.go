package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestAClusterHasOneSetOfUsersAndSettings(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		one := first.dial(0)
		require.Equal(t, "OK", one.do("ACL SETUSER fired on >pw ~* +@all"))
		c := first.convert()
		second := c.grow(3)
		two := second.dial(second.follower())
		logsIn := func(g *group, credentials string) bool {
			return dial(t, g.nodes[0].Addr()).do("AUTH "+credentials) == "OK"
		}

		fired := dial(t, second.nodes[0].Addr())
		require.Equal(t, "OK", fired.do("AUTH fired pw"))
		require.Equal(t, "1", one.do("ACL DELUSER fired"))
		require.False(t, logsIn(second, "fired pw"))
		fired.requireClosed()

		require.Equal(t, "OK", two.do("ACL SETUSER hired on >pw ~* +@all"))
		require.True(t, logsIn(first, "hired pw"))
		require.Equal(t, "OK", two.do("CONFIG SET requirepass next maxmemory-policy allkeys-lru maxmemory 100mb"))
		require.False(t, logsIn(first, firstPassword))
		require.True(t, logsIn(first, "next"))
		require.Contains(t, one.do("CONFIG GET maxmemory-policy"), "allkeys-lru")
		require.NotContains(t, one.do("CONFIG GET maxmemory"), "104857600")
		require.Contains(t, one.do("DISKV.SETUP READ 1 0 0 0"), "-NOPERM only members")

		require.False(t, logsIn(c.masters, firstPassword))
		first.password, second.password, c.masters.password = "next", "next", "next"
		third := c.grow(1)
		require.False(t, logsIn(third, firstPassword), "the file of a new group brings back no password")
		require.True(t, logsIn(third, "hired pw"))
	})
}

func TestARevocationNamesTheMissingGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		one := first.dial(0)
		require.Equal(t, "OK", one.do("ACL SETUSER fired on >pw ~* +@all"))
		second := first.convert().grow(1)
		second.stop(0)
		require.Equal(t, []string{"OK", "OK", "OK"}, one.pipeline("ACL SETUSER hired on >pw", "ACL SETUSER hired +get", "CONFIG SET lfu-log-factor 3"))
		for _, line := range []string{"ACL DELUSER fired", "ACL DELUSER fired", "ACL SETUSER hired -get", "CONFIG SET requirepass " + firstPassword} {
			require.Contains(t, one.do(line), "-ERR the edit holds in this group, but the old rights may still hold in group 2:", line)
		}
		second.start(0)
		two := second.dial(0)
		two.await(`["default" "hired"]`, "ACL USERS")
		two.await(`"3"`, "CONFIG GET lfu-log-factor")
		one.await("0", "ACL DELUSER fired")
	})
}

func TestARevocationThatLosesIsNoSuccess(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		one, two := first.dial(0), first.convert().grow(1).dial(0)
		for range 10 {
			require.Equal(t, "OK", one.do("ACL SETUSER u reset on ~* +get +set"))
			other := make(chan string)
			go func() { other <- two.do("ACL SETUSER u -set") }()
			replies := map[string]string{"GET k": one.do("ACL SETUSER u -get"), "SET k v": <-other}
			for command, reply := range replies {
				if reply != "OK" {
					require.Contains(t, reply, "another edit of the same user")
					continue
				}
				require.NotEqual(t, "OK", one.do("ACL DRYRUN u "+command))
				require.NotEqual(t, "OK", two.do("ACL DRYRUN u "+command))
			}
		}
		require.Equal(t, "OK", one.args("ACL", "SETUSER", "u", "-get", "(+del ~a)"))
	})
}
