//go:build e2e

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/inproc"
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

func TestTopPrintsTheKeysOfTheGroupOnce(t *testing.T) {
	t.Parallel()
	g := inproc.Start(t, 3)
	g.Do(g.Leader(), "RPUSH", "queue:\x1b[2J", "a", "b")
	retried(t, `(?s) 1 +1 +queue:<id> +queue:\\x1b\[2J\n.*\n2 +0 +- .* list +queue:\\x1b\[2J\n\n`, at(t, g.Addrs...), "top", "--count=1")
	retried(t, `"name": "queue:.*",\s+"type": "list"`, at(t, g.Addrs...), "top", "--interval=1ms", "--json")
}

func TestTopSaysThatAnAbsentMemberHidesItsPrograms(t *testing.T) {
	t.Parallel()
	g := inproc.Start(t, 3)
	g.Stop(2)
	retried(t, `hidden: they need an answer from each member`, at(t, g.Addrs...), "top", "--count=1")
}
