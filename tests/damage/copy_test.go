package damage

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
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
	play(t, func(t *testing.T) {
		g := startGroup(t, true)
		g.loseOldValue(1)
		g.edit(20)
		g.requireRecovery()
		require.Contains(t, g.Logs[0].String(), deletesValues)
		require.Equal(t, "0", g.epoch(0))
	})
}

// Each of them keeps its files while the other one copies, and both keep their votes.
func TestTwoMembersThatNeedACopyTakeTurns(t *testing.T) {
	t.Parallel()
	for _, restarts := range variants(t, false, true) {
		play(t, func(t *testing.T) {
			g := startGroup(t, false)
			g.loseOldValue(2)
			if restarts {
				g.eventually("a member gives up its files", func(int) error { return g.someoneGaveUp() })
				g.Stop(2)
				g.Run(2)
			}
			g.edit(20)
			g.requireRecovery()
			for i := range members {
				require.Equal(t, "0", g.epoch(i))
			}
		})
	}
}

// The only member that can send a copy finds damage in garbage, and must write a sound snapshot first.
func TestTheSourceOfTwoCopiesReplacesItsSnapshot(t *testing.T) {
	t.Parallel()
	play(t, func(t *testing.T) {
		const target = 20
		g := startGroup(t, false)
		var paths [members]string
		var offsets [members]int64
		for i := range members {
			paths[i], offsets[i] = valueFile.locate(t, g.Options[i].Dir, markOf(target))
		}
		g.edit(target)
		g.Save(2)
		g.AwaitEven()
		g.stopAll()
		for i := range members {
			flip(t, nil, paths[i], offsets[i])
		}
		g.runAll()
		g.requireRecovery()
	})
}

// deletesValues is in the log of a member that makes room for a copy.
const deletesValues = "this member deletes its value files"

func (g *group) someoneGaveUp() error {
	for i := range members {
		if strings.Contains(g.Logs[i].String(), deletesValues) {
			return nil
		}
	}
	return errors.New("all keep their files")
}

// Nobody has read the damaged copies when the third member needs to give up its files.
func TestLastIntactCopyOutlastsTheNeedForACopy(t *testing.T) {
	t.Parallel()
	play(t, func(t *testing.T) {
		const target = 20
		g := startGroup(t, false)
		g.Stop(2)
		for range 3 {
			for n := 100; n < documents; n++ {
				g.write("HSET", keyOf(n), "text", textOf(n))
			}
			g.Save(0)
			g.Save(1)
		}
		for i := range 2 {
			g.Stop(i)
		}
		for i := range 2 {
			path, offset := valueFile.locate(t, g.Options[i].Dir, markOf(target))
			flip(t, nil, path, offset)
		}
		g.runAll()
		g.eventually("the member gives up its files", func(int) error { return g.someoneGaveUp() })
		g.requireRecovery()
	})
}

// Two members lack a value that their start needs, and the third one loses its vote.
func TestLastIntactCopyComesFromALostDisk(t *testing.T) {
	for _, file := range files {
		for _, damage := range damages {
			sampled := file.name == "IDENTITY" && (damage.name == "flipped" || damage.local && !fewest())
			if !file.holdsVote || file.name == "snapshot" || !sampled && !*all { // only the snapshot tells where a value is
				continue
			}
			t.Run(file.name+"-"+damage.name, func(t *testing.T) {
				t.Parallel()
				play(t, func(t *testing.T) {
					const target = 20
					g := startGroup(t, true)
					g.write("SET", "last", "the log has a record")
					g.AwaitEven()
					g.stopAll()
					for i := range 2 {
						path, offset := valueFile.locate(t, g.Options[i].Dir, markOf(target))
						flip(t, nil, path, offset)
					}
					path, offset := file.locate(t, g.Options[2].Dir, "")
					damage.apply(t, g.disks[2], path, offset)
					g.runAll()
					g.edit(target)
					g.requireRecovery()
					require.NotContains(t, g.Logs[2].String(), "goes on from its snapshot in quarantine", "the single value is enough")
					require.NotContains(t, g.Logs[0].String()+g.Logs[1].String(), "the same length and checksum", "it is found by its name")
				})
			})
		}
	}
}

// The copy does not fit, and the member keeps its values while only one other has them.
func TestMemberThatNeedsACopyKeepsTheMajority(t *testing.T) {
	t.Parallel()
	play(t, func(t *testing.T) {
		g := startGroup(t, false)
		g.loseOldValue(1)
		g.Stop(2)
		g.eventually("the member asks for a copy", func(int) error {
			return g.try(0, func(c *process.Conn) error {
				info, _ := infoOf(c)
				return expect(info, "values_reloading:1", "copy_fits_in_place:1")
			})
		})
		for range 10 {
			g.edit(20)
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		require.Error(t, g.someoneGaveUp())
		require.Equal(t, "0", g.epoch(0))
		g.Run(2)
		g.requireRecovery()
	})
}
