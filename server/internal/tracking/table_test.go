package tracking

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/server/internal/push"
)

// inbox is a client that counts its messages.
type inbox struct{ messages int }

func (in *inbox) Push(*push.Message) bool {
	in.messages++
	return true
}

func newTable() *Table { return NewTable(new(atomic.Int64), new(Counts)) }

func addTracker(table *Table) *Tracker {
	tr := NewTracker(new(inbox))
	tr.target = tr.client
	table.clients[tr], table.store = struct{}{}, new(kv.Store)
	return tr
}

// Above its limits the table invalidates keys early.
func TestTheTrackingTableIsBounded(t *testing.T) {
	table := newTable()
	table.limit.Store(10)
	tr, other, third := addTracker(table), addTracker(table), addTracker(table)
	for i := range 30 {
		table.Note(tr, fmt.Appendf(nil, "key%d", i))
		require.LessOrEqual(t, len(table.keys), 10)
	}
	require.Equal(t, &inbox{20}, tr.client)

	table.limit.Store(0)
	table.Note(other, []byte("key"))
	table.Note(tr, []byte("key"))
	require.Equal(t, []*Tracker{other, tr}, table.keys["key"])
	table.Remove(other)
	table.Note(third, []byte("key"))
	require.Equal(t, []*Tracker{tr, third}, table.keys["key"], "removed clients are forgotten")

	large := make([]byte, 1<<20)
	for i := range 140 {
		large[0] = byte(i)
		table.Note(tr, large)
		require.LessOrEqual(t, table.bytes, maxTrackedBytes)
	}
	bytes, items := 0, 0
	for key, holders := range table.keys {
		bytes, items = bytes+len(key), items+len(holders)
	}
	require.Equal(t, bytes, table.bytes)
	require.Equal(t, items, table.items)
	table.Remove(tr)
	table.Remove(third)
	require.Empty(t, table.keys)
	require.Zero(t, table.bytes)
}

func TestTheWorkForPrefixesIsBounded(t *testing.T) {
	table := newTable()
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
