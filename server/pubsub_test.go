package server_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// subscriber returns a RESP2 connection with one subscription.
func (g *group) subscriber(i int, command string) *conn {
	g.t.Helper()
	c := g.dial(i)
	require.Regexp(g.t, `subscribe" .* 1]$`, c.do(command))
	return c
}

// awaitExactly repeats a command until it has a reply.
func (c *conn) awaitExactly(want, line string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) { assert.Equal(t, want, c.do(line), line) }, patience, 5*time.Millisecond)
}

// awaitPayload requires the payload of the next message.
func (c *conn) awaitPayload(want string) {
	c.t.Helper()
	v := c.message()
	require.Equal(c.t, want, string(v.Elems[len(v.Elems)-1].Str))
}

func TestSubscriptionsAnswerAsRedisDoes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, other := g.dial(0), g.dial(0)
		c.script(`
		UNSUBSCRIBE => ["unsubscribe" nil 0]
		SUBSCRIBE a => ["subscribe" "a" 1]
		SUBSCRIBE a => ["subscribe" "a" 1]
		PSUBSCRIBE a* => ["psubscribe" "a*" 2]
		SSUBSCRIBE a => ["ssubscribe" "a" 1]
		PING => ["pong" ""]
		GET k => -ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context
	`)
		require.Contains(t, other.text("CLIENT LIST TYPE pubsub"), "sub=1 psub=1 ssub=1")
		require.Equal(t, []string{"2", "1", "0"}, other.pipeline("PUBLISH a 1", "SPUBLISH a 2", "PUBLISH b 3"))
		c.awaitPush(`["message" "a" "1"]`)
		c.awaitPush(`["pmessage" "a*" "a" "1"]`)
		c.awaitPush(`["smessage" "a" "2"]`)
		require.Equal(t, []string{`["punsubscribe" "a*" 1]`, "RESET", "nil", "0"}, c.pipeline("PUNSUBSCRIBE", "RESET", "GET k", "PUBLISH a 4"))

		c.do("HELLO 3")
		require.NoError(t, c.SendRaw("SUBSCRIBE a\r\nGET k\r\nPUBLISH a 5\r\n", 0))
		for _, want := range []string{`>subscribe "a"`, "nil", "1", `>message "a"`} {
			c.awaitPush(want)
		}
		c.Close()
		require.Eventually(t, func() bool { return other.do("PUBSUB CHANNELS") == "[]" }, patience, time.Millisecond)
	})
}

func TestMessagesReachEveryMemberInOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		subscribers := []*conn{g.subscriber(0, "SUBSCRIBE a"), g.subscriber(1, "PSUBSCRIBE ?"), g.subscriber(2, "PSUBSCRIBE ?")}
		hear := func(payload string) {
			for _, s := range subscribers {
				s.awaitPayload(payload)
			}
		}
		var lines []string
		for n := range 1500 {
			lines = append(lines, fmt.Sprint("PUBLISH a ", n))
		}
		for i := range 3 {
			c := g.dial(i)
			for n, reply := range c.pipeline(lines...) {
				require.Equal(t, "3", reply)
				hear(fmt.Sprint(n))
			}
			c.script(`
			PUBSUB NUMSUB a b => ["a" 1 "b" 0]
			PUBSUB NUMPAT => 1
			PUBSUB CHANNELS a* => ["a"]
			MULTI => OK
			PUBLISH a transaction => QUEUED
			EXEC => [3]
			EVAL return(redis.call('publish','a','script')) 0 => 3
		`)
			hear("transaction")
			hear("script")
		}
	})
}

// publishBoth returns the replies to PUBLISH and SPUBLISH in a script.
const publishBoth = "EVAL return{redis.call('publish','a','m'),redis.call('spublish','a','m')} 1 a"

func TestScriptsCountTheSubscribersOfEveryMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		publishers := []*conn{g.dial(0), g.dial(1), g.dial(2)}
		awaitAll := func(want string) { // a member that the machine starves is not waited for
			for _, c := range publishers {
				c.awaitExactly(want, publishBoth)
			}
		}
		publishers[2].awaitExactly(`["a" 0]`, "EVAL return(redis.call('pubsub','numsub','a')) 0")
		g.subscriber(0, "SUBSCRIBE unrelated")
		awaitAll("[0 0]")
		g.subscriber(g.leader(), "SUBSCRIBE a")
		awaitAll("[1 0]")
		pattern := g.subscriber(1, "PSUBSCRIBE ?")
		awaitAll("[2 0]")
		publishers[2].awaitExactly(`["a" 1 "b" 0]`, "EVAL return(redis.call('pubsub','numsub','a','b')) 0")
		silent := g.follower()
		g.subscriber(silent, "SSUBSCRIBE a")
		awaitAll("[2 1]")
		pattern.Close()
		awaitAll("[1 1]")

		g.stop(silent)
		publishers = slices.Delete(publishers, silent, silent+1)
		awaitAll("[1 0]")
	})
}

func TestAScriptAmongManySubscriptionsGetsItsCountsAndRunsOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c, many := g.dial(0), g.dial(0)
		for i := range 100 {
			many.do(fmt.Sprint("SUBSCRIBE c", i))
		}
		g.subscriber(0, "PSUBSCRIBE c1*")
		for n := 1; n <= 5; n++ { // a poller takes the connection
			require.Equal(t, fmt.Sprintf("[%d 2 0]", n), c.do("EVAL return{redis.call('incr','n'),redis.call('publish','c'..1,'m'),redis.call('publish','d'..1,'m')} 0"))
		}
		require.Equal(t, `["c2" 1 "d2" 0]`, c.do("EVAL return(redis.call('pubsub','numsub','c'..2,'d'..2)) 0"))
		const named = "EVAL return(redis.call('publish',ARGV[1],'m')) 0 "
		require.Equal(t, []string{"2", "0", "1", "OK", "QUEUED", "[0]", "PONG"}, c.pipeline(named+"c1", named+"d", named+"c2", "MULTI", "PUBLISH d m", "EXEC", "PING"))
	})
}

// crowd subscribes to more channels than every stamp can carry.
func (g *group) crowd(i int) {
	g.t.Helper()
	c := g.dial(i)
	for n := range 100 {
		c.do(fmt.Sprint("SUBSCRIBE other", n))
	}
}

func TestAScriptCountsAChannelThatChangesWithEachRun(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		g.crowd(0)
		g.subscriber(0, "PSUBSCRIBE heard:*")
		g.subscriber(0, "PSUBSCRIBE h*")
		const script = `local now = redis.call('TIME')
			local id = now[1] .. now[2] .. math.random(1e9)
			return {redis.call('INCR', 'n'), redis.call('PUBLISH', 'heard:' .. id, 'm'), redis.call('PUBLISH', 'unheard:' .. id, 'm')}`
		c := g.dial(0)
		for n := 1; n <= 3; n++ {
			require.Equal(t, fmt.Sprintf("[%d 2 0]", n), c.args("EVAL", script, "0"))
		}
	})
}

func TestNumsubInAScriptLeavesOutPatterns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		c := g.dial(0)
		const numsub = " return(redis.call('pubsub','numsub',ARGV[1],ARGV[2])) 0 news now"
		c.awaitExactly(`["news" 0 "now" 0]`, "EVAL_RO"+numsub)
		g.subscriber(0, "SUBSCRIBE news")
		g.subscriber(0, "PSUBSCRIBE n*")
		require.Equal(t, `["news" 1 "now" 0]`, c.do("EVAL_RO"+numsub))
		g.crowd(0)
		require.Equal(t, `["news" 1 "now" 0]`, c.do("EVAL_RO"+numsub))
		require.Equal(t, `["news" 1 "now" 0]`, c.do("EVAL"+numsub))
		const built = "EVAL return{redis.call('pubsub','numsub','ne'..'ws')[2],redis.call('publish','ne'..'ws','m'),redis.call('publish',ARGV[1],'m')} 0 now"
		for range 2 { // the second stamp foresees the channel
			require.Equal(t, "[1 2 1]", c.do(built))
		}
	})
}

func TestASubscriptionChangesAfterTheScriptsThatHaveReturned(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		for from := range 3 {
			for at := range 3 {
				channel := fmt.Sprintf("c%d%d", from, at)
				publisher, subscriber := g.served(from), g.served(at)
				publish := "EVAL return(redis.call('publish',ARGV[1],ARGV[2])) 0 " + channel
				publisher.do(publish + " early")
				subscriber.do("SUBSCRIBE " + channel)
				publisher.do(publish + " heard")
				got := subscriber.do("UNSUBSCRIBE")
				if !bubble.Real { // nobody waits long for a member that the machine starves
					require.Equal(t, fmt.Sprintf(`["message" %q "heard"]`, channel), got)
				}
				for !strings.Contains(got, "unsubscribe") {
					got = subscriber.next()
				}
				require.Equal(t, "PONG", subscriber.do("PING"))
			}
		}
	})
}

func TestPlainClientsOfAClusterCountAllSubscribers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 2, 1, []func(*server.Options){forwarding})
		conns := []*conn{c.groups[0].dial(0), c.groups[1].dial(0)}
		for _, g := range c.groups {
			g.subscriber(0, "SUBSCRIBE news")
		}
		for range 3 {
			c.groups[1].subscriber(0, "PSUBSCRIBE n*")
		}
		for _, conn := range conns {
			conn.awaitExactly("5", "PUBLISH news m")
			conn.awaitExactly(`["news" 2]`, "PUBSUB NUMSUB news")
			conn.awaitExactly("1", "PUBSUB NUMPAT")
			for _, key := range []string{"a", "b"} { // one in each group
				conn.awaitExactly("[5 0]", "EVAL return{redis.call('publish','news','m'),redis.call('publish','other','m')} 1 "+key)
				conn.awaitExactly(`["news" 2]`, "EVAL return(redis.call('pubsub','numsub','news')) 1 "+key)
			}
		}
	})
}

func TestAGroupThatHasLeftKeepsNoSubscribers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, startGroup, 2, 1, []func(*server.Options){forwarding})
		staying, leaving := c.groups[0], c.groups[1]
		kept, plain := staying.subscriber(0, "SUBSCRIBE a"), leaving.dial(0)
		leaving.subscriber(0, "SUBSCRIBE a")
		c.change("LEAVE 2")
		plain.await("pubsub_clients:0", "INFO clients")
		_, err := plain.Do("SUBSCRIBE", "a")
		require.ErrorIs(t, err, io.EOF)
		staying.dial(0).do("PUBLISH a m")
		kept.awaitPayload("m")

		c.change("JOIN 2 " + strings.Join(c.addrs(leaving), " "))
		c.settle()
		leaving.subscriber(0, "SUBSCRIBE a")
	})
}

func TestMessagesCrossGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := steadyCluster(t)
		first, second := c.groups[0], c.groups[1]
		publisher := first.dial(first.leader())
		id := publisher.do("CLUSTER KEYSLOT a")
		c.change("MOVE " + id + " 1")
		c.settle()
		first.AwaitEven()
		far, near := second.subscriber(second.follower(), "SUBSCRIBE a"), first.subscriber(first.follower(), "SSUBSCRIBE a")
		require.Contains(t, second.dial(second.leader()).do("SSUBSCRIBE a"), "-MOVED "+id)
		require.Contains(t, publisher.do("SSUBSCRIBE a b"), "-CROSSSLOT")

		publisher.pipeline("MULTI", "PUBLISH a logged", "SPUBLISH a logged", "EXEC")
		far.awaitPayload("logged")
		near.awaitPayload("logged")
		require.Equal(t, []string{"0", "0"}, publisher.pipeline("PUBLISH a all", "SPUBLISH a shard"), "as in Redis Cluster, only local receivers count")
		far.awaitPayload("all")
		near.awaitPayload("shard")

		c.change("MOVE " + id + " 2")
		near.awaitPush(`["sunsubscribe" "a" 0]`)
	})
}

// The member accepts connections and never answers.
func TestASilentMemberDelaysPublishersOnce(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3)
		g.stop(2)
		defer rawListener(t, strings.TrimPrefix(g.opts[2].Listen, "unix:")).Close()
		s, c := g.subscriber(1, "SUBSCRIBE a"), g.dial(0)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for range 1000 { // with a delay of half a second for each, they would take eight minutes
			require.NoError(t, ctx.Err())
			c.do("PUBLISH a x")
			s.awaitPayload("x")
		}
	})
}

func TestASilentGroupRarelyDelaysScriptsThatPublish(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, startGroup, 2, 1, nil)
		first, second := c.groups[0], c.groups[1]
		publisher := first.dial(0)
		require.Equal(t, "OK", publisher.do("DISKV.OPTION forward yes"))
		second.stop(0)
		defer rawListener(t, strings.TrimPrefix(second.opts[0].Listen, "unix:")).Close()
		delay, delayed := first.opts[0].Replica.RequestTimeout/10, 0 // the wait for a silent member
		for range 200 {
			begun := time.Now()
			require.Equal(t, "0", publisher.do("EVAL return(redis.call('publish','a','m')) 0"))
			if time.Since(begun) >= delay {
				delayed++
			}
			require.Less(t, delayed, 30)
		}
	})
}

func TestSlowSubscribersAreDisconnected(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		for memory, most := range map[int64]int{32 << 20: 30, 8 << 30: 300} { // the member's limit, and the client's
			g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes, o.MaxValueBytes = memory, 128<<10 })
			g.subscriber(0, "SUBSCRIBE a")
			quick, c, payload := g.subscriber(0, "SUBSCRIBE a"), g.dial(0), strings.Repeat("x", 128<<10)
			for sent, receivers := 0, ""; receivers != "1"; sent++ {
				require.Less(t, sent, most)
				receivers = c.args("PUBLISH", "a", payload)
				quick.awaitPayload(payload)
			}
			require.Eventually(t, func() bool { return c.do("PUBSUB NUMSUB a") == `["a" 1]` }, patience, time.Millisecond)
		}
	})
}

func TestSubscriptionsAreBounded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 32 << 20 }).dial(0)
		require.Contains(t, c.do("PSUBSCRIBE "+strings.Repeat("*", 1025)), "1024 bytes at most")
		require.Contains(t, c.do("SUBSCRIBE "+strings.Repeat("a", 70_000)), "exceeds maximum")
		long := strings.Repeat("x", 60<<10)
		for i := range 15 {
			require.Contains(t, c.do(fmt.Sprint("SUBSCRIBE ", i, long)), "subscribe")
		}
		require.Contains(t, c.do("SUBSCRIBE b"+long), "-OOM")
		c.do("UNSUBSCRIBE 0" + long)
		require.Contains(t, c.do("SUBSCRIBE b"+long), "subscribe")
	})
}

func TestKeyspaceNotificationsOnAnIdleGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3)
		g.dial(g.follower()).script(`
		CONFIG SET notify-keyspace-events KA => OK
		CONFIG GET notify-keyspace-events => ["notify-keyspace-events" "AK"]
	`)
		var subscribers []*conn
		for i := range 3 {
			subscribers = append(subscribers, g.subscriber(i, "SUBSCRIBE __keyspace@0__:k"))
		}
		require.Equal(t, "OK", g.dial(g.leader()).do("SET k v PX 20"))
		for _, s := range subscribers {
			for _, event := range []string{"set", "expire", "expired"} {
				s.awaitPayload(event)
			}
		}
	})
}

// The member has a subscriber before it gets the entries that it has missed. It cannot tell whether they are older than the subscription.
func TestARestartedMemberRepeatsNoMessage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding)
		publish := func(payload string) {
			require.Equal(t, "nil", g.dial(0).do("EVAL redis.call('publish','a','"+payload+"') 0"))
		}
		g.stop(2)
		publish("old")
		require.Equal(t, "OK", g.dial(0).do("SET k v"))
		g.stop(1)
		g.stop(0)
		g.start(2)
		s := g.subscriber(2, "SUBSCRIBE a")
		g.start(0)
		g.start(1)
		g.awaitReady()
		g.AwaitEven()
		s.requireClosed()
		s = g.subscriber(2, "SUBSCRIBE a")
		publish("new")
		s.awaitPayload("new")
	})
}

func TestSentinelNamesTheNextLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, func(o *server.Options) { o.SentinelName = "jobs" })
		var subscribers []*conn
		for i := range 3 {
			subscribers = append(subscribers, g.subscriber(i, "SUBSCRIBE +switch-master"))
		}
		old := g.leader()
		asked := (old + 1) % 3
		c := g.dial(asked)
		await := func(question string, want func() string) {
			require.Eventually(t, inproc.BackOff(func() bool { return strings.Contains(c.do("SENTINEL "+question), want()) }), patience, time.Millisecond, question)
		}
		leader := func() string { return g.opts[g.leader()].Listen }
		c.script(`
		SENTINEL GET-MASTER-ADDR-BY-NAME other => nil
		SENTINEL MASTER other => -ERR No such master with that name
	`)
		for _, list := range []string{"REPLICAS", "SLAVES", "SENTINELS"} {
			require.Equal(t, 2, strings.Count(c.do("SENTINEL "+list+" jobs"), `"runid"`))
		}
		await("MASTERS", leader)

		g.stop(old)
		v := subscribers[asked].message()
		require.Equal(t, resp.KindArray, v.Kind)
		require.Regexp(t, `^jobs unix:\S+ 0 unix:\S+ 0$`, string(v.Elems[2].Str))
		await("GET-MASTER-ADDR-BY-NAME jobs", leader)
		await("REPLICAS jobs", func() string { return "s_down,slave" })
		await("CKQUORUM jobs", func() string { return "OK 2 usable" })

		g.stop((old + 2) % 3)
		await("CKQUORUM jobs", func() string { return "-NOQUORUM 1 usable" })
		await("GET-MASTER-ADDR-BY-NAME jobs", func() string { return "-IDONTKNOW" })
		await("MASTER jobs", func() string { return "s_down,master" })
	})
}
