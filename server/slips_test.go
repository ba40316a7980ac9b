package server_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// rolledBackFounder returns a stopped founder with its directory from before it grew to three. The others run.
func rolledBackFounder(t *testing.T) *inproc.Group {
	t.Helper()
	g := inproc.Start(t, 1, growable)
	dir, old := g.Options[0].Dir, filepath.Join(t.TempDir(), "old")
	require.Equal(t, "OK", dial(t, g.Addrs[0]).do("SET k old"))
	g.Stop(0)
	require.NoError(t, os.CopyFS(old, os.DirFS(dir)))
	g.Run(0)
	g.Join()
	g.Join()
	require.Equal(t, "OK", dial(t, g.Addrs[0]).do("SET k new"))
	g.Stop(0)
	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.CopyFS(dir, os.DirFS(old)))
	return g
}

func TestOldCopyOfAFounderRecovers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := rolledBackFounder(t)
		g.Options[0].Bootstrap = false // an experiment does not listen
		g.Run(0)
		require.Eventually(t, func() bool {
			id, _ := datadir.ReadIdentity(nil, g.Options[0].Dir)
			return id.Incarnation.Epoch == 1
		}, patience, 10*time.Millisecond)
		dial(t, g.Addrs[0]).eventually("GET k", `"new"`, true)
	})
}

func TestOldCopyOfAFounderKeepsItsWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := rolledBackFounder(t)
		g.Stop(1)
		g.Stop(2)
		g.Run(0)
		g.AwaitReady()
		c := dial(t, g.Addrs[0])
		for range 20 {
			require.Equal(t, "OK", c.do("SET k alone"))
		}
		g.Run(1)
		g.Run(2)
		err := g.AwaitEnd(0)
		require.ErrorAs(t, err, new(*datadir.ForkedError))
		require.ErrorContains(t, err, g.Addrs[1])
		require.ErrorAs(t, g.TryRun(0), new(*datadir.ForkedError))
		dial(t, g.Addrs[1]).eventually("GET k", `"new"`, true)
	})
}

func TestSecondMemberStartsOver(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, growable, func(o *server.Options) { o.Password = "a-password" })
		g.Join()
		c := dial(t, g.Addrs[0])
		require.Equal(t, "OK", c.do("AUTH a-password"))
		require.Equal(t, "OK", c.do("SET k v"))
		g.Stop(1)
		require.NoError(t, os.RemoveAll(g.Options[1].Dir))
		c.eventually("DISKV.MEMBERS LIST", `"leader" -1`, true)
		g.Run(1)
		g.AwaitMembers(func(m *paxos.Membership) bool { return m.Number > 2 && m.Voters.Size() == 2 })
		g.AwaitReady()
		c = dial(t, g.Addrs[1])
		require.Equal(t, "OK", c.do("AUTH a-password"))
		require.Equal(t, `"v"`, c.do("GET k"))
	})
}

// flushedAndFilled returns a single node, and a closed segment of its log that has a mass deletion.
func flushedAndFilled(t *testing.T) (g *inproc.Group, keys, segment string) {
	t.Helper()
	g = inproc.Start(t, 1, growable, func(o *server.Options) { o.Replica.IdleTime, o.Replica.SnapshotMinBytes = time.Hour, 1<<40 })
	c := dial(t, g.Addrs[0])
	require.Equal(t, "OK", c.do("SET k v"))
	require.Equal(t, "OK", c.do("FLUSHALL"))
	n, segment := fillSegments(t, c, g.Options[0].Dir)
	return g, strconv.Itoa(n), segment
}

func TestDamageThatAJoinerFindsEndsTheHolds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, keys, segment := flushedAndFilled(t)
		require.NoError(t, rotFile(segment))
		g.Join()
		require.Contains(t, g.Logs[0].String(), "the files from before a mass deletion move to quarantine")
		g.Stop(0)
		g.Run(0)
		g.AwaitReady()
		require.NotContains(t, g.Logs[0].String(), "lost its disk")
		dial(t, g.Addrs[0]).eventually("DBSIZE", keys, true)
	})
}

func TestAStartDoesNotReadALargeHeldLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, keys, segment := flushedAndFilled(t)
		c := dial(t, g.Addrs[0])
		for range 33 {
			require.Equal(t, "OK", c.args("SET", "large", strings.Repeat("v", 1<<20)))
		}
		require.Equal(t, "1", c.do("DEL large"))
		require.Equal(t, "OK", c.do("SAVE"))
		require.Eventually(t, inproc.BackOff(func() bool {
			_, err := os.Stat(filepath.Join(g.Options[0].Dir, "IDENTITY.segments"))
			return err == nil
		}), patience, time.Millisecond)
		g.Stop(0)
		require.NoError(t, rotFile(segment))
		g.Run(0)
		g.AwaitReady()
		c = dial(t, g.Addrs[0])
		require.Equal(t, keys, c.do("DBSIZE"))
		require.NotContains(t, g.Logs[0].String(), "old log is damaged")
		require.FileExists(t, segment)
		require.Greater(t, number(t, c.text("INFO"), "wal_bytes"), int64(33<<20))
	})
}

func TestDamageInAHeldLogCostsOnlyTheUndo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, keys, segment := flushedAndFilled(t)
		require.Equal(t, "OK", dial(t, g.Addrs[0]).do("SAVE"))
		require.Eventually(t, inproc.BackOff(func() bool {
			_, err := os.Stat(filepath.Join(g.Options[0].Dir, "IDENTITY.held"))
			return err == nil
		}), patience, time.Millisecond)
		g.Stop(0) // a running member would repair the log
		require.NoError(t, rotFile(segment))
		require.True(t, datadir.OnlyUndoDamaged(g.Options[0].Dir), "diskvlog advises a start")
		for range 2 {
			g.Stop(0)
			g.Run(0)
			g.AwaitReady()
			require.Equal(t, keys, dial(t, g.Addrs[0]).do("DBSIZE"))
		}
		require.Contains(t, g.Logs[0].String(), "is no longer kept for an undo or for an absent member; no data is lost")
		kept, err := filepath.Glob(filepath.Join(g.Options[0].Dir, "quarantine", "lost-*", "wal", "0*"))
		require.NoError(t, err)
		require.NotEmpty(t, kept)
	})
}
