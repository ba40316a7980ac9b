package pubsub

import (
	"testing"

	"github.com/stretchr/testify/require"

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
