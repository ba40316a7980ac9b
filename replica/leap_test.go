package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/paxos"
)

// jump moves the wall clocks of some members.
func jump(by time.Duration, members ...*member) {
	for _, m := range members {
		m.wall += int64(by)
	}
}

// watchLeaps returns a function that requires how far log time has run ahead of the rig's time since this call.
func (g *rig) watchLeaps() (requireLeapt func(want time.Duration)) {
	g.set("set watched 1")
	start, base := g.leader().r.clock.Applied(), g.now
	return func(want time.Duration) {
		g.t.Helper()
		g.run(5 * time.Second)
		g.set(fmt.Sprintf("set watched %d", g.now))
		leapt := time.Duration(g.leader().r.clock.Applied()-start) - (g.now - base)
		require.InDelta(g.t, want.Seconds(), leapt.Seconds(), 2)
	}
}

func TestJumpOfAMajorityIsTimeThatHasPassed(t *testing.T) {
	for _, tt := range []struct {
		jumps []time.Duration // by member
		want  time.Duration
	}{
		{[]time.Duration{hour}, hour},
		{[]time.Duration{hour, hour, hour}, hour},
		{[]time.Duration{hour, hour, 0}, hour},
		{[]time.Duration{0, hour, hour}, hour},
		{[]time.Duration{hour, 0, 9 * hour}, hour},
		{[]time.Duration{hour, 0, 0}, 0},
		{[]time.Duration{0, hour, 0}, 0},
		{[]time.Duration{0, 0, hour}, 0},
		{[]time.Duration{hour, hour, 0, 0, 0}, 0},
		{[]time.Duration{0, 0, hour, hour, hour}, hour},
		{[]time.Duration{year - hour, year - hour, year - hour}, year - hour},
		{[]time.Duration{year + hour, year + hour, year + hour}, 0},
		{[]time.Duration{-hour, -hour, -hour}, 0},
	} {
		t.Run(fmt.Sprint(tt.jumps), func(t *testing.T) {
			g := formed(t, len(tt.jumps), Options{})
			requireLeapt := g.watchLeaps()
			for i, m := range g.members {
				jump(tt.jumps[i], m)
			}
			requireLeapt(tt.want)
			g.requireConverged()
			for _, m := range g.members {
				require.InDelta(t, tt.want.Seconds(), m.machine().leapt.Seconds(), 1)
				if tt.want != 0 {
					require.Zero(t, m.machine().offset, "each deadline keeps its date")
				}
			}
		})
	}
}

func TestClocksThatAreWrongInTurnAreNoMajority(t *testing.T) {
	g := formed(t, 3, Options{})
	requireLeapt := g.watchLeaps()
	for _, m := range g.members {
		jump(hour, m)
		g.run(1500 * time.Millisecond)
		jump(-hour, m)
	}
	requireLeapt(0)

	first := g.followers()[0]
	jump(hour, first)
	g.run(100 * time.Millisecond)
	g.isolate(first)
	jump(-hour, first)
	jump(hour, g.leader())
	requireLeapt(0)
}

func TestOnlyTimeBeyondTheHighestDateCounts(t *testing.T) {
	restartAll := func(g *rig) {
		for _, m := range g.members {
			m.crash()
		}
		g.startAll()
	}
	for name, between := range map[string]func(*rig){
		"nothing":  func(*rig) {},
		"failover": func(g *rig) { g.leader().crash() },
		"restart":  restartAll,
		"restart from snapshots": func(g *rig) {
			for _, m := range g.members {
				require.True(t, m.r.TakeSnapshot())
			}
			g.run(time.Second)
			restartAll(g)
		},
	} {
		for _, wait := range []time.Duration{0, 10 * time.Second} {
			for forward, want := range map[time.Duration]time.Duration{hour: 0, 3 * hour: 2 * hour} {
				t.Run(fmt.Sprint(name, " ", wait, " ", forward), func(t *testing.T) {
					g := formed(t, 3, Options{})
					requireLeapt := g.watchLeaps()
					jump(-hour, g.members...)
					requireLeapt(0)
					g.run(time.Second)
					between(g)
					g.run(wait)
					jump(forward, g.members...)
					g.run(5 * time.Second)
					requireLeapt(want)
				})
			}
		}
	}
}

func TestCorrectedClocksCountAgainOnceTheyHavePassedTheHighestDate(t *testing.T) {
	g := formed(t, 3, Options{})
	requireLeapt := g.watchLeaps()
	jump(-time.Minute, g.members...)
	g.run(2 * time.Minute)
	jump(hour, g.members...)
	requireLeapt(hour)
}

func TestMembersThatWakeOneByOneLeapOnce(t *testing.T) {
	for _, gap := range []time.Duration{50 * time.Millisecond, 5 * time.Second, 2 * time.Minute} {
		for first := range 3 {
			t.Run(fmt.Sprint(gap, " ", first), func(t *testing.T) {
				g := formed(t, 3, Options{})
				requireLeapt := g.watchLeaps()
				var asleep []*Replica
				for _, m := range g.members {
					asleep = append(asleep, m.r)
					m.r = nil
				}
				began := g.now
				g.now += 2 * hour
				for i := range asleep {
					m := g.members[(first+i)%3]
					m.r, m.still = asleep[m.index], g.now-began
					g.run(gap)
				}
				requireLeapt(0) // the rig's time includes the sleep
			})
		}
	}
}

// A lock that a client gets directly after a sleep must not end with the leap, and a read must not show the time before it.
func TestRequestsAfterASleepWaitForTheLeap(t *testing.T) {
	g := formed(t, 3, Options{})
	lead := g.leader()
	before := lead.r.time()
	g.set(fmt.Sprintf("set token secret %d", before+int64(time.Minute)))
	g.filter = func(e paxos.Envelope) bool { _, report := e.Message.(paxos.Report); return !report }
	jump(hour, g.members...)
	g.run(10 * time.Millisecond)
	lead.propose("set lock mine")
	lead.read("read", "get token")
	g.run(100 * time.Millisecond)
	require.NotContains(t, lead.replies, "set lock mine")
	require.NotContains(t, lead.replies, "read")
	g.filter = nil
	g.run(1500 * time.Millisecond)
	require.Equal(t, Done, lead.outcome("set lock mine"))
	require.Equal(t, Done, lead.outcome("read"))
	require.NotContains(t, string(lead.replies["read"].Data), "secret")
	require.Same(t, lead, g.leader())
}

func TestWrongClockOfTheLeaderHoldsNoWriteForLong(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	g.followers()[0].crash()
	lead := g.leader()
	jump(hour, lead)
	g.run(10 * time.Millisecond)
	lead.propose("set b 1")
	g.run(50 * time.Millisecond)
	require.Equal(t, Done, lead.outcome("set b 1"))
}

func TestLeapWaitsForTheEndOfLeases(t *testing.T) {
	g, follower := leased(t)
	lead := g.leader()
	_, ok := follower.r.core.ReadLease()
	require.True(t, ok)
	g.filter = func(e paxos.Envelope) bool {
		m, ok := e.Message.(paxos.Lease)
		return !ok || m.Step != paxos.LeaseRecall && m.Step != paxos.LeaseGrant // the follower keeps its bound
	}
	jump(hour, g.members...)
	for range 100 {
		g.keepReading(10 * time.Millisecond)
		if l, ok := follower.r.core.ReadLease(); ok {
			require.GreaterOrEqual(t, l.LatestTime, lead.r.time())
		}
	}
	require.True(t, lead.said(EventLeap))
}

// The leap is in the log, but its leader has not lived to apply it.
func TestSuccessorDoesNotRepeatALeap(t *testing.T) {
	g := formed(t, 3, Options{})
	requireLeapt := g.watchLeaps()
	lead := g.leader()
	g.filter = func(e paxos.Envelope) bool {
		_, report := e.Message.(paxos.Report)
		return report || e.From == lead.index
	}
	jump(hour, g.members...)
	g.run(50 * time.Millisecond)
	require.True(t, lead.said(EventLeap))
	require.Zero(t, lead.machine().leapt)
	lead.crash()
	g.filter = nil
	requireLeapt(hour)
	require.InDelta(t, hour.Seconds(), g.leader().machine().leapt.Seconds(), 1)
}

// The previous release reads neither a leap nor a peak.
func TestNoLeapBelowItsLevel(t *testing.T) {
	g := formedAt(t, 3, release.DateLeaps-1)
	requireLeapt := g.watchLeaps()
	jump(hour, g.members...)
	requireLeapt(0)
	jump(-hour, g.members...)
	requireLeapt(0)
	require.Zero(t, g.leader().r.snapshotTask().Header.PeakDate)
}
