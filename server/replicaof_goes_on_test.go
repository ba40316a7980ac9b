package server_test

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestOnlyTheMemoryOfTheMembersBindsAFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, source := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 4 << 20 }), newScriptedSource(t)
		c := g.dial(0)
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 100kb maxmemory-policy allkeys-lru"))
		require.Equal(t, "OK", c.do(source.replicaOf()))
		source.accept()
		source.copy("")
		source.stream("SETRANGE a 1500000 x", "SETRANGE b 1500000 x")
		source.wait()
		require.Equal(t, "2", c.do("DBSIZE"))

		reached := source.offset
		source.stream("SET c 1")
		require.Contains(t, awaitInfo(c, "source_state:stopped"), "--max-memory")
		g.stop(0)
		g.Options[0].MaxMemoryBytes *= 2
		g.start(0)
		require.Contains(t, source.accept(), fmt.Sprint("PSYNC id ", reached+1))
		source.offset = reached
		source.write("+CONTINUE\r\n")
		source.stream("SET c 1")
		source.wait()
		require.Equal(t, "3", g.dial(0).do("DBSIZE"))
	})
}

func TestANodeOfARedisClusterIsNoSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, source := startGroup(t, 1).dial(0), newScriptedSource(t)
		source.texts = map[string]string{"INFO": "cluster_enabled:1\r\n", "CLUSTER": "a :1@2 myself,master - 0 0 1 connected 0-8191\n"}
		require.Equal(t, "OK", c.do(source.replicaOf()))
		require.Equal(t, []string{"INFO", "CLUSTER NODES"}, source.acceptUntil("CLUSTER"))
		require.Regexp(t, "only 8192 of its 16384 slots.*diskvctl import", awaitInfo(c, "source_state:stopped"))

		source.texts["CLUSTER"] = "a :1@2 myself,master - 0 0 1 connected 0-16383\n"
		require.Equal(t, "OK", c.do(source.replicaOf()))
		require.Contains(t, source.accept(), "PSYNC ? -1")
	})
}

func TestAFormerSourceOfRedis6GetsNothingThatItLacks(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, source := startGroup(t, 1), newScriptedSource(t)
		c := g.dial(0)
		source.texts = map[string]string{"INFO": "redis_version:6.2.6\r\n"}
		require.Equal(t, "OK", c.do(source.replicaOf()))
		source.accept()
		source.copy("")
		source.stream("XADD x 1-1 f v", "XADD x MAXLEN 1 2-1 f v")
		source.wait()
		require.Equal(t, "OK", c.do("REPLICAOF NO ONE"))

		old := g.dialFeed(t, 0)
		require.Equal(t, "REDIS0009 0/x", old.fullCopy())
		require.Equal(t, `"l"`, c.args("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)"))
		require.NotContains(t, old.rest(), "FUNCTION")
		require.Contains(t, g.dialFeed(t, 0).continueFrom(old), `-NOMASTERLINK library "l" cannot go to the dialect redis-6.2`)
	})
}

func TestALibraryOfValkeyReachesNoRedis(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		redis := g.dialFeed(t, 0, "REPLCONF capa rdb-channel-repl")
		redis.fullCopy()
		require.Equal(t, `"l"`, g.dial(0).args("FUNCTION", "LOAD", "#!lua name=l\nserver.register_function('f', function() end)"))
		require.NotContains(t, redis.rest(), "FUNCTION")
		const port = "REPLCONF listening-port 6380"
		require.Contains(t, g.dialFeed(t, 0, port, "REPLCONF capa rdb-channel-repl").continueFrom(redis), `-NOMASTERLINK library "l" cannot go`)
		g.awaitLog(0, "a replica gets no copy")
		require.Contains(t, g.dial(0).args("INFO", "replication"), "feed_refusal:library")
		require.Equal(t, "REDIS0011 library", g.dialFeed(t, 0, port, "REPLCONF version 8.1.0").fullCopy())
		require.NotContains(t, g.dial(0).args("INFO", "replication"), "feed_refusal")
	})
}

func TestACopyWithoutRoomBesideTheOldKeysWaitsOnDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, source := startGroup(t, 1, func(o *server.Options) { o.MaxMemoryBytes = 4 << 20 }), newScriptedSource(t)
		c := g.dial(0)
		values := func(n int) (records string) { // of 16,000 bytes
			for i := range n {
				records += fmt.Sprintf("\x00\x04k%03d\x7e\x80%s", i, strings.Repeat("v", 16_000))
			}
			return records
		}
		c.pipeline("SETRANGE old 1800000 x", source.replicaOf())
		source.accept()
		source.write("+FULLRESYNC id 1000\r\n$1900000\r\nREDIS0009" + values(50))
		g.awaitLog(0, "waits on disk")
		require.NoError(t, source.conn.Close())

		source.texts = map[string]string{"INFO": "used_memory:1900000\r\n"}
		for records, problem := range map[string]string{values(140): "has no room", values(3) + "\x63": "in the full copy"} {
			source.accept()
			source.copy(records)
			awaitInfo(c, problem)
			require.Equal(t, "1", c.do("EXISTS old"), "the old keys outlast a bad copy")
			c.pipeline("REPLICAOF NO ONE", source.replicaOf())
		}

		source.texts = nil // the size is unknown, so the first attempt fails
		source.accept()
		mark := strings.Repeat("m", 40)
		_, _ = source.conn.Write([]byte("+FULLRESYNC id 1000\r\n$EOF:" + mark + "\r\nREDIS0009" + values(120) + "\xff" + strings.Repeat("\x00", 8) + mark))
		source.accept()
		source.copy(values(120))
		source.wait()
		require.Equal(t, []string{"0", "120"}, c.pipeline("EXISTS old", "DBSIZE"))
	})
}

func TestASourceThatRestartsEmptyErasesNoStandby(t *testing.T) {
	for name, restarted := range map[string]struct{ info, records string }{
		"an empty copy":          {"role:master", ""},
		"an AOF, and few keys":   {"uptime_in_seconds:0\r\nrdb_last_load_keys_loaded:0\r\naof_enabled:1\r\ndb0:keys=1,expires=0", "\x00\x03new\x01v"},
		"writes after its start": {"uptime_in_seconds:0\r\nrdb_last_load_keys_loaded:0\r\naof_enabled:0", "\x00\x03new\x01v"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				g, source := startGroup(t, 1), newScriptedSource(t)
				c := g.dial(0)
				require.Equal(t, "OK", c.do(source.replicaOf()))
				source.accept()
				source.copy("\x00\x01k\x01v\x00\x01l\x01v\x00\x01m\x01v")
				source.wait()

				require.NoError(t, source.conn.Close())
				source.texts = map[string]string{"INFO": restarted.info}
				source.accept()
				source.copyOf("another", restarted.records)
				require.Contains(t, awaitInfo(c, "source_state:stopped"), "the source has begun again without data")
				require.Equal(t, `"v"`, c.do("GET k"))

				require.Equal(t, []string{"OK", "OK"}, c.pipeline("REPLICAOF NO ONE", source.replicaOf()))
				source.accept()
				source.copyOf("another", restarted.records)
				source.wait()
				require.Equal(t, "nil", c.do("GET k"))
			})
		})
	}
}

func TestASingleNodeThatLosesItsDiskErasesNoStandby(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		source, standby := steadyGroup(t, 1, overTCP), steadyGroup(t, 1)
		c := standby.dial(0)
		require.Equal(t, "OK", source.dial(0).do("SET k v"))
		require.Equal(t, "OK", c.do("REPLICAOF "+strings.Replace(source.nodes[0].Addr(), ":", " ", 1)))
		c.await(`"v"`, "GET k")

		source.opts[0].Listen = source.nodes[0].Addr()
		standby.stop(0)
		source.stop(0)
		require.NoError(t, os.RemoveAll(source.opts[0].Dir))
		source.start(0)
		require.Equal(t, "OK", source.dialLeader().do("SET heartbeat 1"))
		standby.start(0)
		standby.AwaitReady()
		c = standby.dial(0)
		require.Contains(t, awaitInfo(c, "source_state:stopped"), "the source has begun again without data")
		require.Equal(t, `"v"`, c.do("GET k"))
	})
}

func TestASourceIsNotAskedForACopyThatHasFailedTwice(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		g, source := startGroup(t, 1), newScriptedSource(t)
		c := g.dialLeader()
		breakOff := func(info, sent string) {
			source.texts = map[string]string{"INFO": info}
			source.accept()
			source.write("+FULLRESYNC id 1000\r\n" + sent)
			require.NoError(t, source.conn.Close())
		}
		begun := "$EOF:" + strings.Repeat("m", 40) + "\r\nVALKEY081"
		require.Equal(t, "OK", c.do(source.replicaOf()))
		for _, accident := range []string{"run_id:a\r\ncluster_id:1", "run_id:a\r\ncluster_id:1", "run_id:b", "run_id:c"} {
			breakOff(accident, begun)
		}
		breakOff("run_id:c", "")
		require.Regexp(t, "the full copy has failed twice: .*its log has the cause.*import --check", awaitInfo(c, "source_state:stopped"))

		require.Equal(t, "OK", c.do(source.replicaOf()))
		breakOff("run_id:c", begun)
		source.accept()
		source.write("+FULLRESYNC id 1000\r\n" + begun + "\x17\x06routes\x00\xff" + strings.Repeat("\x00", 8) + strings.Repeat("m", 40))
		require.Regexp(t, `key "routes" in database 0: diskv has no path hashes`, awaitInfo(c, "source_state:stopped"))
	})
}

func TestACopyThatFillsTheDiskTwiceIsTheLast(t *testing.T) {
	bubble.Parallel(t)
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1 << 30)
		g := startGroup(t, 1, func(o *server.Options) {
			o.MinFreeBytes, o.FS = 1<<20, freeSpace{vfs.OS, func() (int64, error) { return free.Load(), nil }}
		})
		source := newScriptedSource(t)
		c := g.dialLeader()
		require.Equal(t, "OK", c.do(source.replicaOf()))
		for range 2 {
			free.Store(1 << 30)
			source.accept()
			source.write("+FULLRESYNC id 1000\r\n$1000\r\nREDIS0009")
			awaitInfo(c, "source_state:copying")
			free.Store(1 << 19)
			c.eventually("INFO everything", "disk_low:1", true)
			source.write("\x00\x01k\x01v")
			awaitInfo(c, "--min-free-bytes")
		}
		require.Contains(t, awaitInfo(c, "source_state:stopped"), "enlarge that disk")
	})
}
