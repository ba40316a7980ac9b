package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/envelope"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestArchiveReadsLikeADirectory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g := inproc.Start(t, 1, func(o *server.Options) { o.Replica.IdleTime = time.Hour })
		require.Equal(t, "OK", do(t, dialed(t, g.Addrs[0]), "SET greeting hello"))
		g.Stop(0)
		g.Options[0].Archive = location // gets the entries that the start replays
		g.Run(0)
		g.AwaitReady()
		g.AwaitEven()
		require.Eventually(t, func() bool {
			s, err := g.Nodes[0].Status()
			return err == nil && s.Archive.Slot == s.Applied
		}, time.Minute, time.Millisecond)
		require.Contains(t, do(t, dialed(t, g.Addrs[0]), "INFO persistence"), "archive_gaps:0")
		g.Stop(0)
		for want, args := range map[string][]string{
			"restorable": {"info"}, ": ok: ": {"verify"}, "greeting": {"stat"}, "hello": {"dump", "--key", "greeting"},
			"$5\r\nhello": {"replay", "--until", "end", "--resp", "--out", "-"},
		} {
			got := call("", append(args, location)...)
			require.Equal(t, cli.ExitOK, got.status, got.stderr)
			require.Contains(t, got.stdout, want)
		}
		segments, _ := filepath.Glob(location + "/*/log/*")
		require.Contains(t, call("", "dump", segments[0]).stderr, "belongs to a backup")
		require.NoError(t, os.Truncate(segments[0], 100))
		require.Equal(t, exitDamaged, call("", "verify", location).status)
		require.Equal(t, exitDamaged, call("", "dump", location).status)
	})
}

func TestEncryptedArchiveNeedsItsKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location, keyFile := t.TempDir(), filepath.Join(t.TempDir(), "key")
		private, public, err := envelope.NewKey()
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(keyFile, private, 0o600))
		g := inproc.Start(t, 1, func(o *server.Options) { o.Archive = location })
		require.Equal(t, "OK", do(t, dialed(t, g.Addrs[0]), "DISKV.OPTION backup-public-key "+string(public)))
		require.Equal(t, "OK", do(t, dialed(t, g.Addrs[0]), "SET greeting hello"))
		g.Stop(0)
		require.Contains(t, call("", "info", location).stdout, "encrypted")
		objects, _ := filepath.Glob(location + "/*/log/*" + envelope.Extension)
		require.Contains(t, call("", "dump", objects[0]).stderr, "pass its whole location")
		for want, args := range map[string][]string{
			": ok: ": {"verify"}, "greeting": {"stat"}, "hello": {"dump"}, "$5\r\nhello": {"replay", "--until", "end", "--resp", "--out", "-"},
		} {
			require.Contains(t, call("", append(args, location, "--private-key", keyFile)...).stdout, want)
			got := call("", append(args, location)...)
			require.Equal(t, cli.ExitFailure, got.status, "a missing key is no damage")
			require.Contains(t, got.stderr, "--private-key")
		}
	})
}
