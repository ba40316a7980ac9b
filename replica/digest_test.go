package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// digested returns a group that has compared a slot. step writes something.
func digested(t *testing.T, size int) (g *rig, step func()) {
	t.Helper()
	g = formed(t, size, Options{IdleTime: time.Hour})
	n := 0
	step = func() {
		for range 2 * digestSpacing {
			n++
			g.set(fmt.Sprintf("set k%d %d", n%5, n))
		}
		g.run(3 * time.Second)
	}
	step()
	require.NotZero(t, g.leader().r.digests.own)
	for _, m := range g.members {
		require.Equal(t, g.leader().r.digests.own, m.r.digests.own)
		require.False(t, m.r.StateDiffers())
	}
	return g, step
}

// A contradicted member replaces its state by the others' and keeps its log and
// its vote. A contradicted leader first transfers the leadership.
func TestStateThatAMajorityContradicts(t *testing.T) {
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("leads: ", leads), func(t *testing.T) {
			g, step := digested(t, 3)
			wrong := g.followers()[0]
			if leads {
				wrong = g.leader()
			}
			incarnation := wrong.identity.Incarnation
			wrong.machine().commands += 100
			wrong.machine().items["k1"] = testItem{value: "wrong"}
			for range 8 {
				step()
			}
			require.True(t, wrong.said("differs from that of the majority"))
			require.True(t, wrong.said("the state was replaced by the leader's"))
			require.False(t, wrong.r.StateDiffers())
			require.Equal(t, incarnation, wrong.identity.Incarnation)
			require.Equal(t, PhaseMember, wrong.identity.Phase)
			g.requireConverged()

			wrong.machine().commands += 100 // wrong again: no second snapshot at once
			step()
			step()
			require.True(t, wrong.said("differs from that of the majority again"))
			require.Nil(t, wrong.r.digests.reload)
			wrong.machine().commands -= 100

			wrong.crash() // the disk has the right state, too
			wrong.start()
			step()
			g.requireConverged()
			for _, m := range g.members {
				require.Equal(t, g.leader().r.digests.chain, m.r.digests.chain)
				require.Empty(t, m.lost)
			}
		})
	}
}

// The members report the difference and change nothing.
func TestStatesThatDifferWithoutAMajority(t *testing.T) {
	g, step := digested(t, 2)
	wrong := g.followers()[0]
	wrong.machine().commands += 100
	for range 4 {
		step()
	}
	for _, m := range g.members {
		require.True(t, m.said("no majority agrees"))
		require.True(t, m.r.StateDiffers())
		require.Nil(t, m.r.digests.reload)
	}
	require.NotEqual(t, g.leader().machine().state(), wrong.machine().state())
}

// The digests still agree after a member has installed a snapshot.
func TestDigestAfterASnapshot(t *testing.T) {
	g, step := digested(t, 3)
	m := g.followers()[0]
	require.True(t, m.r.TakeSnapshot())
	g.run(time.Second)
	require.NotEmpty(t, m.snapshots)
	m.crash()
	m.start()
	step()
	require.Equal(t, g.leader().r.digests.chain, m.r.digests.chain)
	require.NotZero(t, m.r.digests.own)
	require.False(t, m.r.StateDiffers())
}

// Two contradicted members do not transfer the leadership to each other.
func TestTwoContradictedMembers(t *testing.T) {
	g, _ := digested(t, 5)
	for _, m := range g.members[:2] {
		m.machine().commands += 100
	}
	for n := range 2000 {
		g.leader().propose(fmt.Sprintf("set k%d again%d", n%5, n))
		g.run(20 * time.Millisecond)
	}
	for _, m := range g.members {
		require.False(t, m.r.StateDiffers(), "member %d", m.index)
	}
	g.requireConverged()
}

func TestOnlyAMajorityOfDigestsCausesAReload(t *testing.T) {
	for name, tt := range map[string]struct {
		others          [2]uint64
		reload, differs bool
	}{
		"all agree":        {others: [2]uint64{1, 1}},
		"another is wrong": {others: [2]uint64{1, 2}},
		"this is wrong":    {others: [2]uint64{2, 2}, reload: true},
		"all differ":       {others: [2]uint64{2, 3}, differs: true},
		"one is late":      {others: [2]uint64{2, 0}},
	} {
		d, heard := digests{slot: digestSpacing, own: 1}, new(reports)
		for i, digest := range tt.others {
			heard.of[1+i] = heardReport{DigestSlot: d.slot, Digest: digest, reportTime: reportedAt(0)}
		}
		d.judge(0, d.count(0, paxos.FirstMembers(3), 0, heard), d.slot, new(outbox))
		require.Equal(t, tt.reload, d.reload != nil, name)
		require.Equal(t, tt.differs, d.differs, name)
	}
}
