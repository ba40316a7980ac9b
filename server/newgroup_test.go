package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// Two of three disks are lost, and an operator begins a new group from the data of the
// third member. A member of the old group that returns cannot join.
func TestNewGroupFromASurvivor(t *testing.T) {
	t.Parallel()
	for _, snapshots := range []int64{1 << 10, 1 << 40} {
		t.Run(fmt.Sprint(snapshots), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				small := func(o *server.Options) { o.Replica.SnapshotMinBytes = snapshots }
				g := stopped(t, 3, small) // with 30 keys
				survivor := g.opts[2].Dir
				old := filepath.Join(t.TempDir(), "old-member-1")
				require.NoError(t, os.Rename(g.opts[1].Dir, old))
				require.NoError(t, os.RemoveAll(g.opts[0].Dir))

				s, err := datadir.OpenSurvivor(survivor)
				require.NoError(t, err)
				_, err = datadir.OpenSurvivor(survivor)
				require.ErrorContains(t, err, "in use by another process")
				require.Equal(t, "30 keys, 0 sessions", s.Holds)
				require.NotZero(t, s.Slot)
				require.WithinDuration(t, time.Now(), s.Time, time.Hour)
				genesis := filepath.Join(t.TempDir(), "genesis")
				_, err = s.WriteGenesis(genesis)
				require.NoError(t, err)
				_, err = s.WriteGenesis(genesis)
				require.ErrorContains(t, err, "already exists")
				s.Close()

				for i := range 3 {
					require.NoError(t, datadir.InstallGenesis(genesis, g.opts[i].Dir, i))
					require.ErrorContains(t, datadir.InstallGenesis(genesis, g.opts[i].Dir, i), "already")
				}
				kept, err := filepath.Glob(filepath.Join(survivor, "quarantine", "*", "IDENTITY"))
				require.NoError(t, err)
				require.Len(t, kept, 1, "what the survivor held is put aside")
				for i := range 3 {
					g.start(i)
				}
				g.awaitReady()
				c := g.dialLeader()
				require.Equal(t, "30", c.do("DBSIZE"))
				require.Equal(t, "OK", c.do("SET after new"))

				require.NoError(t, g.halt(1))
				g.opts[1].Dir = old
				g.start(1)
				require.Eventually(t, func() bool {
					status, why := g.get(1, "/readyz")
					return status == 503 && why != ""
				}, patience, 5*time.Millisecond)
				require.Equal(t, `"new"`, g.dialLeader().do("GET after"))
				require.Contains(t, g.dial(1).do("GET after"), "-CLUSTERDOWN")
			})
		})
	}
}

func TestInvalidGenesisIsNotInstalled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := stopped(t, 3, func(o *server.Options) { o.Replica.SnapshotMinBytes = 1 << 10 })
		files, err := filepath.Glob(filepath.Join(g.opts[0].Dir, "snapshot", "*"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		dir := filepath.Join(t.TempDir(), "new")
		require.ErrorContains(t, datadir.InstallGenesis(files[0], dir, 0), "not the initial one of a new group")
		require.NoDirExists(t, dir)
		_, err = datadir.OpenSurvivor(t.TempDir())
		require.ErrorContains(t, err, "IDENTITY")
	})
}

// Another group has taken over some of the survivor's shards in the meantime. The new
// group serves the others.
func TestGroupOfAClusterFromASurvivor(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2)
		one, two := c.groups[0], c.groups[1]
		stays, goes := tagIn(0, 99), tagIn(100, 8191)
		for _, tag := range []string{stays, goes} {
			require.Equal(t, "OK", one.dial(0).do("SET "+tag+" old"))
		}
		dir := one.opts[0].Dir
		require.NoError(t, one.halt(0))
		survivor := filepath.Join(t.TempDir(), "survivor")
		require.NoError(t, os.CopyFS(survivor, os.DirFS(dir)))
		one.start(0)
		c.change("MOVE 100-8191 2")
		c.settle()
		require.Equal(t, "OK", two.dial(0).do("SET "+goes+" new"))

		require.NoError(t, one.halt(0))
		s, err := datadir.OpenSurvivor(survivor)
		require.NoError(t, err)
		genesis := filepath.Join(t.TempDir(), "genesis")
		_, err = s.WriteGenesis(genesis)
		require.NoError(t, err)
		s.Close()
		require.NoError(t, datadir.InstallGenesis(genesis, dir, 0))
		one.start(0)
		require.Eventually(t, func() bool { return one.dial(0).do("GET "+stays) == `"old"` }, patience, 10*time.Millisecond)
		require.Contains(t, one.dial(0).do("GET "+goes), "-MOVED ")
		require.Equal(t, `"new"`, two.dial(0).do("GET "+goes))
		c.change("MOVE 100-8191 1")
		c.settle()
		require.Equal(t, `"new"`, one.dial(0).do("GET "+goes))
	})
}
