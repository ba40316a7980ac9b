//go:build e2e

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/inproc"
)

// In virtual time, executing a command takes no time.
func TestTopShowsSlowCommands(t *testing.T) {
	t.Parallel()
	g := inproc.Start(t, 1)
	c := openClient(t, g)
	_, err := c.Ask(t.Context(), g.Addrs[0], "CONFIG", "SET", "slowlog-log-slower-than", "0")
	require.NoError(t, err)
	retried(t, `(?s)leader +\d.*execute +INFO`, at(t, g.Addrs...), "top", "--interval=1ms")
}
