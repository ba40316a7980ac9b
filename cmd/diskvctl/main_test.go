package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

var rewrite = flag.Bool("rewrite", false, "write the expected help instead of comparing")

func TestMain(m *testing.M) {
	bubble.SaveCPU()
	goleak.VerifyTestMain(m)
}

// patience limits the wait for an event that must happen.
const patience = time.Minute

// outcome is the exit status and the output of a run.
type outcome struct {
	status         int
	stdout, stderr string
}

func noEnv(string) (string, bool) { return "", false }

// ctl runs the program with empty standard input.
func ctl(t *testing.T, args ...string) outcome {
	t.Helper()
	return ctlWith(t, noEnv, "", args...)
}

func ctlWith(t *testing.T, env func(string) (string, bool), stdin string, args ...string) outcome {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var stdout, stderr bytes.Buffer
	status := run(ctx, args, env, strings.NewReader(stdin), &stdout, &stderr)
	return outcome{status, stdout.String(), stderr.String()}
}

// at returns a function that runs the program on the cluster at addrs.
func at(t *testing.T, addrs ...string) func(args ...string) outcome {
	t.Helper()
	return func(args ...string) outcome {
		t.Helper()
		return ctl(t, append([]string{"--addr", strings.Join(addrs, ",")}, args...)...)
	}
}

// retried repeats a run until its output matches. On a busy machine, a member may miss a probe.
func retried(t *testing.T, pattern string, do func(...string) outcome, args ...string) (got outcome) {
	t.Helper()
	wanted := regexp.MustCompile(pattern)
	for range attempts() {
		if got = do(args...); wanted.MatchString(got.stdout + got.stderr) {
			break
		}
	}
	require.Regexp(t, wanted, got.stdout+got.stderr)
	return got
}

// attempts yields until the patience ends. Its pauses grow with the wait, because each run of the program costs milliseconds of CPU time.
func attempts() iter.Seq[int] {
	const shortest, longest = 10 * time.Millisecond, 250 * time.Millisecond
	return func(yield func(int) bool) {
		begun := time.Now()
		for n := 0; yield(n) && time.Since(begun) < patience; n++ {
			time.Sleep(min(max(time.Since(begun)/4, shortest), longest))
		}
	}
}

func openClient(t *testing.T, g *inproc.Group) *client.Client {
	t.Helper()
	c, err := client.Options{DialTimeout: patience, StallTimeout: patience}.Open(t.Context(), g.Addrs...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// parse decodes the JSON output of a run.
func parse[T any](t *testing.T, o outcome) T {
	t.Helper()
	var v T
	d := json.NewDecoder(strings.NewReader(o.stdout))
	d.DisallowUnknownFields()
	require.NoError(t, d.Decode(&v), "%d: %s%s", o.status, o.stdout, o.stderr)
	return v
}

func TestHelp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var all func(c *cobra.Command, path []string)
		all = func(c *cobra.Command, path []string) {
			for _, sub := range c.Commands() {
				if !sub.Hidden {
					all(sub, append(append([]string(nil), path...), sub.Name()))
				}
			}
			got := ctl(t, append(path, "--help")...)
			require.Equal(t, cli.ExitOK, got.status)
			require.Empty(t, got.stderr)
			file := filepath.Join("testdata", strings.Join(append([]string{"help"}, path...), "-")+".txt")
			if *rewrite {
				require.NoError(t, os.MkdirAll("testdata", 0o755))
				require.NoError(t, os.WriteFile(file, []byte(got.stdout), 0o600))
			}
			want, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Equal(t, string(want), got.stdout)
		}
		all((&app{env: noEnv}).root(), nil)
		require.Equal(t, ctl(t, "--help"), ctl(t))
		require.Equal(t, ctl(t, "shard", "--help"), ctl(t, "shard"))
	})
}

func TestUsageErrorsAreOneLine(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for line, want := range map[string]string{
			"nosuch":                   `unknown command "nosuch" for diskvctl: must be one of append, backup, bench, cert, changes, cluster, compare, completion, del, doctor, get, import, init, kubernetes, leader, member, migrate, option, reset-password, restore, scan, scrub, set, setup, shard, spill, status, top, undo, upgrade, user, version`,
			"shard nosuch":             `unknown command "nosuch" for diskvctl shard: must be one of balance, call-off, forfeit, join, leave, move, query`,
			"get":                      "0 arguments given; usage: diskvctl get KEY [flags]",
			"get a b":                  "2 arguments given; usage: diskvctl get KEY [flags]",
			"status now":               "1 argument given; usage: diskvctl status [flags]",
			"get k --nosuch":           "unknown flag: --nosuch",
			"get k --timeout soon":     `--timeout "soon": must be a duration such as 100ms or 5s`,
			"get k --timeout 0s":       "--timeout 0s: must be above 0",
			"top --interval 0s":        "--interval 0s: must be above 0",
			"bench --keys 0":           "--duration, --clients, --keys and --value-bytes must be above 0",
			"scan --limit -1":          "--limit -1: must not be negative",
			"shard join x a:1":         `group "x": must be a positive integer`,
			"shard join 0 a:1":         `group "0": must be a positive integer`,
			"shard join 1 here":        `address "here" is neither host:port nor unix:/path`,
			"shard leave x":            `group "x": must be a positive integer`,
			"shard move 5-1 1":         `shards "5-1": must be a number or a range such as 0-99, up to 16383`,
			"shard move 16384 1":       `shards "16384": must be a number or a range such as 0-99, up to 16383`,
			"shard move 1 x":           `group "x": must be a positive integer`,
			"shard balance --wait -1":  `--wait "-1": must be a duration such as 100ms or 5s`,
			"shard balance --wait=-1s": "--wait -1s: must not be negative",
			"shard query x":            `config "x": must be a non-negative integer`,
			"member remove 7":          `ID "7": must be a number from 0 to 6; diskvctl member list shows the ids`,
			"member priority 1 256":    `priority "256": must be a number from 0 to 255`,
			"member add here":          `address "here" is neither host:port nor unix:/path`,
			"leader move --group x":    `--group "x": must be the number of a group, or shardmasters`,
			"completion tcsh":          `unknown command "tcsh" for diskvctl completion: must be one of bash, fish, powershell, zsh`,
		} {
			got := ctl(t, strings.Fields(line)...)
			require.Equal(t, cli.ExitUsage, got.status, line)
			require.Equal(t, "diskvctl: "+want+" (see diskvctl --help)\n", got.stderr, line)
			require.Empty(t, got.stdout, line)
		}
	})
}

func TestEnvironment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		env := func(name string) (string, bool) {
			v, ok := map[string]string{"DISKV_ADDR": "unix:/nonexistent/env", "DISKV_TIMEOUT": "3s", "DISKV_JSON": "true"}[name]
			return v, ok
		}
		got := ctlWith(t, env, "", "get", "k")
		require.Equal(t, cli.ExitFailure, got.status)
		require.Contains(t, got.stderr, "(--addr unix:/nonexistent/env)")
		got = ctlWith(t, env, "", "get", "k", "--addr", "unix:/nonexistent/flag")
		require.Contains(t, got.stderr, "(--addr unix:/nonexistent/flag)", "the flag wins")
		require.JSONEq(t, `{"version": "`+strings.TrimSpace(strings.TrimPrefix(ctl(t, "version").stdout, "diskvctl "))+`"}`, ctlWith(t, env, "", "version").stdout)
		bad := func(name string) (string, bool) { return "soon", name == "DISKV_TIMEOUT" }
		got = ctlWith(t, bad, "", "get", "k")
		require.Equal(t, outcome{cli.ExitUsage, "", "diskvctl: environment variable DISKV_TIMEOUT: invalid value \"soon\": must be a duration such as 100ms or 5s (see diskvctl --help)\n"}, got)
	})
}

func TestCompletion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for shell, want := range map[string]string{"bash": "complete -o default", "zsh": "#compdef diskvctl", "fish": "complete -c diskvctl"} {
			got := ctl(t, "completion", shell)
			require.Equal(t, cli.ExitOK, got.status)
			require.Contains(t, got.stdout, want)
		}
		got := ctl(t, "__complete", "completion", "z")
		require.Contains(t, got.stdout, "zsh\t")
	})
}
