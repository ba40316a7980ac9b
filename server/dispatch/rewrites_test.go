package dispatch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
)

// filedValues is a machine with values in files, of which nothing can be cleaned.
type filedValues struct {
	cold.Machine
	turnover cold.Turnover
}

func (v *filedValues) Turnover() cold.Turnover { return v.turnover }
func (*filedValues) SnapshotBytes() int64      { return 1 << 20 }
func (*filedValues) Stats() cold.Stats         { return cold.Stats{} }

func TestOnlyValuesThatStayUseUpTheOverdraft(t *testing.T) {
	t.Parallel()
	const free, least, forLog = 28 << 20, 256 << 20, 12 << 20
	var r rewrites
	values := &filedValues{turnover: cold.Turnover{Cold: 40 << 20, Spilled: 40 << 20}}
	for range 100 {
		r.measured(free, least, forLog, values)
		require.False(t, r.refused())
		require.False(t, r.delayed(values), "the worker has deleted each job that it has changed")
	}
	for range 100 {
		for !r.delayed(values) && !r.refused() {
			values.turnover.Unspilled += 50_000
		}
		r.measured(free, least, forLog, values)
	}
	require.True(t, r.refused())
	require.InDelta(t, 8<<20, values.turnover.Unspilled, 100_000, "the log keeps a part")

	values.turnover.Unspilled = 0
	r.measured(free, least, forLog, values)
	require.False(t, r.refused(), "the changed values were deleted")

	for range patientMeasurements + 1 {
		r.measured(free, least, 0, values)
	}
	require.True(t, r.refused(), "a disk that is nearly full has no overdraft")
}
