package atomicptr

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOperations(t *testing.T) {
	var p To[int]
	a, b := new(1), new(1)
	require.Nil(t, Load(&p))
	Store(&p, a)
	require.False(t, CompareAndSwap(&p, b, nil), "it compares addresses, not values")
	require.Same(t, a, Load(&p))
	require.True(t, CompareAndSwap(&p, a, b))
	require.Same(t, b, Swap(&p, nil))
	require.Nil(t, Load(&p))
}

func TestNoUpdateIsLost(t *testing.T) {
	var p To[int]
	Store(&p, new(0))
	var writers sync.WaitGroup
	for range 4 {
		writers.Go(func() {
			for added := 0; added < 1000; {
				old := Load(&p)
				if CompareAndSwap(&p, old, new(*old+1)) {
					added++
				}
			}
		})
	}
	writers.Wait()
	require.Equal(t, 4000, *Load(&p))
}
