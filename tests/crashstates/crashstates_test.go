package crashstates_test

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/crashstates"
	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

var (
	states = flag.Int("crashstates.states", 500, "at the full size: about how many states of each workload are recovered; 0: all that are found")
	rounds = flag.Int("crashstates.rounds", 2, "at the full size: how long each workload is")
	seed   = flag.Uint64("crashstates.seed", 1, "of the choice of prefixes and variants")
)

// enumerate runs a workload and tests a part of the possible states. It must cause some events.
func enumerate(t *testing.T, workload string, events ...string) {
	t.Helper()
	t.Parallel()
	o := crashstates.Options{Seed: *seed, Workloads: []string{workload}, Rounds: *rounds, States: *states}
	if !size.Full() {
		o.Rounds, o.States = 1, 40
	}
	bubble.Test(t, func(t *testing.T) {
		r, err := crashstates.Run(t.Context(), o, nil)
		require.NoError(t, err)
		t.Log(r)
		for _, event := range events {
			require.NotZero(t, r[0].Marks[event], event)
		}
	})
}

func TestSingleNode(t *testing.T) {
	enumerate(t, "single")
}

func TestMemberOfAGroup(t *testing.T) {
	enumerate(t, "member")
}

func TestHealing(t *testing.T) {
	enumerate(t, "healing")
}

func TestValueFiles(t *testing.T) {
	enumerate(t, "values", "value files", "values cleaned", "value files dropped", "value files received", "list sealed")
}
