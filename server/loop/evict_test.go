package loop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALeaderEvictsUnlessClientsArePaused(t *testing.T) {
	g := newRig(t, setup{size: 3})
	m := g.leader()
	m.fill("100", "500")
	require.Equal(t, "+OK", m.do("DISKV.SETTINGS", "maxmemory-policy", "allkeys-lru"))
	m.facts.ClientsPaused = true
	require.Equal(t, "+OK", m.do("DISKV.SETTINGS", "maxmemory", "50000"))
	g.run(time.Second)
	require.Equal(t, 100, m.store().Keys())

	m.facts.ClientsPaused = false
	g.run(time.Second)
	require.Less(t, m.store().Memory(), int64(50000))
	require.Greater(t, m.store().Keys(), 20, "it evicts no more than it must")
	require.Equal(t, m.store().Keys(), g.follower().store().Keys())
}
