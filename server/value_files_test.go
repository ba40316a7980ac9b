package server_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir/inspect"
	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func groupWithValueFiles(t *testing.T, size int) *group {
	t.Helper()
	g := startGroup(t, size, inproc.Spilling, func(o *server.Options) { o.Replica.WindowBytes = 1 })
	g.FillCold()
	return g
}

// requireSoundDirectory stops a member, and verifies its files.
func (g *group) requireSoundDirectory(i int) {
	g.t.Helper()
	g.stop(i)
	c, err := inspect.Verify(g.opts[i].Dir, nil)
	require.NoError(g.t, err)
	require.Nil(g.t, c.Fault)
	require.NotZero(g.t, c.ValueFiles)
}

func TestValueFilesComeBackAfterTheirRemoval(t *testing.T) {
	for name, harm := range map[string]func(file string) error{
		"folder":   func(file string) error { return os.RemoveAll(filepath.Dir(file)) },
		"file":     os.Remove,
		"replaced": replaceFile,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				g := groupWithValueFiles(t, 1)
				require.NoError(t, harm(g.ValueFiles(0)[0]))
				g.awaitRepair(0)
				g.requireSurvives(inproc.ColdKeys + 1)
				require.NoError(t, harm(g.ValueFiles(0)[0]))
				g.RequireCold(0)
				g.requireSoundDirectory(0) // a stop waits for the repair
			})
		})
	}
}

func TestValueFilesGoOnlyAfterASuccessfulStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := groupWithValueFiles(t, 1)
		g.stop(0)
		files := g.ValueFiles(0)
		for _, file := range []string{g.file(0, "snapshot/*.snap"), files[0]} {
			require.NoError(t, os.Rename(file, file+".away"))
			require.ErrorContains(t, g.tryStart(0), "nothing was changed")
			require.NoError(t, os.Rename(file+".away", file))
		}
		require.NoError(t, os.WriteFile(filepath.Join(filepath.Dir(files[0]), strings.Repeat("0", 32)+".values"), nil, 0o600))
		g.start(0)
		g.awaitReady()
		require.Equal(t, files, g.ValueFiles(0))
		g.RequireCold(0)

		g.Do(0, "CONFIG", "SET", "values-on-disk", "no")
		g.Save(0)
		require.Eventually(t, func() bool { return len(g.ValueFiles(0)) == 0 }, patience, 100*time.Millisecond)
	})
}

func TestValueFilesOfALostDiskComeFromTheLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := groupWithValueFiles(t, 3)
		leader, f := g.leader(), g.follower()
		other := 3 - leader - f
		g.stop(other)
		g.opts[other].Replica.SnapshotMinBytes = 1 << 50 // its disk then lacks the space to be a source
		g.start(other)
		g.awaitReady()
		g.stop(f)
		g.opts[f].FS = vfs.Hook(func(op *vfs.Op) error {
			if strings.HasSuffix(op.Path, ".values") {
				return syscall.EMFILE
			}
			return nil
		}).FS(vfs.OS)
		require.ErrorIs(t, g.tryStart(f), syscall.EMFILE, "that is no damage")
		g.opts[f].FS = nil

		require.NoError(t, os.Remove(g.file(f, "snapshot/*.snap")))
		rotten := g.RotValue(leader, "k7")
		g.start(f)
		g.awaitLog(f, "lost its disk")
		g.awaitReady()
		g.RequireCold(f)
		g.requireSoundDirectory(f)
		require.Eventually(t, func() bool { return !slices.Contains(g.ValueFiles(leader), rotten) }, patience, time.Second)
	})
}

func TestValueFilesOfALaggingMemberAreReplaced(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := groupWithValueFiles(t, 3)
		f := g.follower()
		g.stop(f)
		c := g.dialLeader()
		for range 200 { // more than the leader queues for the member
			c.do("INCR n")
		}
		g.FillCold()
		g.start(f)
		g.awaitLog(f, "snapshot installed")
		like := func(source int) bool { return len(g.ValueFiles(f)) == len(g.ValueFiles(source)) }
		require.Eventually(t, func() bool { return like((f+1)%3) || like((f+2)%3) }, patience, time.Second)
		awaitRemoval(t, filepath.Join(g.opts[f].Dir, "snapshot", "transfer.part"))
		g.requireSoundDirectory(f)
	})
}

func TestValueFilesAreScrubbed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := groupWithValueFiles(t, 3)
		f := g.follower()
		rotten := g.RotValue(f, "k7")
		g.Do(f, "DISKV.SCRUB")
		require.Eventually(t, func() bool { // a SAVE may have caused an earlier scrub
			_, afterRepair, _ := strings.Cut(g.Logs[f].String(), "the damaged value files are replaced")
			return strings.Contains(afterRepair, "scrub complete")
		}, patience, 100*time.Millisecond)
		require.Contains(t, g.files(f).Finding, rotten)
		require.EqualValues(t, 1, g.files(f).Repairs)
		g.requireSoundDirectory(f)
	})
}
