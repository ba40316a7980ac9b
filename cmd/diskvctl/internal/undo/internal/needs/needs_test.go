package needs

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// staying applies the requirements again and again, until nothing changes.
func staying(states []State, all []Requirement, flags Flags) []State {
	states = slices.Clone(states)
	for range states {
		for _, r := range all {
			fails := states[r.Needs] == Stays || states[r.Needs] == InPart && r.Whole
			if fails && r.WaivedBy&flags == 0 {
				states[r.Node] = Stays
			}
		}
	}
	return states
}

func TestDecideFindsExactlyTheNodesThatMustStay(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		states, all := make([]State, 8), make([]Requirement, random.IntN(14))
		states[0], states[1] = State(random.IntN(3)), State(random.IntN(3))
		for i := range all {
			all[i] = Requirement{
				Node: Node(random.IntN(8)), Needs: Node(random.IntN(8)), Whole: random.IntN(2) == 0,
				Reason: Reason(random.IntN(int(reasons))), WaivedBy: Flags(random.IntN(4)),
			}
		}
		flags := Flags(random.IntN(4))
		plan := Decide(states, all, flags)
		for i, state := range staying(states, all, flags) {
			n := Node(i)
			require.Equal(t, state == Stays, plan.Stays(n), "node %d of %v and %v", n, states, all)
			if cause := plan.Cause(n); cause != nil && states[cause.Needs] != InPart {
				require.True(t, plan.Stays(cause.Needs))
				require.Negative(t, plan.Compare(cause.Needs, n))
			}
		}
	}
}

func TestTheLowestReasonIsTheCause(t *testing.T) {
	const conflict, queue, job = 0, 1, 2
	all := []Requirement{
		{Node: job, Needs: conflict, Reason: Unit},
		{Node: job, Needs: queue, Reason: Counter},
		{Node: queue, Needs: conflict, Reason: Member},
	}
	plan := Decide([]State{Stays, Returns, Returns}, all, 0)
	require.Equal(t, Counter, plan.Cause(job).Reason)
}

func TestAWaivedRequirementIsListedIfItFails(t *testing.T) {
	all := []Requirement{{Node: 1, Needs: 0, Reason: Sweep, WaivedBy: Partial}, {Node: 2, Needs: 1, Reason: Sweep, WaivedBy: Partial}}
	plan := Decide([]State{Stays, Returns, Returns}, all, Partial)
	require.False(t, plan.Stays(1))
	require.Equal(t, all[:1], plan.Waived)
}
