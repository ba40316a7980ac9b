package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/replica"
	"diskv/server"
	"diskv/server/transport"
	"diskv/tests/support/bubble"
)

// optionsOf returns the options of a command line, and its warnings.
func optionsOf(t *testing.T, args ...string) (opts server.Options, warned string, err error) {
	t.Helper()
	o := newOptions(noEnv)
	cmd := cli.Root(serveCommand(o))
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		opts, err = o.options(cmd)
		return err
	}
	err = (&cli.Program{OnWarning: o.warnings.add}).Execute(t.Context(), cmd, args)
	return opts, strings.Join(o.warnings.texts, "\n"), err
}

func TestSlipInPeersMakesNoSeparateStore(t *testing.T) {
	for line, want := range map[string]string{
		"--listen b:2 --peers a:1 --peers b:2 --peers c:3":        "a:1,b:2,c:3",
		"--listen b:2 --peers a:1,b:2 --peers a:1,b:2":            "a:1,b:2",
		"--listen b:2 --peers a:1;b:2":                            "a:1,b:2",
		"--listen :1 --peers 127.0.0.1:1":                         "127.0.0.1:1",
		"--listen :1 --peers a:2 --advertise a:2":                 "a:2",
		"--listen b:2 --peers=a:1,b:2 --read lease --read=quorum": "a:1,b:2",
	} {
		opts, warned, err := optionsOf(t, strings.Fields(line)...)
		require.NoError(t, err, line)
		require.Empty(t, warned, line)
		require.Equal(t, want, strings.Join(opts.Peers, ","), line)
	}
	single := t.TempDir()
	id := replica.Identity{Group: 1, Size: 1, Phase: replica.PhaseForming, Release: release.First}
	id.Incarnation.Nonce = 1
	require.NoError(t, os.WriteFile(filepath.Join(single, "IDENTITY"), replica.AppendIdentity(nil, id), 0o600))
	for line, want := range map[string]string{
		"--listen 127.0.0.1:2 --peers 127.0.0.1:1":           "--peers names only 127.0.0.1:1, which is not this member",
		"--listen 127.0.0.2:1 --peers 127.0.0.1:1 --index 0": "--peers names only 127.0.0.1:1",
		"--listen :1 --peers 203.0.113.1:1":                  "--peers names only 203.0.113.1:1",
		"--listen :1 --peers a:1 --advertise b:1":            "--peers names only a:1",
		"--listen c:3 --peers a:1,b:2 --peers c:3":           "--peers is given 2 times",
		"--index 0": "--index 0 requires --peers",
	} {
		_, _, err := optionsOf(t, strings.Fields(line)...)
		require.ErrorContains(t, err, want)
		_, warned, err := optionsOf(t, append(strings.Fields(line), "--dir", single)...)
		require.NoError(t, err, "a directory in use starts as before")
		require.Contains(t, warned, want)
	}
	opts, warned, err := optionsOf(t, "--dir", single, "--listen", "b:2", "--peers", "a:1", "--peers", "b:2")
	require.NoError(t, err)
	require.Equal(t, []string{"b:2"}, opts.Peers)
	require.Contains(t, warned, "--peers is given 2 times")
}

func TestEveryFlagIsAKnownVariable(t *testing.T) {
	names := []string{"cluster-secret", "password"}
	for _, cmd := range []*cobra.Command{serveCommand(newOptions(noEnv)), shardmasterCommand(newOptions(noEnv)), devCommand(new(frame)), proxyCommand(new(frame))} {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	}
	require.Subset(t, cli.ServerSettings, names)
	require.Subset(t, names, cli.ServerSettings)

	t.Setenv("DISKV_PEER", "a:1")
	got := runNow(t, envOf(map[string]string{"DISKV_PEER": "a:1", "DISKV_READ": "stale"}))
	require.Regexp(t, `WARN.*did you mean DISKV_PEERS\?.*\n.*--read "stale": must be quorum or lease`, got.stderr)
}

const (
	comment = "# keep this file private"
	secret  = "sesame-of-the-members"
)

// oddGroup is three shardmasters whose shared settings have two readings. Shardmasters show
// their reading of the password, because they store none.
type oddGroup struct {
	t       *testing.T
	addrs   []string
	running [3]*daemon
}

func newOddGroup(t *testing.T) *oddGroup {
	t.Helper()
	t.Chdir(t.TempDir()) // socket paths have a low length limit
	require.NoError(t, os.WriteFile("secret", []byte(comment+"\n"+secret+"\n"), 0o600))
	require.NoError(t, os.WriteFile("password", []byte("\ufeffsesame \r\n"), 0o600))
	return &oddGroup{t: t, addrs: []string{"unix:a.sock", "unix:b.sock", "unix:c.sock"}}
}

func (g *oddGroup) dir(i int) string { return "abc"[i : i+1] }

func (g *oddGroup) args(i int) []string {
	return []string{
		"shardmaster", "--dir", g.dir(i), "--listen", g.addrs[i], "--peers", strings.Join(g.addrs, ","), "--bootstrap", "--min-free-bytes", "1",
		"--cluster-secret-file", "secret", "--password-file", "password", "--archive", "archive\r",
	}
}

func (g *oddGroup) start(members ...int) {
	for _, i := range members {
		g.running[i] = start(g.t, g.args(i)...)
	}
}

func (g *oddGroup) stop(members ...int) {
	for _, i := range members {
		require.Zero(g.t, g.running[i].end())
	}
}

// await waits until the members have joined, with the literal or the meant reading.
func (g *oddGroup) await(literal bool, members ...int) {
	g.t.Helper()
	password, ctx := map[bool]string{true: "\ufeffsesame ", false: "sesame"}[literal], g.t.Context()
	for _, i := range members {
		m := otherMember{g.addrs[i], transport.Credentials{Secret: secret}}
		require.EventuallyWithT(g.t, func(t *assert.CollectT) {
			login, _ := m.exchange(ctx, "AUTH", password)
			require.Equal(t, "OK", string(login.Str))
			info, _ := m.exchange(ctx, "INFO", "diskv")
			require.Contains(t, string(info.Str), "phase:member")
			_, err := otherMember{g.addrs[i], transport.Credentials{Secret: comment}}.exchange(ctx)
			require.Equal(t, literal, err == nil, "the comment is a secret")
			archive, _ := m.exchange(ctx, "CONFIG", "GET", "archive")
			require.Len(t, archive.Elems, 2)
			require.Equal(t, literal, strings.HasSuffix(string(archive.Elems[1].Str), "\r"))
		}, patience, 5*time.Millisecond)
		require.Equal(g.t, literal, strings.Contains(g.running[i].stderr.String(), "keeps the reading of release 0.1"))
	}
}

// age makes the directories of stopped members look as release 0.1 left them.
func (g *oddGroup) age(members ...int) {
	for _, i := range members {
		id, _ := identityOf(g.dir(i))
		id.Release = release.First
		require.NoError(g.t, os.WriteFile(g.dir(i)+"/IDENTITY", replica.AppendIdentity(nil, id), 0o600))
	}
}

func TestGroupKeepsItsReading(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newOddGroup(t)
		for range 2 { // a new group, and its restart
			g.start(0, 1, 2)
			g.await(false, 0, 1, 2)
			g.stop(0, 1, 2)
		}
		g.age(0, 1, 2)
		for range 2 { // an upgrade, and its restart
			g.start(0, 1, 2)
			g.await(true, 0, 1, 2)
			g.stop(0, 1, 2)
		}

		require.NoError(t, os.RemoveAll(g.dir(2)))
		require.NoError(t, os.RemoveAll("archive\r")) // this machine has never written to it
		g.start(2)                                    // nobody answers yet
		await(t, g.addrs[2], "OK", "AUTH", "sesame")
		g.start(0, 1)
		g.await(true, 0, 1, 2)
		g.stop(0, 1, 2)
		require.Equal(t, []string{"cluster-secret", "password", "archive"}, notedSettings(g.dir(2)))

		require.NoError(t, os.WriteFile("secret", []byte(secret+"\n"), 0o600))
		g.start(2)
		await(t, g.addrs[2], "OK", "AUTH", "\ufeffsesame ")
		require.Equal(t, []string{"password", "archive"}, notedSettings(g.dir(2)))
	})
}

// newAgedGroup returns a stopped group whose member 0 has the directory of an earlier release.
func newAgedGroup(t *testing.T) *oddGroup {
	t.Helper()
	g := newOddGroup(t)
	g.start(0)
	await(t, g.addrs[0], "OK", "AUTH", "sesame")
	g.stop(0)
	g.age(0)
	return g
}

func TestUnclearFileStartsOnlyInAnOldGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newAgedGroup(t)
		require.NoError(t, os.WriteFile("password", []byte("one\ntwo\n"), 0o600))
		got := runNow(t, noEnv, g.args(1)...)
		require.Equal(t, cli.ExitUsage, got.status)
		require.Contains(t, got.stderr, "password has a value too many in line 2")
		require.NoDirExists(t, g.dir(1))
		for i := range 2 {
			g.start(i)
			await(t, g.addrs[i], "OK", "AUTH", "one\ntwo")
		}
	})
}

func TestLineEndsOfWindowsAreNoOtherReading(t *testing.T) {
	o := newOptions(envOf(map[string]string{"DISKV_CLUSTER_SECRET": secret + "\r\n" + secret + "-2\r\n"}))
	opts, _, err := optionsOf(t, "--dir", t.TempDir())
	require.NoError(t, err)
	all, err := o.sharedSettings(opts)
	require.NoError(t, err)
	require.False(t, all[0].possible, "a new group would take its own members for those of release 0.1")
}

func TestNewGroupAwaitsTheReadingOfItsShardmasters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newAgedGroup(t)
		args := []string{
			"--dir", "g", "--listen", "unix:g.sock", "--shardmasters", strings.Join(g.addrs, ","), "--bootstrap", "--min-free-bytes", "1",
			"--cluster-secret-file", "secret", "--password-file", "password",
		}
		waiting := func() *daemon {
			d := start(t, args...)
			require.Eventually(t, func() bool { return strings.Contains(d.stderr.String(), "waiting for a shardmaster") }, patience, 5*time.Millisecond)
			require.NoDirExists(t, "g")
			return d
		}
		require.Zero(t, waiting().end())
		waiting()
		g.start(0)
		await(t, "unix:g.sock", "OK", "AUTH", "\ufeffsesame ")
	})
}
