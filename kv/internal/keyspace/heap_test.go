package keyspace

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
)

// It is not parallel, because it measures the heap of the process.
func TestTheEstimateOfACollectionIsNearItsRealHeap(t *testing.T) {
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // pools take two
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, size := range []int{1, 18, 100, 520, 1000, 4100, 33000} {
		var encoded []byte
		for e := (seq.Entry{Value: make([]byte, size)}); len(encoded) < 2<<20; {
			encoded = e.Append(encoded)
		}
		before := live()
		tree := seq.FromEncoded(0, encoded)
		measured := live() - before
		bytes := int64(len(encoded))
		require.InEpsilon(t, measured, bytes+sampleLeaves(&tree).extend(int64(tree.Len()), bytes), 0.03, "entries of %d bytes", size)
		runtime.KeepAlive(encoded)
	}
}
