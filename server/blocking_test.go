package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/server"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// awaitReply repeats a command until its reply contains a text.
func (c *conn) awaitReply(words, text string) {
	c.t.Helper()
	require.Eventually(c.t, inproc.BackOff(func() bool { return strings.Contains(c.text(words), text) }), patience, time.Millisecond, "%s has %q", words, text)
}

func (c *conn) awaitBlockedClients(n int) {
	c.t.Helper()
	c.awaitReply("INFO clients", fmt.Sprintf("\nblocked_clients:%d\r", n))
}

// blockAt returns a new client of a member, and its id, when its command has blocked.
func (g *group) blockAt(i int, words string) (c *conn, id string) {
	g.t.Helper()
	c = g.dial(i)
	id = c.do("CLIENT ID")
	require.NoError(g.t, c.Send(strings.Fields(words)...))
	g.dial(i).awaitReply("CLIENT LIST ID "+id, "flags=Ub")
	return c, id
}

func TestBlockingOnEveryMember(t *testing.T) {
	t.Parallel()
	for name, path := range bothPaths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := steadyGroup(t, 3, path)
				leader := g.dial(g.leader())
				var clients []*conn
				for i := range 6 {
					c, _ := g.blockAt(i%3, "BLPOP other k 0")
					clients = append(clients, c)
				}
				require.Equal(t, []string{"3", "nil"}, leader.pipeline("RPUSH k 0 1 2", "LPOP k"))
				require.Equal(t, []string{"nil", "0"}, leader.pipeline("EVAL redis.call('RPUSH','k',3,4,5) 0", "LLEN k"))
				for i, c := range clients {
					require.Equal(t, fmt.Sprintf(`["k" "%d"]`, i), c.receive())
				}
				for _, i := range []int{g.leader(), g.follower()} {
					admin := g.dial(i)
					require.Equal(t, "*-1\r\n+PONG\r\n", exchange(t, g.nodes[i].Addr(), "BRPOPLPUSH k j 0.001\r\nPING\r\n", 12))
					for how, want := range map[string]string{"TIMEOUT": "nil", "ERROR": "-UNBLOCKED"} {
						c, id := g.blockAt(i, "BZPOPMIN k 0")
						require.Equal(t, "1", admin.do("CLIENT UNBLOCK "+id+" "+how))
						require.Contains(t, c.receive(), want)
						require.Equal(t, "0", c.do("CLIENT UNBLOCK "+id))
					}
					_, id := g.blockAt(i, "BLPOP k 0")
					require.Equal(t, "1", admin.do("CLIENT KILL ID "+id))
					admin.awaitBlockedClients(0)
					for range 10 { // the push races with the news of the close
						c, _ := g.blockAt(i, "BLPOP k 0")
						c.Close()
						require.Equal(t, []string{"1", `["k" "job"]`}, leader.pipeline("RPUSH k job", "BLPOP k 0"))
					}
				}
				c, _ := g.blockAt(g.follower(), "BLPOP k 0")
				g.stop(g.follower())
				if v, err := c.Receive(); err == nil { // the stop has run out of time
					require.Error(t, v.Err())
				}
				c.requireClosed()
				leader.awaitBlockedClients(0)
			})
		})
	}
}

func TestBlockingRefundsAClientThatLeft(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding)
		leader, follower := g.leader(), g.follower()
		c, _ := g.blockAt(leader, "DISKV.DB 1 BLPOP k 0")
		pusher, admin := g.dial(leader), g.dial(leader)
		require.Equal(t, "OK", pusher.do("SELECT 1"))
		g.stop(follower) // no slot can be chosen
		require.NoError(t, pusher.Send("RPUSH", "k", "job"))
		admin.awaitReply("CLIENT LIST", "cmd=rpush")
		admin.do("INFO") // a round of the loop
		c.Close()
		g.start(follower)
		require.Equal(t, "1", pusher.receive())
		require.Equal(t, `["k" "job"]`, pusher.do("BLPOP k 0"))
	})
}

// The link breaks before, during or after the pop of an element beyond kv.MaxSessionReply.
func TestBlockingSurvivesABrokenLink(t *testing.T) {
	t.Parallel()
	for name, path := range bothPaths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := steadyGroup(t, 2, path)
				leader := g.dial(g.leader())
				cut := g.intercept(g.leader())
				for i := range 6 {
					c, _ := g.blockAt(g.follower(), "BLPOP k 0")
					job := strings.Repeat(fmt.Sprint(i), 1<<20)
					steps := []func(){func() { leader.do("RPUSH k " + job + " next") }, cut}
					steps[i%2]()
					steps[1-i%2]()
					v, err := c.Receive()
					require.NoError(t, err)
					require.NoError(t, v.Err())
					require.Equal(t, job, string(v.Elems[1].Str))
					require.Equal(t, `["next"]`, leader.do("LPOP k 9"))
				}
			})
		})
	}
}

func TestBlockingSurvivesFailovers(t *testing.T) {
	t.Parallel()
	for name, path := range bothPaths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startGroup(t, 3, path, func(o *server.Options) { o.Replica.RequestTimeout = patience })
				stays := g.leader()
				writer := g.dial(stays)
				for _, id := range []string{"1-0", "2-0"} {
					popper, _ := g.blockAt(stays, "BLPOP k 0")
					reader, _ := g.blockAt(stays, "XREAD BLOCK 0 STREAMS s $")
					if leader := g.leader(); leader == stays || id == "1-0" {
						g.nodes[leader].TransferLeadership()
					} else {
						g.nodes[leader].Crash()
						require.Error(t, g.halt(leader))
					}
					writer.pipeline("XADD s "+id+" f v", "RPUSH k a b")
					require.Equal(t, `["k" "a"]`, popper.receive())
					require.Equal(t, `[["s" [["`+id+`" ["f" "v"]]]]]`, reader.receive())
					require.Equal(t, `["b"]`, writer.do("LPOP k 9"))
				}
			})
		})
	}
}

func TestBlockingFollowsItsShard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// Only below this level can one group forward while another one redirects.
		c := startCluster(t, 2, inproc.Supporting(release.ClusterForward-1), func(o *server.Options) { o.Forward, o.Replica.RequestTimeout = o.Group == 1, patience })
		move := func(to int) {
			c.change(fmt.Sprintf("MOVE %d %d", shard.Of([]byte("k")), to))
			c.settle()
		}
		move(1)
		one, two := c.groups[0], c.groups[1]
		var clients []*conn
		for range 4 {
			client, _ := one.blockAt(0, "BLPOP k 0")
			clients = append(clients, client)
		}
		move(2)
		two.dial(0).awaitBlockedClients(4)
		two.dial(0).do("RPUSH k 0 1 2")
		redirected, _ := two.blockAt(0, "BLPOP k 0")
		move(1)
		require.Regexp(t, "^-(MOVED|TRYAGAIN)", redirected.receive())
		one.dial(0).do("RPUSH k 3")
		for i, client := range clients {
			require.Equal(t, fmt.Sprintf(`["k" "%d"]`, i), client.receive())
		}
	})
}

func TestBlockedClaimTakesAnEntryThatBecomesIdle(t *testing.T) {
	t.Parallel()
	for name, path := range bothPaths {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := steadyGroup(t, 3, path)
				leader := g.dial(g.leader())
				leader.pipeline("XADD s 1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g dead STREAMS s >")
				require.Equal(t, "nil", g.dial(g.follower()).do("XREADGROUP GROUP g other BLOCK 1 CLAIM 3600000 STREAMS s >"))
				require.Contains(t, g.dial(g.follower()).do("XREADGROUP GROUP g heir BLOCK 0 CLAIM 300 STREAMS s >"), `"1-0" ["f" "v"]`)
				require.Contains(t, leader.do("XPENDING s g"), `[["heir" "1"]]`)
			})
		})
	}
}
