package kv

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/shard"
)

// ApplyWithin executes a command with a smaller budget, and returns its reply and work. With
// undo, the budget runs out after the last step.
func ApplyWithin(s *Store, cmd Command, limit int, undo bool) (reply string, work int) {
	a, refusal := s.admit(&cmd)
	if refusal == "" && a.spec.run != nil {
		spec, run := *a.spec, a.spec.run
		a.spec, spec.run = &spec, func(c *call) {
			c.budget.left = limit
			run(c)
			if work = limit - max(c.budget.left, 0); undo {
				c.budget.abandon(errBudget)
			}
		}
	}
	out, _ := s.execute(nil, &cmd, a, refusal)
	return string(out), work
}

// RequireValue checks the layout of a key's collection, if it has one.
func RequireValue(t *testing.T, s *Store, key []byte) {
	t.Helper()
	if it, found := s.dbs[0].get(shard.Of(key), key); found && it.kind() != TypeString {
		entries := it.entries()
		require.Equal(t, entries.Small(), it.large() == nil)
		require.NoError(t, (&Collection{it.kind(), entries}).Check())
	}
}
