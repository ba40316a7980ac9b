package redis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

// addTracker adds a client whose messages stay in its queue.
func addTracker(table *tracking) *tracker {
	c := &client{server: &Server{pushed: pushMemory{limit: 1 << 30}}, pushes: pushQueue{draining: true}}
	tr := &tracker{client: c, target: c}
	table.clients[tr], table.store = struct{}{}, new(kv.Store)
	return tr
}

// Above its limits the table invalidates keys early.
func TestTheTrackingTableIsBounded(t *testing.T) {
	table := newTracking()
	table.limit.Store(10)
	tr, other, third := addTracker(table), addTracker(table), addTracker(table)
	for i := range 30 {
		table.note(tr, fmt.Appendf(nil, "key%d", i))
		require.LessOrEqual(t, len(table.keys), 10)
	}
	require.Len(t, tr.client.pushes.messages, 20)

	table.limit.Store(0)
	table.note(other, []byte("key"))
	table.note(tr, []byte("key"))
	require.Equal(t, []*tracker{other, tr}, table.keys["key"])
	table.remove(other)
	table.note(third, []byte("key"))
	require.Equal(t, []*tracker{tr, third}, table.keys["key"], "removed clients are forgotten")

	large := make([]byte, 1<<20)
	for i := range 140 {
		large[0] = byte(i)
		table.note(tr, large)
		require.LessOrEqual(t, table.bytes, maxTrackedBytes)
	}
	bytes, items := 0, 0
	for key, holders := range table.keys {
		bytes, items = bytes+len(key), items+len(holders)
	}
	require.Equal(t, bytes, table.bytes)
	require.Equal(t, items, table.items)
	tr.client.discardPushes()
	require.Zero(t, tr.client.pushes.bytes.Load())
	table.remove(tr)
	table.remove(third)
	require.Empty(t, table.keys)
	require.Zero(t, table.bytes)
}

func TestTheWorkForPrefixesIsBounded(t *testing.T) {
	table := newTracking()
	key := strings.Repeat("k", maxPrefix)
	for i := range key {
		table.prefixes.add(addTracker(table), key[:i])
	}
	for i := range 10_000 {
		table.Changed(fmt.Append(nil, key, i), false)
	}
	require.Less(t, len(table.prefixes.byName[""].keys), 100)
	require.False(t, table.prefixes.send())
	table.Changed([]byte(key), false)
	require.True(t, table.prefixes.send())
}
