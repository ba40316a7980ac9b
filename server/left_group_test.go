package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/acl"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestAGroupThatHasLeftEndsTheLoginsOfALostPassword(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := securedGroup(t, 1).newShardmasters()
		c.create()
		operator, left := c.groups[0].dial(0), c.grow(1)
		require.Equal(t, "OK", operator.do("ACL SETUSER app on >leaked >kept ~* +@all"))
		c.change("LEAVE 2")
		c.settle()

		thief, owner, idle := left.dial(0), left.dial(0), left.dial(0)
		for client, password := range map[*conn]string{thief: "leaked", owner: "kept", idle: "kept"} {
			require.Equal(t, "OK", client.do("AUTH app "+password))
		}
		require.Equal(t, "OK", operator.do("ACL SETUSER app <leaked"))
		thief.requireClosed()
		require.Equal(t, "PONG", idle.do("PING"), "its password still works")

		require.Equal(t, "OK", owner.do("ACL SETUSER app resetpass >new"), "an edit gets its reply")
		idle.requireClosed()
	})
}

// The password of the cluster replaces that of the group.
func TestAGroupThatJoinsKeepsItsLogins(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := securedGroup(t, 1).newShardmasters()
		c.create()
		g := securedGroup(t, 1, func(o *server.Options) {
			o.Service, o.Group, o.Shardmasters = paxos.ServiceSharded, 2, c.addrs(c.masters)
		})
		require.Equal(t, "OK", c.groups[0].dial(0).do("ACL SETUSER default resetpass >cluster"))
		c.masters.password = "cluster"
		early := g.dial(0)
		require.Equal(t, "PONG", early.do("PING"))

		c.change("JOIN 2 " + c.addrs(g)[0])
		early.await(acl.Hash("cluster"), "ACL GETUSER default")
		time.Sleep(time.Second)
		require.Equal(t, "PONG", early.do("PING"))
	})
}
