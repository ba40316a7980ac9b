package pubsub

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/push"
	"diskv/kv"
	"diskv/server/internal/mempool"
)

func TestReplacedStateRepeatsNoMessages(t *testing.T) {
	l := Listener{broker: NewBroker(1<<30, mempool.New(1<<30, 0))}
	wrong, reloaded := kv.New(), kv.New()
	l.replaceStore(wrong)
	wrong.Begin(9, 1)
	require.True(t, l.fresh())
	l.replaceStore(reloaded)
	reloaded.Begin(9, 1)
	require.False(t, l.fresh())
	reloaded.Begin(10, 1)
	require.True(t, l.fresh())
}

type droppable struct{ dropped bool }

func (*droppable) Push(*push.Message) bool { return true }
func (d *droppable) Drop()                 { d.dropped = true }

func TestASnapshotThatSkipsSlotsEndsAllSubscriptions(t *testing.T) {
	b := NewBroker(1<<30, mempool.New(1<<30, 0))
	subscribe := func(kind Kind, name string) *droppable {
		conn := new(droppable)
		require.Empty(t, b.Subscribe(&Subscriber{Receiver: conn}, kind, [][]byte{[]byte(name)}, func(*push.Message) {}))
		return conn
	}
	key, events, news := subscribe(Channels, "__keyspace@0__:k"), subscribe(Patterns, "__key*__:*"), subscribe(Channels, "news")
	l := Listener{broker: b}
	replaceBy := func(slot uint64) {
		store := kv.New()
		store.Begin(slot, 1)
		l.replaceStore(store)
		b.Flush()
	}

	replaceBy(9)
	replaceBy(5)
	replaceBy(9)
	require.False(t, key.dropped || events.dropped || news.dropped, "neither the first state nor a replayed one skips a slot")

	replaceBy(20)
	require.Equal(t, []bool{true, true, true}, []bool{key.dropped, events.dropped, news.dropped}, "a script may publish on any channel")
}
