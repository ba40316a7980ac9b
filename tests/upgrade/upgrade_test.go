//go:build e2e

package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
)

// The members change their program one after the other: to the present build, back, and
// forward again. No write is lost, and no client of another member sees an error.
func TestRollingUpgradeAndRollBack(t *testing.T) {
	b := withPrevious(t)
	startGroup(t, b, process.Options{}).roll(b)
}

// roll takes a group to the present build, back, and forward again, under load. Then it raises the level.
func (g *group) roll(b builds) {
	t, old, present := g.t, b.old, b.present
	options := process.ClientOptions
	options.Password = password
	c, err := options.Open(process.Patiently(t), g.Public...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	load := workload.StartTest(t, c, 4)
	for _, to := range []process.Programs{present, old, present} {
		for i, m := range g.followersFirst() {
			load.AwaitWrites(20)
			g.replace(m, to)
			if i == 0 && to == old {
				g.replaceDisk(m) // the present build sends its snapshot
			}
		}
		g.awaitArchive()
		g.control(old, "upgrade status")
		g.control(present, "upgrade status")
	}
	load.Verify()
	g.finish(b)
}

func TestSingleNodeUpgradesAndRollsBack(t *testing.T) {
	b := withPrevious(t)
	startGroup(t, b, process.Options{Size: 1, Alone: true}).rollAlone(b)
}

// rollAlone is like roll for a single node.
func (g *group) rollAlone(b builds) {
	for _, to := range []process.Programs{b.present, b.old, b.present} {
		g.replace(g.Members[0], to)
		g.awaitArchive()
	}
	g.finish(b)
}

// finish raises the level. Before that the old release reads all files.
func (g *group) finish(b builds) {
	require.NoError(g.t, g.AwaitField(g.t.Context(), "feature_level", b.level))
	g.stop()
	g.verify(b.old)
	g.verify(b.present)
	g.start()
	g.raiseLevel(b)
}

// raiseLevel raises the level to that of the present build. The old release then refuses each directory, and leaves it unchanged.
func (g *group) raiseLevel(b builds) {
	t, old, present := g.t, b.old, b.present
	require.NoError(t, g.AwaitField(t.Context(), "feature_level_next", release.Current.String()))
	g.control(present, "upgrade finish")
	require.NoError(t, g.AwaitField(t.Context(), "feature_level", release.Current.String()))
	g.use(g.Members[0])
	send(t, g.Members[0], "SAVE") // the others may have the level only in their logs
	g.stop()
	for _, m := range g.Members {
		requireRefusal(t, m, old)
		m.Binary = present.Server()
	}

	g.start()
	g.use(g.Members[0])
	g.stop()
	g.verify(present)
}

// requireRefusal starts a stopped member with an earlier release, which must exit and leave the directory unchanged.
func requireRefusal(t *testing.T, m *process.Member, old process.Programs) {
	t.Helper()
	before := golden.Tree(t, m.Dir)
	m.Binary = old.Server()
	require.NoError(t, m.Start())
	status, err := m.Wait(process.Patiently(t))
	require.NoError(t, err)
	require.NotZero(t, status)
	require.Contains(t, m.Tail(), "it is sound and was not changed")
	require.Equal(t, before, golden.Tree(t, m.Dir))
}
