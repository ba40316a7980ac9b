package server_test

import (
	"cmp"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/server"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestAShardThatDoesNotFitStaysInService(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		c.change("MOVE 0-8191 1")
		c.change("MOVE 8192-16383 2")
		c.settle()
		one, two := c.groups[0].dial(0), c.groups[1].dial(0)
		large, small, own := tagIn(100, 199), tagIn(200, 299), tagIn(9000, 9999)
		one.do("SETRANGE " + large + " 5000000 x")
		one.do("SET " + small + " v")
		require.Equal(t, "OK", two.do("CONFIG SET maxmemory 3mb"))
		c.change("MOVE 100-299 2")
		c.groups[0].awaitInfo(0, fmt.Sprint("misfit_shard:", shard.Of([]byte(large))))
		lacking := one.infoNumber("misfit_lacking_bytes")
		require.InDelta(t, 2.2e6, lacking, 1e5)
		require.Equal(t, "5000002", one.do("APPEND "+large+" x"))
		require.Equal(t, `"v"`, two.do("GET "+small))
		require.Equal(t, "OK", two.do("SET "+own+" v"))

		require.Equal(t, "OK", two.do(fmt.Sprint("CONFIG SET maxmemory ", 3<<20+int64(lacking)+10_000))) // with the two writes since
		c.settle()
		require.Equal(t, "5000002", two.do("STRLEN "+large))
		require.NotContains(t, one.do("INFO diskv"), "misfit")
	})
}

func TestAShardStaysUntilTheDiskOfItsTargetTakesIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const least, plenty = 64 << 20, 1 << 30
		var free atomic.Int64
		free.Store(plenty)
		c := startCluster(t, 2, func(o *server.Options) {
			if o.Group == 2 {
				o.MinFreeBytes = least
				o.FS = freeSpace{cmp.Or(o.FS, vfs.OS), func() (int64, error) { return free.Load(), nil }}
			}
		})
		c.change("MOVE 0-8191 1")
		c.settle()
		one, large := c.groups[0].dial(0), tagIn(100, 199)
		one.do("SETRANGE " + large + " 5000000 x")
		free.Store(least - 20e6)
		c.groups[1].awaitInfo(0, "disk_low:1")
		c.change("MOVE 100-199 2")
		c.groups[0].awaitInfo(0, "misfit_lacks_disk:1")
		require.InDelta(t, 30e6, one.infoNumber("misfit_lacking_bytes"), 1e6)

		free.Store(least + 6e6) // enough for the log, but not for a snapshot too
		c.groups[0].awaitInfo(0, fmt.Sprint("misfit_shard:", shard.Of([]byte(large))))
		require.InDelta(t, 4e6, one.infoNumber("misfit_lacking_bytes"), 1e6)
		require.Equal(t, "5000002", one.do("APPEND "+large+" x"))

		free.Store(plenty)
		c.settle()
		require.Equal(t, "5000002", c.groups[1].dial(0).do("STRLEN "+large))
	})
}

func TestSeveralSourcesShareTheFreeMemoryOfTheirTarget(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.change("MOVE 0-8191 1")
		c.change("MOVE 8192-16383 2")
		c.settle()
		tags := []string{tagIn(0, 8191), tagIn(8192, 16383)}
		for i, tag := range tags {
			c.groups[i].dial(0).do("SETRANGE " + tag + " 3000000 x")
		}
		three := c.groups[2].dial(0)
		require.Equal(t, "OK", three.do("CONFIG SET maxmemory 5mb"))
		c.change("MOVE 0-16383 3")
		three.await("1", "DBSIZE")
		time.Sleep(20 * time.Second) // virtual: each source has had its turns
		require.Equal(t, "1", three.do("DBSIZE"))
		require.Less(t, three.infoNumber("used_memory_dataset"), 4e6)

		require.Equal(t, "OK", three.do("CONFIG SET maxmemory 8mb"))
		c.settle()
		require.Equal(t, "2", three.do("DBSIZE"))
	})
}

func TestTheSlotMapNamesTheLeaderOfANewGroupAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 1, 3, nil)
		joining := steadyGroup(t, 3, func(o *server.Options) {
			o.Service, o.Group, o.Shardmasters = paxos.ServiceSharded, 2, c.addrs(c.masters)
		})
		require.NotZero(t, joining.leader(), "the first member is the guess for an unknown leader")
		one := c.groups[0].dialLeader()
		masters := func() map[string]bool {
			slots, err := one.Do("CLUSTER", "SLOTS")
			require.NoError(t, err)
			named := map[string]bool{}
			for _, row := range slots.Elems {
				named[string(row.Elems[2].Elems[2].Str)] = true
			}
			return named
		}
		c.change("JOIN 2 " + strings.Join(c.addrs(joining), " "))
		var first map[string]bool
		require.Eventually(t, inproc.BackOff(func() bool {
			first = masters()
			return len(first) == 2
		}), patience, time.Millisecond)
		c.groups = append(c.groups, joining)
		c.settle()
		if !bubble.Real { // a slow machine may exceed the wait for the answer
			require.Contains(t, first, strings.Trim(joining.dialLeader().do("CLUSTER MYID"), `"`))
		}
	})
}

func TestTheSlotMapStaysSmallDuringAMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		c.change("MOVE 0-16383 1")
		c.settle()
		one := c.groups[0].dial(0)
		var writes []string
		for i := range 1000 {
			writes = append(writes, fmt.Sprint("SET ", i, " ", strings.Repeat("v", 1+i*7%200)))
		}
		one.pipeline(writes...)
		require.Equal(t, "OK", one.do("CONFIG SET max-copy-throughput 100kb"))
		c.change("MOVE 0-16383 2")
		require.Eventually(t, func() bool { return one.infoNumber("shards_served") < shard.Count/2 }, patience, 20*time.Millisecond)
		slots, err := one.Do("CLUSTER", "SLOTS")
		require.NoError(t, err)
		require.Len(t, slots.Elems, 2)
	})
}

func TestAForwardingLeaderWaitsOnceForAStalledMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, func(o *server.Options) { o.Forward = true })
		c.change("MOVE 0-8191 1")
		c.change("MOVE 8192-16383 2")
		c.settle()
		moving, own := tagIn(100, 199), tagIn(9000, 9999)
		c.groups[0].stop(0)
		c.change("MOVE 100-199 2")
		c.groups[1].awaitInfo(0, "shards_awaited:100")

		began := time.Now()
		replies := c.groups[1].dial(0).pipeline("GET "+moving, "EXISTS "+own, "GET "+moving, "INCR "+own)
		require.Equal(t, "0", replies[1])
		for _, i := range []int{0, 2, 3} {
			require.Contains(t, replies[i], "-TRYAGAIN")
		}
		if !bubble.Real {
			require.InDelta(t, 8, time.Since(began).Seconds(), 0.5)
		}
	})
}

func TestAShortMoveFailsNoCommandOfAnotherShard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		c.change("MOVE 0-8191 1")
		c.change("MOVE 8192-16383 2")
		c.settle()
		moving, own := tagIn(100, 199), tagIn(9000, 9999)
		c.groups[0].stop(0)
		c.change("MOVE 100-199 2")
		c.groups[1].awaitInfo(0, "shards_awaited:100")
		two, lines := c.groups[1].dial(0), []string{"INCR " + own, "INCR " + moving, "INCR " + own, "INCR " + moving}

		began := time.Now()
		replies := two.pipeline(lines...)
		require.Equal(t, "1", replies[0])
		for _, reply := range replies[1:] {
			require.Contains(t, reply, "TRYAGAIN")
		}
		if !bubble.Real {
			require.InDelta(t, 8, time.Since(began).Seconds(), 0.5, "a pipeline waits once")
		}

		two = c.groups[1].dial(0)
		back := time.AfterFunc(3*time.Second, func() { c.groups[0].start(0) })
		defer back.Stop()
		replies = two.pipeline(lines[:3]...)
		require.Equal(t, []string{"2", "3"}, []string{replies[0], replies[2]})
	})
}

func TestAFollowerAnswersWhatAReplicaOfRedisDoes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 1, 3, nil)
		g := c.groups[0]
		leader, plain, reader := g.dialLeader(), g.dial(g.follower()), g.dial(g.follower())
		plain.await("0", "DBSIZE")
		for i := range 20 {
			leader.do(fmt.Sprint("SET ", i, " v"))
			require.Equal(t, fmt.Sprint(i+1), plain.do("DBSIZE"), "never stale")
		}
		const reads, writes = "EVAL return(redis.call('GET',KEYS[1])) 1 7", "EVAL return(redis.call('DEL',KEYS[1])) 1 7"
		for _, line := range []string{"GET 7", reads, "XREAD BLOCK 10 STREAMS s $"} {
			require.Contains(t, plain.do(line), "MOVED", line)
		}
		for _, line := range []string{"FLUSHALL", "FLUSHDB", "FUNCTION FLUSH"} { // node-redis would repeat them at another group after MOVED
			require.Regexp(t, "^-READONLY ", plain.do(line), line)
		}
		reader.do("READONLY")
		require.Equal(t, `"v"`, reader.do(reads))
		require.Contains(t, reader.do(writes), "MOVED")
		require.Contains(t, reader.do("BLPOP l 1"), "MOVED")
		require.Equal(t, []string{"OK", "QUEUED", "QUEUED", `["v" -1]`}, reader.pipeline("MULTI", "GET 7", "TTL 7", "EXEC"))
		require.Equal(t, `[PONG "v"]`, reader.pipeline("MULTI", "PING", "GET 7", "EXEC")[3])
		mixed := reader.pipeline("MULTI", "GET 7", "DEL 7", "EXEC")
		require.Contains(t, mixed[2], "MOVED")
		require.Contains(t, mixed[3], "EXECABORT")
		require.Contains(t, plain.pipeline("MULTI", "GET 7", "EXEC")[1], "MOVED")
		time.AfterFunc(time.Second, func() { leader.do("XADD s 1 f v") })
		require.Contains(t, reader.do("XREAD BLOCK 5000 STREAMS s $"), "1-0")
		require.Equal(t, "21", plain.do("DBSIZE"))
	})
}
