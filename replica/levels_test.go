package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/paxos"
)

const nextLevel = release.Current + 1

// upgrade restarts a member with a release that supports the given level.
func (m *member) upgrade(l release.Level) {
	m.crash()
	m.level = l
	m.start()
}

func (g *rig) levels() []release.Level {
	var out []release.Level
	for _, m := range g.members {
		out = append(out, m.r.Level())
	}
	return out
}

// The group can be rolled back until every member supports the next level and
// the delay has passed. After that an older release refuses to start.
func TestLevelRisesAfterTheUpgrade(t *testing.T) {
	const delay = 20 * time.Second
	g := formed(t, 3, Options{UpgradeDelay: delay, IdleTime: time.Hour})
	old := []release.Level{release.Current, release.Current, release.Current}
	for _, m := range g.members[:2] {
		m.upgrade(nextLevel)
	}
	g.run(2 * delay)
	require.Equal(t, old, g.levels(), "one member is not upgraded")

	g.members[2].upgrade(nextLevel)
	g.run(delay / 2)
	require.Equal(t, old, g.levels(), "the delay has not passed")
	l := g.leader().r.Levels()
	require.Equal(t, nextLevel, l.Next)
	require.InDelta(t, delay/2, l.Wait, float64(3*time.Second))

	g.members[0].upgrade(release.Current) // rolled back
	g.run(2 * delay)
	require.Equal(t, old, g.levels(), "one member was rolled back")

	g.members[0].upgrade(nextLevel)
	g.run(5 * time.Second)
	require.True(t, g.leader().r.FinishUpgrade())
	g.run(5 * time.Second)
	require.Equal(t, []release.Level{nextLevel, nextLevel, nextLevel}, g.levels())
	require.True(t, g.leader().said("feature level raised"))

	g.set("set k 1") // its record has the commit index of the level entry
	g.set("set k 2")
	m := g.members[0]
	m.level = release.Current
	_, err := m.replayed(m.log)
	var above *release.LevelError
	require.ErrorAs(t, err, &above)
	require.Equal(t, nextLevel, above.Group)
	_, err = New(Config{Identity: m.identity, Machine: newTestMachine(), Header: SnapshotHeader{Level: nextLevel}})
	require.ErrorAs(t, err, &above, "a snapshot has the level, too")
}

// Otherwise a restore to a moment between the last write and the rise would have the new level, which the old release refuses.
func TestTheRiseOfAnIdleGroupHasItsOwnDate(t *testing.T) {
	const delay = 20 * time.Second
	g := formed(t, 3, Options{UpgradeDelay: delay, IdleTime: time.Hour})
	for _, m := range g.members {
		m.upgrade(nextLevel)
	}
	g.run(delay / 2)
	g.set("set k 1")
	write, _ := g.leader().r.Position()
	g.run(delay)
	require.Equal(t, nextLevel, g.leader().r.Level())
	rise, _ := g.leader().r.Position()
	require.Greater(t, time.Duration(rise.Date-write.Date), delay/4)
}

// The process of the member ends, and its log still has its vote.
func TestLevelAboveThatOfARunningMember(t *testing.T) {
	g := formed(t, 3, Options{})
	lead := g.leader()
	for _, m := range g.members {
		if m != lead {
			m.upgrade(nextLevel)
		}
	}
	g.run(3 * time.Second)
	for _, m := range g.members {
		m.r.opts.UpgradeDelay = 1
	}
	old := g.leader()
	slot, ok := old.r.core.Propose(paxos.KindLevel, []byte{byte(nextLevel & 0xff), byte(nextLevel >> 8)})
	require.True(t, ok)
	g.run(3 * time.Second)
	for _, m := range g.members {
		out := m.r.Output()
		if m.level == nextLevel {
			require.NoError(t, out.Outdated)
			require.Equal(t, nextLevel, m.r.Level())
			continue
		}
		require.ErrorIs(t, out.Outdated, release.ErrOther)
		require.Equal(t, slot, m.log[len(m.log)-1].Slot)
	}
}

func TestOrderToFinishWaitsBrieflyForTheLastMember(t *testing.T) {
	for late, want := range map[time.Duration]release.Level{5 * time.Second: nextLevel, time.Minute: release.Current} {
		g := formed(t, 3, Options{})
		last := g.followers()[0]
		for _, m := range g.members {
			if m != last {
				m.upgrade(nextLevel)
			}
		}
		g.run(5 * time.Second)
		for g.leader() == last {
			last.r.TransferLeadership()
			g.run(time.Second)
		}
		require.True(t, g.leader().r.FinishUpgrade())
		g.run(late)
		last.upgrade(nextLevel)
		g.run(5 * time.Second)
		require.Equal(t, sameLevels(want), g.levels())
	}
}

func TestDelayOfALevelBeginsWhenAllSupportIt(t *testing.T) {
	l := levels{opts: &Options{Level: release.Third, UpgradeDelay: time.Hour}, self: new(Identity), reports: new(reports), group: release.Second}
	hear := func(now time.Duration, level release.Level) {
		l.reports.of[1] = heardReport{Level: uint32(level), reportTime: reportedAt(now)}
		require.True(t, l.survey(now, paxos.Only(1), true))
	}
	hear(0, release.Third)
	hear(time.Minute, release.Second) // rolled back
	require.False(t, l.riseDue(time.Hour))
	hear(2*time.Minute, release.Third)
	require.False(t, l.riseDue(time.Hour))
	require.True(t, l.riseDue(time.Hour+2*time.Minute))
	require.False(t, l.survey(time.Hour, paxos.Only(1), true), "the member may have been rolled back since")
}
