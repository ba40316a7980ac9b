package server_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

// message returns the next message: a reply or a push.
func (c *conn) message() resp.Value {
	c.t.Helper()
	require.NoError(c.t, c.SendRaw("", 1))
	v, err := c.Receive()
	require.NoError(c.t, err)
	return v
}

// next returns the next message in one line.
func (c *conn) next() string {
	c.t.Helper()
	v := c.message()
	if v.Kind == resp.KindPush {
		return ">" + string(v.Elems[0].Str) + " " + show(v.Elems[1])
	}
	return show(v)
}

// tracked returns a connection with tracking enabled.
func (g *group) tracked(i int, mode string) *conn {
	c := g.dial(i)
	c.do("HELLO 3")
	require.Equal(g.t, "OK", c.do(strings.TrimSpace("CLIENT TRACKING ON "+mode)))
	return c
}

// awaitPush waits for a push message.
func (c *conn) awaitPush(want string) {
	c.t.Helper()
	require.Equal(c.t, want, c.next())
}

// The replies are from Redis 7.0.15.
func TestTrackingAnswersAsRedisDoes(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		c.script(`
		CLIENT TRACKING ON => OK
		CLIENT TRACKING OFF => OK
		CLIENT TRACKINGINFO => ["flags" ["off"] "redirect" -1 "prefixes" []]
		CLIENT CACHING YES => -ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled
		CLIENT TRACKING MAYBE => -ERR syntax error
		CLIENT GETREDIR => -1
		CLIENT TRACKING => -ERR wrong number of arguments for 'client|tracking' command
		CLIENT TRACKING ON FOO => -ERR syntax error
		CLIENT TRACKING OFF OPTIN => OK
	`)
		require.Contains(t, c.text("CLIENT INFO"), "redir=-1")
		c.do("HELLO 3")
		c.script(`
		CLIENT TRACKING ON REDIRECT 77 => -ERR The client ID you want redirect to does not exist
		CLIENT TRACKING ON BCAST OPTIN => -ERR OPTIN and OPTOUT are not compatible with BCAST
		CLIENT TRACKING ON BCAST PREFIX ab => OK
		CLIENT TRACKING ON BCAST PREFIX a => -ERR Prefix 'a' overlaps with an existing prefix 'ab'. Prefixes for a single client must not overlap.
		CLIENT TRACKINGINFO => %["flags" ~["on" "bcast"] "redirect" 0 "prefixes" ["ab"]]
		CLIENT TRACKING OFF => OK
		CLIENT TRACKING ON PREFIX a => -ERR PREFIX option requires BCAST mode to be enabled
		CLIENT TRACKING ON OPTIN OPTOUT => -ERR You can't specify both OPTIN mode and OPTOUT mode
		CLIENT TRACKING ON OPTIN => OK
		CLIENT TRACKINGINFO => %["flags" ~["on" "optin"] "redirect" 0 "prefixes" []]
		CLIENT CACHING NO => -ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.
		CLIENT CACHING MAYBE => -ERR syntax error
		CLIENT CACHING YES => OK
		CLIENT TRACKINGINFO => %["flags" ~["on" "optin" "caching-yes"] "redirect" 0 "prefixes" []]
		GET k => nil
		CLIENT TRACKINGINFO => %["flags" ~["on" "optin"] "redirect" 0 "prefixes" []]
		CLIENT TRACKING ON OPTOUT => -ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.
		CLIENT TRACKING ON NOLOOP => OK
		CLIENT TRACKINGINFO => %["flags" ~["on" "noloop"] "redirect" 0 "prefixes" []]
		CLIENT TRACKING OFF => OK
		CLIENT TRACKING ON OPTOUT NOLOOP => OK
		CLIENT CACHING YES => -ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.
		CLIENT CACHING NO => OK
		CLIENT TRACKINGINFO => %["flags" ~["on" "optout" "caching-no" "noloop"] "redirect" 0 "prefixes" []]
		CLIENT TRACKING ON OPTIN => -ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode.
		CLIENT GETREDIR => 0
	`)
		require.Contains(t, c.text("CLIENT INFO"), "flags=Ut ")
		require.Contains(t, c.do("HELLO 2"), `"proto" 2`)
		require.Equal(t, "OK", c.do("CLIENT TRACKING ON"))
		require.Equal(t, []string{"nil", "OK", "PONG"}, c.pipeline("GET k", "SET k v", "PING"), "RESP2 has no push messages")
	})
}

// Any change of a key invalidates it, and only this key.
func TestTrackedKeyIsInvalidatedOnChange(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		other := g.dial(0)
		for _, change := range []string{
			"SET k w", "DEL k", "APPEND k x", "EXPIRE k 100", "RENAME k {k}2", "GETDEL k", "PEXPIRE k 0", "MSET {k}1 x k x", "DISKV.EXEC k 0 3 SET k x",
			"DISKV.ONCE k " + other.text("DISKV.SESSION") + " 1 SET k x",
		} {
			c := g.tracked(0, "")
			require.Equal(t, "OK", other.do("SET k v"))
			require.Equal(t, `"v"`, c.do("GET k"))
			require.Equal(t, "nil", c.do("GET none"))
			require.Equal(t, "OK", other.do("SET unread x"))
			other.do(change)
			c.awaitPush(`>invalidate ["k"]`)
			require.Equal(t, "OK", other.do("SET k v"), "once is enough")
			require.Equal(t, "PONG", c.do("PING"))
			other.do("SET none x")
			c.awaitPush(`>invalidate ["none"]`)
			other.do("DEL none")
		}

		// Each kind of read counts.
		for _, read := range []string{"GET k", "MGET {k}1 k", "EXISTS k", "STRLEN k", "TTL k", "TYPE k", "GETRANGE k 0 1", "DISKV.EXEC k 0 2 GET k"} {
			c := g.tracked(0, "")
			c.do(read)
			other.do("SET k v")
			c.awaitPush(`>invalidate ["k"]`)
		}

		// Expiry also invalidates a key.
		var c *conn
		for ms, read := 30, ""; read != `"v"`; ms *= 2 { // the key must outlive its sync
			c = g.tracked(0, "NOLOOP")
			require.Equal(t, "OK", c.do(fmt.Sprint("SET k v PX ", ms)))
			read = c.do("GET k")
		}
		c.awaitPush(`>invalidate ["k"]`)
		require.Equal(t, "nil", c.do("GET k"))

		c.do("SET k v")
		c.do("GET k")
		require.Equal(t, "OK", other.do("FLUSHALL"))
		c.awaitPush(`>invalidate nil`)
	})
}

func TestTrackingModes(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		other := g.dial(0)
		set := func(key string) { require.Equal(t, "OK", other.do("SET "+key+" x")) }

		c := g.tracked(0, "OPTIN")
		c.script(`
		GET a => nil
		CLIENT CACHING YES => OK
		GET b => nil
		GET c => nil
		CLIENT CACHING YES => OK
		MULTI => OK
		PTTL d => QUEUED
		GET {d}2 => QUEUED
		EXEC => [-2 nil]
		GET e => nil
	`)
		for _, key := range []string{"a", "b", "c", "e", "d", "{d}2"} {
			set(key)
		}
		for _, key := range []string{"b", "d", "{d}2"} {
			c.awaitPush(fmt.Sprintf(`>invalidate [%q]`, key))
		}

		c = g.tracked(0, "OPTOUT")
		c.do("CLIENT CACHING NO")
		c.do("GET a")
		c.do("GET b")
		set("a")
		set("b")
		c.awaitPush(`>invalidate ["b"]`)

		// A client gets invalidations for its own changes, unless it uses NOLOOP.
		c = g.tracked(0, "")
		c.do("GET a")
		require.Equal(t, "OK", c.do("SET a y"))
		c.awaitPush(`>invalidate ["a"]`)
		require.Equal(t, []string{"QUEUED", `["y" OK "z"]`}, c.pipeline("MULTI", "GET a", "SET a z", "GET a", "EXEC")[3:])
		c.awaitPush(`>invalidate ["a"]`)

		c = g.tracked(0, "NOLOOP")
		c.do("GET a")
		c.do("GET b")
		require.Equal(t, "OK", c.do("SET a y"))
		set("b")
		c.awaitPush(`>invalidate ["b"]`)

		// Nothing follows after tracking is turned off.
		c.do("GET a")
		require.Equal(t, "OK", c.do("CLIENT TRACKING OFF"))
		set("a")
		require.Equal(t, "PONG", c.do("PING"))
		c = g.tracked(0, "")
		c.do("GET a")
		require.Equal(t, "RESET", c.do("RESET"))
		set("a")
		require.Equal(t, "PONG", c.do("PING"))
	})
}

// cache simulates the cache of a tracked client.
type cache struct {
	*conn
	held   map[string]string
	pushes int
}

// take applies the next message to the cache. ok reports whether it is a reply.
func (c *cache) take() (reply resp.Value, ok bool) {
	c.t.Helper()
	v := c.message()
	if v.Kind != resp.KindPush {
		return v, true
	}
	c.pushes++
	if v.Elems[1].Kind == resp.KindNull {
		clear(c.held)
	}
	for _, key := range v.Elems[1].Elems {
		delete(c.held, string(key.Str))
	}
	return v, false
}

// receive applies messages up to the next reply, and returns the reply.
func (c *cache) receive() resp.Value {
	c.t.Helper()
	for {
		if v, ok := c.take(); ok {
			return v
		}
	}
}

// One client reads large values in long pipelines, while another client writes. After
// all messages, the cache of the reader must match the store.
func TestNoInvalidationOvertakesTheReplyOfItsRead(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		leader := g.leader()
		const keys = 4
		rounds := size.Pick(40, 150) // each delay of the write twice
		name := func(i int) string { return fmt.Sprintf("k%d", i%keys) }
		padding := strings.Repeat("x", 20_000)
		other := g.dial(leader)
		value := func(n int) string { return fmt.Sprint(n) + padding }
		for i := range keys {
			require.Equal(t, "OK", other.args("SET", name(i), value(0)))
		}
		c := cache{conn: g.tracked(leader, ""), held: make(map[string]string)}
		write, written := make(chan int), make(chan error)
		go func() {
			for n := range write {
				time.Sleep(time.Duration(n%20) * 100 * time.Microsecond) // at a random moment of the reads
				_, err := other.Do("SET", name(n), value(n))
				written <- err
			}
		}()
		defer close(write)
		for n := 1; n <= rounds; n++ {
			write <- n
			var lines []byte
			for i := range 20 * keys {
				lines = resp.AppendCommand(lines, []byte("GET"), []byte(name(i)))
			}
			require.NoError(t, c.SendRaw(string(lines), 0))
			for i := range 20 * keys {
				v, _, _ := strings.Cut(string(c.receive().Str), "x")
				c.held[name(i)] = v
			}
			require.NoError(t, <-written)
			// The invalidation arrives soon.
			fresh := func() bool {
				require.NoError(t, c.SendRaw("PING\r\n", 0))
				require.Equal(t, "PONG", string(c.receive().Str))
				held, ok := c.held[name(n)]
				return !ok || held == fmt.Sprint(n)
			}
			require.Eventually(t, fresh, patience, time.Millisecond, "round %d: %s is held", n, name(n))
		}
		require.Greater(t, c.pushes, rounds/2)
	})
}

// Another leader may change any key, so nothing that the client has read stays valid. A command that waits for
// a leader delays no invalidation.
func TestACutOffMemberNamesTheTrackedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding, func(o *server.Options) { o.Replica.ElectionTimeout, o.Replica.RequestTimeout = time.Second, patience })
		last := g.follower()
		c, popper, broadcast := g.tracked(last, ""), g.tracked(last, ""), g.tracked(last, "BCAST")
		require.Equal(t, []string{"nil", "nil"}, []string{c.do("GET k"), popper.do("GET k")})
		require.NoError(t, broadcast.SendRaw("", 1))
		for i := range 3 {
			if i != last {
				g.stop(i)
			}
		}
		require.NoError(t, c.SendRaw("GET other\r\n", 0))
		require.NoError(t, popper.SendRaw("BLPOP jobs 0\r\n", 0))
		c.awaitPush(`>invalidate ["k"]`)
		popper.awaitPush(`>invalidate ["k"]`)
		_, err := broadcast.Receive()
		require.ErrorIs(t, err, io.EOF)
	})
}

func TestTrackingOutlastsAChangeOfTheLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		old, next := g.leader(), g.follower()
		var caches []*conn
		for i := range 3 {
			caches = append(caches, g.tracked(i, ""))
			require.Equal(t, "nil", caches[i].do("GET k"))
		}
		require.Equal(t, "OK", g.dial(old).args("FAILOVER", "TO", g.Addrs[next], "0"))
		writer := g.dial(next)
		writer.await("consensus_role:leader", "INFO diskv")
		require.Equal(t, "OK", writer.do("SET k v"))
		for _, c := range caches {
			c.awaitPush(`>invalidate ["k"]`)
		}
	})
}

func TestReadOnlyConnectionsCanCache(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		c := g.tracked(g.follower(), "")
		require.Equal(t, "OK", c.do("READONLY"))
		require.Equal(t, []string{"nil", "nil"}, c.pipeline("GET unchanged", "GET k"))
		require.Equal(t, "OK", g.dial(g.leader()).do("SET k v"))
		c.awaitPush(`>invalidate ["k"]`)
	})
}

func TestNoLoopKeepsAKeyThatIsReadAfterItsWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, other := g.tracked(0, "NOLOOP"), g.dial(0)
		for _, fill := range [][]string{
			{"EVAL redis.call('set','k',1)return(redis.call('get','k')) 1 k"}, {"MULTI", "SET k 1", "GET k", "INCR views", "EXEC"},
		} {
			c.pipeline(fill...)
			require.Equal(t, "OK", other.do("SET k 2"))
			c.awaitPush(`>invalidate ["k"]`)
		}
	})
}

func TestASwapOfDatabasesNamesTheTrackedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.tracked(0, "")
		c.pipeline("SET k v", "GET k", "SWAPDB 0 1")
		c.awaitPush(`>invalidate ["k"]`)
	})
}

// This member does not track replies from other members.
func TestUntrackableReadsAreInvalidatedAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, lagging)
		require.Equal(t, "OK", g.dial(g.leader()).do("SET k v"))
		c := g.tracked(g.follower(), "")
		for range 20 {
			require.Equal(t, `"v"`, c.do("GET k"))
			c.awaitPush(`>invalidate ["k"]`)
			require.Equal(t, []string{"QUEUED", `["v"]`}, c.pipeline("MULTI", "GET k", "EXEC")[1:])
			c.awaitPush(`>invalidate ["k"]`)
		}

		// A repeated operation may return an old reply.
		leader := g.tracked(g.leader(), "")
		once := "DISKV.ONCE k " + leader.text("DISKV.SESSION") + " 1 GET k"
		for range 3 {
			require.Equal(t, `"v"`, leader.do(once))
			leader.awaitPush(`>invalidate ["k"]`)
			require.Equal(t, "OK", g.dial(g.leader()).do("SET k w"))
		}
	})
}

// Another group changes the keys of the shard from then on.
func TestMigrationInvalidatesTrackedKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		first := c.groups[0].dial(0)
		key := ""
		for i := 0; key == ""; i++ {
			if k := fmt.Sprintf("key%d", i); first.do("SET "+k+" 1") == "OK" {
				key = k
			}
		}
		reader := c.groups[0].tracked(0, "")
		require.Equal(t, `"1"`, reader.do("GET "+key))
		c.change("MOVE " + first.do("CLUSTER KEYSLOT "+key) + " 2")
		c.settle()
		reader.awaitPush(fmt.Sprintf(">invalidate [%q]", key))
	})
}

// Neither the group nor a shutdown waits for such a client.
func TestInvalidationDoesNotWaitForSlowClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		// stall sends a client more invalidations than its socket holds.
		stall := func(timeout time.Duration) (g *group, connected func() bool) {
			g = startGroup(t, 1, func(o *server.Options) { o.ReplyTimeout = timeout })
			slow, other := g.tracked(0, ""), g.dial(0)
			keys := make([]string, 40)
			for i := range keys {
				keys[i] = fmt.Sprint(strings.Repeat("k", 60_000), i)
				require.Equal(t, "nil", slow.args("GET", keys[i]))
			}
			for _, key := range keys {
				require.Equal(t, "OK", other.args("SET", key, "x"))
			}
			return g, func() bool { return strings.Contains(other.text("CLIENT LIST"), "flags=Ut") }
		}
		g, connected := stall(time.Hour)
		require.True(t, connected())
		g.stop(0)

		_, connected = stall(2 * time.Second)
		require.Eventually(t, func() bool { return !connected() }, patience, 10*time.Millisecond)
	})
}

// This member does not know the keys that the leader has read for the transaction.
func TestForwardedTransactionsAreNotCached(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, lagging)
		other := g.dial(g.leader())
		require.Equal(t, "OK", other.do("SET k v"))
		c := g.tracked(g.follower(), "")
		c.do("MULTI")
		c.do("GET k")
		c.do("SET {k}2 x")
		require.Equal(t, `["v" OK]`, c.do("EXEC"))
		c.awaitPush(`>invalidate ["k"]`)
		require.Equal(t, `"v"`, c.do("DISKV.ONCE k "+other.text("DISKV.SESSION")+" 1 GET k"))
		c.awaitPush(`>invalidate ["k"]`)
	})
}

// A range contains keys that the command does not name.
func TestRangesAreNotCached(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		for _, read := range []string{"DISKV.RANGE {t}a {t}z", "DISKV.EXEC {t} 0 3 DISKV.RANGE {t}a {t}z"} {
			c := g.tracked(0, "")
			c.do(read)
			require.Contains(t, c.next(), `>invalidate ["{t}a"`)
		}
	})
}

// Commands of one batch are executed together. Invalidations for their keys must follow
// all of their replies, however large these are.
func TestNoPushBetweenRepliesOfARun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		lines := []string{"SET {big}c x", "GET big", "SET {big}d x", "GET big"} // only riders have several large replies in one run
		g := startGroup(t, 1)
		big := strings.Repeat("x", 5<<20)
		writer := g.dial(0)
		require.Equal(t, "OK", writer.args("SET", "big", big))
		require.Equal(t, "OK", writer.do("SET {big}a old"))
		c := g.tracked(0, "")
		var raw []byte
		for _, line := range append(lines, "DISKV.EXEC big 0 2 GET {big}a 3 SET {big}b x") {
			raw = resp.AppendCommand(raw, bytes.Fields([]byte(line))...)
		}
		require.NoError(t, c.SendRaw(string(raw), len(lines)+1))
		require.Eventually(t, func() bool { return writer.do("EXISTS {big}b") == "1" }, patience, time.Millisecond)
		// The first reply is still being sent. The second one is sent separately, and a
		// faulty server could send the invalidation directly after it.
		require.Equal(t, "OK", writer.do("SET {big}a new"))
		for range lines {
			require.Contains(t, []resp.Kind{resp.KindArray, resp.KindSimple, resp.KindBulk}, c.message().Kind)
		}
		require.Equal(t, `["old" OK]`, c.next())
		c.awaitPush(`>invalidate ["{big}a"]`)
	})
}

// The reads of a transaction are executed before its commands that change the tracking
// mode.
func TestTrackingFromWithinATransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.tracked(0, "OPTIN")
		c.script(`
		MULTI => OK
		CLIENT CACHING YES => QUEUED
		GET k => QUEUED
		EXEC => [OK nil]
	`)
		c.awaitPush(`>invalidate ["k"]`)
		c.script(`
		CLIENT TRACKING OFF => OK
		MULTI => OK
		CLIENT TRACKING ON => QUEUED
		GET k => QUEUED
		EXEC => [OK nil]
	`)
		c.awaitPush(`>invalidate ["k"]`)
	})
}
