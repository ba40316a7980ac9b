package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestBelowTheFloorOnlyStatusAndUpgradeWork(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]string{
		"0.6.0": "runs release 0.6.0, .*use the diskvctl of its release, or upgrade it",
		"0.7.0": "has feature level 0.6, .*run diskvctl upgrade finish",
	} {
		bubble.Run(t, version, func(t *testing.T) {
			g := inproc.Start(t, 1)
			older := strings.NewReplacer("diskv_version:"+release.Version, "diskv_version:"+version,
				"feature_level:"+release.Current.String(), "feature_level:0.6")
			do := at(t, startProxy(t, g.Addrs[0], 0, older))
			for _, line := range []string{"del k", "option set databases 4", "member list", "doctor"} {
				got := do(strings.Fields(line)...)
				require.Equal(t, cli.ExitFailure, got.status, line)
				require.Regexp(t, "^[^\n]*"+want+"[^\n]*\n$", got.stderr, line)
			}
			status := do("status")
			require.NotZero(t, status.status)
			require.Regexp(t, "next: .*"+want, status.stdout)
			require.Regexp(t, want, do("upgrade", "status").stderr)
			require.Contains(t, succeeds(t, do("upgrade", "finish")), "the feature level rises")
		})
	}
}

func TestUpgradeStatusPromisesNothingOfAGroupThatDoesNotServe(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1)
		unformed := strings.NewReplacer("feature_level:"+release.Current.String(), "feature_level:0.1")
		do := at(t, startProxy(t, g.Addrs[0], 0, unformed))
		require.Contains(t, succeeds(t, do("upgrade", "status")), "the group does not serve yet")
	})
}
