package damage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/bubble"
)

// loseOldValue restarts the group, after which the replay of its first members needs a value that no disk has. The others have its new version.
func (g *group) loseOldValue(damaged int) {
	g.t.Helper()
	const target = 20
	g.edit(target)
	for i := damaged; i < members; i++ {
		g.Save(i)
	}
	g.AwaitEven()
	g.stopAll()
	for i := range damaged {
		path, offset := valueFile.locate(g.t, g.Options[i].Dir, markOf(target))
		flip(g.t, nil, path, offset)
	}
	g.runAll()
}

func TestValueThatIsGoneNeedsACopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, true)
		g.loseOldValue(1)
		g.edit(20)
		g.requireRecovery()
		require.Contains(t, g.Logs[0].String(), "with the group's permission")
	})
}

// No quorum can permit either of them to give up its files.
func TestTwoMembersThatNeedACopyKeepTheirFiles(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, false)
		g.loseOldValue(2)
		time.Sleep(time.Minute)
		for i := range 2 {
			require.Equal(t, "0", g.epoch(i))
			require.NotContains(t, g.Logs[i].String(), "lost its disk")
			require.Contains(t, g.Logs[i].String(), "bytes for a copy of the data")
		}
		g.sized[1].Size.Store(2 * documentedDisk())
		g.edit(20)
		g.requireRecovery()
		require.Equal(t, "0", g.epoch(1))
	})
}
