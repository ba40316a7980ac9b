package server_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// The leader executes a command that is not in the log, and archives its wrong digests.
func TestArchiveOutlivesAWrongLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g := steadyGroup(t, 3, func(o *server.Options) { o.Archive, o.Forward = location, true })
		wrong, c := g.leader(), g.dial(g.follower())
		c.do("INCR n")
		require.NoError(t, g.nodes[wrong].ApplyAlone("INCRBY", "n", "1000000"))
		c.do("INCR n")
		require.Eventually(t, func() bool {
			s, err := g.nodes[wrong].Status()
			return err == nil && s.Archive.Slot == s.Applied
		}, patience, 20*time.Millisecond)
		require.Eventually(t, func() bool {
			c.do("INCR n")
			return strings.Contains(g.logs[wrong].String(), "the state was replaced by the leader's")
		}, patience, 20*time.Millisecond)
		require.Eventually(t, func() bool { return c.do("SET late write") == "OK" }, patience, 20*time.Millisecond)
		g.AwaitEven()
		for _, n := range g.nodes {
			require.Eventually(t, func() bool {
				s, err := n.Status()
				return err == nil && s.Archive.Lag == 0 && s.Archive.Err == nil
			}, patience, 20*time.Millisecond)
		}

		h, err := archive.Find(t.Context(), location)
		require.NoError(t, err)
		require.NoError(t, h.Verify(t.Context(), nil))
		state, err := h.Replay(t.Context(), archive.Target{}, nil)
		require.NoError(t, err)
		require.NotZero(t, state.BaseSlot)
		require.Equal(t, 2, state.Machine.(datadir.Store).Keys())
		require.NoFileExists(t, filepath.Join(h.Location(), "HEAD"))
	})
}

func TestAnArchiveLacksThePasswordsOfTheSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		source, _ := answering(t, func(string) string { return "" })
		g := steadyGroup(t, 3, func(o *server.Options) { o.Archive = location })
		c := g.dial(g.follower())
		awaitArchive := func() {
			require.Eventually(t, func() bool {
				s, err := g.nodes[g.leader()].Status()
				return err == nil && s.Archive.Slot == s.Applied
			}, patience, 20*time.Millisecond)
		}
		c.eventually("DISKV.MIGRATE", "\\x00", true) // the member has the feature level
		awaitArchive()
		login := upstream.Login{Password: "sesame"}
		start := switchover.Edit{Phase: switchover.Following, Source: source, Login: login, Notes: "sesame", Sentinels: switchover.Sentinels{Login: login}}
		require.Equal(t, "OK", c.do("CONFIG SET masteruser mover masterauth sesame"))
		require.Equal(t, "OK", c.args("DISKV.MIGRATE", string(start.Append(nil))))
		awaitArchive()

		h, err := archive.Find(t.Context(), location)
		require.NoError(t, err)
		var log []byte
		require.NoError(t, h.Entries(t.Context(), h.Segments, nil, func(e archive.Entry) error {
			log = append(log, e.Value...)
			return nil
		}))
		require.Contains(t, string(log), "mover")
		require.Contains(t, string(log), source)
		require.NotContains(t, string(log), "sesame")
		state, err := h.Replay(t.Context(), archive.Target{}, nil) // compares each digest
		require.NoError(t, err)
		require.Equal(t, "xxxxxx", state.Machine.(datadir.Store).Source().Login.Password)
	})
}
