//go:build !e2e

// These tests run many undos, so they run only in virtual time.

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

func TestUndoKeepsAValueThatIsDerivedFromAConflict(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, mistake string }{
		{"SET a gold", "COPY a b;DEL a"},
		{"SET a gold", "COPY a b;SET a junk"},
		{"MSET a gold b former", "COPY a b REPLACE;APPEND b !;DEL a"},
		{"SET a gold", "COPY a t;COPY t b;DEL a t"},
		{"SET a gold", "RENAME a b;APPEND b !"},
		{"SET a gold", "MULTI;RENAME a t;RENAME t b;APPEND b !;EXEC"},
		{"SET a gold", "MOVE a 1;SELECT 1;APPEND a !;COPY a b DB 0;DEL a;SELECT 0"},
		{"SET a gold", "BITOP NOT b a;DEL a"},
		{"SADD a gold", "SUNIONSTORE b a;DEL a"},
		{"SADD a gold", "ZUNIONSTORE b 1 a;DEL a"},
		{"RPUSH a gold", "SORT a ALPHA STORE b;DEL a"},
		{"SET a gold", "EVAL redis.call('SET',KEYS[2],redis.call('GET',KEYS[1])..'!') 2 a b;DEL a"},
		{"SET a gold", "EVAL redis.call('SET','b',redis.call('GET','a')..'!') 0;DEL a"},
		{"SET a gold", "EVAL redis.call('SET','b',redis.call('GETSET','a','')..'!') 0"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send(c.before)
			selection := s.mistake(strings.Split(c.mistake, ";")...)
			copied := s.stateOf("b")
			got := undoAround(t.Context(), s.args(selection, "--partial"), func() { s.send("SET a new") })
			require.Equal(t, copied, s.stateOf("b"), "%s\n%s", c.mistake, got.stdout)
			for _, partial := range []string{"--partial=false", "--partial"} {
				require.Regexp(t, `"b": it may have the only copy .* key "a".*--into`, s.undo(selection, partial, "--yes").stdout, c.mistake)
				require.Equal(t, copied, s.stateOf("b"), c.mistake)
			}
			s.undone(undo.Report{Conflicts: 1}, selection, "--key", "b", "--partial")
			succeeds(t, s.undo(selection, "--overwrite", "--yes"))
			require.NotEqual(t, copied, s.stateOf("b"), c.mistake)
		})
	}
}

func TestOverwriteKeepsAValueWhoseFormerKeyIsNotSelected(t *testing.T) {
	t.Parallel()
	for _, mistake := range []string{"RENAME a b", "COPY a b REPLACE;DEL a", "LMOVE a b LEFT LEFT"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("RPUSH a gold", "RPUSH b tin")
			selection := s.mistake(strings.Split(mistake, ";")...)
			for range 2 {
				got := s.undone(undo.Report{Conflicts: 1}, selection, "--key", "b", "--overwrite", "--partial")
				require.Regexp(t, "only copy .* select both keys; --into", got.Findings[len(got.Findings)-1].Text)
				require.Zero(t, got.Discarded)
				s.expect("gold", "LINDEX", "b", "0")
				s.send("RPUSH b new")
			}
			s.undone(undo.Report{Restored: 2}, selection, "--overwrite")
		})
	}
}

func TestOverwriteKeepsAValueThatALaterWriteHasMoved(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, since string }{
		{"RPUSH a gold", "RENAME a b"},
		{"RPUSH a gold tin", "LMOVE a b LEFT LEFT;RPUSH b new"},
		{"SET a gold", "RENAME a b;APPEND b !"},
		{"SADD a gold", "RENAME a c;RENAME c b"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send(c.before, "RPUSH b former", "SET c former")
			deletion := s.mistake("DEL b")
			s.send(strings.Split(c.since, ";")...)
			moved := s.stateOf("b")
			got := s.undone(undo.Report{Conflicts: 1}, deletion, "--overwrite", "--partial")
			require.Regexp(t, "only copy .* select that write too", got.Findings[0].Text)
			require.Equal(t, moved, s.stateOf("b"), c.since)
			s.undo(deletion[:2], "--overwrite", "--partial", "--yes")
			s.expect("former", "LINDEX", "b", "0")
		})
	}
}

func TestUndoHoldsBackNoKeyForAnOriginThatHasLostNothing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ mistake, since, flag string }{
		{"COPY a b REPLACE;APPEND b 0;EXPIRE a 900", "SET a new", "--partial=false"},
		{"SET a 7;COPY a b REPLACE", "SET a new", "--partial=false"},
		{"MSET a x b y", "SET a new", "--partial"},
		{"EVAL redis.call('DECR','a')redis.call('INCR','b') 0", "INCR a", "--partial"},
		{"COPY b a REPLACE;DEL b", "APPEND a !", "--partial=false"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("MSET a 100 b 5")
			selection := s.mistake(strings.Split(c.mistake, ";")...)
			s.send(c.since)
			s.undone(undo.Report{Restored: 1, Conflicts: 1}, selection, c.flag)
			s.expect("5", "GET", "b")
		})
	}
}

func TestUndoKeepsACopyWhoseOriginALaterWriteHasTaken(t *testing.T) {
	t.Parallel()
	for i, since := range []string{
		"DEL a", "DEL a;RPUSH a new", "MULTI;DEL a;RPUSH a new;EXEC", "SET a new", "LTRIM a 1 0",
		"RPUSH c new;RENAME c a", "RPUSH c new;COPY c a REPLACE", "RENAME a c;DEL c",
	} {
		for j, mistake := range []string{"COPY a b", "COPY a t;RENAME t b", "RPUSH a more;COPY a b"} {
			if (i+j)%size.Pick(3, 1) != 0 {
				continue
			}
			bubble.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.send("RPUSH a gold")
				selection := s.mistake(strings.Split(mistake, ";")...)
				s.send(strings.Split(since, ";")...)
				for _, flags := range [][]string{{"--yes"}, {"--yes", "--partial"}, {"--yes", "--merge"}, {"--yes", "--key", "b", "--key", "t"}} {
					got := s.undo(selection, flags...)
					require.Equal(t, exitDifferent, got.status, "%s, then %s", mistake, since)
					require.Regexp(t, `"b": it may have the only copy .* key "a".*--overwrite`, got.stdout)
					s.expect("gold", "LINDEX", "b", "0")
				}
				s.undo(selection, "--overwrite", "--partial", "--yes")
				s.expect("0", "EXISTS", "b")
			})
		}
	}
}

func TestUndoKeepsACopyWhoseOriginWasTrimmedOrRefilled(t *testing.T) {
	t.Parallel()
	const byScript = "EVAL redis.call('COPY','a','b') 0"
	for _, c := range []struct{ before, mistake, since string }{
		{"RPUSH a gold tin", "COPY a b", "LTRIM a 1 -1"},
		{"RPUSH a gold tin", byScript, "LTRIM a 1 -1"},
		{"ZADD a 1 gold 2 tin", "COPY a b", "ZREMRANGEBYRANK a 0 0"},
		{"XADD a 1 gold 1;XADD a 2 tin 1", "COPY a b", "XTRIM a MAXLEN 1"},
		{"RPUSH a gold tin", "COPY a b", "EVAL redis.call('LTRIM','a',1,-1) 0"},
		{"RPUSH a gold", "COPY a b", "EVAL redis.call('DEL','a')redis.call('RPUSH','a','new') 0"},
		{"RPUSH a gold", byScript, "DEL a;RPUSH a new"},
		{"HSET a f gold", "COPY a b", "EVAL redis.call('DEL','a')redis.call('HSET','a','f','new') 0"},
		{"SADD a gold;SADD c new", "COPY a b", "EVAL redis.call('RENAME','c','a') 0"},
		{"SADD a gold;SADD c new", "COPY a b", "EVAL redis.call('SUNIONSTORE','a','c') 0"},
		{"SADD a gold", "COPY a b", "EVAL redis.call('RENAME','a','c')redis.call('DEL','c')redis.call('SADD','a','new') 0"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send(strings.Split(c.before, ";")...)
			selection := s.mistake(c.mistake)
			s.send(strings.Split(c.since, ";")...)
			require.Regexp(t, `"b": it may have the only copy .* key "a".*--overwrite`, s.undo(selection, "--yes").stdout, c)
			s.expect("1", "EXISTS", "b")
		})
	}
}

func TestUndoKeepsACopyUntilEachTrimOfItsOriginIsUndone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH a gold silver tin")
		selection := s.mistake("COPY a b")
		first, second := s.mistake("LTRIM a 1 -1"), s.mistake("LTRIM a 1 -1")
		s.send("RPUSH a new")
		s.undone(undo.Report{Merged: 1, Elements: 1}, first, "--merge")
		s.undone(undo.Report{Conflicts: 1}, selection)
		s.undone(undo.Report{Merged: 1, Elements: 1}, second, "--merge")
		s.undone(undo.Report{Deleted: 1}, selection)
	})
}

func TestUndoDeletesACopyWhoseOriginHasMovedOnOrReturned(t *testing.T) {
	t.Parallel()
	copied := func(t *testing.T) (*scene, []string) {
		s := newScene(t)
		s.send("RPUSH a gold")
		return s, s.mistake("COPY a b")
	}
	for _, since := range []string{"LPOP a", "RPUSH a new;LPOP a", "LSET a 0 new", "DEL a;RPUSH a gold new"} {
		bubble.Test(t, func(t *testing.T) {
			s, selection := copied(t)
			s.send(strings.Split(since, ";")...)
			s.undone(undo.Report{Deleted: 1}, selection)
		})
	}
	bubble.Test(t, func(t *testing.T) {
		s, selection := copied(t)
		s.undone(undo.Report{Restored: 1}, s.mistake("DEL a"))
		s.send("LPOP a")
		s.undone(undo.Report{Deleted: 1}, selection)
	})
	bubble.Test(t, func(t *testing.T) {
		s, selection := copied(t)
		s.send("DEL a")
		s.undone(undo.Report{Restored: 1, Deleted: 1}, selection[:2])
	})
}

func TestUndoReturnsAQueueUnderOneName(t *testing.T) {
	t.Parallel()
	flushed := func(t *testing.T) (*scene, []string) {
		s := newScene(t)
		for _, q := range []string{"bull:mail", "bull:invoice"} {
			s.send("SET "+q+":id 1", "HSET "+q+":meta version 5", "LPUSH "+q+":wait 1")
		}
		flush := s.mistake("FLUSHALL")
		s.send("INCR bull:mail:id")
		return s, flush
	}
	bubble.Test(t, func(t *testing.T) {
		s, flush := flushed(t)
		plan := s.undo(flush).stdout
		require.Contains(t, plan, "--prefix bull:mail: --into old:")
		require.NotContains(t, plan, "--prefix bull:invoice:")
		require.NotContains(t, plan, "--into PREFIX")
		s.undone(undo.Report{Restored: 3, Conflicts: 3}, flush)
		got := s.undone(undo.Report{Restored: 3, Conflicts: 3}, flush, "--prefix", "bull:", "--into", "old:")
		require.Contains(t, got.Findings[0].Text, "already returned its queue, with the counter in place")
		s.expect("0", "EXISTS", "old:bull:invoice:wait")
		s.undone(undo.Report{Conflicts: 3}, flush, "--prefix", "bull:mail:", "--into", "other:")
		got = s.undone(undo.Report{Restored: 3, Done: 3}, flush, "--into", "old:", "--force")
		require.Contains(t, got.Findings[0].Text, "already returned 3 keys")
	})
	bubble.Test(t, func(t *testing.T) {
		s, flush := flushed(t)
		s.undone(undo.Report{Restored: 6}, flush, "--into", "old:")
		require.NotContains(t, s.undo(flush).stdout, "--prefix bull:invoice:")
		s.undone(undo.Report{Conflicts: 6}, flush)
		s.undone(undo.Report{Conflicts: 3}, flush, "--prefix", "bull:invoice:", "--merge")
		s.send("DEL old:bull:invoice:id old:bull:invoice:meta old:bull:invoice:wait")
		s.undone(undo.Report{Restored: 3, Conflicts: 3}, flush)
	})
}

func TestQueuesThatFlowsConnectAreCopiedTogether(t *testing.T) {
	t.Parallel()
	queues := []string{"bull:parents:", "bull:children:", "bull:leaves:"}
	for _, busy := range queues {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			for _, q := range append([]string{"bull:other:"}, queues...) {
				s.send("SET "+q+"id 1", "HSET "+q+"meta version 5")
			}
			s.send("ZADD bull:parents:waiting-children 1 p", "SADD bull:parents:p:dependencies bull:children:c",
				"ZADD bull:children:waiting-children 1 c", "SADD bull:children:c:dependencies bull:leaves:l")
			flush := s.mistake("FLUSHALL")
			s.send("INCR " + busy + "id")
			for _, q := range queues {
				require.Contains(t, s.undo(flush).stdout, "--prefix "+q+" --into old:")
				require.Contains(t, s.undo(flush, "--merge").stdout, "--prefix "+q+" --into old:")
			}
			s.undone(undo.Report{Restored: 2, Conflicts: 10}, flush)
			succeeds(t, s.undo(flush, "--prefix", busy, "--into", "old:", "--yes"))
			s.undone(undo.Report{Done: 2, Conflicts: 10}, flush, "--merge")
			for _, q := range queues {
				succeeds(t, s.undo(flush, "--prefix", q, "--into", "old:", "--yes"))
				s.expect("1", "EXISTS", "old:"+q+"meta")
			}
		})
	}
}

func TestMergeGoesOnAfterTheCopyOfAQueue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET bull:q:id 7", "HSET bull:q:meta version 5", "LPUSH bull:q:wait 7", "LPUSH plain old")
		flush := s.mistake("FLUSHALL")
		s.send("INCR bull:q:id", "LPUSH bull:q:wait 1", "LPUSH plain new")
		require.Contains(t, s.undo(flush, "--merge").stdout, "--prefix bull:q: --into old:")
		s.undone(undo.Report{Restored: 3}, flush, "--prefix", "bull:q:", "--into", "old:")
		require.NotContains(t, s.undo(flush, "--merge").stdout, "--into old:")
		s.undone(undo.Report{Merged: 1, Elements: 1, Conflicts: 3}, flush, "--merge")
		s.expect("new old", "LRANGE", "plain", "0", "-1")
		s.expect("1", "LLEN", "bull:q:wait")
	})
}

func TestPlanTellsOfJobsThatRunTwice(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET bull:q:id 7", "HSET bull:q:meta version 5", "LPUSH bull:q:active 7", "ZADD bull:q:repeat 1 daily", "LPUSH users:active u")
		flush := s.mistake("FLUSHALL")
		inPlace, copying := s.undo(flush).stdout, s.undo(flush, "--into", "old:").stdout
		require.Regexp(t, `"old:bull:q:repeat": the copy has 1 job scheduler, such as "daily",.*removeJobScheduler`, copying)
		require.NotContains(t, inPlace, "scheduler")
		for _, plan := range []string{inPlace, copying} {
			require.Contains(t, plan, `bull:q:active": these jobs were active`)
			require.NotContains(t, plan, `users:active": these jobs`)
		}
	})
}

func TestPlanTellsOfAQueueThatReturnsPaused(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET bull:q:id 7 bull:r:id 7", "HSET bull:q:meta version 5 paused 1", "HSET bull:r:meta version 5")
		flush := s.mistake("FLUSHALL")
		for _, plan := range []string{s.undo(flush).stdout, s.undo(flush, "--into", "old:").stdout} {
			require.Regexp(t, `bull:q:meta": this queue returns paused.*queue.resume\(\)`, plan)
			require.NotContains(t, plan, `bull:r:meta": this queue`)
		}
	})
}

func TestPlanCountsTheJobsThatACopyCannotFinish(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET bull:q:id 5", "HSET bull:q:meta version 5", "LPUSH bull:q:wait 1 2 3 4", "ZADD bull:q:delayed 9 5")
		for id := 1; id <= 5; id++ {
			s.send(fmt.Sprintf("HSET bull:q:%d timestamp 1", id))
		}
		loop := s.during(func() {
			s.send("DEL bull:q:id bull:q:meta bull:q:1", "LPUSH bull:q:wait 1 4", "DEL bull:q:wait bull:q:delayed")
			s.send(fmt.Sprint("HSET bull:q:2 timestamp ", time.Now().Add(time.Second).UnixMilli()), "DEL bull:q:2 bull:q:3")
		})
		plan := s.undo(loop, "--kind", "deletion", "--into", "old:").stdout
		require.Regexp(t, `cannot finish 2 jobs, such as "4", "5", .* COPY each "bull:q:ID" to "old:bull:q:ID"`, plan)
		require.Contains(t, plan, `share 3 ids, such as "1", "2", "4", and`)
		require.NotContains(t, s.undo(loop, "--kind", "deletion").stdout, "cannot finish")
	})
}

func TestPlanTellsOfKeysThatAnotherUndoHasReturned(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q job")
		deletion := s.mistake("DEL q")
		copying := s.during(func() { s.undone(undo.Report{Restored: 1}, deletion, "--into", "old:") })
		require.Contains(t, s.undo(deletion, "--key", "q").stdout, `already returned 1 key, such as key "q" in database 0 as "old:q"`)
		require.Contains(t, s.undo(deletion, "--into", "other:").stdout, `as "old:q"`)
		s.undone(undo.Report{Deleted: 1}, copying)
		s.send("RPUSH q new")
		require.Empty(t, s.undone(undo.Report{Merged: 1, Elements: 1}, deletion, "--merge").Findings)
		require.Contains(t, s.undo(deletion, "--into", "old:").stdout, `already returned 1 key, such as key "q" in database 0 in place`)
	})
}

func TestSelectionOfKeysTakesNoHalfOfAWrite(t *testing.T) {
	t.Parallel()
	for _, withdrawal := range []string{"DECRBY a 100", "DEL a"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("MSET a 100 b 100")
			transfer := s.mistake("MULTI", withdrawal, "INCRBY b 100", "EXEC")
			for _, flags := range [][]string{{"--key", "a"}, {"--prefix", "a"}, {"--key", "a", "--merge"}, {"--key", "b", "--overwrite"}} {
				s.undone(undo.Report{Conflicts: 1}, transfer, flags...)
			}
			s.undone(undo.Report{Restored: 1}, transfer, "--key", "a", "--into", "old:")
			s.undone(undo.Report{Restored: 1}, transfer, "--key", "a", "--partial")
			s.undone(undo.Report{Restored: 1, Done: 1}, transfer)
			s.undone(undo.Report{Restored: 1}, s.mistake("DEL a b"), "--key", "a")
		})
	}
}
