package main

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// recordedAllocations has the allocations per request of each load. They are fractions, because a node of a tree
// serves many elements. The store is nearly empty, so most new keys also pay for the first node of their shard.
var recordedAllocations = map[string]float64{
	"SET":            5.08,
	"SET/blocked":    5.08,
	"LPUSH":          0.34,
	"LPUSH/blocked":  0.34,
	"RPOP":           0.13,
	"RPOP/blocked":   0.13,
	"SET/expiry":     6.90,
	"GET":            0,
	"DEL":            4.98,
	"INCR":           6.08,
	"HSET":           1.18,
	"SADD":           0.26,
	"ZADD":           3.61,
	"XADD":           4.43,
	"script/limiter": 12.93,
	"script/job":     43.01,
	"multi/counter":  10.90,
	"multi/job":      8.13,
}

func TestEachLoadAllocatesAsRecorded(t *testing.T) {
	const warmUp, measured = 5, 10 // batches
	const tolerance = 0.05         // for the seeds of hashes, and for pools that the collector empties

	require.Len(t, recordedAllocations, len(loads), "each load needs a line in recordedAllocations")
	for _, l := range loads {
		t.Run(l.name, func(t *testing.T) {
			m, err := newMember(l, warmUp+measured)
			require.NoError(t, err)
			countAllocations(t, m, warmUp)
			perRequest := float64(countAllocations(t, m, measured)) / (measured * batchSize)
			require.InDelta(t, recordedAllocations[l.name], perRequest, tolerance,
				"a request makes %.2f allocations: remove a new one, or record a lower count in recordedAllocations", perRequest)
		})
	}
}

func countAllocations(t *testing.T, m *member, batches int) (count uint64) {
	t.Helper()
	var before, after runtime.MemStats
	for range batches {
		require.NoError(t, m.runBatch(func(apply func()) {
			runtime.ReadMemStats(&before)
			apply()
			runtime.ReadMemStats(&after)
		}))
		count += after.Mallocs - before.Mallocs
	}
	return count
}
