package server_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// named returns a client with a name at each member.
func (g *group) named() (clients []*conn) {
	for i := range g.nodes {
		c := g.dial(i)
		require.Equal(g.t, "OK", c.do(fmt.Sprint("CLIENT SETNAME at", i)))
		clients = append(clients, c)
	}
	return clients
}

// listed returns one field of each line of a CLIENT LIST.
func (c *conn) listed(filter, field string) (values []string) {
	for _, m := range regexp.MustCompile(`(?m)(?:^| )`+field+`=(\S*)`).FindAllStringSubmatch(c.text("CLIENT LIST "+filter), -1) {
		values = append(values, m[1])
	}
	return values
}

func TestClientListAndKillCoverThePlainGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding, func(o *server.Options) { o.Replica.LeaderOnly = true }) // its followers use links
		clients := g.named()
		var ids []string
		for _, c := range clients {
			c.pipeline("AUTH default any", "SET k v", "PUBLISH news x")
			require.NotContains(t, ids, c.do("CLIENT ID"))
			ids = append(ids, c.do("CLIENT ID"))
		}
		for _, c := range clients {
			require.ElementsMatch(t, []string{"at0", "at1", "at2"}, c.listed("", "name"), "no link of a member")
			require.ElementsMatch(t, ids[1:], c.listed("ID "+ids[1]+" "+ids[2], "id"))
			require.Empty(t, c.listed("TYPE pubsub", "id"))
		}

		blocked, id := g.blockAt(1, "BLPOP jobs 0")
		require.Contains(t, clients[0].do("CLIENT UNBLOCK "+id+" NOSUCH"), "-ERR CLIENT UNBLOCK reason")
		require.Equal(t, "1", clients[0].do("CLIENT UNBLOCK "+id+" ERROR"))
		require.Contains(t, blocked.receive(), "-UNBLOCKED")
		require.Equal(t, "0", clients[2].do("CLIENT UNBLOCK "+id))
		require.Equal(t, "1", clients[2].do("CLIENT KILL ID "+id))
		blocked.requireClosed()

		require.Equal(t, "OK", clients[0].do("CLIENT KILL "+clientField(t, clients[1].text("CLIENT INFO"), "addr")))
		clients[1].requireClosed()
		require.Eventually(t, func() bool { return len(clients[0].listed("", "id")) == 2 }, patience, time.Millisecond)
		require.Equal(t, "1", clients[0].do("CLIENT KILL TYPE normal"))
		clients[2].requireClosed()
		require.Equal(t, "-ERR No such client", clients[0].do("CLIENT KILL 1.2.3.4:5"))
	})
}

func TestFailedMembersDoNotFailClientCommands(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		asked := g.impatient()
		other := 3 - asked - g.leader()
		clients := g.named()
		g.stop(other)
		want := []string{fmt.Sprint("at", asked), fmt.Sprint("at", g.leader())}
		covered := func() {
			require.Eventually(t, func() bool { return len(clients[asked].listed("", "name")) == 2 }, patience, time.Millisecond)
			require.Subset(t, want, clients[asked].listed("", "name"))
			require.Equal(t, []string{"0", "OK", "OK"}, clients[asked].pipeline("CLIENT UNBLOCK 999", "CLIENT PAUSE 0", "CLIENT UNPAUSE"))
			require.Equal(t, []string{"OK", "RESET"}, clients[asked].pipeline("MONITOR", "RESET"))
			require.Equal(t, "OK", clients[asked].do("CLIENT SETNAME "+want[0]))
		}
		covered()
		silent := rawListener(t, strings.TrimPrefix(g.opts[other].Listen, "unix:")) // it never accepts
		defer silent.Close()
		covered()
	})
}

func TestClientKillNamesTheMemberThatItMisses(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		leader, down := g.leader(), g.follower()
		c, up := g.dial(leader), 3-leader-down
		g.stop(down)
		missed := func(closed int) string {
			return fmt.Sprintf("-ERR CLIENT KILL has closed %d connections, but others may stay open at %s,", closed, g.opts[down].Listen)
		}
		for kill, want := range map[string]string{
			"ID %id": "1", "ID %id USER default": "1", "ADDR %addr": "1", "%addr": "OK",
			"NAME victim": missed(1), "ID %id 999999": missed(1),
		} {
			for _, at := range []int{leader, up} {
				if at == leader && strings.Contains(kill, "%addr") { // all clients of a unix socket have one address
					continue
				}
				victim := g.dial(at)
				require.Equal(t, "OK", victim.do("CLIENT SETNAME victim"))
				names := strings.NewReplacer("%id", victim.do("CLIENT ID"), "%addr", clientField(t, victim.text("CLIENT INFO"), "addr"))
				reply := c.do("CLIENT KILL " + names.Replace(kill))
				require.True(t, strings.HasPrefix(reply, want), "%s: %s", kill, reply)
				victim.requireClosed()
			}
		}
		for _, kill := range []string{"ID 999999", "1.2.3.4:5", "ADDR 1.2.3.4:5"} {
			require.Contains(t, c.do("CLIENT KILL "+kill), missed(0))
		}
	})
}

func TestOtherMembersCheckTheUserOfAClientCommand(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, secured)
		f, root := g.impatient(), g.logIn(g.leader(), firstPassword)
		root.pipeline("ACL SETUSER ops on >pw ~* +@all", "ACL SETUSER app on >pw ~* +@all -@dangerous", "CLIENT SETNAME root")
		ops, app := g.confirmed(f, "ops pw"), g.confirmed(f, "app pw")
		kill := "CLIENT KILL ID " + root.do("CLIENT ID")
		require.Contains(t, app.do(kill), "-NOPERM")
		for _, line := range []string{"DISKV.MEMBER FOR default 0 " + kill, "DISKV.MEMBER HEALTH"} {
			require.Equal(t, "-NOPERM only members of the cluster may send this command", ops.do(line))
		}
		require.Eventually(t, func() bool { return strings.Contains(ops.text("CLIENT LIST"), "name=root") }, patience, time.Millisecond)

		g.stall(f)
		require.Equal(t, "OK", root.do("ACL SETUSER ops -@dangerous"))
		require.Contains(t, ops.do(kill), "closed 0 connections, but others may stay open", "its own member has not learned of the edit")
		require.NotContains(t, ops.text("CLIENT LIST"), "name=root")
		require.Equal(t, "PONG", root.do("PING"))
	})
}

func TestMembersDelegateOnlyClientCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		link, _ := startGroup(t, 2).link(0)
		for _, rest := range []string{"0 FLUSHALL", "0 CLIENT ID", "0 CLIENT NOSUCH", "0 CLIENT KILL", "x MONITOR", "0 NOSUCH"} {
			require.Contains(t, link.do("DISKV.MEMBER FOR default "+rest), "-ERR DISKV.MEMBER FOR needs", rest)
		}
		require.Contains(t, link.do("DISKV.MEMBER FOR nobody 0 CLIENT LIST"), "-NOPERM")
	})
}

// requirePaused checks that a write at a member waits until unpause is called.
func (g *group) requirePaused(i int, key string, unpause func()) {
	g.t.Helper()
	writer := g.dial(i)
	require.NoError(g.t, writer.SendRaw("ECHO sent\r\nINCR "+key+"\r\n", 2))
	require.Equal(g.t, `"sent"`, writer.receive(), "a pause sends the earlier replies")
	require.Equal(g.t, "nil", g.dial(g.leader()).do("GET "+key))
	unpause()
	require.Equal(g.t, "1", writer.receive())
}

func TestPauseReachesTheOtherMembers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		admins := g.named()
		for i, admin := range admins {
			require.Equal(t, "OK", admin.do("CLIENT PAUSE 600000 WRITE"))
			g.requirePaused((i+1)%3, fmt.Sprint("k", i), func() { require.Equal(t, "OK", admins[(i+2)%3].do("CLIENT UNPAUSE")) })
		}
	})
}

func TestUnpauseOpensLinksDuringAPauseOfAll(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding)
		admins := g.named()
		require.Equal(t, "OK", admins[0].do("CLIENT PAUSE 600000 ALL"))
		require.Equal(t, "OK", admins[1].do("CLIENT UNPAUSE"))
		require.Equal(t, "OK", admins[0].do("SET k v"))
	})
}

// awaitTraces reads a monitor until it has shown each text, and fails at any other line or repetition.
func (c *conn) awaitTraces(texts ...string) {
	c.t.Helper()
	var lines []string
	for range texts {
		require.NoError(c.t, c.SendRaw("", 1))
		_, line, _ := strings.Cut(c.receive(), "] ")
		lines = append(lines, strings.ReplaceAll(line, `"`, ""))
	}
	require.ElementsMatch(c.t, texts, lines)
}

func TestMonitorShowsEachCommandOfTheGroupOnce(t *testing.T) {
	t.Parallel()
	for _, level := range []release.Level{release.Floor, release.Current} {
		t.Run(level.String(), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := steadyGroup(t, 3, forwarding, inproc.Supporting(level))
				clients, monitors := g.named(), g.named()
				for _, m := range monitors {
					require.Equal(t, "OK", m.do("MONITOR"))
				}
				for i, c := range clients {
					const write, read = "EVAL redis.call('del','k') 0", "EVAL_RO redis.call('get','k') 0"
					lines := []string{fmt.Sprint("SET k ", i), "GET k", "PUBLISH news x", write, read, "MULTI", "INCR n", "EXEC", "BLPOP jobs 0.001"}
					c.pipeline(lines...)
					for _, m := range monitors {
						m.awaitTraces(append(lines, "del k", "get k")...)
					}
				}

				restarted := g.follower()
				g.stop(restarted)
				g.start(restarted)
				g.awaitReady()
				c, m := g.dial(restarted), monitors[g.leader()]
				c.awaitReply("INFO commandstats", "cmdstat_diskv.member|for:calls=2")
				c.do("ECHO back")
				for require.NoError(t, m.SendRaw("", 1)); !strings.HasSuffix(m.receive(), `"ECHO" "back"`); {
					require.NoError(t, m.SendRaw("", 1))
				}
			})
		})
	}
}

func TestMonitorOmitsRedirectedCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2)
		m, leader, follower := g.dial(g.leader()), g.dial(g.leader()), g.dial(g.follower())
		require.Equal(t, "OK", m.do("MONITOR"))
		require.Contains(t, follower.do("SET k v"), "-MOVED")
		leader.do("SET k v")
		follower.pipeline("READONLY", "GET k")
		m.awaitTraces("SET k v", "READONLY", "GET k")
	})
}

func TestLeaderOfAShardedGroupMonitorsAndPausesItsFollowers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 2, 2, []func(*server.Options){forwarding})
		g, key := c.groups[0], ""
		leader, follower, stranger := g.dial(g.leader()), g.dial(g.follower()), c.groups[1].dial(0)
		for n := 0; key == ""; n++ {
			if leader.do(fmt.Sprint("SET k", n, " v")); strings.Contains(leader.text("INFO keyspace"), "keys=1,") {
				key = fmt.Sprint("{k", n, "}")
			}
		}
		m := g.dial(g.leader())
		require.Equal(t, "OK", m.do("MONITOR"))
		follower.do("SET " + key + "a 1")
		stranger.pipeline("GET "+key+"a", "PUBLISH news x")
		follower.do("ECHO end")
		m.awaitTraces("SET "+key+"a 1", "GET "+key+"a", "ECHO end") // the message came from a member

		require.NotContains(t, follower.listed("", "id"), leader.do("CLIENT ID"), "clients of a cluster ask each member")
		require.Equal(t, "OK", follower.do("CLIENT PAUSE 600000 WRITE"))
		require.Equal(t, "1", leader.do("INCR "+key+"b"))
		require.Equal(t, "OK", follower.do("CLIENT UNPAUSE"))
		require.Equal(t, "OK", leader.do("CLIENT PAUSE 600000 WRITE"))
		g.requirePaused(g.follower(), key+"c", func() { require.Equal(t, "OK", leader.do("CLIENT UNPAUSE")) })
	})
}
