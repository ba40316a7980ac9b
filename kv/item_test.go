package kv

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryAccountIsCloseToTheHeap(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties pools
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, options := range [][]string{nil, {"EX", "100"}} {
		s, before := New(), heap()
		for i := range 30_000 {
			executeLine(s, append([]string{"SET", fmt.Sprintf("{a}%011d", i), strings.Repeat("v", i%200)}, options...)...)
		}
		used := heap() - before
		require.InEpsilon(t, s.Memory(), used, 0.15, options)
	}
}
