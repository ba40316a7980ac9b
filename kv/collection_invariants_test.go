package kv

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/command"
	"diskv/kv/internal/inspect"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// ApplyWithin executes a command with a smaller budget, and returns its reply and work. With
// undo, the budget runs out after the last step.
func ApplyWithin(s *Store, cmd Command, limit int, undo bool) (reply string, cost int) {
	a, refusal := s.admit(&cmd)
	if refusal == "" && command.Runs(a.Spec) {
		spec := a.Spec
		a.Spec = command.WithRun(*spec, func(c *command.Call) {
			c.Budget.Left = limit
			c.Run(spec)
			if cost = limit - max(c.Budget.Left, 0); undo {
				c.Budget.Abandon(work.ErrBudget)
			}
		})
	}
	out, _ := s.execute(nil, &cmd, a, refusal)
	return string(out), cost
}

// RequireValue checks the layout of a key's collection, if it has one.
func RequireValue(t *testing.T, s *Store, key []byte) {
	t.Helper()
	if it, found := s.space.DBs[0].Get(shard.Of(key), key); found && it.Kind() != TypeString {
		it = withValue(s, it)
		v := inspect.CollectionOf(it, s.space.Files())
		require.True(t, it.IsSealed() || v.Entries.Small() == (it.Large() == nil))
		require.NoError(t, v.Check())
	}
}
