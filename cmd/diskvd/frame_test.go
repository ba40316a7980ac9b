package main

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
)

func TestAMemberAndTheProxyReadSettingsAlike(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("DISKV_MAXCLIENTS", "1") // only the names come from the real environment
	for _, program := range []struct {
		command        []string
		list, variable string
	}{
		{nil, "--peers", "DISKV_PEERS"},
		{[]string{"proxy"}, "--members", "DISKV_MEMBERS"},
	} {
		type input struct {
			args []string
			env  map[string]string
			want string
		}
		inputs := []input{
			{[]string{"--log", "xml"}, map[string]string{"DISKV_MAXCLIENTS": "1"}, "did you mean DISKV_MAX_CLIENTS?"},
			{[]string{"--log", "xml"}, nil, "must be text or json"},
			{[]string{program.list, "a.test:1,", "b.test:2"}, nil, "no spaces"},
			{[]string{program.list, "a:1", ",b:2"}, nil, "no spaces"},
			{[]string{"-asesame"}, nil, "unknown shorthand flag: -a"},
			{[]string{"redis://:sesame@a.test"}, nil, "diskvd"},
		}
		for _, login := range []string{
			"redis://app:sesame@a:1", "rediss://:open, sesame/@@a:1/0", "app:sesame@a:1", "sesame@a:1", "a:1,redis://:sesame@b:2",
			"redis://a:1?password=sesame", "a:1,password=sesame", "a:1,password=open@sesame", "unix://app:sesame@/s", "unix:/s?password=sesame",
		} {
			inputs = append(inputs,
				input{[]string{program.list, login}, nil, program.list},
				input{[]string{"--listen", login}, nil, "--listen"},
				input{nil, map[string]string{program.variable: login}, program.variable})
		}
		for _, in := range inputs {
			got := runNow(t, envOf(in.env), append(program.command, in.args...)...)
			require.Equal(t, cli.ExitUsage, got.status, got.stderr)
			require.Contains(t, got.stderr, in.want)
			require.NotContains(t, got.stderr+got.stdout, "sesame")
		}
	}
	require.Contains(t, runNow(t, noEnv, "--listen", "a:1", "--peers", "a:1,b:2,").stderr, "remove the stray comma")
	got := runNow(t, noEnv, "--check", "--config", writeFile(t, "conf", "peers redis://:sesame@a:1"))
	require.Contains(t, got.stdout, `conf:1: peers "redis://xxxxx@a:1"`)
}

func TestNoFlagShowsThePasswordOfAURL(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, url := range []string{"redis://app:sesame@a.test:1", "s3://key:open/sesame@bucket/prefix"} {
		serveCommand(newOptions(noEnv)).Flags().VisitAll(func(f *pflag.Flag) {
			got := runNow(t, noEnv, "--check", "--"+f.Name+"="+url)
			require.NotContains(t, got.stdout+got.stderr, "sesame", f.Name)
		})
		got := runNow(t, noEnv, "proxy", "--members", "a.test:1", "--tls-ca-file", url)
		require.Contains(t, got.stderr, "xxxxx@")
	}
	got := runNow(t, noEnv, "proxy", "--members", "a.test:1", "--tls-ca-file", "redis://a.test:1?db=1&password=sesame")
	require.Contains(t, got.stderr, "password=xxxxx")
	require.NotContains(t, got.stderr, "sesame")
}

func TestNoWarningShowsThePasswordOfAURL(t *testing.T) {
	var log strings.Builder
	var w warnings
	w.add("aclfile redis://app:sesame@a.test:1 would have no effect")
	w.flush(slog.New(slog.NewTextHandler(&log, nil)))
	require.Contains(t, log.String(), "aclfile redis://app:xxxxx@a.test:1 would have no effect")
}

func TestTheListsOfMembersAddUp(t *testing.T) {
	o := &proxyOptions{frame: newOptions(noEnv).frame, members: []string{"a:1,", ",b:2,,c:3", "d:4"}, listen: "127.0.0.1:1"}
	o.logFormat = "text"
	o.Patience, o.MaxClients, o.MaxBuffers, o.ShutdownTimeout = 1, 1, 1, 1
	require.NoError(t, o.complete())
	require.Equal(t, []string{"a:1", "b:2", "c:3", "d:4"}, o.Members)
}

func TestNoLineOfTheLogShowsThePasswordOfAURL(t *testing.T) {
	const location = "s3://key:open/sesame@bucket"
	var log strings.Builder
	logger := slog.New(slog.NewJSONHandler(&log, &slog.HandlerOptions{ReplaceAttr: hidePasswords}))
	logger.Warn("cannot read "+location, "location", location, "error", cli.Usage("list %s", location))
	require.Equal(t, 3, strings.Count(log.String(), "s3://key:xxxxx@bucket"))
}
