package loop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// indexedRig returns a group whose index i needs several steps for a scan or a drop.
func indexedRig(t *testing.T) *rig {
	t.Helper()
	g := newRig(t, setup{size: 3})
	g.leader().fill("1000", "1")
	require.Equal(t, "+OK", g.leader().do("FT.CREATE", "i", "SCHEMA", "t", "TAG"))
	return g
}

func TestAScanGoesOnWithoutClients(t *testing.T) {
	g := indexedRig(t)
	m := g.leader()
	m.facts.ClientsPaused = true
	require.Equal(t, "+OK", m.do("FT.ALTER", "i", "SCHEMA", "ADD", "t", "AS", "u", "TAG"))
	slot := m.r.Applied()
	g.run(100 * time.Millisecond)
	require.True(t, m.store().IndexStepDue())
	require.Equal(t, slot, m.r.Applied(), "CLIENT PAUSE stops the steps")

	m.facts.ClientsPaused = false
	m.runRound()
	g.run(expiryInterval / 2)
	require.False(t, m.store().IndexStepDue(), "one step follows the other")
	require.Greater(t, m.r.Applied(), slot+1)
}

func TestAClientHasItsTurnBetweenTwoSteps(t *testing.T) {
	g := indexedRig(t)
	m := g.leader()
	m.do("FT.ALTER", "i", "SCHEMA", "ADD", "t", "AS", "u", "TAG")
	slot := m.r.Applied()
	g.run(clientTurn / 2)
	require.Equal(t, slot, m.r.Applied())
	g.run(clientTurn)
	require.Greater(t, m.r.Applied(), slot)
}
