package lua

import (
	"math"
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
)

func TestSparesKeepNoGarbageBeyondAWalk(t *testing.T) {
	vm := New()
	vm.Seal()
	var garbage weak.Pointer[Value]
	var kept bool
	require.NoError(t, vm.Run(new(Allowance(math.MaxInt)), Fourth(), 0, func(c *Call) {
		c.NewTable(1, 0) // a live neighbour
		c.Nest(func() { garbage = weak.Make(&c.NewTable(1000, 0).array[0]) })
		vm.Collect()
		runtime.GC()
		kept = garbage.Value() != nil
	}))
	require.False(t, kept)
}
