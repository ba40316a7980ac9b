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

func TestTheLabelOfAnInterruptedRestoreStopsNoGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, restore := restorableSite(t)
		succeed := s.outcome
		interrupt := func(label string) {
			s.outcome = func(command string) (string, int) {
				if strings.Contains(command, "--index=2") && !strings.Contains(command, "--check") {
					return "killed", 1
				}
				return succeed(command)
			}
			require.ErrorContains(t, restore(label), "the members stay stopped")
			s.outcome = succeed
		}
		interrupt("a")
		interrupt("a")
		require.NoError(t, restore("b"))
		interrupt("c")
		require.NoError(t, s.tools.Resume(t.Context(), true))
		s.outcome = func(string) (string, int) { return intactVolume, 0 }
		require.NoError(t, s.tools.Resume(t.Context(), false))
		s.outcome = succeed
		for _, label := range []string{"a", "b", "c"} {
			require.ErrorContains(t, restore(label), "give a new --label")
			require.Equal(t, "3", s.replicas())
		}
	})
}
