package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/internal/sys/sockets"
	"diskv/paxos"
	"diskv/server/config"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience limits the wait for an event that must happen.
const patience = time.Minute

// noEnv is an empty environment.
func noEnv(string) (string, bool) { return "", false }

func envOf(vars map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		v, ok := vars[name]
		return v, ok
	}
}

func newOptions(env func(string) (string, bool)) *serveOptions {
	return &serveOptions{frame: newFrame(env, nil, io.Discard)}
}

// outcome is the exit status and the output of a finished run.
type outcome struct {
	status         int
	stdout, stderr string
}

func runNow(t *testing.T, env func(string) (string, bool), args ...string) outcome {
	t.Helper()
	var stdout, stderr bytes.Buffer
	status := run(t.Context(), args, env, new(hangups).listen, &stdout, &stderr)
	return outcome{status, stdout.String(), stderr.String()}
}

func TestUsageErrorsAreOneLine(t *testing.T) {
	for _, tt := range []struct {
		line string
		want string
	}{
		{"serve", `unknown command "serve" for diskvd: must be one of completion, demo, dev, help, proxy, shardmaster, version`},
		{"--nosuch", "unknown flag: --nosuch"},
		{"--index", "flag needs an argument: --index"},
		{"--index one", `--index "one": must be an integer without a unit`},
		{"--dir d extra", `unknown command "extra" for diskvd: must be one of completion, demo, dev, help, proxy, shardmaster, version`},
		{"--log xml", `--log "xml": must be text or json`},
		{"--snapshot-min-bytes 0", "--snapshot-min-bytes 0: must be above 0"},
		{"--min-free-bytes -1", "--min-free-bytes -1: must be above 0"},
		{"--election-timeout 10ms", "--election-timeout 10ms: must be between 150ms, which is three heartbeats, and 1m"},
		{"--max-clients 0", "--max-clients 0: must be above 0"},
		{"--max-value-bytes 10", "--max-value-bytes 10: must be between 1024 and 536870912"},
		{"--pprof", "--pprof: profiles are served at the address of --http: give it as well"},
		{"--max-copy-throughput -1", "--max-copy-throughput -1: must be 0, for no cap, or above"},
		{"--slow-sync -1s", "--slow-sync -1s: must be 0, for never, or above"},
		{"--slow-sync 5", `--slow-sync "5": must be a duration such as 100ms or 5s`},
		{"--listen here", `--listen: address "here" is neither host:port nor unix:/path`},
		{"--listen unix:", `--listen: address "unix:" has no path; write unix:/path`},
		{"--peers a:1,b:2,nowhere --listen a:1", `--peers, member 2: address "nowhere" is neither host:port nor unix:/path`},
		{"--peers a:1,b:2,a:1 --listen a:1", "--peers: members 0 and 2 have the same address, a:1"},
		{"--peers a:1,b:2,c:3 --index 3", "--index 3: --peers names members 0 to 2"},
		{"--index 1", "--index 1 requires --peers; omit both for a single node"},
		{"--index 0", "--index 0 requires --peers; omit both for a single node"},
		{"--peers a:1,b:2,c:3", "--index is required: --listen 127.0.0.1:7379 is not in --peers"},
		{"--peers a:1,b:2,c:3 --listen b:2 --index 0", "--index 0: --listen b:2 is member 1 in --peers"},
		{"--peers a:1,b:2,c:3 --listen :9 --index 0", "--listen :9: member 0 is a:1 in --peers; if that address leads to this member, add --advertise a:1"},
		{"--peers 10.0.0.1:1,10.0.0.2:1 --listen 10.0.0.3:1 --index 1", "--listen 10.0.0.3:1: member 1 is 10.0.0.2:1 in --peers; if that address leads to this member, add --advertise 10.0.0.2:1"},
		{"--peers a:1,b:2 --advertise c:3 --index 0", "--advertise c:3: member 0 is a:1 in --peers"},
		{"--peers 10.0.0.1:1,10.0.0.2:1 --listen 10.0.0.2:1 --bootstrap", "--bootstrap is for groups on one machine, and 10.0.0.1:1 may be another one: start the members without it, then run diskvctl init ADDRESS once"},
		{"--peers a:1,a:2,a:3,a:4,a:5,a:6,a:7,a:8 --listen a:1", "--peers names 8 members, a group has at most 7"},
		{"--dir=", "no data directory: give --dir"},
		{"dev --replicas 8", "--replicas 8: must be 1 to 7"},
		{"dev --port 65535", "--port 65535: must be 1 to 65533"},
		{"dev --http-port 65535", "--http-port 65535: must be 1 to 65533"},
		{"dev --pprof", "--pprof requires --http-port"},
		{"dev --groups 17", "--groups 17: must be 1 to 16"},
		{"--protected-mode no", "a switch takes its value after =, as in --protected-mode=no"},
		{"dev --index 1", "unknown flag: --index"},
		{"--group 0", "--group 0 is the shardmasters': groups have numbers from 1 on"},
		{"--shardmasters m:1,nowhere", `--shardmasters, member 1: address "nowhere" is neither host:port nor unix:/path`},
		{"--shardmasters m:1,b:2 --peers a:1,b:2 --listen a:1", "--shardmasters: b:2 is a member of this group by --peers"},
		{"--shardmasters m:1 --group 9223372036854775808", "--group 9223372036854775808: the numbers of groups go up to 9223372036854775807"},
		{"shardmaster --group 1", "unknown flag: --group"},
		{"shardmaster --shardmasters m:1", "unknown flag: --shardmasters"},
		{"shardmaster --peers a:1,b:2,c:3 --index 3", "--index 3: --peers names members 0 to 2"},
		{"shardmaster now", `1 argument given; usage: diskvd shardmaster [flags]`},
		{"version please", `1 argument given; usage: diskvd version [flags]`},
	} {
		got := runNow(t, noEnv, strings.Fields(tt.line)...)
		require.Equal(t, cli.ExitUsage, got.status, tt.line)
		command := "diskvd"
		if first, _, _ := strings.Cut(tt.line, " "); slices.Contains([]string{"completion", "demo", "dev", "shardmaster", "version"}, first) {
			command += " " + first
		}
		require.Equal(t, "diskvd: "+tt.want+" (see "+command+" --help)\n", got.stderr, tt.line)
		require.Empty(t, got.stdout)
	}
}

func TestHelp(t *testing.T) {
	for name, args := range map[string][]string{
		"help": {"--help"}, "dev-help": {"dev", "--help"}, "shardmaster-help": {"shardmaster", "--help"}, "proxy-help": {"proxy", "--help"},
	} {
		got := runNow(t, noEnv, args...)
		require.Equal(t, cli.ExitOK, got.status)
		require.Empty(t, got.stderr)
		golden := filepath.Join("testdata", name+".txt")
		if *rewrite {
			require.NoError(t, os.WriteFile(golden, []byte(got.stdout), 0o600))
		}
		want, err := os.ReadFile(golden)
		require.NoError(t, err)
		require.Equal(t, string(want), got.stdout)
	}
	require.Equal(t, runNow(t, noEnv, "--help"), runNow(t, noEnv, "help"))
	require.Equal(t, runNow(t, noEnv, "--help"), runNow(t, noEnv, "-h"))
}

func TestVersion(t *testing.T) {
	for _, name := range []string{"version", "--version"} {
		require.Equal(t, outcome{cli.ExitOK, "diskvd " + release.Version + "\n", ""}, runNow(t, noEnv, name))
	}
}

func TestFlagsFromEnvironment(t *testing.T) {
	env := envOf(map[string]string{
		"DISKV_DIR": "/from/env", "DISKV_MAX_CLIENTS": "5", "DISKV_PEERS": "a:1, b:2", "DISKV_INDEX": "1", "DISKV_ADVERTISE": "b:2", "DISKV_BOOTSTRAP": "true",
		"DISKV_SNAPSHOT_MIN_BYTES": "4096", "DISKV_SHARDMASTERS": "m:1, m:2", "DISKV_HTTP": "127.0.0.1:0",
		"DISKV_PPROF": "true", "DISKV_SLOW_SYNC": "1s",
	})
	o := newOptions(noEnv)
	cmd := serveCommand(o)
	require.NoError(t, cmd.ParseFlags([]string{"--max-clients", "7"}))
	require.NoError(t, cli.Environment(cmd.Flags(), env))
	opts, err := o.options(cmd)
	require.NoError(t, err)
	require.Equal(t, "/from/env", opts.Dir)
	require.Equal(t, 7, opts.MaxClients, "the flag wins")
	require.Equal(t, []string{"a:1", "b:2"}, opts.Peers)
	require.Equal(t, 1, opts.Index)
	require.True(t, opts.Bootstrap)
	require.True(t, opts.Pprof)
	require.Equal(t, time.Second, opts.SlowSync)
	require.EqualValues(t, 4096, opts.Replica.SnapshotMinBytes)
	require.Equal(t, paxos.ServiceSharded, opts.Service)
	require.Equal(t, []string{"m:1", "m:2"}, opts.Shardmasters)
	require.Equal(t, "127.0.0.1:7379", opts.Listen, "an unset flag has its default")

	got := runNow(t, envOf(map[string]string{"DISKV_INDEX": "one", "DISKV_VERSION": "1.2"}))
	require.Equal(t, cli.ExitUsage, got.status)
	require.Equal(t, "diskvd: environment variable DISKV_INDEX: invalid value \"one\": must be an integer without a unit (see diskvd --help)\n", got.stderr)
}

// daemon is a run in the background.
type daemon struct {
	stop           context.CancelFunc
	done           chan struct{}
	status         int
	stdout, stderr buffer
	hangups        hangups
}

// hangups delivers SIGHUP to a run. In a bubble, a call replaces the signal.
type hangups struct{ handler atomic.Pointer[func()] }

func (h *hangups) listen(f func()) (stop func()) {
	if bubble.Real {
		return onHangup(f)
	}
	h.handler.Store(&f)
	return func() { h.handler.Store(nil) }
}

func (h *hangups) send(t *testing.T) {
	t.Helper()
	if bubble.Real {
		require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
		return
	}
	handler := h.handler.Load()
	require.NotNil(t, handler, "SIGHUP would end the process")
	(*handler)()
}

// buffer is a bytes.Buffer for concurrent use.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func start(t *testing.T, args ...string) *daemon {
	t.Helper()
	bubble.Require(t)
	ctx, stop := context.WithCancel(context.Background())
	p := &daemon{stop: stop, done: make(chan struct{})}
	go func() {
		p.status = run(ctx, args, noEnv, p.hangups.listen, &p.stdout, &p.stderr)
		close(p.done)
	}()
	t.Cleanup(func() {
		p.end()
		if t.Failed() {
			t.Logf("diskvd %s\n%s%s", strings.Join(args, " "), &p.stdout, &p.stderr)
		}
	})
	return p
}

// end stops the run and returns its exit status.
func (p *daemon) end() int {
	p.stop()
	<-p.done
	return p.status
}

// await repeats a command until it returns the wanted reply.
func await(t *testing.T, addr, want string, args ...string) {
	t.Helper()
	require.Eventually(t, func() bool {
		c, err := process.Dial(addr)
		if err != nil {
			return false
		}
		defer c.Close()
		v, err := c.Do(args...)
		return err == nil && string(v.Str) == want
	}, patience, 5*time.Millisecond, "%s answers %v with %s", addr, args, want)
}

func TestSingleNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		short, err := os.MkdirTemp("", "diskvd") // socket paths have a low length limit
		require.NoError(t, err)
		t.Cleanup(func() { _ = os.RemoveAll(short) })
		addr := "unix:" + filepath.Join(short, "s")
		dir := filepath.Join(t.TempDir(), "data")
		p := start(t, "--dir", dir, "--listen", addr, "--log", "json", "--min-free-bytes", "1")
		await(t, addr, "OK", "SET", "k", "v")
		require.Contains(t, p.stderr.String(), `"msg":"serving"`)

		p.hangups.send(t)
		require.Eventually(t, func() bool { return strings.Contains(p.stderr.String(), "reloaded") }, patience, 5*time.Millisecond)
		await(t, addr, "v", "GET", "k")

		second := runNow(t, noEnv, "--dir", dir, "--listen", addr+"2")
		require.Equal(t, cli.ExitFailure, second.status)
		require.Equal(t, "diskvd: data directory "+dir+" is in use by another process: stop that one, or give this one a --dir of its own\n", second.stderr)
		third := runNow(t, noEnv, "--dir", dir+"-2", "--listen", addr)
		require.Equal(t, cli.ExitFailure, third.status)
		require.Contains(t, third.stderr, "another process")
		if bubble.Real { // only a real socket has a file
			require.Equal(t, "diskvd: --listen: another process listens on "+addr+"\n", third.stderr)
		}

		require.Equal(t, cli.ExitOK, p.end())
		start(t, "--dir", dir, "--listen", addr, "--min-free-bytes", "1")
		await(t, addr, "v", "GET", "k")
	})
}

// CONFIG GET lists every setting under the name of its flag.
func TestConfigShowsEveryFlag(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		addr := fmt.Sprintf("127.0.0.1:%d", freePort(t, 1))
		p := start(t, "--dir", dir, "--listen", addr)
		await(t, addr, "OK", "SET", "k", "v") // the node has its feature level, on which a default depends
		c, err := process.Dial(addr)
		require.NoError(t, err)
		defer c.Close()
		serveCommand(newOptions(noEnv)).Flags().VisitAll(func(fl *pflag.Flag) {
			if fl.Name == "read" {
				return // it has no effect
			}
			v, err := c.Do("CONFIG", "GET", fl.Name)
			require.NoError(t, err)
			require.Len(t, v.Elems, 2, fl.Name)
			want := map[string]string{"false": "no", "true": "yes"}[fl.DefValue]
			switch {
			case fl.Name == "dir":
				want = dir
			case fl.Name == "listen":
				want = addr
			case fl.Name == "enable-shutdown-command":
				want = "local"
			case fl.Name == "election-timeout":
				want = "300ms"
			case fl.Name == "max-value-bytes":
				want = strconv.FormatInt(min(max(config.DefaultMaxMemory()/16, 8<<20), 512<<20), 10)
			case fl.Name == "max-memory":
				want = strconv.FormatInt(config.DefaultMaxMemory(), 10)
			case want == "" && fl.DefValue != "[]":
				want = fl.DefValue
			}
			require.Equal(t, want, string(v.Elems[1].Str), fl.Name)
		})
		require.Zero(t, p.end())
	})
}

func TestShardmaster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		short, err := os.MkdirTemp("", "diskvd")
		require.NoError(t, err)
		t.Cleanup(func() { _ = os.RemoveAll(short) })
		addr := "unix:" + filepath.Join(short, "s")
		dir := filepath.Join(t.TempDir(), "data")
		args := []string{"shardmaster", "--dir", dir, "--listen", addr, "--min-free-bytes", "1"}

		p := start(t, args...)
		await(t, addr, "OK", "DISKV.INIT")
		await(t, addr, "", "DISKV.SHARDS", "JOIN", "1", "a:1")
		require.Equal(t, cli.ExitOK, p.end())

		other := runNow(t, noEnv, "--dir", dir, "--listen", addr)
		require.Equal(t, cli.ExitFailure, other.status)
		require.Equal(t, "diskvd: data directory "+dir+
			" belongs to a shardmaster, not to a group that owns every shard: give the right --dir, or start it with diskvd shardmaster\n", other.stderr)
		start(t, args...)
		config := shard.Config{Num: 1, Groups: []shard.Group{{ID: 1, Servers: []string{"a:1"}}}}
		for i := range config.Owner {
			config.Owner[i] = 1
		}
		await(t, addr, string(config.Append(nil)), "DISKV.SHARDS", "QUERY")
	})
}

func TestDevRunsAGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		port := freePort(t, 3)
		dir := t.TempDir()
		args := []string{"dev", "--replicas", "3", "--dir", dir, "--port", strconv.Itoa(port), "--min-free-bytes", "1"}
		p := start(t, args...)
		leader := func() string {
			addr := ""
			require.Eventually(t, func() bool {
				for i := range 3 {
					addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(port+i))
					c, err := process.Dial(addr)
					if err != nil {
						continue
					}
					v, err := c.Do("INFO", "diskv")
					c.Close()
					if err == nil && strings.Contains(string(v.Str), "consensus_role:leader") {
						return true
					}
				}
				return false
			}, patience, 5*time.Millisecond)
			return addr
		}
		await(t, leader(), "OK", "SET", "k", "v")
		hint := fmt.Sprintf("redis-cli -c -p %d set greeting hello", port)
		require.Eventually(t, func() bool { return strings.Contains(p.stdout.String(), hint) }, patience, time.Millisecond)
		for i := range 3 {
			require.FileExists(t, filepath.Join(dir, fmt.Sprint("replica-", i), "IDENTITY"))
		}
		require.Equal(t, cli.ExitOK, p.end())
		start(t, args...)
		await(t, leader(), "v", "GET", "k")

		taken := runNow(t, noEnv, append(args, "--dir", t.TempDir())...)
		require.Equal(t, cli.ExitFailure, taken.status)
		require.Contains(t, taken.stderr, "diskvd: replica 0: --listen: listen tcp 127.0.0.1:")
	})
}

// A plain client can use any member of either group. All data survives a
// restart.
func TestDevRunsACluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		port := freePort(t, 9)
		dir := t.TempDir()
		args := []string{"dev", "--groups", "2", "--dir", dir, "--port", strconv.Itoa(port), "--min-free-bytes", "1"}
		p := start(t, args...)
		said := func(p *daemon) func() bool {
			return func() bool {
				return strings.Contains(p.stdout.String(), "2 groups of 3 replicas, and 3 shardmasters, in "+dir+". Try:\n\n  redis-cli -c ")
			}
		}
		require.Eventually(t, said(p), patience, 5*time.Millisecond)
		for i := range 6 {
			addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(port+i))
			await(t, addr, "OK", "SET", "a"+strconv.Itoa(i), "v")
			await(t, addr, "v", "GET", "a"+strconv.Itoa(i))
		}
		// A shardmaster that does not lead names the leader instead of forwarding the change.
		for i := 6; i < 9; i++ {
			require.Eventually(t, func() bool {
				c, err := process.Dial(net.JoinHostPort("127.0.0.1", strconv.Itoa(port+i)))
				if err != nil {
					return false
				}
				defer c.Close()
				v, err := c.Do("DISKV.SHARDS", "BALANCE")
				return err == nil || strings.HasPrefix(string(v.Str), "MOVED ")
			}, patience, 5*time.Millisecond)
		}

		require.Equal(t, cli.ExitOK, p.end())
		p = start(t, args...)
		require.Eventually(t, said(p), patience, 5*time.Millisecond)
		for i := range 6 {
			await(t, net.JoinHostPort("127.0.0.1", strconv.Itoa(port+5-i)), "v", "GET", "a"+strconv.Itoa(i))
		}
	})
}

// freePort returns the first of n consecutive free ports.
func freePort(t *testing.T, n int) int {
	t.Helper()
	for range 1000 {
		first := 31_000 + rand.IntN(1_000) // random, because a parallel test run may search as well
		free := true
		for port := first; port < first+n && free; port++ {
			l, err := sockets.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
			if free = err == nil; free {
				require.NoError(t, l.Close())
			}
		}
		if free {
			return first
		}
	}
	require.FailNow(t, "no free ports")
	return 0
}
