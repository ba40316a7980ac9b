package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func withoutSharedFlags(o *server.Options) {
	o.Archive, o.ArchiveRetention, o.Databases, o.Forward, o.SentinelName = "", 0, 0, false, ""
}

// awaitInfo waits until the INFO of a member has a line.
func (g *group) awaitInfo(i int, line string) {
	g.t.Helper()
	c := g.dial(i)
	require.Eventually(g.t, inproc.BackOff(func() bool { return strings.Contains(c.text("INFO"), "\r\n"+line+"\r\n") }), patience, 10*time.Millisecond, "%s at member %d", line, i)
}

// lead moves the leadership to a member.
func (g *group) lead(i int) {
	g.t.Helper()
	c := g.dial(i)
	require.Eventually(g.t, func() bool {
		c.do(fmt.Sprint("DISKV.MEMBERS LEADER TO ", i))
		return g.leader() == i
	}, patience, 10*time.Millisecond)
}

// awaitArchived waits until the newest moment of an archive has a number of keys, and returns its state.
func awaitArchived(t *testing.T, location string, keys int) (state *archive.State) {
	t.Helper()
	require.Eventually(t, func() bool {
		h, err := archive.Find(t.Context(), location)
		if err == nil {
			state, err = h.Replay(t.Context(), archive.Target{}, nil)
		}
		return err == nil && state.Machine.(datadir.Store).Keys() == keys
	}, patience, 20*time.Millisecond)
	return state
}

func TestAnOptionHoldsAtEachMemberWhenItsChangeReturns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 3, forwarding)
		for databases := 17; databases < 23; databases++ {
			require.Equal(t, "OK", g.served(databases%3).do(fmt.Sprint("DISKV.OPTION databases ", databases)))
			for member := range 3 {
				c, line := g.dial(member), fmt.Sprint("SELECT ", databases-1)
				if bubble.Real { // the change waits only briefly for each member
					c.await("OK", line)
				}
				require.Equal(t, "OK", c.do(line))
			}
		}
	})
}

func TestJoinerInheritsTheOptions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g := startGroup(t, 1, inproc.Joinable, func(o *server.Options) {
			o.Archive, o.ArchiveRetention, o.Databases, o.Forward, o.SentinelName = location, time.Hour, 32, true, "shop"
		})
		require.Equal(t, "OK", g.dial(0).do("SET before 1"))
		g.Join(withoutSharedFlags)
		g = groupOf(t, g.Group)
		c := g.dial(1)
		want := fmt.Sprintf(`["archive" %q "archive-retention" "1h0m0s" "databases" "32" "forward" "yes" "sentinel-name" "shop"]`, location)
		require.EventuallyWithT(t, func(t *assert.CollectT) { // a group that has just formed stores one option after the other
			assert.Equal(t, want, c.do("CONFIG GET archive archive-retention databases forward sentinel-name"))
		}, patience, 10*time.Millisecond)
		g.lead(1)
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("SELECT 31", "SET after 1"))
		state := awaitArchived(t, location, 2)

		dir, err := datadir.Claim(filepath.Join(t.TempDir(), "rehearsal"))
		require.NoError(t, err)
		state.Members = 1
		_, err = state.Install(t.Context(), dir, 0, "rehearsal")
		require.NoError(t, err)
		require.NoError(t, dir.Close())
		rehearsal := startGroup(t, 1, func(o *server.Options) { o.Dir = dir.Path() })
		require.Equal(t, `["archive" "" "databases" "32"]`, rehearsal.dial(0).do("CONFIG GET archive databases"))
	})
}

func TestJoinerThatWouldHarmIsRefused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := filepath.Join(t.TempDir(), "archive")
		g := startGroup(t, 1, inproc.Joinable, func(o *server.Options) { o.Archive, o.MaxMemoryBytes = location, 256<<20 })
		c := g.dial(0)
		refused := func(text string, change func(*server.Options)) {
			t.Helper()
			require.ErrorContains(t, g.TryRun(g.Spare(withoutSharedFlags, change)), text)
		}
		require.Equal(t, "3000001", c.do("SETRANGE big 3000000 x"))
		refused("give this member --max-memory 67", func(o *server.Options) { o.MaxMemoryBytes = 4 << 20 })
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory 100mb"))
		refused("give this member --max-memory 209715200", func(o *server.Options) { o.MaxMemoryBytes = 128 << 20 })
		refused("--databases 4: the group has 16", func(o *server.Options) { o.Databases = 4 })
		refused("diskvctl option set archive /elsewhere", func(o *server.Options) { o.Archive = "/elsewhere" })

		// The leader shares the file system. So only the heads go, after its last write: it would report an
		// outage of the whole directory, and that lets every member join.
		var heads []string
		require.Eventually(t, func() bool {
			heads, _ = filepath.Glob(filepath.Join(location, "*", "heads", "*"))
			status, err := g.Nodes[0].Status()
			return err == nil && len(heads) > 0 && strings.Contains(heads[0], fmt.Sprintf("-%020d-", status.Applied))
		}, patience, 10*time.Millisecond)
		for _, head := range heads {
			require.NoError(t, os.Remove(head))
		}
		refused("mount the shared directory", withoutSharedFlags)
		status, err := g.Nodes[0].Status()
		require.NoError(t, err)
		require.Equal(t, 1, status.Membership.All().Size())
	})
}

func TestOptionsOutlastRestartsAndChangeOnPurpose(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first, second := t.TempDir(), t.TempDir()
		g := startGroup(t, 1, func(o *server.Options) { o.Archive, o.Databases = first, 32 })
		restart := func(change func(*server.Options)) *conn {
			require.Equal(t, "OK", g.dial(0).do("SAVE"))
			g.stop(0)
			change(&g.Options[0])
			g.start(0)
			g.awaitReady()
			return g.dial(0)
		}
		g.awaitInfo(0, "options_stored:archive archive-retention databases")
		c := restart(withoutSharedFlags)
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("SELECT 20", "SET a 1"))
		awaitArchived(t, first, 1)

		require.Contains(t, c.do("DISKV.OPTION databases 20"), "database 20 has keys")
		require.Contains(t, c.do("DISKV.OPTION archive backups"), "give an absolute path")
		require.Contains(t, c.do("DISKV.OPTION archive s3://"), "use s3://BUCKET/PREFIX", "without its slashes, it would name a directory")
		require.Contains(t, c.do("DISKV.OPTION archive "+filepath.Join(g.Options[0].Dir, "IDENTITY")), "cannot write")
		require.Contains(t, c.do("DISKV.OPTION port 1"), "no option of a group")
		require.Equal(t, []string{"OK", "OK"}, c.pipeline("DISKV.OPTION archive "+second, "SET b 1"))
		awaitArchived(t, second, 2)

		require.Equal(t, "OK", c.args("DISKV.OPTION", "archive", ""))
		c = restart(func(o *server.Options) { o.Archive, o.Databases = first, 40 })
		require.Equal(t, `["archive" "" "databases" "40"]`, c.do("CONFIG GET archive databases"), "only a changed flag counts")
		g.awaitInfo(0, "overridden_archive:"+first)
		g.awaitInfo(0, "archive_enabled:0")

		c = restart(func(o *server.Options) { o.Databases, o.SentinelName = 16, "other" })
		g.awaitInfo(0, "options_stored:archive archive-retention databases sentinel-name")
		g.awaitInfo(0, "overridden_databases:16")
		require.Equal(t, []string{"OK", `"1"`}, c.pipeline("SELECT 20", "GET a"), "no flag hides keys")
	})
}

func TestAFirstFlagHidesNoKeys(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		require.Equal(t, []string{"OK", "OK"}, g.dial(0).pipeline("SELECT 10", "SET a 1"))
		g.stop(0)
		g.Options[0].Databases = 4
		g.start(0)
		g.awaitReady()
		g.awaitInfo(0, "overridden_databases:4")
		require.Equal(t, []string{"OK", `"1"`}, g.dial(0).pipeline("SELECT 10", "GET a"))
	})
}

func TestShardmastersKeepTheirArchive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g := groupOf(t, inproc.StartShardmasters(t, 3))
		require.Equal(t, "OK", g.dial(g.follower()).do("DISKV.OPTION archive "+location))
		for i := range 3 {
			g.awaitInfo(i, "option_archive:"+location)
		}
		require.Equal(t, "OK", g.dial(0).do("SAVE"))
		g.stop(0)
		g.start(0)
		g.awaitInfo(0, "archive_enabled:1")
	})
}

func TestLeaderThatCannotArchiveHandsOver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location, file := t.TempDir(), filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(file, nil, 0o600))
		g := startGroup(t, 3, func(o *server.Options) { // the paths differ, so each member keeps its own
			o.Archive, o.Forward = file+fmt.Sprint(o.Index), true
			require.NoError(t, os.Symlink(location, o.Archive))
		})
		require.Equal(t, "OK", g.dial(0).do("SET a 1"))
		awaitArchived(t, location, 1)
		broken := g.leader()
		require.NoError(t, os.Remove(g.Options[broken].Archive))
		require.NoError(t, os.Symlink(file, g.Options[broken].Archive))
		require.Equal(t, "OK", g.dial(broken).do("SET b 1"))
		awaitArchived(t, location, 2)
		g.awaitInfo(broken, "archive_writable:0")
		require.Eventually(t, inproc.BackOff(func() bool {
			return strings.Contains(g.dial(broken).do(fmt.Sprint("DISKV.MEMBERS LEADER TO ", broken)), "cannot write the archive")
		}), patience, 10*time.Millisecond)
	})
}

func TestRestartWithLittleMemoryEvictsNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, func(o *server.Options) { o.MaxMemoryBytes, o.Forward = 64<<20, true })
		c := g.dial(0)
		require.Equal(t, "OK", c.do("CONFIG SET maxmemory-policy allkeys-lru maxmemory 1gb"))
		g.awaitLog(0, "maxmemory=1073741824 room=33554432")
		for i := range 100 {
			require.Equal(t, "100001", c.do(fmt.Sprint("SETRANGE k", i, " 100000 x")))
		}
		shrink := func(i int) {
			g.stop(i)
			g.Options[i].MaxMemoryBytes = 16 << 20
			g.start(i)
			g.awaitReady()
		}
		shrink(1)
		shrink(2)
		for _, leader := range []int{0, 2} {
			g.lead(leader)
			g.awaitLog(leader, "evicts nothing for its sake")
			require.Equal(t, []string{"OK", "100"}, g.dial(leader).pipeline("SET k0 x KEEPTTL", "DBSIZE"))
		}
		shrink(0)
		g.awaitLog(0, "the group evicts the rest")
		require.Eventually(t, inproc.BackOff(func() bool {
			s, err := g.Nodes[2].Status()
			return err == nil && s.Memory <= 8<<20
		}), patience, 10*time.Millisecond, "less memory at all members is on purpose")
	})
}

func TestLeaderWithoutTheMountBeginsNoSecondHistory(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := filepath.Join(t.TempDir(), "archive")
		g := startGroup(t, 1, inproc.Joinable)
		require.Equal(t, []string{"OK", "OK"}, g.dial(0).pipeline("DISKV.OPTION archive "+location, "SET a 1"))
		awaitArchived(t, location, 1)
		g.stop(0)
		require.NoError(t, os.RemoveAll(location))
		g.start(0)
		require.Equal(t, "OK", g.dial(0).do("SET b 1"))
		g.stop(0) // with the last flush
		require.NoDirExists(t, location)

		g.start(0)
		require.Equal(t, "OK", g.dial(0).do("DISKV.OPTION archive "+location))
		awaitArchived(t, location, 2)
	})
}
