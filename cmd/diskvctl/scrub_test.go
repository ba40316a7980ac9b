package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestScrubShowsEachMember(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3)
		do := at(t, g.Addrs...)
		got := retried(t, `(: sound, .* verified\n.*){3}`, do, "scrub")
		require.Equal(t, cli.ExitOK, got.status)
		if !bubble.Real {
			require.Empty(t, got.stderr, "a short scrub prints no progress")
		}

		identity := filepath.Join(g.Options[1].Dir, "IDENTITY")
		require.NoError(t, os.Remove(identity))
		results := parse[[]memberScrub](t, do("scrub", "--json"))
		require.FileExists(t, identity)
		if !bubble.Real { // in real time the member's own check may come first
			require.Equal(t, scrubRepaired, results[1].Result)
			require.Equal(t, identity+": the file is missing", results[1].Detail)
		}
		got = retried(t, "member 1 .* has repaired damaged files: .*IDENTITY", do, "status")
		require.Equal(t, cli.ExitOK, got.status)

		g.Stop(2)
		got = do("scrub")
		require.Equal(t, exitUnhealthy, got.status)
		require.Contains(t, got.stdout, g.Addrs[2]+": failed: ")
	})
}

func TestBackupSavesAGroupThatCannotRepairItsFiles(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		bubble.Run(t, fmt.Sprint(size), func(t *testing.T) {
			var full atomic.Bool
			g := inproc.Start(t, size, func(o *server.Options) {
				o.FS = vfs.Hook(func(op *vfs.Op) error {
					if op.Kind == vfs.OpCreate && strings.Contains(op.Path, ".snap") && full.Load() {
						return syscall.ENOSPC
					}
					return nil
				}).FS(vfs.OS)
			})
			do, location := at(t, g.Addrs...), t.TempDir()
			retried(t, "^OK", do, "set", "k", "v")
			full.Store(true)
			for _, o := range g.Options {
				require.NoError(t, os.Rename(filepath.Join(o.Dir, "wal"), filepath.Join(t.TempDir(), "gone")))
			}
			for _, n := range g.Nodes {
				require.Eventually(t, func() bool {
					s, _ := n.Status()
					return s.Files.FailedRepairs > 2
				}, patience, 100*time.Millisecond)
			}
			got := retried(t, "cannot repair its files: .*no space left.*Do not stop it", do, "status")
			require.Equal(t, exitUnhealthy, got.status)
			require.Equal(t, exitUnhealthy, do("scrub").status)
			parse[backedUp](t, do("backup", "--json", "--to", location))

			other := inproc.New(t, size)
			for i := range size {
				parse[restored](t, restoreInto(t, other, i, location))
				other.Run(i)
			}
			other.AwaitReady()
			retried(t, "^v\n", at(t, other.Addrs...), "get", "k")
		})
	}
}
