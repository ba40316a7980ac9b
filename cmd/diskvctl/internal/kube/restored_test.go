package kube

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestStartNotesTheLabelOfARestoreThatItCompletes(t *testing.T) {
	for volume, completed := range map[string]bool{restoredVolume: true, intactVolume: false} {
		synctest.Test(t, func(t *testing.T) {
			s, restore := restorableSite(t)
			succeed := s.outcome
			s.outcome = func(command string) (string, int) {
				switch {
				case strings.Contains(command, "survey"):
					return volume, 0
				case strings.Contains(command, "--check"):
					return succeed(command)
				}
				return "the output is lost", 0
			}
			require.ErrorContains(t, restore("monday"), "the members stay stopped")
			require.NoError(t, s.tools.Resume(t.Context(), false))

			s.outcome = succeed
			if completed {
				require.ErrorContains(t, restore("monday"), "nothing was changed, because slot 42")
				require.Equal(t, "3", s.replicas())
				return
			}
			require.NoError(t, restore("monday"))
		})
	}
}
