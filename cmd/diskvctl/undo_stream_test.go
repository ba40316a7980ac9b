//go:build !e2e

// These tests share their helpers with tests that run only in virtual time.

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/bubble"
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
