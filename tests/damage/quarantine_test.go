package damage

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// loseNewerSnapshot restarts the group with damage in a file of member 2, which alone has a snapshot after an edit. The
// others lack the value that their replay of the edit needs.
func (g *group) loseNewerSnapshot(file fileKind, damage damageKind) {
	g.t.Helper()
	const target = 20
	g.edit(target)
	g.Save(2)
	g.write("SET", "last", "the log has a record after the snapshot")
	g.AwaitEven()
	g.stopAll()
	for i := range 2 {
		path, offset := valueFile.locate(g.t, g.Options[i].Dir, markOf(target))
		flip(g.t, nil, path, offset)
	}
	path, offset := file.locate(g.t, g.Options[2].Dir, "")
	damage.apply(g.t, g.disks[2], path, offset)
	g.runAll()
}

func TestNewerSnapshotComesFromALostDisk(t *testing.T) {
	for f, file := range files {
		for d, damage := range damages {
			sampled := file.name == "IDENTITY" && damage.name == "flipped"
			if !file.holdsVote || !sampled && !*all {
				continue
			}
			t.Run(file.name+"-"+damage.name, func(t *testing.T) {
				t.Parallel()
				play(t, func(t *testing.T) {
					g := startGroup(t, (f+d)%2 == 1)
					g.loseNewerSnapshot(file, damage)
					if file.name == "snapshot" { // only the snapshot names the new value
						g.requireOrderlyOutage()
						return
					}
					if damage.name == "unreadable" {
						g.requireOrderlyOutage()
						g.Stop(2)
						remove(t, nil, g.Options[2].Dir+"/IDENTITY", 0)
						g.Run(2)
					}
					g.edit(20)
					g.requireRecovery()
					require.Equal(t, "1", g.epoch(2), "it votes only as a new incarnation")
				})
			})
		}
	}
}

func TestMajorityThatLacksAValueRefusesInTime(t *testing.T) {
	t.Parallel()
	play(t, func(t *testing.T) {
		g := startGroup(t, false)
		g.loseNewerSnapshot(files[1], damages[0])
		g.requireOrderlyOutage()
	})
}

// requireOrderlyOutage checks that the first two members say that they wait, keep their leader, and answer each request.
func (g *group) requireOrderlyOutage() {
	g.t.Helper()
	timeout := g.Options[0].Replica.RequestTimeout
	time.Sleep(timeout)
	leaders := func() int { return strings.Count(g.Logs[0].String(), "group has a leader") }
	before := leaders()
	for i := range 2 {
		for _, args := range [][]string{{"GET", "last"}, {"SET", "other", strconv.Itoa(i)}} {
			require.NoError(g.t, g.try(i, func(c *process.Conn) error {
				begun := time.Now()
				_, err := c.Do(args...)
				require.Regexp(g.t, "^CLUSTERDOWN", err)
				require.NotContains(g.t, err.Error(), "can be reached")
				require.Less(g.t, time.Since(begun), timeout, "%v at member %d: %v", args, i, err)
				info, err := infoOf(c)
				require.NoError(g.t, err)
				return expect(info, "ready:0")
			}))
		}
	}
	time.Sleep(timeout)
	require.Equal(g.t, before, leaders())
}
