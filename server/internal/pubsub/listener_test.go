package pubsub

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
)

func TestReplacedStateRepeatsNoMessages(t *testing.T) {
	var l Listener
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
