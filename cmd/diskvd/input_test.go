package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/replica"
	"diskv/server"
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

func TestAValueThatWasTakenLiterallyMustBeCorrected(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Chdir(t.TempDir()) // socket paths have a low length limit
		write := func(name, content string) { require.NoError(t, os.WriteFile(name, []byte(content), 0o600)) }
		args := func(archive string) []string {
			return []string{
				"--dir", "d", "--listen", "unix:d.sock", "--bootstrap", "--min-free-bytes", "1",
				"--cluster-secret-file", "secret", "--password-file", "password", "--archive", archive,
			}
		}
		starts := func(archive string) {
			d := start(t, args(archive)...)
			await(t, "unix:d.sock", "OK", "AUTH", "sesame")
			require.Zero(t, d.end())
		}
		refuses := func(archive, source string) {
			got := runNow(t, noEnv, args(archive)...)
			require.Equal(t, cli.ExitUsage, got.status)
			require.Regexp(t, source+".* was taken literally.*correct it at all members", got.stderr)
		}
		write("secret", comment+"\n"+secret+"\n")
		write("password", "\ufeffsesame \r\n")
		starts("archive\r") // a new directory

		id, _ := identityOf("d")
		id.Release = release.First
		write("d/IDENTITY", string(replica.AppendIdentity(nil, id)))
		refuses("archive", "secret")
		write("secret", secret+"\r\n"+secret+"-2\r\n")
		refuses("archive", "password")
		write("password", "one\ntwo\n")
		refuses("archive", "password")
		write("password", "sesame\n")
		refuses("archive\r", "--archive")
		starts("archive")

		write("secret", comment+"\n"+secret+"\n")
		write("d/"+literalFile, "cluster-secret\n") // as release 0.7 leaves it
		refuses("archive", "secret")
		write("d/"+literalFile, "password\n")
		starts("archive")
		require.NoFileExists(t, "d/"+literalFile)

		require.NoError(t, os.MkdirAll("archive\r/in-use", 0o700))
		refuses("archive\r", "--archive")
	})
}
