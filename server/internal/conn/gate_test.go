package conn

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestWritesPassTheGateInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate(0)
		passed := make(chan int, 2)
		first := g.enter(leastGated / 2)
		for _, bytes := range []int64{2 * leastGated, 1} {
			go func() { passed <- g.enter(bytes) }()
			synctest.Wait()
		}
		require.Empty(t, passed, "the small write fits, but came later")
		g.leave(first)
		synctest.Wait()
		require.Equal(t, cap(g.places), <-passed)
		require.Empty(t, passed)
		g.leave(cap(g.places))
		require.Equal(t, 1, <-passed)
	})
}
