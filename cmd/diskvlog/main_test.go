package main

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

func TestMain(m *testing.M) {
	bubble.SaveCPU()
	m.Run()
}

// result is the output of one call.
type result struct {
	status         int
	stdout, stderr string
}

func call(stdin string, args ...string) result {
	var stdout, stderr bytes.Buffer
	status := run(context.Background(), args, strings.NewReader(stdin), &stdout, &stderr)
	return result{status: status, stdout: stdout.String(), stderr: stderr.String()}
}

func TestUsage(t *testing.T) {
	require.Equal(t, cli.ExitOK, call("", "--help").status)
	require.Contains(t, call("", "--help").stdout, "Exit status")
	require.Equal(t, "diskvlog "+release.Version+"\n", call("", "version").stdout)
	for _, tt := range []struct{ args, want string }{
		{"repare", `unknown command "repare"`},
		{"recover", "pass either --force-new-group or --install FILE"},
		{"recover --force-new-group --install f", "pass either"},
		{"recover --force-new-group", "--dir is required"},
		{"recover --force-new-group --dir d", "--out is required"},
		{"recover --nosuch", "nosuch"},
		{"recover --force-new-group more", "1 argument given"},
		{"info", "0 arguments given"},
		{"verify", "0 arguments given"},
		{"dump", "0 arguments given"},
		{"dump d --slots 3-2", "FIRST is greater than LAST"},
		{"dump d --slots x", "FIRST-LAST"},
		{"dump d --slots 0", "positive integers"},
		{"dump d --kind nothing", `--kind "nothing": must be one of header, state`},
		{"dump d --session 12", "--session"},
		{"dump d --since yesterday", `--since "yesterday"`},
		{"dump d --colour blue", `--colour "blue"`},
	} {
		r := call("", strings.Fields(tt.args)...)
		require.Equal(t, cli.ExitUsage, r.status, tt.args)
		require.Contains(t, r.stderr, tt.want)
		require.Equal(t, 1, strings.Count(r.stderr, "\n"), "one line: %s", r.stderr)
	}
}

// formatted returns the directory of a single node that has formed its group and stopped.
func formatted(tb testing.TB) string {
	tb.Helper()
	dir := filepath.Join(tb.TempDir(), "data")
	n, err := server.Open(server.Options{Dir: dir, Listen: "127.0.0.1:0", Group: 1, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(tb, err)
	ctx, cancel := context.WithCancel(tb.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	require.Eventually(tb, func() bool {
		c, err := process.Dial(n.Addr())
		if err != nil {
			return false
		}
		defer c.Close()
		v, err := c.Do("SET", "k", "v")
		return err == nil && string(v.Str) == "OK"
	}, patience, 5*time.Millisecond)
	cancel()
	require.NoError(tb, <-ended)
	return dir
}

func TestForceNewGroupAsksAndThenWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := formatted(t)
		genesis := filepath.Join(t.TempDir(), "genesis")
		refused := call("yes\n", "recover", "--force-new-group", "--dir", dir, "--out", genesis)
		require.Equal(t, cli.ExitFailure, refused.status)
		require.Contains(t, refused.stderr, "not confirmed: nothing was changed")
		require.NoFileExists(t, genesis)
		require.Contains(t, refused.stdout, "Possible data loss")
		require.Contains(t, refused.stdout, "1 keys")

		s, err := datadir.OpenSurvivor(dir)
		require.NoError(t, err)
		cluster := s.Identity.Cluster.String()
		s.Close()
		done := call(cluster+"\n", "recover", "--force-new-group", "--dir", dir, "--out", genesis)
		require.Equal(t, result{status: cli.ExitOK, stdout: done.stdout}, done)
		require.FileExists(t, genesis)

		target := filepath.Join(t.TempDir(), "new")
		require.Equal(t, cli.ExitOK, call("", "recover", "--install", genesis, "--dir", target, "--index", "0").status)
		wrong := call("", "recover", "--install", genesis, "--dir", filepath.Join(t.TempDir(), "x"), "--index", "5")
		require.Equal(t, cli.ExitFailure, wrong.status)
		require.Contains(t, wrong.stderr, "--index 5: the new group has members 0 to 0")
		again, err := datadir.OpenSurvivor(target)
		require.NoError(t, err)
		defer again.Close()
		require.Equal(t, "1 keys, 0 sessions", again.Holds)
		require.NotEqual(t, cluster, again.Identity.Cluster.String())
	})
}

func TestInfoDumpAndVerify(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := formatted(t)
		info := call("", "info", dir)
		require.Equal(t, result{status: cli.ExitOK, stdout: info.stdout}, info)
		for _, want := range []string{"0 of 1 of group 1", "epoch 0", "boot", "closed cleanly", "commit index", "promised", "1 command"} {
			require.Contains(t, info.stdout, want)
		}
		var told struct {
			Phase string `json:"phase"`
			Log   struct {
				LastSlot uint64            `json:"last_slot"`
				Records  map[string]uint64 `json:"records"`
			} `json:"log"`
		}
		require.NoError(t, json.Unmarshal([]byte(call("", "info", "--json", dir).stdout), &told))
		require.Equal(t, "member", told.Phase)
		require.NotZero(t, told.Log.LastSlot)
		require.NotZero(t, told.Log.Records["batch"])

		dump := call("", "dump", dir, "--key", "k")
		require.Equal(t, cli.ExitOK, dump.status, dump.stderr)
		require.Equal(t, 1, strings.Count(dump.stdout, "\n"))
		require.Contains(t, dump.stdout, "SET k v")
		require.NotContains(t, dump.stdout, "\x1b", "no colours but on a terminal")
		require.Contains(t, call("", "dump", dir, "--colour", "always").stdout, "\x1b[32mbatch")
		for line := range strings.Lines(call("", "dump", dir, "--json").stdout) {
			require.NoError(t, json.Unmarshal([]byte(line), new(map[string]any)), line)
		}
		require.Empty(t, call("", "dump", dir, "--slots", "1000000-").stdout)

		verify := call("", "verify", dir)
		require.Equal(t, result{status: cli.ExitOK, stdout: verify.stdout}, verify)
		require.Contains(t, verify.stdout, ": ok: ")
		require.Equal(t, cli.ExitFailure, call("", "verify", dir+"/nowhere").status)
		require.Equal(t, exitDamaged, call("", "info", t.TempDir()).status)
	})
}

func TestExitStatusesOfVerify(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := formatted(t)
		// After a clean close, any bytes after the end were written later.
		segments, err := filepath.Glob(filepath.Join(dir, "wal", "0*", "0*"))
		require.NoError(t, err)
		segment := segments[0]
		whole, err := os.ReadFile(segment)
		require.NoError(t, err)
		for _, tt := range []struct {
			what, content string
			status        int
			want          string
		}{
			{"torn", string(whole) + "\x10half", exitTorn, "start diskvd, which moves these bytes"},
			{"suspect", string(whole) + strings.Repeat("g", 600), exitSuspect, "may be missing"},
			{"damaged", string(whole[:len(whole)-9]), exitDamaged, "a single node refuses to start with this damage"},
		} {
			require.NoError(t, os.WriteFile(segment, []byte(tt.content), 0o600))
			r := call("", "verify", dir)
			require.Equal(t, tt.status, r.status, tt.what)
			require.Contains(t, r.stdout, ": "+tt.what+": ")
			require.Contains(t, r.stdout, segment)
			require.Contains(t, r.stdout, "offset  ")
			require.Contains(t, r.stdout, "\n  > 0000", "the bytes there")
			require.Contains(t, r.stdout, tt.want)
			var told struct {
				Verdict string
				Checks  []struct{ Fault struct{ File string } }
			}
			j := call("", "verify", "--json", dir)
			require.Equal(t, tt.status, j.status)
			require.NoError(t, json.Unmarshal([]byte(j.stdout), &told))
			require.Equal(t, tt.what, told.Verdict)
			require.Equal(t, segment, told.Checks[0].Fault.File)
		}
	})
}

func TestStat(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := formatted(t)
		r := call("", "stat", dir)
		require.Equal(t, result{status: cli.ExitOK, stdout: r.stdout}, r)
		for _, want := range []string{"commands: 1 (", "commands per batch: mean", "commands per second", "SET  1  ####", "most written keys\n  k  1  ####"} {
			require.Contains(t, r.stdout, want)
		}
		var told struct {
			Keys []struct {
				Name  struct{ Text string }
				Count int
			}
		}
		require.NoError(t, json.Unmarshal([]byte(call("", "stat", "--json", dir).stdout), &told))
		require.Equal(t, "k", told.Keys[0].Name.Text)
	})
}
