package push

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// testOwner counts the calls of its queue.
type testOwner struct {
	Queue

	drains, overflows, unlocked int
}

func newOwner(all *Memory) *testOwner {
	o := new(testOwner)
	o.Memory, o.Owner = all, o
	return o
}

func (o *testOwner) Backlogged(int64) bool { return false }
func (o *testOwner) StartDrain()           { o.count(&o.drains) }
func (o *testOwner) Overflowed()           { o.count(&o.overflows) }

func (o *testOwner) count(calls *int) {
	if *calls++; o.mu.TryLock() {
		o.unlocked++
		o.mu.Unlock()
	}
}

func TestSharedMessageCountsOnce(t *testing.T) {
	all, m := fixedMemory(1<<20), &Message{Body: make([]byte, 1000)}
	a, b := newOwner(all), newOwner(all)
	require.True(t, a.Add(m) && b.Add(m))
	require.Equal(t, m.Size()+2*entryBytes, all.Bytes())
	require.Same(t, m, a.Pop())
	require.True(t, b.Close())
	require.Zero(t, all.Bytes())
}

func TestFullMemoryClosesOnlyQueuesWithABacklog(t *testing.T) {
	all := fixedMemory(Overhead)
	slow, quick := newOwner(all), newOwner(all)
	require.True(t, slow.Add(new(Message)))
	require.Len(t, all.Tightened(), 1)
	require.True(t, quick.Add(new(Message)))
	require.False(t, slow.Add(new(Message)))
	require.False(t, slow.Add(new(Message)))
	require.Equal(t, []int{1, 0}, []int{slow.overflows, quick.overflows})
}

func TestOneGoroutineDrains(t *testing.T) {
	q := newOwner(fixedMemory(1 << 20))
	require.True(t, q.Add(new(Message)))
	require.True(t, q.Add(new(Message)))
	q.Resume()
	require.Equal(t, 1, q.drains)
	require.False(t, q.GoesOn(false))
	q.Resume()
	require.Equal(t, 2, q.drains)
	q.Discard()
	require.False(t, q.GoesOn(true))
}

// Close takes the lock, so it waits for a call that holds it.
func TestNoGoroutineStartsAfterClose(t *testing.T) {
	all := fixedMemory(Overhead)
	q := newOwner(all)
	q.Add(new(Message))
	q.GoesOn(false)
	q.Resume()
	q.Add(new(Message))
	require.Equal(t, []int{2, 1, 0}, []int{q.drains, q.overflows, q.unlocked})

	closed := newOwner(all)
	closed.Close()
	require.False(t, closed.Add(new(Message)))
	closed.Resume()
	require.Zero(t, closed.drains+closed.overflows)
}

func fixedMemory(limit int64) *Memory { return NewMemory(func() int64 { return limit }) }

func TestAnUndrainedMessageStartsNoGoroutine(t *testing.T) {
	o, first := newOwner(fixedMemory(1<<20)), new(Message)
	require.True(t, o.AddUndrained(first))
	require.Zero(t, o.drains)
	require.True(t, o.Add(new(Message)))
	require.Equal(t, 1, o.drains)
	require.Same(t, first, o.Pop())
}
