package server_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// impatient restarts a follower of a steady group with a short wait for the leader.
func (g *group) impatient() (follower int) {
	follower = g.follower()
	g.stop(follower)
	g.opts[follower].Replica.RequestTimeout = time.Second
	g.start(follower)
	g.awaitReady()
	return follower
}

// stall stops the event loop of a member, at most until the end of the test.
func (g *group) stall(i int) (resume func()) {
	resume = g.nodes[i].Stall()
	g.t.Cleanup(resume)
	return resume
}

// confirmed returns a connection whose login a leader has confirmed.
func (g *group) confirmed(i int, credentials string) (c *conn) {
	g.t.Helper()
	require.Eventually(g.t, func() bool {
		c = g.logIn(i, credentials)
		return c.do("EXISTS nothing") == "0"
	}, patience, time.Millisecond)
	return c
}

func TestOutdatedMemberGrantsNoRights(t *testing.T) {
	t.Parallel()
	for name, edits := range map[string][]string{
		"deleted":         {"ACL DELUSER fired"},
		"demoted":         {"ACL SETUSER fired -@dangerous -set"},
		"name used again": {"ACL DELUSER fired", "ACL SETUSER fired on >new ~* +@all"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g, target := steadyGroup(t, 3, secured, lagging), startOnPort(t)
				f, root := g.impatient(), g.logIn(g.leader(), firstPassword)
				require.Equal(t, []string{"OK", "OK", "OK"}, root.pipeline("SET secret v", "ACL SETUSER fired on >pw ~* +@all", "ACL SETUSER other on"))
				host, port, err := net.SplitHostPort(target.nodes[0].Addr())
				require.NoError(t, err)
				attempts := map[*conn]string{}
				for _, line := range []string{
					"ACL SETUSER backdoor on nopass +@all", "ACL DELUSER other", "CONFIG SET requirepass stolen", "CONFIG SET maxmemory-policy allkeys-lru",
					"CONFIG SET maxmemory 1", "MIGRATE " + host + " " + port + " secret 0 5000", "SET secret overwritten",
				} {
					attempts[g.confirmed(f, "fired pw")] = line
				}

				g.stall(f)
				root.pipeline(edits...)
				for conn, line := range attempts {
					require.NoError(t, conn.Send(strings.Fields(line)...))
				}
				for conn, line := range attempts {
					require.Regexp(t, "-NOPERM", conn.receive(), line)
				}
				require.Equal(t, []string{`"v"`, "OK", "nil", "OK", "1"},
					root.pipeline("GET secret", "AUTH "+firstPassword, "ACL GETUSER backdoor", "SET grows 1", "ACL DELUSER other"))
				require.Equal(t, "0", target.dial(0).do("DBSIZE"))
			})
		})
	}
}

// The store has its own list of the commands that run in steps. It must agree with theirs.
func TestStepsNeedThePermissionOfTheirCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, target := startGroup(t, 1, secured), startOnPort(t)
		host, port, err := net.SplitHostPort(target.nodes[0].Addr())
		require.NoError(t, err)
		root := g.logIn(0, firstPassword)
		for line, rules := range map[string][]string{
			"ACL SETUSER x on":            {"+acl", "+acl|setuser", "+@admin", "+@dangerous", "+@slow"},
			"ACL DELUSER x":               {"+acl", "+acl|deluser", "+@admin", "+@dangerous", "+@slow"},
			"CONFIG SET lfu-decay-time 2": {"+config", "+config|set", "+@admin", "+@dangerous", "+@slow"},
			"MIGRATE " + host + " " + port + " k 0 60000 REPLACE": {"+migrate", "+migrate|" + host, "+@keyspace", "+@write", "+@dangerous", "+@slow"},
		} {
			for _, rule := range rules {
				require.Equal(t, []string{"OK", "OK"}, root.pipeline("SET k v", "ACL SETUSER u reset on >pw ~k "+rule))
				require.Regexp(t, "^(OK|0|1)$", g.logIn(0, "u pw").do(line), "%s with %s", line, rule)
			}
		}
	})
}

func TestLoginWithARevokedPasswordEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, secured)
		f, root := g.impatient(), g.logIn(g.leader(), firstPassword)
		earlier := g.confirmed(f, firstPassword)
		resume := g.stall(f)
		require.Equal(t, []string{"OK", "OK"}, root.pipeline("SET secret v", "CONFIG SET requirepass second"))

		idle, hasty, listener := g.logIn(f, firstPassword), g.logIn(f, firstPassword), g.logIn(f, firstPassword)
		require.Equal(t, "PONG", idle.do("PING"), "an operator can examine a member that is cut off")
		listener.do("SUBSCRIBE news")
		require.NoError(t, hasty.SendRaw("GET secret\r\nSET secret stolen\r\n", 2))
		require.Contains(t, g.logIn(f, firstPassword).do("ACL GETUSER default"), "-CLUSTERDOWN")
		require.Contains(t, hasty.receive(), "-CLUSTERDOWN no leader has confirmed the login")
		hasty.requireClosed()

		resume()
		listener.requireClosed()
		require.Equal(t, []string{noAuth, noAuth, "OK"}, idle.pipeline("GET secret", "CONFIG SET requirepass stolen", "AUTH second"))
		require.Equal(t, `"v"`, earlier.do("GET secret"), "as in Redis, a login outlives its password")
	})
}

// A leader without a quorum may have been replaced, so its users prove nothing.
func TestLeaderWithoutAQuorumConfirmsNoLogin(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, secured, func(o *server.Options) { o.Replica.RequestTimeout = 2 * time.Second })
		leader := g.leader()
		g.awaitUsers(leader)
		g.stall(1 - leader)
		require.Contains(t, g.logIn(leader, firstPassword).do("SET k v"), "no leader has confirmed the login")
	})
}

func TestFirstPasswordHoldsAtOnceAtEveryMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, secured, func(o *server.Options) { o.Password = "" })
		f, root := g.impatient(), g.dial(g.leader())
		var earlier *conn
		require.Eventually(t, func() bool {
			earlier = g.dial(f)
			return earlier.do("SET secret v") == "OK"
		}, patience, time.Millisecond)
		resume := g.stall(f)
		require.Equal(t, "OK", root.do("CONFIG SET requirepass first"))
		stranger := g.dial(f)
		require.Equal(t, "PONG", stranger.do("PING"))

		resume()
		require.Eventually(t, func() bool { return stranger.do("ECHO x") == noAuth }, patience, time.Millisecond)
		require.Equal(t, noAuth, stranger.do("GET secret"))
		require.Equal(t, `"v"`, earlier.do("GET secret"))
	})
}

func TestLoginDuringAnElectionNeedsNoForwarding(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, secured, func(o *server.Options) { o.Forward = false })
		g.AwaitEven()
		leader, f := g.leader(), g.follower()
		g.awaitUsers(f)
		g.nodes[leader].Crash()
		require.Error(t, g.halt(leader))
		c := g.logIn(f, firstPassword)
		require.NotContains(t, c.do("GET k"), "confirmed", "a redirect reveals nothing")
		require.Equal(t, "OK", c.do("ACL SETUSER ada on"))
	})
}
