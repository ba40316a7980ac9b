//go:build !e2e

// These tests share their helpers with tests that run only in virtual time.

package main

import (
	"testing"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/tests/support/bubble"
)

func TestUndoHalvesNoWriteThatAMergeHasRedone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SADD open 1 7", "SADD paid 2")
		payment := s.mistake("MULTI", "SREM open 7", "SADD paid 7", "EXEC")
		reverted := s.during(func() { s.undone(undo.Report{Restored: 2}, payment) })
		s.send("SADD paid 8")
		redone := s.during(func() { s.undone(undo.Report{Restored: 1, Merged: 1, Elements: 1}, reverted, "--merge") })
		for _, flags := range [][]string{nil, {"--merge"}, {"--overwrite"}} {
			s.undone(undo.Report{Conflicts: 2}, payment, flags...)
		}
		s.expect("1", "SORT", "open")
		s.undone(undo.Report{Done: 2}, reverted, "--merge")

		s.undone(undo.Report{Restored: 2}, redone)
		s.undone(undo.Report{Done: 2}, payment)
		s.expect("1 7", "SORT", "open")
		s.expect("2 8", "SORT", "paid")
	})
}

func TestMergeReturnsNoJobTwiceAfterItsOwnUndo(t *testing.T) {
	t.Parallel()
	for first := range 2 {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("LPUSH q 1 2")
			deletion := s.mistake("DEL q")
			s.send("LPUSH q 3")
			merged := s.during(func() { s.undone(undo.Report{Merged: 1, Elements: 2}, deletion, "--merge") })
			reverted := s.during(func() { s.undone(undo.Report{Restored: 1}, merged) })
			s.send("LPUSH q 4")
			ways := [][]string{deletion, reverted}
			s.undone(undo.Report{Merged: 1, Elements: 2}, ways[first], "--merge")
			s.undone(undo.Report{Conflicts: 1}, ways[1-first], "--merge")
			s.undone(undo.Report{Done: 1}, ways[first], "--merge")
			s.expect("4 3 2 1", "LRANGE", "q", "0", "-1")
		})
	}
}
