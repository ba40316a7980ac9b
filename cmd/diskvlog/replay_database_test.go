package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestReplayOverwritesNoKeyOfAnotherDatabase(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		c := dialed(t, g.Addrs[0])
		for _, line := range []string{"SET config shop", "SELECT 1", "SET config billing", "SET only one"} {
			require.Equal(t, "OK", do(t, c, line))
		}
		g.Stop(0)
		replay := func(flags string) result {
			return call("", append([]string{"replay", g.Options[0].Dir, "--until", "end", "--resp", "--out", "-"}, strings.Fields(flags)...)...)
		}
		refused := replay("--key only --key config")
		require.Equal(t, cli.ExitFailure, refused.status)
		require.Contains(t, refused.stderr, `"config" exists in the databases [0 1]`)
		require.Empty(t, refused.stdout)

		for flags, want := range map[string][]string{
			"--key config --db 0": {"shop"}, "--key config --db 1": {"SELECT", "billing"}, "--key only": {"SELECT", "one"}, "--db 1": {"SELECT", "billing", "one"},
		} {
			got := strings.Fields(replay(flags).stdout)
			for _, word := range []string{"SELECT", "shop", "billing", "one"} {
				require.Equal(t, slices.Contains(want, word), slices.Contains(got, word), "%s: %s", flags, word)
			}
		}
		require.Contains(t, replay("--db 2").stderr, "no key matched")
		require.Equal(t, cli.ExitUsage, replay("--db 256").status)
	})
}
