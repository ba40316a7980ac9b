package server_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

const readLost = "-ERR this read was not executed, but a later write"

func TestReadsAndWritesShareASlot(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		g.requireOneSlot(member, c, "GET a, INCR a, GET a, MGET a b, INCR b, PING, MULTI, GET a, GET b, EXEC, DEL a, GET a, EXISTS a b",
			`nil, 1, "1", ["1" nil], 1, PONG, OK, QUEUED, QUEUED, ["1" "1"], 1, nil, 1`)
		g.requireOneSlot(member, c, "SET k v EX 100, TTL k, SELECT 1, TTL k, SET k w, SELECT 0, GET k, DEL k", `OK, 100, OK, -2, OK, OK, "v", 1`)
		g.requireOneSlot(member, c, strings.Repeat(`LPUSH q j, LLEN q, RPOP q, EVAL "return 7" 0, `, 30)+"LLEN q", strings.Repeat(`1, 1, "j", 7, `, 30)+"0")
		g.requireOneSlot(member, c, "INCR c, PUBLISH news 1, GET c, INCR c, PUBLISH news 2", `1, 0, "1", 2, 0`)
		g.requireOneSlot(member, c, "SET e1 v, KEYS e*, DEL e1, KEYS e*, SET f v", `OK, ["e1"], 1, [], OK`)
		c.do("READONLY")
		g.requireOneSlot(member, c, "INCR d, GET d, INCR d, GET d", `1, "1", 2, "2"`)
	})
}

func TestARiderFollowsThePopOfABlockedClient(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		worker, c := g.dial(member), g.dial(member)
		require.NoError(t, worker.Send("BRPOP", "jobs", "0"))
		c.awaitBlockedClients(1)
		require.Equal(t, "1, 0, 1, 1", c.exchangeAll("LPUSH jobs first, LLEN jobs, LPUSH jobs second, LLEN jobs"))
		require.Equal(t, `["jobs" "first"]`, worker.receive())

		c.do("DEL jobs")
		require.NoError(t, worker.Send("BRPOP", "jobs", "0"))
		c.awaitBlockedClients(1)
		require.Equal(t, "1, 0, OK", c.exchangeAll("LPUSH jobs third, LLEN jobs, SET other v"))
		require.Equal(t, `["jobs" "third"]`, worker.receive())
	})
}

func TestAnInvalidationFollowsTheReplyOfARider(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.tracked(member, "")
		g.requireOneSlot(member, c, "INCR a, PUBLISH c m, GET a, INCR a, GET a, INCR b", `1, 0, "1", 2, >invalidate ["a"], "2", 1`)
		g.dial(member).do("INCR a")
		c.awaitPush(`>invalidate ["a"]`)
	})
}

func TestMessagesOfAPipelineKeepTheirOrder(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		listener, c := g.dial(member), g.dial(member)
		listener.do("PSUBSCRIBE *")
		heard := func(n int) (payloads string) {
			for range n {
				payloads += string(listener.message().Elems[3].Str)
			}
			return payloads
		}
		c.exchangeAll(`INCR n, PUBLISH c 1, INCR n, PUBLISH c 2, EVAL "redis.call('PUBLISH','c',3)" 0, PUBLISH c 4, INCR n`)
		require.Equal(t, "1234", heard(4))
		c.do("CONFIG SET notify-keyspace-events E$")
		c.exchangeAll("SET a v, PUBLISH c b, SET c v, PUBLISH c d")
		require.Equal(t, "abcd", heard(4))
		c.args("CONFIG", "SET", "notify-keyspace-events", "")
	})
}

func TestAMessageWaitsForTheWritesBeforeIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks, onDisks := inproc.Disks(1)
		g := startGroup(t, 1, onDisks)
		listener, c, other := g.dial(0), g.dial(0), g.dial(0)
		listener.do("SUBSCRIBE c")
		thaw := disks[0].Hang()
		require.NoError(t, c.SendRaw("SET a 1\r\nPUBLISH c written\r\nSET b 1\r\n", 3))
		time.Sleep(20 * time.Millisecond)
		other.do("PUBLISH c waiting")
		thaw()
		require.Equal(t, `["message" "c" "waiting"]`, listener.next())
		require.Equal(t, `["message" "c" "written"]`, listener.next())
	})
}

// The replies exceed the bounds of the store and of the riders several times.
func TestHugeRepliesKeepTheirPlaces(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const valueBytes, rounds = 4 << 20, 12
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 4 << 30 })
		c := g.dial(0)
		c.do(fmt.Sprintf("SETRANGE large %d .", valueBytes-1))
		slots := g.slotsOf(0, func() {
			var commands string
			for i := range rounds {
				commands += fmt.Sprintf("SETRANGE large 0 %02d\r\nGET large\r\nGETEX large PERSIST\r\nGET n\r\nINCR n\r\n", i)
			}
			c.do("SET n 0")
			require.NoError(t, c.SendRaw(commands, 5*rounds))
			for i := range rounds {
				require.Equal(t, strconv.Itoa(valueBytes), c.receive())
				for range 2 {
					value := c.message().Str
					require.Len(t, value, valueBytes)
					require.Equal(t, fmt.Sprintf("%02d", i), string(value[:2]))
				}
				require.Equal(t, fmt.Sprintf(`"%d"`, i), c.receive())
				require.Equal(t, strconv.Itoa(i+1), c.receive())
			}
		})
		require.GreaterOrEqual(t, slots, int64(3), "the store has sent writes back")
	})
}

func TestARiderSharesTheFateOfItsWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = 100 * time.Millisecond })
		leader := g.leader()
		c := g.served(leader)
		require.Eventually(t, func() bool { return c.do("SET k 0") == "OK" }, patience, time.Millisecond)
		g.stop(g.follower())
		replies := c.pipeline("SET k 1", "GET k", "SET k 2")
		require.Contains(t, replies[0], "-UNKNOWNRESULT")
		require.Contains(t, replies[1], readLost)
		require.Contains(t, replies[2], "-UNKNOWNRESULT")
	})
	bubble.Run(t, "refused", func(t *testing.T) {
		g := startGroup(t, 2, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = 100 * time.Millisecond })
		c := g.dial(g.follower())
		g.stop(g.leader())
		for _, reply := range c.pipeline("SET k 1", "GET k", "PUBLISH c m", "SET k 2", "GET k") {
			require.Contains(t, reply, "-CLUSTERDOWN")
		}
	})
}

// drawCommands draws a command, or a transaction. Some of its reads are long enough for a view.
func drawCommands(r *rand.Rand) []string {
	forms := []string{
		"GET s?", "GET s?", "MGET s? s? l?", "STRLEN s?", "EXISTS s? h?", "TYPE l?", "LLEN l?", "LRANGE l? 0 -1", "HGETALL h?", "ZRANGE z? 0 -1",
		"ZRANK z? m?", "GET l?", "BITCOUNT s?", "LCS s? s? LEN", "DBSIZE", "KEYS s*", "PING", "ECHO m?", "SELECT ?", "PUBLISH c m?", "GET", "UNWATCH",
		"SET s? #", "SET s? #", "APPEND s? #", "SETRANGE s? 700 #", "INCR s?", "GETDEL s?", "SET s? # GET", "DEL s? l?", "RENAME s? s?", "COPY l? l? REPLACE",
		"RPUSH l?" + strings.Repeat(" element#", 200), "LPUSH l? #", "RPOP l?", "LSET l? 0 #", "LMOVE l? l? LEFT RIGHT", "HSET h? m? #", "HDEL h? m?",
		"ZINCRBY z? 1 m?", "ZPOPMIN z?", "SWAPDB 0 1", "EVAL return(redis.call('GET',KEYS[1])) 1 s?", "EVAL return(redis.call('APPEND',KEYS[1],'x')) 1 s?",
		"EVAL_RO return(redis.call('LLEN',KEYS[1])) 1 l?",
	}
	draw := func() string {
		line := strings.ReplaceAll(forms[r.IntN(len(forms))], "#", strconv.Itoa(r.IntN(1000)))
		for strings.Contains(line, "?") {
			line = strings.Replace(line, "?", strconv.Itoa(r.IntN(2)), 1)
		}
		return line
	}
	if r.IntN(8) > 0 {
		return []string{draw()}
	}
	return []string{"MULTI", draw(), draw(), []string{"EXEC", "EXEC", "EXEC", "DISCARD"}[r.IntN(4)]}
}

func TestRandomPipelinesEqualTheirCommandsOneByOne(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		r := rand.New(rand.NewPCG(seed.Of(t), uint64(member)))
		c, reference := g.dial(member), startGroup(t, 1).dial(0)
		if member == g.leader() {
			c.do("HELLO 3")
			reference.do("HELLO 3")
		}
		for range size.Pick(12, 200) {
			var lines []string
			for range 1 + r.IntN(60) {
				lines = append(lines, drawCommands(r)...)
			}
			for i, reply := range c.pipeline(lines...) {
				require.Equal(t, reference.do(lines[i]), reply, "command %d of %.40q", i, lines)
			}
		}
		g.AwaitEven()
		for i := range g.nodes {
			require.Equal(t, reference.do("DEBUG DIGEST"), g.dial(i).do("DEBUG DIGEST"))
		}
	})
}

// orderedLoad has clients whose pipelines increment counters and read them in between. Each counter has one client.
type orderedLoad struct {
	t         *testing.T
	pipelines atomic.Int64
}

// startOrderedLoad starts a client for each list of keys. They run until the result is called.
func startOrderedLoad(t *testing.T, addr string, keys ...[]string) (_ *orderedLoad, stop func()) {
	t.Helper()
	l := &orderedLoad{t: t}
	var stopped atomic.Bool
	var clients sync.WaitGroup
	for i, own := range keys {
		c, r := dial(t, addr), rand.New(rand.NewPCG(seed.Of(t), uint64(i)))
		clients.Go(func() {
			for values := map[string]int{}; !stopped.Load() && l.check(c.Conn, r, own, values); l.pipelines.Add(1) {
				time.Sleep(time.Duration(r.IntN(3000)) * time.Microsecond)
			}
		})
	}
	return l, func() {
		stopped.Store(true)
		clients.Wait()
	}
}

// check sends one pipeline, and reports whether each reply has shown exactly the earlier writes.
func (l *orderedLoad) check(c *process.Conn, r *rand.Rand, keys []string, values map[string]int) bool {
	var commands, want []string
	for range 20 {
		key := keys[r.IntN(len(keys))]
		if r.IntN(2) == 0 {
			values[key]++
			commands = append(commands, "APPEND "+key+" x")
		} else {
			commands = append(commands, "STRLEN "+key)
		}
		want = append(want, strconv.Itoa(values[key]))
	}
	err := c.SendRaw(strings.Join(commands, "\r\n")+"\r\n", len(commands))
	for i := 0; err == nil && i < len(commands); i++ {
		v, failed := c.Receive()
		err = failed
		if err == nil && !assert.Equal(l.t, want[i], show(v), "command %d of %q", i, commands) {
			return false
		}
	}
	return assert.NoError(l.t, err)
}

func (l *orderedLoad) awaitMore() {
	l.t.Helper()
	enough := l.pipelines.Load() + 20
	require.Eventually(l.t, func() bool { return l.pipelines.Load() >= enough || l.t.Failed() }, patience, time.Millisecond)
}

func TestReadsKeepTheirPlaceThroughFailovers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding, func(o *server.Options) { o.Replica.RequestTimeout = patience })
		const stays = 0
		l, stop := startOrderedLoad(t, g.nodes[stays].Addr(), []string{"a", "b"}, []string{"c"})
		defer stop()
		for range 3 {
			l.awaitMore()
			if leader := g.leader(); leader == stays {
				g.nodes[stays].TransferLeadership()
			} else {
				g.nodes[leader].Crash()
				require.ErrorContains(t, g.halt(leader), "a test has failed the disk")
				l.awaitMore()
				g.start(leader)
				g.awaitReady()
			}
		}
		l.awaitMore()
	})
}

// slowFsync makes each fsync take a moment, in which further pipelines are admitted.
func slowFsync(o *server.Options) {
	o.FS = vfs.Hook(func(op *vfs.Op) error {
		if op.Kind == vfs.OpSync {
			time.Sleep(2 * time.Millisecond)
		}
		return nil
	}).FS(vfs.OS)
}

func TestReadsKeepTheirPlaceWhileShardsMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, forwarding, slowFsync)
		c.change("MOVE 0-16383 1")
		c.settle()
		g := c.groups[0]
		g.requireOneSlot(0, g.dial(0), "INCR {stays}, GET {moves}, INCR {moves}, GET {stays}, INCR {stays}", `1, nil, 1, "1", 2`)

		var keys [][]string
		for i := range 16 {
			keys = append(keys, []string{fmt.Sprint("{stays}", i), fmt.Sprint("{moves}", i)})
		}
		l, stop := startOrderedLoad(t, g.nodes[0].Addr(), keys...)
		defer stop()
		for round := range size.Pick(9, 21) { // each move meets a rider only by chance
			l.awaitMore()
			c.change(fmt.Sprintf("MOVE %d %d", shard.Of([]byte("moves")), 2-round%2))
			c.settle()
		}
		l.awaitMore()
	})
}

func TestAnEvictionSharesTheSlotOfTheNextWrite(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c, value := g.dial(member), strings.Repeat("v", 20_000)
		c.do("CONFIG SET maxmemory 1mb maxmemory-policy allkeys-lru")
		write := func(from, to int) {
			for i := from; i < to; i++ {
				require.Equal(t, "OK", c.do(fmt.Sprintf("SET key:%d %s", i, value)))
			}
		}
		write(0, 60)
		evicted := c.infoNumber("evicted_keys")
		slots := g.slotsOf(member, func() { write(60, 80) })
		require.Greater(t, c.infoNumber("evicted_keys"), evicted)
		if !bubble.Real { // a busy machine may outlast the wait
			require.LessOrEqual(t, slots, int64(21))
		}
	})
}

func TestFinishedRepliesDoNotWaitForTheWholePipeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const fsync, slots = 5 * time.Millisecond, 40
		var lagging atomic.Int64
		g := slowLogs(t, &lagging, func() { time.Sleep(fsync) })
		c := g.served(g.leader())
		lagging.Store(int64(g.leader()))
		begun := time.Now()
		require.NoError(t, c.SendRaw(strings.Repeat("INCR n\r\nCLIENT GETNAME\r\n", slots), 0))
		require.Equal(t, "1", c.next())
		first := time.Since(begun)
		for range 2*slots - 1 {
			c.next()
		}
		require.True(t, bubble.Real || first < time.Since(begun)/2, "the first reply came after %v of %v", first, time.Since(begun))
	})
}

func TestAReadFindsTheKeyThatItsPipelineHasJustCached(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu"} {
		bubble.Run(t, policy, func(t *testing.T) {
			c, value := startGroup(t, 1).dial(0), strings.Repeat("v", 3000)
			c.do("CONFIG SET maxmemory 2mb maxmemory-policy " + policy)
			for round := range 10 {
				var lines []string
				for i := range 200 {
					lines = append(lines, fmt.Sprintf("SET %d:%d %s", round, i, value), fmt.Sprintf("STRLEN %d:%d", round, i))
				}
				require.NotContains(t, c.pipeline(lines...), "0")
			}
			require.Positive(t, c.infoNumber("evicted_keys"))
		})
	}
}

func TestACacheEvictsForAPipelineOfShortCommandsThatAddMuch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 64 << 20 })
		c := g.dial(0)
		c.do("CONFIG SET maxmemory-policy allkeys-lru")
		var commands []string
		for i := range 300 {
			commands = append(commands, fmt.Sprintf("SETRANGE key:%d 200000 v", i), fmt.Sprintf("STRLEN key:%d", i))
		}
		require.Equal(t, slices.Repeat([]string{"200001"}, len(commands)), c.pipeline(commands...))
		require.Positive(t, c.infoNumber("evicted_keys"))
	})
}

func TestPopsOfManyColdListsTakeSeveralSlots(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1, inproc.Spilling)
		c := g.dial(0)
		c.do("CONFIG SET values-on-disk yes")
		var pops []string
		for i := range 48 {
			c.do(fmt.Sprintf("RPUSH q%d job%s", i, strings.Repeat(" "+strings.Repeat("x", 1000), 300)))
			pops = append(pops, fmt.Sprint("LPOP q", i))
		}
		require.Eventually(t, g.Nodes[0].Spill, patience, time.Millisecond)
		slots := g.slotsOf(0, func() {
			require.Equal(t, slices.Repeat([]string{`"job"`}, len(pops)), c.pipeline(pops...))
		})
		require.GreaterOrEqual(t, slots, int64(3))
	})
}

func TestRidersOfATemporaryKeyGetTheirReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 }).dial(0)
		c.do("SETBIT day 8000000 1")
		lines := slices.Repeat([]string{"BITOP NOT tmp day", "BITCOUNT tmp", "DEL tmp"}, 60)
		before := c.infoNumber("slot_commit")
		require.Equal(t, slices.Repeat([]string{"1000001", "8000007", "1"}, 60), c.pipeline(lines...))
		require.GreaterOrEqual(t, c.infoNumber("slot_commit")-before, 3.0, "the work of a slot is bounded")
	})
}

func TestARiderThatLosesItsViewCostsNoPop(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const jobs = 44
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 256 << 20 })
		other, worker := g.dial(0), rawConn(t, g.nodes[0].Addr())
		other.do("SETRANGE large 1999999 x")
		var lines string
		for i := range jobs {
			other.do(fmt.Sprint("COPY large ", i))
			lines += fmt.Sprintf("INCR n\r\nGET %d\r\n", i)
		}
		_, err := io.WriteString(worker, lines+"INCR n\r\n")
		require.NoError(t, err)
		other.await(fmt.Sprintf(`"%d"`, jobs+1), "GET n")
		for i := range jobs {
			other.do(fmt.Sprint("SET ", i, " short"))
		}
		time.Sleep(3 * time.Second) // virtual: the worker does not read yet

		replies, lost := resp.NewReplyReader(worker, resp.ReplyOptions{}), 0
		for i := range 2*jobs + 1 {
			v, err := replies.ReadReply()
			require.NoError(t, err)
			switch {
			case i%2 == 0:
				require.EqualValues(t, i/2+1, v.Int)
			case v.Err() != nil:
				require.ErrorContains(t, v.Err(), "send the read again")
				lost++
			default:
				require.Len(t, v.Str, 2_000_000)
			}
		}
		require.Positive(t, lost)
	})
}

func TestManyDeepPipelinesOnASmallMemberGetAllReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const clients, pairs = 40, 500
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 })
		value := strings.Repeat("x", 2000)
		other := g.dial(0)
		other.do("SET v " + value)
		for range clients {
			other.do("RPUSH q" + strings.Repeat(" job", pairs))
		}
		var workers sync.WaitGroup
		for range clients {
			c := g.dial(0)
			workers.Go(func() {
				replies := c.pipeline(slices.Repeat([]string{"LPOP q", "GET v"}, pairs)...)
				assert.True(t, slices.Equal(slices.Repeat([]string{`"job"`, strconv.Quote(value)}, pairs), replies))
			})
		}
		workers.Wait()
	})
}

func TestUnreadLargeReadsCostNoPop(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const clients, pairs = 8, 3
		g := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 })
		other := g.dial(0)
		other.do("SETRANGE large 3999999 x")
		other.do("RPUSH q" + strings.Repeat(" job", clients*pairs))
		var workers []*resp.ReplyReader
		for range clients {
			worker := rawConn(t, g.nodes[0].Addr())
			_, err := io.WriteString(worker, strings.Repeat("LPOP q\r\nGET large\r\n", pairs))
			require.NoError(t, err)
			workers = append(workers, resp.NewReplyReader(worker, resp.ReplyOptions{}))
		}
		time.Sleep(7 * time.Second) // virtual
		for _, replies := range workers {
			for i := range 2 * pairs {
				v, err := replies.ReadReply()
				require.NoError(t, err)
				require.Len(t, v.Str, []int{3, 4_000_000}[i%2])
			}
		}
	})
}

func TestAPartEndsWithItsPlaces(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 32 << 20 }).dial(0) // one client gets 192 places
		c.do("SET k v")
		before := c.infoNumber("slot_commit")
		require.Equal(t, slices.Repeat([]string{"OK", `"v"`}, 500), c.pipeline(slices.Repeat([]string{"SET other v", "GET k"}, 500)...))
		require.GreaterOrEqual(t, c.infoNumber("slot_commit")-before, 3.0)
	})
}
