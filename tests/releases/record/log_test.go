package main

import (
	"runtime/debug"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/tests/releases/goldenlog"
	"diskv/tests/support/size"
)

// slow names the chapters that find limits by bisection, use up whole budgets, or copy large values.
var slow = []string{"reserves", "budget", "working-memory", "stalls", "sessions", "values"}

// The recorder writes files only at a release, and its expectations must follow the product in between.
// The full size adds the slow chapters, and replays each chapter.
func TestTheWorkloadReachesItsCasesAndEveryCommand(t *testing.T) {
	t.Chdir("../../..")                // some chapters read the testdata of other packages
	percent := debug.SetGCPercent(400) // a chapter allocates much and keeps little
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	seen := map[*kv.Spec]bool{}
	for _, w := range chapters {
		if !size.Full() && slices.Contains(slow, w.name) {
			continue
		}
		var chapter *goldenlog.Chapter
		require.NotPanics(t, func() { chapter = w.record(seen) }, w.name)
		if size.Full() {
			require.NoError(t, goldenlog.Replay(chapter))
		}
	}
	require.Empty(t, missingCommands(seen), "these commands never succeed in the log: add them to a chapter")
}
