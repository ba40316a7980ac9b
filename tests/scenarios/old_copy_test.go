//go:build e2e

package scenarios

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/replica"
	"diskv/tests/support/process"
)

func TestOldCopyOfADirectoryIsDetected(t *testing.T) {
	t.Parallel()
	for _, way := range startWays {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			g := process.StartGroup(t, process.Options{BootstrapOnce: way.once})
			l := startLoad(t, g)
			l.AwaitWrites(100)
			m := followerOf(t, g)
			old := filepath.Join(t.TempDir(), "copy")
			require.NoError(t, m.CopyDisk(old))

			require.NoError(t, m.LoseDisk())
			require.NoError(t, m.Start())
			require.NoError(t, m.Readmitted(t.Context(), 0))
			epoch := fieldOf(t, m, "epoch")
			l.AwaitWrites(100)

			require.NoError(t, m.LoseDisk())
			require.NoError(t, os.Rename(old, m.Dir))
			require.NoError(t, m.Start())
			l.AwaitWrites(100)
			require.NoError(t, m.Readmitted(t.Context(), epoch))
			require.Contains(t, m.Output(), "it is an old copy")
			requireQuarantine(t, m, "it is an old copy", []string{"wal"})

			// The member votes on the basis of its actual data.
			other := leaderOf(t, g)
			if other == m {
				other = followerOf(t, g)
			}
			other.Kill()
			l.AwaitWrites(100)
			require.NoError(t, other.Start())
			finish(t, g, l)
		})
	}
}

// The other members remember that the disk held more.
func TestOldCopyWithoutALossIsDetected(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		others bool // restarted after the member's last start
	}{
		{name: "the others have run on"},
		{name: "the others were started again", others: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := process.StartGroup(t, process.Options{BootstrapOnce: true})
			l := startLoad(t, g)
			l.AwaitWrites(100)
			m := followerOf(t, g)
			old := filepath.Join(t.TempDir(), "copy")
			require.NoError(t, m.CopyDisk(old))
			restart(t, m)
			awaitRemembered(t, g, m)
			l.AwaitWrites(100)
			for _, o := range g.Members {
				if c.others && o != m {
					restart(t, o)
				}
			}

			require.NoError(t, m.LoseDisk())
			require.NoError(t, os.Rename(old, m.Dir))
			require.NoError(t, m.Start())
			require.NoError(t, m.Readmitted(t.Context(), 0))
			require.Contains(t, m.Output(), "of this disk, and this one, number")
			requireQuarantine(t, m, "it is an old copy", []string{"wal"})

			l.AwaitWrites(100)
			finish(t, g, l)
		})
	}
}

// awaitRemembered waits until all other members have recorded the start of a
// member.
func awaitRemembered(t *testing.T, g *process.Group, m *process.Member) {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(m.Dir, "IDENTITY"))
	require.NoError(t, err)
	id, err := replica.DecodeIdentity(b)
	require.NoError(t, err)
	start := binary.LittleEndian.AppendUint64(nil, id.BootID)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		for _, o := range g.Members {
			if o != m {
				noted, err := os.ReadFile(filepath.Join(o.Dir, "PEERS"))
				require.NoError(c, err)
				require.True(c, bytes.Contains(noted, start), "member %d has noted the start of member %d", o.Index, m.Index)
			}
		}
	}, patience, 10*time.Millisecond)
}

func TestSwappedDirectoriesAreRefused(t *testing.T) {
	t.Parallel()
	g := process.StartGroup(t, process.Options{BootstrapOnce: true})
	k := newClerk(t, g.Public)
	require.NoError(t, k.put("key", "value"))
	g.Kill()
	one, two := g.Members[0], g.Members[1]
	swap(t, one, two)
	for _, m := range []*process.Member{one, two} {
		require.NoError(t, m.Start())
		status, err := m.Wait(patiently(t))
		require.NoError(t, err)
		require.Equal(t, 1, status)
	}
	require.Contains(t, lastLine(one), "belongs to member 1, not to member 0: give the right --dir or --index")
	require.Contains(t, lastLine(two), "belongs to member 0, not to member 1: give the right --dir or --index")

	// The swap changed nothing: with their own directories, both members vote
	// again.
	swap(t, one, two)
	require.NoError(t, g.Start())
	require.NoError(t, g.Converged(patiently(t)))
	for _, m := range []*process.Member{one, two} {
		require.Zero(t, fieldOf(t, m, "epoch"), "no disk counts as lost")
	}
	k.mustHold(t, "key", "value")
}

// swap exchanges the data directories of two members.
func swap(t *testing.T, one, two *process.Member) {
	t.Helper()
	aside := filepath.Join(t.TempDir(), "aside")
	require.NoError(t, os.Rename(one.Dir, aside))
	require.NoError(t, os.Rename(two.Dir, one.Dir))
	require.NoError(t, os.Rename(aside, two.Dir))
}
