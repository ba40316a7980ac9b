package loop

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The round is on the path of every command.
func TestTheRulesAllocateNothingInAnOrdinaryRound(t *testing.T) {
	g := newRig(t, setup{})
	m := g.leader()
	m.do("SET", "k", "v", "EX", "100")
	bare := testing.AllocsPerRun(100, func() {
		m.r.Tick(g.clock())
		m.r.Output()
	})
	whole := testing.AllocsPerRun(100, func() {
		m.Begin(g.clock(), m.facts)
		out := m.Output()
		m.Follow(&out)
		m.End()
	})
	require.LessOrEqual(t, whole, bare)
}
