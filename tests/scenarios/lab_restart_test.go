//go:build e2e

package scenarios

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAllAreKilledAndRestarted(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	c := newClerk(t, g.Public)
	require.NoError(t, c.put("a", "1"))
	c.mustAppend(t, "a", "2")
	require.NoError(t, c.put("b", "x"))
	restartAll(t, g)
	c.mustHold(t, "a", "12")
	c.mustHold(t, "b", "x")

	// Restarts between writes, with a client from before the restart and a new
	// one.
	want := "12"
	for i := range 5 {
		c.mustAppend(t, "a", fmt.Sprint(i))
		restartAll(t, g)
		other := newClerk(t, g.Public)
		other.mustAppend(t, "a", "-")
		want += fmt.Sprint(i, "-")
		restartAll(t, g)
		c.mustHold(t, "a", want)
		other.mustHold(t, "a", want)
	}
	c.mustHold(t, "b", "x")
}

func TestOneRestartsAtATime(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	j := newJournal(t, g)
	for range 2 {
		for _, m := range g.Members {
			j.extend()
			m.Kill()
			j.extend()
			j.verify()
			require.NoError(t, m.Start())
			j.extend()
			j.verify()
		}
	}
	require.NoError(t, g.Converged(patiently(t)))
	j.verify()
}
