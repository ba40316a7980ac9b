package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
)

// stallingMachine is stalled until it applies the mark of a slot.
type stallingMachine struct {
	StateMachine
	slot uint64
}

func (m *stallingMachine) Stalled() uint64 { return m.slot }

func (m *stallingMachine) Apply(dst, command []byte) []byte {
	if h, _, marks := origin.Cut(command); marks && h.Seen == m.slot {
		m.slot = 0
		return dst
	}
	return m.StateMachine.Apply(dst, command)
}

// No timeout runs during a stall, so a proposal without a receipt would keep it for ever.
func TestStallEndsDespiteAProposalThatASnapshotCovers(t *testing.T) {
	g := formed(t, 1, Options{})
	lead := g.leader()
	lead.propose("set a 1")
	g.run(time.Second)
	applied := lead.r.core.Applied()
	lead.r.proposals.waiting[applied] = &proposal{since: g.now}
	m := &stallingMachine{lead.r.Machine(), uint64(applied)}
	lead.r.machine = resolve(m)
	g.run(100 * time.Millisecond)
	require.Zero(t, m.slot)
}
