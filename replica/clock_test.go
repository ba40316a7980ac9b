package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica/internal/logclock"
)

// year is the jump of a clock that lost its date. hour is the error of a clock
// in a wrong time zone.
const (
	hour = time.Hour
	year = 365 * 24 * time.Hour
)

// latency is the largest delay of log time at a leader change.
const latency = 200 * time.Millisecond

// Log time advances as time passes, whoever leads and whatever the members'
// wall clocks show. Only a jump of a majority to a new date adds time, and only once.
func TestLogTimeContinuesWhateverTheWallClocks(t *testing.T) {
	for _, jump := range []time.Duration{hour, -hour, 73 * year, -50 * year} {
		for _, all := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v, all members %v", jump, all), func(t *testing.T) {
				g := formed(t, 3, Options{})
				g.set("set a first")
				start, base := g.leader().r.clock.Applied(), g.now
				led := map[paxos.ReplicaID]bool{}
				var leapt time.Duration
				for round := range 8 {
					lead := g.leader()
					led[lead.index] = true
					ahead := 0
					for _, m := range g.members {
						if all || m == lead {
							m.wall = int64(jump) * int64(round%2)
						}
						if m.wall == int64(hour) {
							ahead++
						}
					}
					if ahead >= 2 {
						leapt = hour
					}
					g.run(500 * time.Millisecond)
					g.set(fmt.Sprintf("set a %d", round))
					passed := time.Duration(lead.r.clock.Applied()-start) - leapt
					require.LessOrEqual(t, passed, g.now-base, "a time to live ends early")
					require.Greater(t, passed, g.now-base-time.Duration(round+1)*latency)
					g.isolate(lead)
					g.run(2 * time.Second)
					g.heal()
					g.run(time.Second)
				}
				require.Greater(t, len(led), 1, "several have led")
				g.requireConverged()
			})
		}
	}
}

// A batch has the date of the leader's clock, or of the median if the leader's
// clock disagrees. A correction of a clock takes effect at once, without a
// command.
func TestWallOffsetFollowsTheMajority(t *testing.T) {
	g := formed(t, 3, Options{})
	date := func() time.Duration {
		g.run(5 * time.Second)
		g.set(fmt.Sprintf("set a %d", g.now))
		s := g.leader().r.Status()
		return time.Duration(s.WallTime - epochWall - int64(g.now))
	}
	near := func(want time.Duration) {
		t.Helper()
		require.InDelta(t, float64(want), float64(date()), float64(logclock.OffsetSlack+latency))
	}
	near(0)
	lead := g.leader()
	lead.wall = int64(73 * year)
	near(0)
	require.True(t, lead.said("clock differs from that of the group"))
	lead.wall = 0
	near(0)
	require.True(t, lead.said("agrees with that of the group again"))
	for _, m := range g.members {
		m.wall = -int64(hour)
	}
	g.run(5 * time.Second)
	for _, m := range g.members {
		require.InDelta(t, float64(-hour), float64(m.machine().offset), float64(logclock.OffsetSlack+latency), "nobody wrote")
	}
	near(-hour)
}

// After a stop of the whole group, the wall clocks show how long it was down.
// Neither a single clock that is ahead nor a lost date ends a time to live.
func TestTimeWhileAllAreDown(t *testing.T) {
	const down = 10 * time.Minute
	for _, tt := range []struct {
		name  string
		walls [3]time.Duration
		want  time.Duration
	}{
		{"right clocks", [3]time.Duration{}, down},
		{"one is ahead", [3]time.Duration{hour}, down},
		{"one has lost its date", [3]time.Duration{73 * year}, down},
		{"all have lost their date", [3]time.Duration{73 * year, 73 * year, 73 * year}, 0},
		{"all are behind", [3]time.Duration{-hour, -hour, -hour}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			g := formed(t, 3, Options{})
			g.set("set a 1")
			g.run(time.Second)
			before := g.leader().r.clock.Applied()
			for i, m := range g.members {
				m.crash()
				m.wall = int64(tt.walls[i])
			}
			g.now += down
			began := g.now
			g.startAll()
			g.run(3 * time.Second)
			g.set("set b 1")
			passed := time.Duration(g.leader().r.clock.Applied()-before) - (g.now - began)
			require.LessOrEqual(t, passed, tt.want+time.Second+latency)
			require.GreaterOrEqual(t, passed, tt.want-latency)
			g.requireConverged()
		})
	}
}

// As long as one member runs, a restart adds no time, even without any writes. The new date of a majority counts once.
func TestRestartsOneByOne(t *testing.T) {
	t.Run("without leaps", func(t *testing.T) { restartOneByOne(t, formedAt(t, 3, release.DateLeaps-1), 0) })
	t.Run("with leaps", func(t *testing.T) { restartOneByOne(t, formed(t, 3, Options{}), hour) })
}

func restartOneByOne(t *testing.T, g *rig, leap time.Duration) {
	t.Helper()
	g.set("set a 1")
	start, base := g.leader().r.clock.Applied(), g.now
	for _, m := range g.members {
		m.crash()
		g.run(2 * time.Second)
		m.wall = int64(hour)
		m.start()
		g.run(3 * time.Second)
	}
	g.set("set b 1")
	passed := time.Duration(g.leader().r.clock.Applied()-start) - leap
	require.LessOrEqual(t, passed, g.now-base)
	require.Greater(t, passed, g.now-base-time.Second)
}

// A paused machine is behind, whatever its wall clock shows afterwards. It
// adopts the time of the others.
func TestMemberThatStoodStill(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	start, base := g.leader().r.clock.Applied(), g.now
	paused := g.leader()
	r := paused.r
	paused.r = nil
	g.run(10 * time.Second)
	paused.r, paused.still = r, 10*time.Second
	g.run(3 * time.Second)
	g.set("set b 1")
	require.InDelta(t, float64(g.now-base), float64(g.leader().r.clock.Applied()-start), float64(latency))
	require.InDelta(t, float64(g.leader().r.time()), float64(paused.r.time()), float64(latency))
}

// Two of three members stood still, and log time with them. The time of the
// third does not end the deadlines that the two have set since.
func TestTimeOfAnEarlierTerm(t *testing.T) {
	const still = 10 * time.Minute
	g := formed(t, 3, Options{})
	g.set("set a 1")
	awake := g.leader()
	g.isolate(awake)
	paused := g.followers()
	var incarnations []*Replica
	for _, m := range paused {
		incarnations = append(incarnations, m.r)
		m.r = nil
	}
	g.run(still)
	for i, m := range paused {
		m.r, m.still = incarnations[i], still
	}
	g.run(3 * time.Second)
	lead := g.leader()
	require.NotSame(t, awake, lead)
	g.set("set b 1")
	start, base := lead.r.clock.Applied(), g.now
	lead.crash()
	g.heal()
	g.run(3 * time.Second)
	g.set("set c 1")
	require.LessOrEqual(t, time.Duration(g.leader().r.clock.Applied()-start), g.now-base)
}

// The leader and a follower stood still, and log time with them. The third member was cut
// off. Its clock is ahead of the time that the leader has set since, and must not continue
// log time, even if the follower has just restarted.
func TestLeaderThatStoodStill(t *testing.T) {
	const still = 10 * time.Minute
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprintf("restart %v", restart), func(t *testing.T) {
			g := formed(t, 3, Options{})
			g.set("set a 1")
			lead, follower, awake := g.leader(), g.followers()[0], g.followers()[1]
			g.isolate(awake)
			paused := []*member{lead, follower}
			incarnations := []*Replica{lead.r, follower.r}
			for _, m := range paused {
				m.r = nil
			}
			g.run(still)
			for i, m := range paused {
				m.r, m.still = incarnations[i], still
			}
			g.run(500 * time.Millisecond)
			g.set("set b 1")
			require.Same(t, lead, g.leader())
			start, base := lead.r.clock.Applied(), g.now
			lead.crash()
			if restart {
				follower.crash()
				follower.start()
				follower.r.clock.Hear(follower.r.now.Mono, awake.index, awake.r.ownClock(), false) // a report before the election
			}
			g.heal()
			g.run(3 * time.Second)
			g.set("set c 1")
			passed := time.Duration(g.leader().r.clock.Applied() - start)
			require.LessOrEqual(t, passed, g.now-base, "a time to live ends early")
			require.Greater(t, passed, g.now-base-2*time.Second)
		})
	}
}

// A new leader with a late clock may propose before it has applied the adopted
// entries. Log time does not go back.
func TestLogTimeOfAdopted(t *testing.T) {
	g := formed(t, 3, Options{MaxUnsynced: 8})
	g.set("set a 1")
	old := g.leader()
	g.filter = func(e paxos.Envelope) bool { _, report := e.Message.(paxos.Report); return !report }
	for range 500 {
		for _, m := range g.followers() {
			m.still += 10 * time.Millisecond
		}
		g.run(10 * time.Millisecond)
	}
	old.slow = true
	old.propose("set b 1")
	told := old.r.time()
	g.settle()
	g.isolate(old)
	g.filter = func(e paxos.Envelope) bool {
		switch e.Message.(type) {
		case paxos.Report, paxos.Accept:
			return false
		}
		return true
	}
	g.run(2 * time.Second)
	lead := g.leader()
	require.NotSame(t, old, lead)
	require.NotContains(t, lead.machine().items, "b", "taken over, and not applied")
	now, _ := lead.r.LeaderTime()
	require.GreaterOrEqual(t, now, told, "it has heard the time of b")
	lead.propose("set c 1")
	g.filter = nil
	g.run(3 * time.Second)
	require.Equal(t, Done, lead.outcome("set c 1"))
	old.slow = false
	g.heal()
	g.requireConverged() // the machine panics if log time goes back
}

// A member that was down knows an old time and an old date. It does not move log
// time, even if the logs of the others are empty after a snapshot.
func TestClockOfAStaleMember(t *testing.T) {
	for _, correction := range []time.Duration{10 * hour, -10 * hour} {
		t.Run(fmt.Sprint(correction), func(t *testing.T) {
			g := formed(t, 3, Options{IdleTime: hour})
			g.set("set a 1")
			stale := g.followers()[0]
			stale.crash()
			g.run(time.Minute)
			for _, m := range g.members {
				m.wall = int64(correction)
			}
			g.run(5 * time.Second)
			g.set("set b 1")
			g.run(time.Second) // the follower applies it, so that the snapshot leaves its log empty
			for _, m := range g.members {
				if m != stale {
					require.True(t, m.r.TakeSnapshot())
				}
			}
			g.run(time.Second)
			start, base := g.leader().r.time(), g.now
			up, down := g.followers()[0], g.leader()
			up.crash()
			down.crash()
			up.start()
			stale.start()
			g.run(5 * time.Second)
			g.set("set c 1")
			require.InDelta(t, float64(g.now-base), float64(g.leader().r.clock.Applied()-start), float64(2*time.Second))
		})
	}
}
