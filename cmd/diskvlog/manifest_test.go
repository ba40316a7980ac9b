package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/tests/support/bubble"
)

func TestRecordsStayReadableWithoutManifest(t *testing.T) {
	for name, damage := range map[string]func(string) error{
		"deleted": os.Remove,
		"emptied": func(path string) error { return os.Truncate(path, 0) },
	} {
		bubble.Run(t, name, func(t *testing.T) {
			dir := formatted(t)
			value, err := startOn(t, dir)
			require.NoError(t, err)
			whole := call("", "dump", dir)
			require.NoError(t, damage(filepath.Join(dir, "wal", "MANIFEST")))

			dump := call("", "dump", dir)
			require.Equal(t, whole.stdout, dump.stdout)
			require.Contains(t, dump.stderr, "see diskvlog repair")
			replay := call("", "replay", dir, "--until", "end", "--out", filepath.Join(t.TempDir(), "state"))
			require.Regexp(t, "(?s)1 key.*nothing proves", replay.stdout+replay.stderr)
			survivor, err := datadir.OpenSurvivor(dir)
			require.NoError(t, err)
			require.Contains(t, survivor.Suspect, "MANIFEST")
			survivor.Close()

			for _, args := range [][]string{{"repair", dir}, {"repair", "--rebuild-manifest", "--dry-run", dir}} {
				offer := call("", args...)
				require.Equal(t, exitDamaged, offer.status)
				require.Contains(t, offer.stdout, "diskvlog repair --rebuild-manifest "+dir)
			}
			rebuilt := call("", "repair", "--rebuild-manifest", dir)
			require.Equal(t, cli.ExitOK, rebuilt.status)
			require.Contains(t, rebuilt.stdout, "cannot prove that the log ends here")
			got, err := startOn(t, dir)
			require.NoError(t, err)
			require.Equal(t, value, got)
		})
	}
}

func TestMemberOfAGroupGetsNoNewManifest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := stoppedGroup(t).Options[0].Dir
		manifest := filepath.Join(dir, "wal", "MANIFEST")
		require.NoError(t, os.Remove(manifest))
		got := call("", "repair", "--rebuild-manifest", dir)
		require.Equal(t, exitDamaged, got.status)
		require.Contains(t, got.stdout, "it recovers from the other members")
		require.NoFileExists(t, manifest)
	})
}
