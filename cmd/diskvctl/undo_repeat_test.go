//go:build !e2e

// These tests wait for the timers of the archive, so they run only in virtual time.

package main

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// exactArgs returns the arguments of the command that a plan has printed.
func exactArgs(plan undone) []string { return strings.Fields(plan.Command)[1:] }

func TestUndoTellsAFlushedGroupFromANewOne(t *testing.T) {
	t.Parallel()
	for _, flushed := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			if flushed {
				s.send("SET lost old", "FLUSHALL")
			}
			s.from = t.TempDir()
			succeeds(t, at(t, s.Addrs...)("option", "set", "archive", s.from))
			time.Sleep(15 * time.Second)
			s.send("SET refilled new")
			selection := []string{"--since", "30m ago"}
			if !flushed {
				s.undone(undo.Report{Deleted: 1}, selection)
				return
			}
			fails(t, cli.ExitFailure, "the selection begins before the history", s.undo(selection, "--yes"))
			s.expect("new", "GET", "refilled")
		})
	}
}

func TestUndoPrintsACommandThatDoesNoMoreThanItsPlan(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET k old other old")
		open := s.mistake("DEL k")[:2]
		s.undone(undo.Report{Restored: 1}, open)
		s.send("SET k later", "DEL other")
		plan := parse[undone](t, s.undo(open, "--json"))
		require.Equal(t, undo.Report{Restored: 1, Done: 1}, plan.Report)

		got := ctl(t, exactArgs(plan)...)
		s.expect("later old", "MGET", "k", "other")
		require.Equal(t, 2, plan.Writes, "the two deletions")
		require.Contains(t, got.stdout, "an earlier undo has written 1 key, whose later writes stay")
		require.Contains(t, got.stderr, plan.Command, "with --json too")
	})
}

func TestUndoTakesARepeatedMistakeBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("ACL SETUSER cron on >secret ~* +@all", "SET k old", "FT.CREATE i SCHEMA f TAG")
		cron := dialPlain(t, s.Addrs[0], "cron", "secret")
		open := cron.mistake("DEL k", "FT.DROPINDEX i")[:2]
		s.undone(undo.Report{Restored: 1, Indexes: 1}, open, "--by", "cron")
		cron.send("DEL k", "FT.DROPINDEX i")
		s.undone(undo.Report{Restored: 1, Indexes: 1}, open, "--by", "cron")
		s.expect("old", "GET", "k")
		s.undone(undo.Report{Done: 1}, open, "--by", "cron")

		s.send("SET k later")
		cron.send("APPEND k !")
		s.undone(undo.Report{Conflicts: 1}, open, "--by", "cron")
		s.expect("later!", "GET", "k")
	})
}

func TestUndoIsNotDoneAfterItsOwnUndo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET k old")
		selection := s.mistake("DEL k")
		reverted := s.during(func() { s.undone(undo.Report{Restored: 1}, selection) })
		s.undone(undo.Report{Deleted: 1}, reverted)
		s.undone(undo.Report{Restored: 1}, selection)
		s.expect("old", "GET", "k")
		s.undone(undo.Report{Done: 1}, selection)
	})
}

func TestUndoCountsTheGrowthOfIndexes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("FT.CREATE i PREFIX 1 doc: SCHEMA f TAG")
		s.expect("0", "EVAL", `for i = 1, 200 do
			local tags = {}
			for j = 1, 30 do tags[j] = i .. '-' .. j end
			redis.call('HSET', 'doc:' .. i, 'f', table.concat(tags, ','))
		end return 0`, "0")
		full := s.info("used_memory")
		selection := s.during(func() { s.expect("0", "EVAL", "for i = 1, 200 do redis.call('DEL', 'doc:' .. i) end return 0", "0") })
		s.send(fmt.Sprint("CONFIG SET maxmemory ", full*3/4))
		fails(t, cli.ExitFailure, "of free memory", s.undo(selection, "--yes"))
		s.expect("0", "DBSIZE")
		s.undone(undo.Report{Restored: 11}, selection, "--prefix", "doc:3")
		s.send(fmt.Sprint("CONFIG SET maxmemory ", full*5/4))
		s.undone(undo.Report{Restored: 189, Done: 11}, selection)
	})
}

// newShardedScene starts two groups with an archive. Group 1 has the shards 0 and {a}. The scene is at group 2, which has {b}.
func newShardedScene(t *testing.T) *scene {
	t.Helper()
	location := t.TempDir()
	masters := inproc.StartShardmasters(t, 1, archivingTo(location))
	do := at(t, masters.Addrs...)
	var g *inproc.Group
	for id := range uint64(2) {
		g = inproc.StartSharded(t, masters, id+1, 1, withForwarding, archivingTo(location))
		succeeds(t, do("shard", "join", fmt.Sprint(id+1), g.Addrs[0]))
	}
	succeeds(t, do("shard", "move", "0", "1"))
	succeeds(t, do("shard", "move", shard.Of([]byte("a")).String(), "1"))
	succeeds(t, do("shard", "move", shard.Of([]byte("b")).String(), "2"))
	time.Sleep(5 * time.Second)
	return &scene{dialPlain(t, g.Addrs[0]), g, location}
}

func TestUndoFindsItsLibraryAgainInAShardedCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShardedScene(t)
		s.expect("lib", "FUNCTION", "LOAD", library)
		time.Sleep(5 * time.Second)
		selection := append(s.mistake("FUNCTION DELETE lib"), "--group", "2")
		s.undone(undo.Report{Libraries: 1}, selection)
		time.Sleep(5 * time.Second)
		s.expect("lib", "FUNCTION", "LOAD", "REPLACE", strings.Replace(library, "old", "new", 1))
		s.undone(undo.Report{}, selection, "--overwrite")
		s.expect("new", "FCALL", "f", "1", "b")
	})
}

func TestUndoEndsAnOpenSelectionAtOneTimeInAllGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShardedScene(t)
		open := []string{"--since", time.Now().Format(time.RFC3339Nano)}
		done := make(chan struct{})
		var writing sync.WaitGroup
		writing.Go(func() {
			for {
				s.do("INCR", "a")
				s.do("INCR", "b")
				select {
				case <-done:
					return
				case <-time.After(70 * time.Millisecond):
				}
			}
		})
		time.Sleep(time.Second)
		first := s.undo(open, "--json")
		close(done)
		writing.Wait()
		plan := parse[undone](t, first)
		require.Greater(t, plan.Writes, 2)
		require.Equal(t, plan.Writes, parse[undone](t, ctl(t, exactArgs(plan)...)).Writes)
	})
}

func TestLeavingGroupHandsOverItsMassDeletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShardedScene(t)
		s.send("SET b old", "FLUSHALL")
		left := succeeds(t, at(t, s.Addrs...)("shard", "leave", "2"))
		require.Regexp(t, `warning: .* deleted 1 key of group 2 with FLUSHALL .* undo --from .* --group 2 `, left)
	})
}
