package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir/archive"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server"
	"diskv/server/node"
	"diskv/tests/inproc"
)

func TestArchiveOutlivesAWrongLeader(t *testing.T) {
	t.Parallel()
	location := t.TempDir()
	g := inproc.Start(t, 3, func(o *server.Options) { o.Archive, o.Forward = location, true })
	repeatable(t, g.Addrs[0], "SET k right")
	g.AwaitEven()
	wrong := g.Nodes[g.Leader()]
	require.NoError(t, wrong.Do(func(r *replica.Replica) {
		node.StoreOf(r).Apply(nil, (&kv.Command{Args: bytes.Fields([]byte("SET k wrong"))}).Append(nil))
	}))
	for n := range 40 { // the members compare only some slots
		repeatable(t, g.Addrs[0], fmt.Sprint("SET n ", n))
	}
	var h *archive.History
	require.Eventually(t, func() bool {
		var err error
		h, err = archive.Find(t.Context(), location)
		s, _ := g.Nodes[g.Leader()].Status()
		return err == nil && len(h.Snapshots) > 0 && s.Archive.Err == nil
	}, patience, 50*time.Millisecond, "the archive gets a snapshot")
	repeatable(t, g.Addrs[0], "SET late write")
	g.AwaitEven()
	for i := range g.Nodes {
		require.Eventually(t, func() bool {
			s, err := g.Nodes[i].Status()
			return err == nil && s.Archive.Lag == 0 && s.Archive.Err == nil
		}, patience, 10*time.Millisecond)
		g.Stop(i)
	}
	require.NoFileExists(t, filepath.Join(h.Location(), "HEAD"))
	parse[[]archive.Summary](t, ctl(t, "backup", "verify", "--json", location))
	require.Contains(t, parse[restored](t, restoreInto(t, g, 0, location)).Holds, "3 keys")
}

func TestMissingSegmentFailsTheTools(t *testing.T) {
	t.Parallel()
	location := t.TempDir()
	g := inproc.Start(t, 1, func(o *server.Options) { o.Archive = location })
	repeatable(t, g.Addrs[0], "SET a 1")
	made := parse[backedUp](t, at(t, g.Addrs...)("backup", "--json", "--timeout=1m", "--to", location))
	repeatable(t, g.Addrs[0], "SET b 1")
	require.Eventually(t, func() bool {
		s, err := g.Nodes[0].Status()
		return err == nil && s.Archive.Slot == s.Applied
	}, patience, 10*time.Millisecond)
	g.Stop(0)
	require.NoError(t, os.RemoveAll(filepath.Join(made.Location, "log")))

	for _, failed := range []outcome{ctl(t, "backup", "verify", location), restoreInto(t, g, 0, location)} {
		require.NotZero(t, failed.status)
		require.Contains(t, failed.stderr, fmt.Sprint("give --at ", made.Slot))
	}
	require.Contains(t, parse[restored](t, restoreInto(t, g, 0, location, fmt.Sprint("--at=", made.Slot))).Holds, "1 key")
	g.Run(0)
	g.AwaitReady()
	require.NoError(t, g.Nodes[0].Do(func(r *replica.Replica) {
		if r.Level() != release.Current {
			t.Errorf("the restored group has level %v", r.Level())
		}
	}))
}
