package kv

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGaugeKnowsWhichValuesMaySpill(t *testing.T) {
	const pieceBytes = 100_000
	g, whole := NewGauge(1), NewSandbox(1)
	for key, pieces := range []int{45, 9, 9, 9, 9, 9, 1, 11} { // the first and the last are too long
		for range pieces {
			args := [][]byte{[]byte("APPEND"), fmt.Append(nil, key), bytes.Repeat([]byte("v"), pieceBytes)}
			require.NoError(t, g.Add(0, args, true))
			require.NoError(t, whole.Do(0, args))
			require.Less(t, g.sandbox.Memory(), int64(gaugeBytes+12*pieceBytes))
		}
	}
	require.InEpsilon(t, whole.Memory(), g.Memory, 0.001)
	require.InEpsilon(t, whole.store.space.Spillable.Spared(), g.Sparable, 0.001)
}
