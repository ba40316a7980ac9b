package main

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

const clusterPassword = "a-password"

func withSecret(o *server.Options) { o.ClusterSecret, o.Password = "0123456789abcdef", clusterPassword }

func withForwarding(o *server.Options) { o.Forward = true }

// loggedIn is at for members with the option withSecret.
func loggedIn(t *testing.T, addrs ...string) func(args ...string) outcome {
	t.Helper()
	env := func(name string) (string, bool) { return clusterPassword, name == "DISKV_PASSWORD" }
	return func(args ...string) outcome {
		t.Helper()
		return ctlWith(t, env, "", append([]string{"--addr", strings.Join(addrs, ","), "--timeout", "1m"}, args...)...)
	}
}

// plainConn is a client that follows no redirection, and repeats nothing.
type plainConn struct {
	*process.Conn
	t *testing.T
}

func dialPlain(t *testing.T, addr string, login ...string) plainConn {
	t.Helper()
	conn, err := process.Dial(addr)
	require.NoError(t, err)
	conn.Timeout = patience
	t.Cleanup(conn.Close)
	c := plainConn{conn, t}
	if len(login) > 0 {
		require.Eventually(t, func() bool { return c.do(append([]string{"AUTH"}, login...)...) == "OK" }, patience, 10*time.Millisecond)
	}
	return c
}

// do returns the text of a reply or of a failure.
func (c plainConn) do(args ...string) string {
	v, err := c.Do(args...)
	switch {
	case v.Str != nil:
		return string(v.Str)
	case err != nil:
		return err.Error()
	case v.Elems != nil:
		return strings.Join(texts(v.Elems), " ")
	}
	return fmt.Sprint(v.Int)
}

func (c plainConn) expect(want string, args ...string) {
	c.t.Helper()
	require.Equal(c.t, want, c.do(args...), args)
}

func awaitService(t *testing.T, g *inproc.Group, member int, want paxos.Service) {
	t.Helper()
	require.Eventually(t, func() bool {
		s, err := g.Nodes[member].Status()
		return err == nil && s.Ready && s.Service == want && s.Served > 0
	}, patience, 5*time.Millisecond, "member %d is %v", member, want)
}

const counters = 16

// count increments counters in many shards until stop, which returns their expected values.
func count(t *testing.T, conns ...plainConn) (progress func(), stop func() [counters]int64) {
	t.Helper()
	var done [counters]atomic.Int64
	var ended atomic.Bool
	var running sync.WaitGroup
	for _, c := range conns {
		running.Go(func() {
			for i := 0; !ended.Load(); i = (i + 1) % counters {
				v, err := c.Do("INCR", fmt.Sprint("app:", i))
				if !assert.NoError(t, err) || !assert.NoError(t, v.Err()) {
					return
				}
				done[i].Add(1)
			}
		})
	}
	stop = func() (want [counters]int64) {
		ended.Store(true)
		running.Wait()
		for i := range want {
			want[i] = done[i].Load()
		}
		return want
	}
	t.Cleanup(func() { stop() })
	return func() {
		before := done[0].Load()
		require.Eventually(t, func() bool { return done[0].Load() > before+int64(len(conns)) }, patience, time.Millisecond)
	}, stop
}

func TestClusterCreateUnderLoad(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, masters := inproc.Start(t, 3, withSecret, withForwarding), inproc.StartShardmasters(t, 1, withSecret)
		second := inproc.StartSharded(t, masters, 2, 1, withSecret)
		do, admin := loggedIn(t, g.Addrs[0]), dialPlain(t, g.Addrs[0], clusterPassword)
		admin.expect("OK", "ACL", "SETUSER", "app", "on", ">its-password", "~app:*", "+@all")
		admin.expect("OK", "CONFIG", "SET", "maxmemory-policy", "volatile-ttl")
		admin.expect("lib", "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('peek', function(keys) return redis.call('GET', keys[1]) end)")
		app := func(addr string) plainConn { return dialPlain(t, addr, "app", "its-password") }
		reader, waiter := app(g.Addrs[1]), app(g.Addrs[2])
		progress, stop := count(t, app(g.Addrs[0]), app(g.Addrs[1]), app(g.Addrs[2]))
		const queue = "app:{a}queue" // group 2 gets its shard
		popped := make(chan string, 1)
		go func() { popped <- waiter.do("BLPOP", queue, "0") }()
		retried(t, "blocked_clients:1", func(...string) outcome {
			return outcome{stdout: dialPlain(t, g.Addrs[2], clusterPassword).do("INFO", "clients")}
		})
		progress()

		got := do("cluster", "create", masters.Addrs[0])
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		require.Contains(t, got.stdout, "group 1 is the first group of the sharded cluster")
		progress()
		got = do("shard", "join", "2", second.Addrs[0])
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		progress()
		reader.expect("1", "RPUSH", queue, "job")
		require.Equal(t, queue+" job", <-popped)

		for i, want := range stop() {
			reader.expect(fmt.Sprint(want), "FCALL", "peek", "1", fmt.Sprint("app:", i))
		}
		heir := app(second.Addrs[0])
		require.NotEqual(t, "0", heir.do("DBSIZE"))
		heir.expect("maxmemory-policy volatile-ttl", "CONFIG", "GET", "maxmemory-policy")
		require.Contains(t, heir.do("GET", "other"), "NOPERM")
		require.Contains(t, reader.do("MGET", "app:1", "app:2"), "CROSSSLOT")
		require.Equal(t, cli.ExitOK, do("cluster", "create", masters.Addrs[0]).status, "a repetition")
	})
}

func TestMembersReturnToAConvertedGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, masters := inproc.Start(t, 3, withForwarding, func(o *server.Options) { o.Replica.WindowBytes = 64 << 10 }), inproc.StartShardmasters(t, 1)
		second := inproc.StartSharded(t, masters, 2, 1)
		old := openClient(t, g)
		require.NoError(t, old.Put(t.Context(), "a", []byte("before")))
		absent := (g.Leader() + 1) % 3
		g.Stop(absent)
		do := at(t, g.Addrs...)
		got := do("--timeout", "1m", "cluster", "create", masters.Addrs[0])
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		require.Contains(t, got.stdout, "the reads at "+g.Addrs[absent]+" are not in this report")
		got = do("--timeout", "1m", "shard", "join", "2", second.Addrs[0])
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		require.NoError(t, old.Put(t.Context(), "a", []byte("after")), "a client from before the conversion")

		plain := g.Options[absent]
		sharded := plain
		sharded.Service, sharded.Shardmasters = paxos.ServiceSharded, masters.Addrs
		sharded.Forward, sharded.ForwardIfConverted = false, true // as diskvd has it
		for i, start := range []struct {
			options server.Options
			lost    bool
		}{{sharded, false}, {plain, false}, {sharded, true}, {plain, true}, {sharded, true}, {plain, false}} {
			if i == 3 { // the others now send a snapshot instead of their log
				require.NotContains(t, g.Logs[absent].String(), "snapshot installed")
				for range 8 {
					require.NoError(t, old.Put(t.Context(), "b", make([]byte, 32<<10)))
				}
				for other := range 3 {
					if other != absent {
						dialPlain(t, g.Addrs[other]).expect("OK", "SAVE")
					}
				}
			}
			if start.lost {
				require.NoError(t, os.RemoveAll(plain.Dir))
			}
			g.Options[absent] = start.options
			g.Run(absent)
			awaitService(t, g, absent, paxos.ServiceSharded)
			g.AwaitEven()
			c := dialPlain(t, g.Addrs[absent])
			c.expect("after", "GET", "a")
			require.Contains(t, c.do("INFO", "diskv"), "shardmasters:"+masters.Addrs[0])
			g.Stop(absent)
		}
		require.Contains(t, g.Logs[absent].String(), "snapshot installed")
	})
}

func TestMembersChangeAroundAConversion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, masters := inproc.Start(t, 1, inproc.Joinable, withSecret, withForwarding), inproc.StartShardmasters(t, 1, withSecret)
		second := inproc.StartSharded(t, masters, 2, 1, withSecret)
		dialPlain(t, g.Addrs[0], clusterPassword).expect("OK", "SET", "a", "v")
		heir := g.Join()
		do := loggedIn(t, g.Addrs[heir])
		succeed := func(args ...string) {
			t.Helper()
			got := do(args...)
			require.Equal(t, cli.ExitOK, got.status, got.stdout+got.stderr)
		}
		succeed("member", "remove", "0")
		require.Error(t, g.AwaitEnd(0))
		succeed("cluster", "create", masters.Addrs[0])
		succeed("shard", "join", "2", second.Addrs[0])

		withFlag := func(o *server.Options) { o.Service, o.Shardmasters = paxos.ServiceSharded, masters.Addrs }
		for _, i := range []int{g.Join(), g.Join(withFlag)} {
			g.Stop(i)
			g.Run(i)
			awaitService(t, g, i, paxos.ServiceSharded)
			dialPlain(t, g.Addrs[i], clusterPassword).expect("v", "GET", "a")
			retried(t, g.Addrs[i], do, "shard", "query", "--json")
		}
	})
}

func TestBackupDoesNotTakeAConvertedGroupForAPlainOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, masters := inproc.StartSteady(t, 3), inproc.StartShardmasters(t, 1)
		succeeds(t, at(t, g.Addrs...)("--timeout", "1m", "cluster", "create", masters.Addrs[0]))
		lagging := startProxy(t, g.Addrs[(g.Leader()+1)%3], 0, strings.NewReplacer("service:sharded", "service:plain\r\n"))
		fails(t, cli.ExitFailure, "has become a sharded one", at(t, lagging)("--timeout", "1m", "backup", "--to", t.TempDir()))
	})
}
