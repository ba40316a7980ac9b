package hugepages

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// fakeKernel names a range by its address divided by hugeBytes.
type fakeKernel struct {
	memory     []mapping
	holes      map[uintptr]int
	takes      time.Duration
	fragmented bool
	asked      []uintptr
}

func (k *fakeKernel) mappings() []mapping        { return k.memory }
func (k *fakeKernel) absent(address uintptr) int { return k.holes[address/hugeBytes] }

func (k *fakeKernel) collapse(address uintptr) bool {
	time.Sleep(k.takes)
	k.asked = append(k.asked, address/hugeBytes)
	return !k.fragmented
}

// stepper returns a function that takes a step under a heavy load, and returns the ranges that it has asked for.
func (k *fakeKernel) stepper() func() []uintptr { return k.stepperAt(1_000_000) }

func (k *fakeKernel) stepperAt(lookups uint64) func() []uintptr {
	c := &Collapser{kernel: k}
	return func() []uintptr {
		k.asked = nil
		c.Step(lookups)
		return k.asked
	}
}

func TestOnlyWholeResidentRangesCollapse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &fakeKernel{
			memory: []mapping{{hugeBytes + smallBytes, 6*hugeBytes - smallBytes}, {9 * hugeBytes, 10 * hugeBytes}},
			holes:  map[uintptr]int{3: maxAbsent + 1, 4: maxAbsent},
		}
		step := k.stepper()
		require.Equal(t, []uintptr{2, 4, 9}, step())
		clear(k.holes)
		require.Equal(t, []uintptr{2, 3, 4, 9}, step())
	})
}

func TestStepsAreShortAndContinueTheWalk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &fakeKernel{memory: []mapping{{0, (stepRanges + 3) * hugeBytes}}}
		step := k.stepper()
		require.Len(t, step(), stepRanges)
		k.takes = stepTime / 2
		require.Equal(t, []uintptr{stepRanges, stepRanges + 1}, step())
		require.Equal(t, []uintptr{stepRanges + 2}, step())
		require.Equal(t, []uintptr{0, 1}, step())
	})
}

func TestALightLoadIsSeldomInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &fakeKernel{memory: []mapping{{0, 100 * hugeBytes}}, takes: 4 * time.Millisecond}
		step := k.stepperAt(uint64(time.Millisecond / timePerLookup))
		var asked []uintptr
		for range 12 {
			asked = append(asked, step()...)
		}
		require.Equal(t, []uintptr{0, 1, 2}, asked)
	})
}

func TestFragmentedMemoryCausesARest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := &fakeKernel{memory: []mapping{{0, 3 * hugeBytes}}, fragmented: true}
		step := k.stepper()
		require.Equal(t, []uintptr{0}, step())
		k.fragmented = false
		for range restSteps {
			require.Empty(t, step())
		}
		require.Equal(t, []uintptr{1, 2}, step())
	})
}
