//go:build e2e && linux

package conn

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The virtual network of the other tests has no pollers.
func TestPollerAndGoroutineTakeTurns(t *testing.T) {
	p := connect(t, func(*Conn) {})
	for range 3 {
		for range 2 * pollAfter {
			p.send("a\r\n")
			require.Equal(t, "a", p.next())
		}
		p.send("b\r\ncall\r\nc\r\n")
		require.Equal(t, []string{"b", "call", "c"}, []string{p.next(), p.next(), p.next()})
	}
	require.Positive(t, p.polled.Load())
}
