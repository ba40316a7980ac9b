//go:build !e2e

// These tests restore thousands of keys in rounds, so they run only in virtual time.

package main

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/tests/bubble"
)

func TestUndoOfALaterWriteToAnUndoneKeyIsWhole(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q a b c")
		trim := s.mistake("LTRIM q 1 -1")
		trimmed := s.lastWrite(trim, "q").String()
		s.undone(undo.Report{Restored: 1}, trim)
		rename := s.mistake("RENAME q p")
		s.undone(undo.Report{Conflicts: 2}, trim[:2])
		s.expect("a b c", "LRANGE", "p", "0", "-1")

		both := []string{"--slot", trimmed, "--slot", s.lastWrite(rename, "p").String()}
		s.undone(undo.Report{Restored: 1, Deleted: 1}, both)
		s.expect("a b c", "LRANGE", "q", "0", "-1")
		s.undone(undo.Report{Done: 2}, both)
		s.undone(undo.Report{Done: 2}, trim[:2])
	})
}

func TestUndoReturnsSwappedKeysTogether(t *testing.T) {
	t.Parallel()
	for _, keys := range []int{3, 2100} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.fill("k", keys, "production")
			s.send("SELECT 1")
			s.fill("k", keys, "staging")
			s.send("SELECT 0")
			swap := s.mistake("SWAPDB 0 1")
			writes := s.during(func() { s.undone(undo.Report{Restored: int64(2 * keys)}, swap) })
			for _, key := range []string{"k1", fmt.Sprint("k", keys)} {
				require.Equal(t, s.lastWrite(slices.Concat(writes, []string{"--db", "0"}), key), s.lastWrite(slices.Concat(writes, []string{"--db", "1"}), key))
				s.expect("production", "GET", key)
			}

			swap = s.mistake("SWAPDB 0 1")
			got := undoAround(t.Context(), s.args(swap), func() { s.send("SELECT 1", "APPEND k2 !") })
			require.Equal(t, exitDifferent, got.status, got.stdout)
			s.expect("production!", "GET", "k2")
		})
	}
}

func TestUndoKeepsTheOnlyCopyOfAnElementThatAMergeLeavesOut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET stock tea 100 milk 5")
		rename := s.mistake("RENAME stock old")
		s.send("HINCRBY stock tea 1")
		s.undone(undo.Report{Conflicts: 2}, rename, "--merge")
		s.undone(undo.Report{Merged: 1, Elements: 1, Conflicts: 1}, rename, "--merge", "--partial")
		s.undone(undo.Report{Done: 1, Conflicts: 1}, rename, "--merge")
		s.expect("100", "HGET", "old", "tea")
	})
}

func TestUndoOfADeletionTakesItsWholeWriteBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET job v", "RPUSH wait job", "SET next 50")
		selection := s.mistake("MULTI", "DEL job", "LTRIM wait 1 0", "SET next 0", "EXEC", "SET other v")
		s.undone(undo.Report{Restored: 3}, selection, "--kind", "deletion")
		s.expect("v 50 v", "MGET", "job", "next", "other")
	})
}

func TestAnnouncementLastsUntilTheMerge(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a 1 b 2", "RPUSH q old")
		flush := s.mistake("FLUSHALL")
		s.send("RPUSH q new")
		s.undone(undo.Report{Restored: 2, Conflicts: 1}, flush)
		require.Contains(t, s.do("INFO"), "mass_deletion0")
		s.undone(undo.Report{Merged: 1, Elements: 1, Done: 2}, flush, "--merge")
		require.NotContains(t, s.do("INFO"), "mass_deletion0")
	})
}

func TestCleanupWithAnIndexIsAnnounced(t *testing.T) {
	t.Parallel()
	for add, remove := range map[string]string{"'SADD', 'all'": "SREM", "'ZADD', 'all', 1": "ZREM"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.do("EVAL", "for i = 1, 300 do redis.call('SET', i, 'v') redis.call("+add+", i) end", "0")
			s.do("EVAL", "for i = 1, 300 do redis.call('DEL', i) redis.call('"+remove+"', 'all', i) end", "0")
			require.Contains(t, s.do("INFO"), "mass_deletion0:keys=301")
		})
	}
}
