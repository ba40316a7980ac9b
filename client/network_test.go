package client

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

// A goroutine that connects locks a slot first and the network second. Closing
// unwanted connections must not lock in the opposite order.
func TestClosingIdleNodesKeepsLockOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNetwork(Options{Connections: 1}, newTrust(nil))
		t.Cleanup(n.close)
		s := &n.node("unwanted").lanes[0].slots[0]
		s.mu.Lock()
		asked, kept := make(chan struct{}), make(chan struct{})
		go func() {
			n.keep(func(string) bool { close(asked); return false })
			close(kept)
		}()
		<-asked
		started := make(chan struct{})
		go n.start(func() { close(started) })
		select {
		case <-started:
		case <-time.After(time.Minute):
			t.Error("nothing can be started while a slot is looked at")
		}
		s.mu.Unlock()
		<-kept
		require.Empty(t, n.nodes)
	})
}

// A backup belongs to its connection, and no route names a shardmaster or a leaving group.
func TestRefreshKeepsAskedMembers(t *testing.T) {
	c := &Client{net: &network{nodes: make(map[string]*node)}}
	asked, other := c.net.node("asked:1"), c.net.node("other:1")
	_, err := c.Ask(t.Context(), "asked:1") // an empty command needs no connection
	require.Error(t, err)
	c.net.keep(func(string) bool { return false })
	require.Same(t, asked, c.net.node("asked:1"))
	require.NotSame(t, other, c.net.node("other:1"))
}
