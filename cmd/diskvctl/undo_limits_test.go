//go:build !e2e

// These tests wait for deadlines and for evictions, so they run only in virtual time.

package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/tests/support/bubble"
)

// leaveFree makes the group a cache that evicts after some more bytes.
func (s *scene) leaveFree(bytes int) {
	s.t.Helper()
	s.send(fmt.Sprint("CONFIG SET maxmemory-policy allkeys-lru maxmemory ", (s.info("used_memory")+bytes)*32/31))
}

func (s *scene) repeat(times int, call string) {
	s.t.Helper()
	s.expect("0", "EVAL", fmt.Sprintf("for i = 1, %d do redis.call(%s) end return 0", times, call), "0")
}

// Each undo first gets a little less memory than it turns out to need.
func TestUndoEstimatesNoLessMemoryThanItTakes(t *testing.T) {
	t.Parallel()
	const name = "string.rep('m', 100) .. i"
	for _, c := range []struct{ fill, since, flags string }{
		{"'SET', 'k' .. i, 1", "SET x 1", "--into " + strings.Repeat("p", 60)},
		{"'ZADD', 'k', i, " + name, "ZADD k 0 new", "--merge"},
		{"'HSETEX', 'k', 'EX', 9000, 'FIELDS', 1, " + name + ", 1", "HSET k new 1", "--merge"},
		{"'XADD', 'k', i, 'f', i", "XADD k 9000 f v", "--merge"},
		{"'RPUSH', 'k', i", "RPUSH k new", "--merge"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s, flags := newScene(t), strings.Fields(c.flags+" --yes")
			s.repeat(1000, c.fill)
			selection := s.mistake("FLUSHALL")
			s.send(c.since)
			used := s.info("used_memory")
			succeeds(t, s.undo(selection, flags...))
			taken := s.info("used_memory") - used

			s = newScene(t)
			s.repeat(1000, c.fill)
			selection = s.mistake("FLUSHALL")
			s.send(c.since)
			s.leaveFree(taken * 95 / 100)
			got := s.undo(selection, flags...)
			fails(t, cli.ExitFailure, "would evict other keys after", got)
			require.Contains(t, got.stderr, "nothing has changed", c.fill)
		})
	}
}

func TestUndoCountsAllDraftsOfAWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, smallValues)
		for _, key := range []string{"a", "b", "c"} {
			for range 40 {
				s.send("RPUSH " + key + " " + strings.Repeat("v", 1000))
			}
		}
		selection := s.mistake("MULTI", "RPUSH a x", "RPUSH b x", "RPUSH c x", "EXEC")
		s.leaveFree(80_000)
		fails(t, cli.ExitFailure, "would evict other keys after", s.undo(selection, "--yes"))
		s.leaveFree(140_000)
		s.undone(undo.Report{Restored: 3}, selection)
	})
}

func TestUndoStopsBeforeACacheEvicts(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, value := newScene(t), strings.Repeat("v", 1000)
		s.fill("k", 200, value)        // one transaction at a time, because Progress waits for the network under a mutex
		selection := s.during(func() { // the keys of one small write would return together
			for i := range 200 {
				s.send(fmt.Sprint("DEL k", i+1))
			}
		})
		s.leaveFree(240_000)
		got := undoAround(t.Context(), s.args(selection), func() { s.fill("live", 100, value) })
		fails(t, cli.ExitFailure, "would evict other keys after", got)
		s.expect("100", "DBSIZE")

		s.leaveFree(240_000)
		source, err := history.Open(t.Context(), s.from, history.Access{})
		require.NoError(t, err)
		first, _ := history.ParsePosition(selection[1])
		last, _ := history.ParsePosition(selection[3])
		fillUp := sync.OnceFunc(func() { s.fill("later", 100, value) })
		u, err := undo.Select(t.Context(), openClient(t, s.Group), source, undo.Options{
			Selection: &history.Selection{First: first, Last: last}, Timeout: patience, Progress: func(_, _ int64) { fillUp() },
		})
		require.NoError(t, err)
		_, err = u.Plan(t.Context())
		require.NoError(t, err)
		part, err := u.Apply(t.Context())
		require.ErrorContains(t, err, "has filled up during the undo")
		time.Sleep(time.Second)
		require.Zero(t, s.info("evicted_keys"))

		rest := parse[undone](t, s.undo(selection, "--force", "--yes", "--json"))
		require.EqualValues(t, 200, part.Restored+rest.Restored)
		require.Positive(t, s.info("evicted_keys"))
	})
}

func TestUndoRevivesNoExpiredValue(t *testing.T) {
	t.Parallel()
	text, hash := []string{"SET k old EX 100"}, []string{"HSET k old 1", "EXPIRE k 100"}
	expired, deleted, restored := undo.Report{Expired: 1}, undo.Report{Deleted: 1}, undo.Report{Restored: 1}
	for _, c := range []struct {
		before                     []string
		mistake, early, late, flag string // early precedes the former deadline
		want                       undo.Report
	}{
		{text, "DEL k", "SET k new", "", "--overwrite", expired},
		{text, "DEL k", "SET k new EX 900", "", "--overwrite", expired},
		{text, "SET k wrong KEEPTTL", "SET k new", "", "--overwrite", deleted},
		{text, "EXPIRE k 900", "APPEND k !", "", "--overwrite", deleted},
		{text, "SET k wrong KEEPTTL", "PERSIST k", "", "--overwrite", restored},
		{text, "SET k wrong KEEPTTL", "SET k new EX 900", "", "--overwrite", restored},
		{hash, "DEL k", "HSET k new 1", "", "--merge", expired},
		{hash, "HSET k more 1;EXPIRE k 900;DEL k", "HSET k new 1", "", "--merge", undo.Report{Conflicts: 1}},
		{hash, "DEL k", "HSET k new 1", "EXPIRE k 900", "--merge", expired},
		{hash, "DEL k", "HSET k new 1;EXPIRE k 900", "", "--merge", undo.Report{Merged: 1, Elements: 1}},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send(c.before...)
			selection := s.mistake(strings.Split(c.mistake, ";")...)
			s.send(strings.Split(c.early, ";")...)
			time.Sleep(101 * time.Second)
			if c.late != "" {
				s.send(c.late)
			}
			live := s.stateOf("k")
			s.undone(c.want, selection, c.flag)
			if c.want == expired {
				require.Equal(t, live, s.stateOf("k"))
			}
			if c.want != deleted {
				require.Equal(t, live.Deadline, s.stateOf("k").Deadline)
			}
		})
	}
}

func TestOverwriteJudgesDeadlinesAcrossAGap(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		s := newScene(t, archivingTo(location))
		s.from = location
		time.Sleep(5 * time.Second)
		s.send("SET renewed old EX 100", "SET created old EX 100", "SET lasting old EX 9000", "SET moved old")
		selection := s.mistake("SET renewed wrong KEEPTTL", "DEL created lasting", "RENAME moved other")
		time.Sleep(5 * time.Second)
		succeeds(t, at(t, s.Addrs...)("option", "set", "archive", ""))
		time.Sleep(5 * time.Second)
		s.send("EXPIRE renewed 900", "MSET created new lasting new")
		succeeds(t, at(t, s.Addrs...)("option", "set", "archive", location))
		time.Sleep(100 * time.Second)
		s.undone(undo.Report{Restored: 3, Deleted: 1, Expired: 1}, selection, "--overwrite")
		s.expect("old new old old", "MGET", "renewed", "created", "lasting", "moved")
		require.Positive(t, s.stateOf("renewed").Deadline)
		require.Positive(t, s.stateOf("lasting").Deadline)
	})
}

func TestUndoStopsIfACounterOfJobsMovesAfterItsPlan(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {"--merge"}, {"--overwrite"}, {"--merge", "--partial"}} {
		for _, jobs := range []int{3, 600} {
			bubble.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.fill("bull:q:", jobs, "old")
				s.send("SET bull:q:id 600", "HSET bull:q:meta version 5", "LPUSH bull:q:wait 1 2 3")
				flush := s.mistake("FLUSHALL")
				got := undoAround(t.Context(), s.args(flush, flags...), func() { s.send("INCR bull:q:id", "SET bull:q:1 new", "LPUSH bull:q:wait 1") })
				fails(t, cli.ExitFailure, "would mix old and new jobs", got)
				require.Contains(t, got.stdout, "has begun anew")
				s.expect("3", "DBSIZE")
				s.expect("1", "LLEN", "bull:q:wait")
			})
		}
	}
}

func TestCopyOfAQueueWarnsOfFlowsAndRevivesNoLock(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET bull:q:id 7", "HSET bull:q:meta version 5", "ZADD bull:q:waiting-children 1 p", "SET bull:q:7:lock w EX 30", "SET session v EX 30")
		flush := s.mistake("FLUSHALL")
		s.send("INCR bull:q:id")
		time.Sleep(time.Minute)
		require.Contains(t, s.undo(flush, "--merge").stdout, "the parents never run")
		plan := s.undo(flush, "--into", "old:").stdout
		require.Contains(t, plan, "the parents never run")
		require.Contains(t, plan, `risk: db 0 key "old:session": it returns without a deadline`)
		s.undone(undo.Report{Restored: 4, Expired: 1}, flush, "--into", "old:")
		s.expect(" v", "MGET", "old:bull:q:7:lock", "old:session")
	})
}

func TestSecondDeletionIsNotDone(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{{"--kind", "deletion", "--merge"}, {"--kind", "deletion"}, nil} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("RPUSH q a")
			open := slices.Clip(s.mistake("DEL q")[:2])
			s.undone(undo.Report{Restored: 1}, open, flags...)
			s.send("RPUSH q b")
			second := s.mistake("DEL q")
			s.send("RPUSH q c")
			s.undone(undo.Report{Conflicts: 1}, open, flags...)
			require.Contains(t, s.undo(open, "--into", "old:").stdout, "deletes 1 key more than once")
			s.undone(undo.Report{Merged: 1, Elements: 2}, second, "--merge")
			s.expect("a b c", "LRANGE", "q", "0", "-1")
			s.undone(undo.Report{Done: 1}, open, flags...)
		})
	}
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("FT.CREATE i SCHEMA f TAG", "SET k v")
		open := s.mistake("FT.DROPINDEX i")[:2]
		s.undone(undo.Report{Indexes: 1}, open)
		s.send("FT.DROPINDEX i")
		s.undone(undo.Report{Conflicts: 1}, open)
	})
}

func TestUndoHoldsBackAQueueWhoseCounterHasBegunAnew(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {"--partial"}, {"--force"}} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("MSET bull:q:id 7 bull:q2:id 7 other old", "HSET bull:q:meta version 5", "HSET bull:q2:meta version 5",
				"HSET bull:q:7 data old", "ZADD bull:q:delayed 1 7")
			flush := s.mistake("FLUSHALL")
			s.send("INCR bull:q:id")
			s.undone(undo.Report{Restored: 3, Conflicts: 4}, flush, flags...)
			s.expect("0", "EXISTS", "bull:q:7", "bull:q:delayed", "bull:q:meta")
			s.expect("1 7 old", "MGET", "bull:q:id", "bull:q2:id", "other")
			s.undone(undo.Report{Restored: 4}, flush, "--prefix", "bull:q:", "--into", "old:")
		})
	}
}
