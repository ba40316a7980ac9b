package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

// dialed returns a connection to a running node.
func dialed(t *testing.T, addr string) *process.Conn {
	t.Helper()
	c, err := process.Dial(addr)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// do runs a command whose arguments have no spaces, and returns the reply.
func do(t *testing.T, c *process.Conn, command string) string {
	t.Helper()
	v, err := c.Do(strings.Fields(command)...)
	require.NoError(t, err)
	if v.Str == nil {
		return fmt.Sprint(v.Int)
	}
	return string(v.Str)
}

// accident returns a running single node after a FLUSHALL. Before, it had ten keys, one
// with a long and one with a short expiry. slot is the last slot before the FLUSHALL.
func accident(t *testing.T) (g *inproc.Group, slot uint64) {
	t.Helper()
	g = inproc.Start(t, 1)
	c := dialed(t, g.Addrs[0])
	for n := range 8 {
		require.Equal(t, "OK", do(t, c, fmt.Sprintf("SET key:%d value-%d", n, n)))
	}
	require.Equal(t, "OK", do(t, c, fmt.Sprintf("SET year y PXAT %d", time.Now().Add(365*24*time.Hour).UnixMilli())))
	for ms, keys := 60, 0; keys < 10; ms *= 2 { // the key must outlive its sync
		require.Equal(t, "OK", do(t, c, fmt.Sprint("SET moment m PX ", ms)))
		st, err := g.Nodes[0].Status()
		require.NoError(t, err)
		slot, keys = uint64(st.Applied), st.Keys
	}
	require.Eventually(t, func() bool { return do(t, c, "EXISTS moment") == "0" }, patience, tick, "the moment is over")
	require.Equal(t, "OK", do(t, c, "FLUSHALL"))
	require.Equal(t, "0", do(t, c, "DBSIZE"))
	return g, slot
}

// Replay restores the deleted keys while the node runs, as commands that the test sends to
// it.
func TestReplayRestoresDeletedKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g, slot := accident(t)
		dir, file := g.Options[0].Dir, filepath.Join(t.TempDir(), "commands")
		until := fmt.Sprint(slot)
		r := call("", "replay", dir, "--until", until, "--resp", "--out", file)
		require.Equal(t, result{status: cli.ExitOK, stdout: r.stdout}, r)
		require.Contains(t, r.stdout, "10 keys, 0 sessions")
		require.Contains(t, r.stdout, file+": 9 keys (1 skipped as expired); sessions are not included")
		again := call("", "replay", dir, "--until", until, "--resp", "--out", file)
		require.Equal(t, cli.ExitFailure, again.status)
		require.Contains(t, again.stderr, "already exists: choose another name, or pass --force")
		require.Equal(t, cli.ExitOK, call("", "replay", dir, "--until", until, "--resp", "--out", file, "--force").status)

		commands, err := os.ReadFile(file)
		require.NoError(t, err)
		c := dialed(t, g.Addrs[0])
		require.Equal(t, "OK", do(t, c, "SET key:0 newer"))
		require.NoError(t, c.SendRaw(string(commands), 9))
		for range 9 {
			v, err := c.Receive()
			require.NoError(t, err)
			require.Equal(t, "OK", string(v.Str))
		}
		require.Equal(t, "9", do(t, c, "DBSIZE"))
		for n := range 8 {
			require.Equal(t, fmt.Sprintf("value-%d", n), do(t, c, fmt.Sprintf("GET key:%d", n)))
		}
		require.Contains(t, do(t, c, "TTL year"), "3153", "some days less than 366")

		one := call("", "replay", dir, "--until", until, "--resp", "--out", "-", "--key", "key:3", "--nx")
		require.Equal(t, cli.ExitOK, one.status, one.stderr)
		require.Equal(t, "*4\r\n$3\r\nSET\r\n$5\r\nkey:3\r\n$7\r\nvalue-3\r\n$2\r\nNX\r\n", one.stdout)
		require.Contains(t, one.stderr, "standard output: 1 key")
		require.Equal(t, 8, strings.Count(call("", "replay", dir, "--until", until, "--resp", "--out", "-", "--prefix", "key:").stdout, "SET"))
		none := call("", "replay", dir, "--until", until, "--resp", "--out", filepath.Join(t.TempDir(), "x"), "--key", "moment")
		require.Equal(t, cli.ExitFailure, none.status)
		require.Contains(t, none.stderr, "no key matched (1 skipped as expired): nothing was written")
		require.Contains(t, call("", "replay", dir, "--until", "1h", "--resp", "--out", file).stderr, "already exists")
		long := call("", "replay", dir, "--until", "1h", "--resp", "--out", filepath.Join(t.TempDir(), "y"))
		require.Equal(t, cli.ExitFailure, long.status)
		require.Contains(t, long.stderr, "is out of range: the directory covers slot 1")
	})
}

// Replay restores a whole group as a new one.
func TestReplayBeginsANewGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := stoppedGroup(t, func(o *server.Options) { o.Replica.SnapshotMinBytes, o.Replica.IdleTime = 1<<40, time.Hour }) // the log stays
		for i := range g.Nodes {
			g.Run(i)
		}
		g.AwaitReady()
		leader := g.Leader()
		c := dialed(t, g.Addrs[leader])
		logTime := func() int64 {
			require.Equal(t, "0", do(t, c, "LPUSHX none a")) // unlike DEL, it always takes a slot
			st, err := g.Nodes[leader].Status()
			require.NoError(t, err)
			return st.WallTime
		}
		before := logTime()
		require.Eventually(t, func() bool { return logTime() > before }, patience, tick, "log time advances")
		require.Equal(t, "1", do(t, c, "DEL k"))
		g.AwaitEven()
		for i := range g.Nodes {
			g.Stop(i)
		}
		genesis := filepath.Join(t.TempDir(), "genesis")
		r := call("", "replay", g.Options[1].Dir, "--until", time.Unix(0, before).UTC().Format(time.RFC3339Nano), "--new-group", "--out", genesis, "--accepted")
		require.Equal(t, cli.ExitOK, r.status, r.stderr)
		require.Contains(t, r.stdout, "10 keys")
		named := regexp.MustCompile(`diskvlog (recover --install \S+)`).FindStringSubmatch(r.stdout)
		require.NotNil(t, named, r.stdout)
		for i := range g.Nodes {
			args := append(strings.Fields(named[1]), "--dir", g.Options[i].Dir, "--index", fmt.Sprint(i))
			require.Equal(t, cli.ExitOK, call("", args...).status)
			g.Run(i)
		}
		g.AwaitReady()
		reader, err := client.Open(t.Context(), g.Addrs...)
		require.NoError(t, err)
		defer reader.Close()
		v, _, err := reader.Get(t.Context(), "k")
		require.NoError(t, err)
		require.Equal(t, "v", string(v))
	})
}

// A genesis from a running leader can be installed more than once, each time as a new cluster.
func TestBackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := stoppedGroup(t)
		backup := filepath.Join(t.TempDir(), "backup")
		for i := range g.Nodes {
			g.Run(i)
		}
		g.AwaitReady()
		leader := g.Leader()
		require.Equal(t, "OK", do(t, dialed(t, g.Addrs[leader]), "SET last acknowledged"))
		made := call("", "replay", g.Options[leader].Dir, "--until", "end", "--accepted", "--new-group", "--out", backup)
		require.Equal(t, cli.ExitOK, made.status, made.stderr)
		require.Equal(t, cli.ExitOK, call("", "dump", backup).status)
		clusters := make(map[string]bool)
		for range 2 {
			require.Equal(t, "1", do(t, dialed(t, g.Addrs[g.Leader()]), "DEL last"))
			scratch, genesis := filepath.Join(t.TempDir(), "scratch"), filepath.Join(t.TempDir(), "genesis")
			require.Equal(t, cli.ExitOK, call("", "recover", "--install", backup, "--dir", scratch, "--index", "0").status)
			again := call("", "replay", scratch, "--until", "end", "--new-group", "--out", genesis)
			require.Equal(t, cli.ExitOK, again.status, again.stderr)
			for i := range g.Nodes {
				g.Stop(i)
				require.Equal(t, cli.ExitOK, call("", "recover", "--install", genesis, "--dir", g.Options[i].Dir, "--index", fmt.Sprint(i)).status)
			}
			refused := call("", "recover", "--install", genesis, "--dir", g.Options[0].Dir, "--index", "0")
			require.Equal(t, cli.ExitFailure, refused.status)
			require.Contains(t, refused.stderr, "make another initial snapshot of it")
			for i := range g.Nodes {
				g.Run(i)
			}
			g.AwaitReady()
			c := dialed(t, g.Addrs[g.Leader()])
			require.Equal(t, "acknowledged", do(t, c, "GET last"))
			clusters[regexp.MustCompile(`cluster_id:\S+`).FindString(do(t, c, "INFO diskv"))] = true
		}
		require.Len(t, clusters, 2)
		require.NotContains(t, clusters, "")
	})
}

func TestReplayWritesASnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := formatted(t)
		file := filepath.Join(t.TempDir(), "state")
		r := call("", "replay", dir, "--until", "0s", "--out", file, "--json")
		require.Equal(t, cli.ExitOK, r.status, r.stderr)
		var told struct {
			Slot, Keys int
			Format     string
			Snapshot   struct{ Digest string }
		}
		require.NoError(t, json.Unmarshal([]byte(r.stdout), &told))
		require.Equal(t, "snapshot", told.Format)
		require.Equal(t, 1, told.Keys)
		require.NotZero(t, told.Slot)
		require.Len(t, told.Snapshot.Digest, 64)
		require.Contains(t, call("", "dump", file).stdout, " key ")
		require.NoError(t, os.Rename(file, file+".snap"))
		require.Contains(t, call("", "dump", file+".snap").stdout, " k v type string ")
		require.Contains(t, call("", "dump", "--json", file+".snap").stdout, `"type":"string"`)
	})
}

func TestReplayUsage(t *testing.T) {
	for _, tt := range []struct{ args, want string }{
		{"replay d", "--until is required"},
		{"replay d --until 1", "--out is required"},
		{"replay d --until 0 --out f", "numbered from 1"},
		{"replay d --until -5m --out f", "must not be negative"},
		{"replay d --until yesterday --out f", `--until "yesterday": must be a slot, a time`},
		{"replay d --until 1 --out -", "a snapshot needs a file"},
		{"replay d --until 1 --out f --key k", "require --resp"},
		{"replay d --until 1 --out f --resp --new-group", "mutually exclusive"},
		{"replay d --until 1 --out d/f", "must be outside the data directory"},
		{"replay --until 1 --out f", "0 arguments given"},
		{"repair", "0 arguments given"},
		{"repair a b", "2 arguments given"},
	} {
		r := call("", strings.Fields(tt.args)...)
		require.Equal(t, cli.ExitUsage, r.status, "%s: %s", tt.args, r.stderr)
		require.Contains(t, r.stderr, tt.want)
	}
	nowhere := call("", "replay", filepath.Join(t.TempDir(), "d"), "--until", "1", "--out", filepath.Join(t.TempDir(), "f"))
	require.Equal(t, cli.ExitFailure, nowhere.status)
	require.Contains(t, nowhere.stderr, "no such file or directory")
}
