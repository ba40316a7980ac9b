package server_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func withSentinel(o *server.Options) { o.SentinelListen = o.Listen + "s" }

func TestSentinelPortAnswersAsASentinel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, withSentinel)
		old := g.leader()
		asked, other := (old+1)%3, (old+2)%3
		c, listener := dial(t, g.opts[asked].SentinelListen), dial(t, g.opts[asked].SentinelListen)
		await := func(words, text string) {
			require.Eventually(t, inproc.BackOff(func() bool { return strings.Contains(c.do(words), text) }), patience, time.Millisecond, words)
		}
		require.Equal(t, `["sentinel" ["mymaster"]]`, c.do("ROLE"))
		require.Regexp(t, `"id" \d+ "mode" "sentinel" "modules" \[\]\]$`, c.do("HELLO 2"))
		require.Contains(t, c.do("HELLO 9"), "-NOPROTO")
		require.Regexp(t, `(?s)^# Server.*redis_mode:sentinel\r.*\r\n\r\n# Sentinel\r\nsentinel_masters:1\r.*slaves=2,sentinels=3\r\n$`, c.text("INFO"))
		require.Empty(t, c.text("INFO replication"))
		for _, line := range []string{"GET k", "SELECT 0", "MULTI", "CONFIG GET dir", "DISKV.FORWARDED"} {
			require.Contains(t, c.do(line), "-ERR unknown command", line)
		}
		require.Contains(t, c.do("PUBLISH a b"), "-ERR Only HELLO")
		require.Contains(t, c.do("CLIENT PAUSE 1"), "-ERR this is the Sentinel port")
		require.Contains(t, c.do("SENTINEL RESET mymaster"), "-ERR SENTINEL RESET does not apply")
		require.Equal(t, `"default"`, c.do("ACL WHOAMI"))
		require.Equal(t, "OK", c.do("ACL SETUSER ada on"))
		require.Contains(t, c.do("COMMAND LIST"), `"sentinel"`)
		await("SENTINEL SENTINELS mymaster", strconv.Quote(g.opts[other].SentinelListen))
		require.NotContains(t, g.dial(asked).listed("", "id"), c.do("CLIENT ID"))

		listener.do("PSUBSCRIBE *")
		require.Equal(t, "0", g.dial(asked).do("PUBLISH +switch-master forged"))
		g.stop(old)
		awaitEvent := func(channel, text string) {
			for {
				if m := listener.message().Elems; string(m[2].Str) == channel && strings.HasPrefix(string(m[3].Str), text) {
					return
				}
			}
		}
		awaitEvent("+switch-master", "mymaster "+g.opts[old].Listen+" 0 unix:")
		require.Eventually(t, inproc.BackOff(func() bool {
			return strings.Contains(c.do("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"), strconv.Quote(g.opts[g.leader()].Listen))
		}), patience, time.Millisecond)
		await("SENTINEL REPLICAS mymaster", "s_down,slave")
		awaitEvent("+sdown", "slave "+g.opts[old].Listen+" ")
		g.start(old)
		awaitEvent("-sdown", "slave "+g.opts[old].Listen+" ")
	})
}

func TestSentinelPortHasTheTLSOfTheMainPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, config := newAuthority(t)
		addr := steadyGroup(t, 1, withTLS(dir), withSentinel).opts[0].SentinelListen
		require.Equal(t, "+PONG\r\n", overTLS(addr, config, "PING\r\n"))
		require.Contains(t, dial(t, addr).do("PING"), "-DENIED this member accepts only TLS")
	})
}

func TestOpenSentinelPortAnswersOnlyAboutTheTopology(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, secured, withSentinel)
		root, addr := g.logIn(0, firstPassword), g.opts[0].SentinelListen
		c := dial(t, addr)
		require.Equal(t, noAuth, c.do("SENTINEL MASTERS"))
		g.awaitLog(0, "option set sentinel-open yes")

		require.Equal(t, "OK", root.do("DISKV.OPTION sentinel-open on"))
		require.Equal(t, `["sentinel-open" "yes"]`, root.do("CONFIG GET sentinel-open"))
		for _, line := range []string{"HELLO 2 SETNAME app", "PING", "ROLE", "CLIENT SETINFO lib-name x", "SENTINEL MASTERS", "SENTINEL MASTER mymaster",
			"SENTINEL REPLICAS mymaster", "SENTINEL SENTINELS mymaster", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"} {
			require.NotRegexp(t, "^-", c.do(line), line)
		}
		require.Regexp(t, `^# Server\r\nredis_version:\S+\r\nredis_mode:sentinel\r\n\r\n# Sentinel\r\n`, c.text("INFO"))
		for _, line := range []string{"SENTINEL FAILOVER mymaster", "ACL LIST", "ACL SETUSER eve on", "CLIENT LIST", "CLIENT KILL ID 1", "SHUTDOWN"} {
			require.Equal(t, noAuth, c.do(line), line)
		}
		require.Contains(t, c.do("GET k"), "-ERR unknown command")
		require.Contains(t, c.do("SUBSCRIBE "+strings.Repeat("x", 200)), "-NOAUTH")
		require.Equal(t, noAuth, dial(t, g.opts[0].Listen).do("SENTINEL MASTERS"), "the main port stays closed")

		listener := dial(t, addr)
		require.Equal(t, `["psubscribe" "*" 1]`, listener.do("PSUBSCRIBE *"))
		require.Equal(t, "OK", root.do("ACL SETUSER default resetchannels"))
		require.Equal(t, `["pong" ""]`, listener.do("PING"), "the rules of the default user do not bind a visitor")

		require.Equal(t, "OK", root.do("DISKV.OPTION sentinel-open no"))
		require.Equal(t, noAuth, c.do("SENTINEL MASTERS"))
	})
}

func TestVisitorsOfTheSentinelPortLeaveRoomForLogins(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1, secured, withSentinel, func(o *server.Options) { o.SentinelOpen, o.MaxClients = true, 16 })
		root := g.logIn(0, firstPassword)
		var visitors []*conn
		for range 40 {
			c := dial(t, g.opts[0].SentinelListen)
			require.Equal(t, "PONG", c.do("PING"))
			visitors = append(visitors, c)
		}
		require.Equal(t, "PONG", root.do("PING"))
		require.Equal(t, "PONG", g.logIn(0, firstPassword).do("PING"))
		for _, c := range visitors[:4] {
			require.Equal(t, "PONG", c.do("PING"), "a newcomer displaces no visitor that has left the lobby")
		}
	})
}

func TestSentinelAndTheMembersAgreeOnTheRoles(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, withForwarding, withSentinel)
		leader, follower, port := g.dial(g.leader()), g.dial(g.follower()), dial(t, g.opts[g.follower()].SentinelListen)
		require.Equal(t, `["standalone-replies" "no"]`, leader.do("CONFIG GET standalone-replies"))
		require.Contains(t, leader.text("INFO replication"), "role:master")
		require.Contains(t, follower.text("INFO replication"), "role:slave")
		require.Contains(t, follower.do("HELLO"), `"role" "replica"`)
		require.Equal(t, 2, strings.Count(port.do("SENTINEL REPLICAS mymaster"), `"role-reported" "slave"`))
		require.Equal(t, noCluster, leader.do("CLUSTER NODES"), "the servers of a Sentinel are no cluster")
		require.Equal(t, "OK", follower.do("SET k v"))

		require.Equal(t, "OK", follower.do("CONFIG SET standalone-replies yes"))
		follower.eventually("INFO replication", "role:master", true)
		require.Equal(t, "[]", port.do("SENTINEL REPLICAS mymaster"), "no client finds a second master")
		require.Contains(t, port.do("SENTINEL MASTER mymaster"), `"num-slaves" "0"`)
		g.awaitLog(g.follower(), "CONFIG SET standalone-replies no")
	})
}

func TestSentinelPortKeepsTheSettingOfAnExistingGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		require.Equal(t, "OK", g.dial(0).do("SET k v"))
		require.NoError(t, g.halt(0))
		withSentinel(&g.opts[0])
		g.start(0)
		g.awaitReady()
		require.Equal(t, `["standalone-replies" "yes"]`, g.dial(0).do("CONFIG GET standalone-replies"))
	})
}

func TestConfigFileKeepsStandaloneRepliesBesideASentinelPort(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, withSentinel, directives(t, "requirepass pw\nstandalone-replies yes\n"))
		require.Equal(t, `["standalone-replies" "yes"]`, g.admitted(g.leader(), "AUTH pw").do("CONFIG GET standalone-replies"))
	})
}
