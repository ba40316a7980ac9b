package loop

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
)

const leastDisk = 1 << 20

// measure gives each member its resources, once a second.
func (g *rig) measure(times int, of func(*member) replica.Resources) {
	for range times {
		for _, m := range g.members {
			m.put(func(r *replica.Replica) {
				measured := of(m)
				measured.LeastDisk = leastDisk
				r.SetResources(measured)
				m.Measured(int64(measured.FreeDisk), leastDisk)
			})
		}
		g.run(time.Second)
	}
}

func diskOf(low bool) replica.Resources {
	if low {
		return replica.Resources{FreeDisk: leastDisk - 1}
	}
	return replica.Resources{FreeDisk: leastDisk}
}

// refusing returns the number of members that refuse growing writes.
func (g *rig) refusing() (members int) {
	for _, m := range g.members {
		if _, low := m.LowDisk(); low {
			members++
		}
	}
	return members
}

func TestALeaderWithALowDiskHandsOver(t *testing.T) {
	g := newRig(t, setup{size: 3})
	first, follower := g.leader(), g.follower()
	onlyFirst := func(m *member) replica.Resources { return diskOf(m == first) }
	for seconds := 0; g.leader() == first; seconds++ {
		require.Less(t, seconds, 4)
		require.Zero(t, g.refusing())
		require.Equal(t, "+OK", follower.do("SET", "k", "v"))
		g.measure(1, onlyFirst)
	}
	require.Equal(t, []string{"transferring the leadership to a member with more disk space"}, first.events)
	g.measure(1, onlyFirst)
	id, low := first.LowDisk()
	require.True(t, low)
	require.Equal(t, first.r.Identity().Index, id)
	require.Equal(t, 1, g.refusing())
}

// nearlyFill leaves a leader too little space for writes, and returns the disks of its group.
func nearlyFill(leader *member) func(*member) replica.Resources {
	leader.do("SET", "registers", "its origin")
	leader.input(func() {
		leader.r.SetResources(replica.Resources{FreeDisk: leastDisk, LeastDisk: leastDisk})
		leader.Measured(leastDisk/32, leastDisk)
	})
	return func(m *member) replica.Resources {
		if m == leader {
			return replica.Resources{FreeDisk: leastDisk / 32}
		}
		return diskOf(false)
	}
}

func TestWritesWaitForTheSuccessorOfANearlyFullLeader(t *testing.T) {
	g := newRig(t, setup{size: 3})
	g.measure(1, func(*member) replica.Resources { return diskOf(false) })
	g.drops = func(e paxos.Envelope) bool {
		_, takeover := e.Message.(paxos.Takeover)
		return takeover
	}
	first, follower := g.leader(), g.follower()
	onlyFirst := nearlyFill(first)
	own, other := first.submit(encode("INCR", "own")), follower.submit(encode("INCR", "other"))
	g.measure(3, onlyFirst)
	require.False(t, own.done || other.done)
}

func TestANearlyFullLeaderHandsOverInHalfASecond(t *testing.T) {
	g := newRig(t, setup{size: 3})
	g.measure(1, func(*member) replica.Resources { return diskOf(false) })
	first, follower := g.leader(), g.follower()
	onlyFirst := nearlyFill(first)
	own, other := first.submit(encode("INCR", "own")), follower.submit(encode("INCR", "other"))
	g.run(tick)
	first.input(func() { first.r.SetResources(replica.Resources{FreeDisk: leastDisk / 32, LeastDisk: leastDisk}) })
	g.run(500 * time.Millisecond)
	require.True(t, own.done && other.done)
	g.measure(3, onlyFirst)
	require.NotSame(t, first, g.leader())
	require.Equal(t, ":1", own.reply, "its disk is spared only behind its last write")
	require.Equal(t, ":1", other.reply)

	applied := first.r.Applied()
	follower.do("INCR", "other")
	g.measure(1, onlyFirst)
	require.Equal(t, applied, first.r.Applied())
}

func TestMembersThatShareADiskKeepTheirLeader(t *testing.T) {
	g := newRig(t, setup{size: 3})
	first := g.leader()
	for range 3 {
		g.measure(1, func(m *member) replica.Resources { return diskOf(m == first) }) // it has measured last
		g.measure(3, func(*member) replica.Resources { return diskOf(true) })
		require.Equal(t, 3, g.refusing())
		g.measure(1, func(m *member) replica.Resources { return diskOf(m == first) })
		g.measure(2, func(*member) replica.Resources { return diskOf(false) })
	}
	require.Empty(t, first.events)
	require.Same(t, first, g.leader())
}

func TestALeaderRefusesWritesIfItsHandoverFails(t *testing.T) {
	g := newRig(t, setup{size: 3})
	first := g.leader()
	onlyFirst := func(m *member) replica.Resources { return diskOf(m == first) }
	g.drops = func(e paxos.Envelope) bool {
		_, takeover := e.Message.(paxos.Takeover)
		return takeover
	}
	g.measure(4, onlyFirst)
	require.Zero(t, g.refusing())
	g.measure(4, onlyFirst)
	require.Same(t, first, g.leader())
	require.Equal(t, 3, g.refusing())

	g.drops = nil
	g.measure(8, onlyFirst)
	require.NotSame(t, first, g.leader())
	require.Equal(t, 1, g.refusing())
}

func TestALeaderRefusesWritesForTheDisksOfItsMajority(t *testing.T) {
	g := newRig(t, setup{size: 3})
	leader := g.leader()
	g.measure(3, func(m *member) replica.Resources { return diskOf(m != leader) })
	id, low := leader.LowDisk()
	require.True(t, low)
	require.NotEqual(t, leader.r.Identity().Index, id)

	g.measure(3, func(*member) replica.Resources { return replica.Resources{} })
	_, low = leader.LowDisk()
	require.False(t, low, "a disk of unknown size has space")
}

func TestOnlyAMemberThatTheMajorityCanSpareIsOutgrown(t *testing.T) {
	g := newRig(t, setup{size: 3})
	g.leader().fill("100", "500")
	small := g.follower()
	g.measure(3, func(*member) replica.Resources { return replica.Resources{MemoryLimit: 1 << 10} })
	g.leader().do("DEL", "1")
	g.measure(1, func(*member) replica.Resources { return replica.Resources{MemoryLimit: 1 << 10} })
	require.False(t, small.outgrown)

	oneSmall := func(m *member) replica.Resources {
		if m == small {
			return replica.Resources{MemoryLimit: 1 << 10}
		}
		return replica.Resources{MemoryLimit: 1 << 30}
	}
	g.measure(3, oneSmall)
	g.leader().do("DEL", "2")
	g.measure(2, oneSmall)
	for _, m := range g.members {
		require.Equal(t, m == small, m.outgrown)
	}
}

// The leader's refusal of a follower's write would take an entry of the log.
func TestAFollowerRefusesWritesForTheDisksThatItsLeaderNeeds(t *testing.T) {
	g := newRig(t, setup{size: 3})
	leader, follower := g.leader(), g.follower()
	g.measure(3, func(m *member) replica.Resources { return diskOf(m != leader && m != follower) })
	_, low := follower.LowDisk()
	require.False(t, low)

	g.measure(3, func(m *member) replica.Resources { return diskOf(m != follower) })
	id, low := follower.LowDisk()
	require.True(t, low)
	require.NotEqual(t, follower.r.Identity().Index, id)
}

func TestTheLeaderTriesTheScriptsOfFollowersOnALowDisk(t *testing.T) {
	g := newRig(t, setup{size: 3})
	g.leader().do("RPUSH", "jobs", "a")
	g.leader().facts.LowDiskError = "MISCONF low"
	before := g.leader().store().LoggedBytes()
	require.Contains(t, g.follower().do("EVAL", "redis.call('time') redis.call('rpush', 'jobs', ARGV[1])", "0", strings.Repeat("x", 10_000)), "-MISCONF a disk")
	require.Less(t, g.leader().store().LoggedBytes()-before, int64(1000))
	require.Equal(t, "$1\r\na", g.follower().do("EVAL", "redis.call('time') return redis.call('rpoplpush', 'jobs', 'active')", "0"))
}

// The disks are measured once a second, and a client can write much more in that time.
func TestTheLogFillsNoDiskBetweenTwoMeasurements(t *testing.T) {
	g := newRig(t, setup{size: 3})
	leader, follower := g.leader(), g.follower()
	g.measure(3, func(m *member) replica.Resources { return diskOf(m != follower) })
	leader.facts.LowDiskError = "MISCONF low"
	var calls []*call
	for range 20 { // none is applied before the leader sees the last one
		calls = append(calls, follower.submit(encode("SREM", "absent", strings.Repeat("x", leastDisk/10))))
	}
	for i, c := range calls {
		require.Equal(t, i < 5, g.await(c) == ":0", "%d: %s", i, c.reply) // one interval gets half of the space
	}
}
