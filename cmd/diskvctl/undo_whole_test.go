//go:build !e2e

// These tests restore thousands of keys in rounds, so they run only in virtual time.

package main

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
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
			s, partial := newScene(t, smallValues), fmt.Sprint("--partial=", keys > 3)
			s.fill("k", keys, "production")
			s.send("SELECT 1")
			s.fill("k", keys, "staging")
			s.send("SELECT 0")
			swap := s.mistake("SWAPDB 0 1")
			writes := s.during(func() { s.undone(undo.Report{Restored: int64(2 * keys)}, swap, partial) })
			for _, key := range []string{"k1", fmt.Sprint("k", keys)} {
				require.Equal(t, s.lastWrite(slices.Concat(writes, []string{"--db", "0"}), key), s.lastWrite(slices.Concat(writes, []string{"--db", "1"}), key))
				s.expect("production", "GET", key)
			}

			swap = s.mistake("SWAPDB 0 1")
			got := undoAround(t.Context(), s.args(swap, partial), func() { s.send("SELECT 1", "APPEND k2 !") })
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
		s.undone(undo.Report{Conflicts: 2}, rename, "--merge")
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

func TestAnnouncementLastsWhileAMergeLacksItsEnd(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.fill("order:", 400, "v")
		s.send("LPUSH q a b")
		flush := s.mistake("FLUSHALL")
		s.send("LPUSH q c", "RPUSH q d")
		require.Contains(t, s.undo(flush, "--merge", "--yes").stdout, "add --end")
		require.Contains(t, s.do("INFO"), "mass_deletion0:")
		succeeds(t, s.undo(flush, "--merge", "--end", "right", "--yes"))
		require.NotContains(t, s.do("INFO"), "mass_deletion0:")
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

// charge moves 10 from each of some accounts to the key house, in a write for each.
func (s *scene) charge(first, last int) (selection []string) {
	s.t.Helper()
	return s.during(func() {
		for chunk := first; chunk <= last; chunk += 500 {
			end := min(chunk+499, last)
			for i := chunk; i <= end; i++ {
				require.NoError(s.t, s.Send("EVAL", "redis.call('DECRBY', KEYS[1], 10) return redis.call('INCRBY', KEYS[2], 10)", "2", fmt.Sprint("acct:", i), "house"))
			}
			for i := chunk; i <= end; i++ {
				_, err := s.Receive()
				require.NoError(s.t, err)
			}
		}
	})
}

func TestUndoReturnsThousandsOfTransfersAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.fill("acct:", 4200, "100")
		s.send("SET house 0")
		selection := s.charge(1, 4200)
		s.undone(undo.Report{Restored: 4201}, selection)
		require.Equal(t, s.do("DISKV.SLOT", "house"), s.do("DISKV.SLOT", "acct:1"))
		s.expect("0 100 100", "MGET", "house", "acct:1", "acct:4200")
	})
}

func TestUndoRefusesWritesThatExceedATransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, smallValues)
		s.fill("acct:", 4200, "100")
		s.send("SET house 0")
		older, newer := s.charge(1, 2100), s.charge(2101, 4200)
		fails(t, cli.ExitFailure, "exceed one transaction: undo shorter ranges", s.undo(older[:2], "--yes"))
		s.expect("42000 90", "MGET", "house", "acct:1")
		s.undone(undo.Report{Restored: 2101}, newer)
		s.undone(undo.Report{Restored: 2101}, older)
		s.expect("0 100 100", "MGET", "house", "acct:1", "acct:4200")
	})
}

func TestUndoCountsTheFieldsWhoseFormerDeadlineHasPassed(t *testing.T) {
	t.Parallel()
	for _, mistake := range []string{"HEXPIRE h 9000 FIELDS 1 cart", "HPERSIST h FIELDS 1 cart", "HSET h cart other"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("HSET h user ada cart tea gone 1 far 1", "HEXPIRE h 5 FIELDS 2 cart gone", "HEXPIRE h 9000 FIELDS 1 far")
			selection := s.mistake(mistake)
			time.Sleep(10 * time.Second)
			require.Regexp(t, `risk: .* deletes 1 field(?s:.*)would restore 1 key, and delete 1 field\n`, s.undo(selection).stdout)
			s.undone(undo.Report{Restored: 1, Fields: 1}, selection)
			s.expect("2", "HLEN", "h")
		})
	}
}

func TestConflictNamesTheRemedyForAWrongDeadline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q a", "RPUSH renewed a", "SET n 1 EX 9000", "HSET h f v")
		selection := s.mistake("EXPIRE q 600", "EXPIRE renewed 600", "EXPIRE n 600", "HEXPIRE h 600 FIELDS 1 f")
		s.send("RPUSH q b", "EXPIRE renewed 900", "INCR n", "HSET h g v")
		plan := s.undo(selection, "--merge").stdout
		require.Regexp(t, `"q": .*which PERSIST prevents\n`, plan)
		require.Regexp(t, `"n": .*PEXPIREAT with \d+ returns its former deadline\n`, plan)
		require.Regexp(t, `"h": .*which HPERSIST prevents\n`, plan)
		require.NotRegexp(t, `"renewed": .*PERSIST`, plan)
	})
}

func TestConflictNamesTheRemedyForAWrongDeadlineThatHasPassed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q a", "RPUSH saved a")
		selection := s.mistake("EXPIRE q 5", "EXPIRE saved 5")
		s.send("RPUSH q b", "PERSIST saved")
		time.Sleep(10 * time.Second)
		s.send("RPUSH q c")
		plan := s.undo(selection, "--merge").stdout
		require.Regexp(t, `"q": .*--kind expiry --merge\n`, plan)
		require.NotRegexp(t, `"saved": .*--kind expiry`, plan)
		s.undone(undo.Report{Merged: 1, Elements: 2}, selection[:2], "--key", "q", "--kind", "expiry", "--merge")
		s.expect("a b c", "LRANGE", "q", "0", "-1")
	})
}

func TestOnlyIntoReturnsWhatARestoreOfAnEarlierStateLacks(t *testing.T) {
	t.Parallel()
	for _, both := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("RPUSH q a b", "HSET h f 1", "SET other v")
			first := s.mistake("LTRIM q 1 -1", "DEL h")
			s.send("RPUSH q c d", "HSET h f 2")
			second := s.mistake("DEL q h other")
			want := undo.Report{Restored: 1, Conflicts: 2}
			if both { // one transaction lists both writes
				first = []string{"--slot", first[1], "--slot", first[3], "--slot", second[1]}
				second = append(second, "--key", "q", "--key", "other")
				want = undo.Report{Done: 1, Conflicts: 1}
			}
			succeeds(t, s.undo(first, "--overwrite", "--yes"))
			s.undone(want, second, "--merge", "--end", "right")
			s.expect("a b", "LRANGE", "q", "0", "-1")
			s.undone(undo.Report{Restored: 1}, second[:4], "--into", "old:", "--key", "q")
			s.expect("b c d", "LRANGE", "old:q", "0", "-1")
		})
	}
}

func TestMergeEndsWellWithoutItsLocation(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 3, keepingItsLog)
		source := (g.Leader() + 1) % 3
		c := dialPlain(t, g.Addrs[g.Leader()])
		c.send("ZADD z 1 old")
		selection := c.mistake("DEL z")
		c.send("ZADD z 2 new")
		args := slices.Concat([]string{"--addr", g.Addrs[g.Leader()], "undo", "--from", "diskv://" + g.Addrs[source], "--merge"}, selection)
		got := undoAround(t.Context(), args, func() { g.Stop(source) })
		require.Contains(t, succeeds(t, got), "all keys are written")
		c.expect("2", "ZCARD", "z")
	})
}
