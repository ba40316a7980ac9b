package tracking

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/shard"
)

// inbox is the connection of a client that reads nothing.
type inbox struct {
	messages []*push.Message
	dropped  bool
}

func (in *inbox) Push(m *push.Message) bool {
	in.messages = append(in.messages, m)
	return true
}

func (in *inbox) Drop() { in.dropped = true }

func (in *inbox) Oldest() *push.Message {
	if len(in.messages) == 0 {
		return nil
	}
	return in.messages[0]
}

// take returns the keys that the messages name, and requires that each names some.
func (in *inbox) take(t *testing.T) (keys []string) {
	t.Helper()
	for _, m := range in.messages {
		v, err := resp.NewReplyReader(bytes.NewReader(m.Body), resp.ReplyOptions{}).ReadReply()
		require.NoError(t, err)
		for _, key := range v.Elems {
			keys = append(keys, string(key.Str))
		}
	}
	in.messages = nil
	return keys
}

func inboxOf(tr *Tracker) *inbox { return tr.client.(*inbox) }

const testMemory = 128 << 20

func newTable() *Table {
	return NewTable(new(atomic.Int64), func() int64 { return testMemory }, new(Counts))
}

// deafStore reports no changes. It has a size, so that two of them differ.
type deafStore struct{ _ byte }

func (*deafStore) Observe(*Table) {}

func addTracker(table *Table) *Tracker {
	tr := NewTracker(new(inbox))
	tr.target = tr.client
	table.clients[tr], table.store = struct{}{}, new(deafStore)
	return tr
}

// Above its limits the table invalidates keys early.
func TestTheTrackingTableIsBounded(t *testing.T) {
	table := newTable()
	table.limit.Store(10)
	tr, other, third := addTracker(table), addTracker(table), addTracker(table)
	for i := range 30 {
		table.record(tr, fmt.Appendf(nil, "key%d", i))
		require.LessOrEqual(t, len(table.keys), 10)
	}
	require.Len(t, inboxOf(tr).take(t), 20)

	table.limit.Store(0)
	table.record(other, []byte("key"))
	table.record(tr, []byte("key"))
	require.Equal(t, []*Tracker{other, tr}, table.keys["key"])
	table.Remove(other)
	table.record(third, []byte("key"))
	require.Equal(t, []*Tracker{tr, third}, table.keys["key"], "removed clients are forgotten")

	large := make([]byte, 1<<20)
	for i := range 140 {
		large[0] = byte(i)
		table.record(tr, large)
		require.LessOrEqual(t, table.bytes, testMemory)
	}
	size, items := 0, 0
	for key, holders := range table.keys {
		size, items = size+len(key), items+len(holders)
	}
	require.Equal(t, size, table.bytes)
	require.Equal(t, items, table.items)
	table.Remove(tr)
	table.Remove(third)
	require.Empty(t, table.keys)
	require.Zero(t, table.bytes)
}

func TestManyChangesReachAPrefixInParts(t *testing.T) {
	table := newTable()
	tr := addTracker(table)
	table.prefixes.add(tr, "k")
	const changes = 50_000
	for i := range changes {
		table.Changed(fmt.Append(nil, "k", i), false)
		require.Less(t, table.prefixes.bytes, maxChangedBytes)
	}
	table.prefixes.send()
	require.Len(t, inboxOf(tr).take(t), changes)
}

func TestOutdatedKeysAreNamedOverSeveralRounds(t *testing.T) {
	table := newTable()
	tr, broadcast := addTracker(table), addTracker(table)
	table.prefixes.add(broadcast, "")
	for i := range namedPerRound + 10 {
		table.record(tr, fmt.Append(nil, i))
	}
	table.observe(new(deafStore)) // from a snapshot
	table.record(tr, []byte("later"))
	for _, want := range []int{namedPerRound, 10, 0} {
		table.nameOutdated()
		require.Len(t, inboxOf(tr).take(t), want)
	}
	require.Equal(t, []bool{false, true}, []bool{inboxOf(tr).dropped, inboxOf(broadcast).dropped})
}

func TestALeavingShardInvalidatesOnlyItsKeys(t *testing.T) {
	table := newTable()
	tr, broadcast := addTracker(table), addTracker(table)
	table.prefixes.add(broadcast, "")
	table.record(tr, []byte("{a}absent"))
	table.record(tr, []byte("b"))
	table.ShardLeft(shard.Of([]byte("a")), slices.Values([][]byte{[]byte("a")}))
	table.prefixes.send()
	table.outdateMoved()
	table.nameOutdated()
	require.Equal(t, []string{"{a}absent"}, inboxOf(tr).take(t))
	require.Equal(t, []string{"a"}, inboxOf(broadcast).take(t))
	require.Equal(t, 1, table.items)
}

func TestACutOffMemberDropsTheClientsThatItCannotTell(t *testing.T) {
	table := newTable()
	reading, stuck, broadcast := addTracker(table), addTracker(table), addTracker(table)
	table.prefixes.add(broadcast, "")
	table.record(reading, []byte("k"))
	table.record(stuck, []byte("k"))
	dropped := func(cutOff bool, now time.Duration) []bool {
		table.updateContact(cutOff, now, time.Second)
		return []bool{inboxOf(reading).dropped, inboxOf(stuck).dropped, inboxOf(broadcast).dropped}
	}
	require.Equal(t, []bool{false, false, false}, dropped(false, time.Second))
	require.Empty(t, inboxOf(reading).take(t))
	require.Equal(t, []bool{false, false, true}, dropped(true, 2*time.Second))
	require.Equal(t, []string{"k"}, inboxOf(reading).take(t))
	require.Equal(t, []bool{false, false, true}, dropped(true, 2500*time.Millisecond))
	require.Equal(t, []bool{false, true, true}, dropped(true, 3*time.Second))
}

// deaf is a client whose invalidations take no memory.
type deaf struct{ inbox }

func (*deaf) Push(*push.Message) bool { return true }

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestTheHeapFollowsTheLimitOfTheTable(t *testing.T) {
	table, limit := newTable(), int64(8<<20)
	table.memory = func() int64 { return limit }
	tr := addTracker(table)
	tr.target = new(deaf)
	before := heapBytes()
	for i := range 300_000 {
		table.record(tr, fmt.Appendf(nil, "key:%020d", i))
	}
	require.InDelta(t, limit, table.Bytes(), 1000)
	require.InDelta(t, 1, float64(heapBytes()-before)/float64(limit), 0.5)

	limit /= 16
	keys := len(table.keys)
	table.shrink()
	require.Len(t, table.keys, keys-evictionsPerRound, "a round has a bound")
	for table.overLimit() || len(table.outdated) > 0 {
		table.shrink()
		table.nameOutdated()
	}
	require.Less(t, heapBytes()-before, 2*limit)
	runtime.KeepAlive(table)
}

func TestPrefixesCountTowardTheLimitOfTheTable(t *testing.T) {
	const limit = 4 << 20
	table := newTable()
	table.memory = func() int64 { return limit }
	tr := addTracker(table)
	before, refusal := heapBytes(), ""
	for i := 0; refusal == ""; i++ {
		refusal = table.Add(table.store, tr, Options{Target: tr.client, Prefixes: []string{fmt.Sprintf("prefix:%09d", i)}})
	}
	require.Contains(t, refusal, "OOM the tracked prefixes")
	require.InDelta(t, 1, float64(heapBytes()-before)/(limit/2), 0.5)
	addTracker(table)
	table.Remove(tr)
	require.Zero(t, table.Bytes())
}
