package damage

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// leaveBehind stops the first member until it needs a copy, and then the others.
func (g *group) leaveBehind() {
	g.t.Helper()
	g.Stop(0)
	for range 3 {
		for n := 100; n < documents; n++ {
			g.write("HSET", keyOf(n), "text", textOf(n))
		}
		g.Save(1)
		g.Save(2)
	}
	g.edit(20)
	g.Stop(1)
	g.Stop(2)
}

// emptyDisk removes all files of a stopped member.
func (g *group) emptyDisk(member int) {
	g.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(g.Options[member].Dir, "*"))
	for _, path := range paths {
		require.NoError(g.t, os.RemoveAll(path))
	}
}

// awaitSlowCopy waits until the first member has deleted its values, and has a part of a copy that takes a minute.
func (g *group) awaitSlowCopy() {
	g.t.Helper()
	g.limitCopy("64KiB")
	g.eventually("the member deletes its values", func(int) error { return g.someoneGaveUp() })
	g.limitCopy("64KiB")
	time.Sleep(10 * time.Second)
	_, after, _ := strings.Cut(g.Logs[0].String(), deletesValues)
	require.Contains(g.t, after, "receiving a snapshot")
	require.NotContains(g.t, after, "snapshot installed")
}

// limitCopy caps the throughput of copies at all members.
func (g *group) limitCopy(limit string) {
	g.t.Helper()
	for i := range members {
		g.eventually("limit the copy", func(int) error {
			return g.try(i, func(c *process.Conn) error {
				_, err := c.Do("CONFIG", "SET", "max-copy-throughput", limit)
				return err
			})
		})
	}
}

// No slot can be chosen before the copy. With a quarantine, the third member needs a permit for its own copy.
func TestCopyBesideALostDisk(t *testing.T) {
	losses := map[string]func(g *group){
		"empty":      func(g *group) { g.emptyDisk(2) },
		"quarantine": func(g *group) { remove(g.t, nil, filepath.Join(g.Options[2].Dir, "wal", "MANIFEST"), 0) },
	}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, func(t *testing.T) {
				g := startGroup(t, false)
				g.leaveBehind()
				lose(g)
				g.runAll()
				g.edit(20)
				g.requireRecovery()
				require.Contains(t, g.Logs[0].String(), deletesValues)
				require.Equal(t, "0", g.epoch(0))
			})
		})
	}
}

func TestCopyWhileTheThirdMemberIsGone(t *testing.T) {
	t.Parallel()
	play(t, func(t *testing.T) {
		g := startGroup(t, false)
		g.leaveBehind()
		g.Run(0)
		g.Run(1)
		time.Sleep(20 * time.Second)
		require.Error(t, g.someoneGaveUp(), "the third member may only be restarting")
		g.edit(20)
		g.Run(2)
		g.requireRecovery()
		require.Equal(t, "0", g.epoch(0))
	})
}

func TestLostDiskDuringACopy(t *testing.T) {
	causes := map[string]func(g *group){
		"away":   func(g *group) { g.leaveBehind(); g.runAll() },
		"damage": func(g *group) { g.loseOldValue(1) },
	}
	for _, name := range variants(t, slices.Sorted(maps.Keys(causes))...) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, func(t *testing.T) {
				g := startGroup(t, name == "damage")
				causes[name](g)
				g.awaitSlowCopy()
				g.Stop(1)
				g.emptyDisk(1)
				g.Run(1)
				g.limitCopy("0")
				g.edit(20)
				g.requireRecovery()
				require.Equal(t, "0", g.epoch(0))
			})
		})
	}
}

// A start in the middle of the copy repairs no value, because that would take the space again.
func TestMemberWithoutValuesVotesAfterARestart(t *testing.T) {
	t.Parallel()
	play(t, func(t *testing.T) {
		g := startGroup(t, true)
		g.loseOldValue(1)
		g.awaitSlowCopy()
		g.Stop(0)
		g.Stop(1)
		g.Run(0)
		g.edit(20, 21)
		require.NoError(t, g.try(0, func(c *process.Conn) error {
			info, err := infoOf(c)
			return errors.Join(err, expect(info, "values_reloading:1", "epoch:0"))
		}))
		g.Run(1)
		g.limitCopy("0")
		g.requireRecovery()
		require.Equal(t, 1, strings.Count(g.Logs[0].String(), deletesValues))
		marks, _ := filepath.Glob(filepath.Join(g.Options[0].Dir, "snapshot", "*.novalues"))
		require.Empty(t, marks)
	})
}
