package loop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica"
)

func TestMaxMemoryMovesIntoTheLogWhenTheLevelRises(t *testing.T) {
	g := newRig(t, setup{size: 3, service: paxos.ServiceSharded}) // it stays at the first level until its cluster allows more
	m := g.leader()
	limitAt := func(m *member) int64 {
		_, configured := m.r.MemoryBounds()
		return configured
	}
	m.input(func() { m.CapMemory(1 << 20) })
	slot := m.r.Applied()
	g.run(time.Second)
	require.Equal(t, release.First, m.r.Level())
	require.EqualValues(t, 1<<20, limitAt(m))
	require.Zero(t, limitAt(g.follower()))
	require.Equal(t, slot, m.r.Applied())

	m.put(func(r *replica.Replica) { r.LimitLevel(release.SharedMaxMemory) })
	g.run(3 * time.Second)
	require.EqualValues(t, 1<<20, limitAt(g.follower()))
	require.Equal(t, "+OK", m.do("DISKV.SETTINGS", "maxmemory", "0"))
	g.run(time.Second)
	require.Zero(t, limitAt(m), "the process keeps no limit of its own")
}
