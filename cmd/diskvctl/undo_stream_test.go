//go:build !e2e

// These tests share their helpers with tests that run only in virtual time.

package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/tests/support/bubble"
)

func TestMergeNamesTheEntriesOfAnEarlierLossThatAGroupSkips(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ loss, since string }{
		{"DEL s", "XGROUP CREATE s g $ MKSTREAM"}, {"XTRIM s MAXLEN 0", "XGROUP CREATE s g $ MKSTREAM"}, {"DEL s", "XADD s 9 f v"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("XADD s 1 f v", "XADD s 2 f v", "XGROUP CREATE s g 0")
			first := s.slip(c.loss)
			s.do("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM") // after the trim, it exists
			s.send("XADD s 3 f v", "XADD s 4 f v", "XREADGROUP GROUP g c COUNT 1 NOACK STREAMS s >")
			second := s.slip("DEL s")
			s.send(c.since)
			require.Regexp(t, `"g" returns to a position beyond 2 elements .* from 1-0 to 2-0, and will not get them`,
				succeeds(t, s.undo(append(first, second...), "--merge")), c)
			require.NotContains(t, succeeds(t, s.undo(second, "--merge")), "will not get them", c)
		})
	}
}

func TestMergeLeavesAStreamWhoseIDsHaveBegunAnew(t *testing.T) {
	t.Parallel()
	for _, since := range [][]string{{"XADD s 1 f new"}, {"XADD s 10 f old"}, {"XADD s 5 f new", "XADD s 30 f new"}, {"XADD s 1 f new", "XDEL s 1"}} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("XADD s 10 f old", "XADD s 20 f old", "XGROUP CREATE s g 10")
			deletion := s.slip("DEL s")
			s.send("XGROUP CREATE s g 0 MKSTREAM")
			s.send(since...)
			live := s.stateOf("s")
			got := s.undone(undo.Report{Conflicts: 1}, deletion, "--merge")
			require.Regexp(t, "IDs have begun anew.*--into", got.Findings[0].Text)
			require.Equal(t, live, s.stateOf("s"))
		})
	}
}

func TestMergeTakesAStreamWhoseIDsOverlapInOneMillisecond(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, now := newScene(t), time.Now().UnixMilli()
		s.send(fmt.Sprintf("XADD s %d-1 f old", now), "XGROUP CREATE s g $")
		deletion := s.slip("DEL s")
		s.send(fmt.Sprintf("XADD s %d-0 f new", now))
		got := s.undone(undo.Report{Merged: 1, Elements: 1}, deletion, "--merge")
		require.Contains(t, got.Findings[0].Text, "beyond 1 element")
	})
}
