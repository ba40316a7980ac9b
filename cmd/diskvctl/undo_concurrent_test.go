//go:build !e2e

// These tests wait for the timers of the archive, so they run only in virtual time.

package main

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

// tappedConn shows each request to a function before it sends it.
type tappedConn struct {
	net.Conn
	tap func(request []byte)
}

func (c tappedConn) Write(request []byte) (int, error) {
	c.tap(request)
	return c.Conn.Write(request)
}

// planTapped plans an undo whose client shows each request to a function.
func (s *scene) planTapped(selection []string, o undo.Options, tap func(request []byte)) *undo.Undo {
	t := s.t
	t.Helper()
	options := client.Options{Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		network := "tcp"
		if strings.HasPrefix(addr, "unix:") {
			network = "unix"
		}
		c, err := sockets.DialContext(ctx, network, strings.TrimPrefix(addr, "unix:"))
		return tappedConn{c, tap}, err
	}}
	c, err := options.Open(t.Context(), s.Addrs...)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	source, err := history.Open(t.Context(), s.from, history.Access{Applied: undo.AppliedSlots(c)})
	require.NoError(t, err)
	first, _ := history.ParsePosition(selection[1])
	last, _ := history.ParsePosition(selection[3])
	o.Selection = cmp.Or(o.Selection, new(history.Selection))
	o.Selection.First, o.Selection.Last = first, last
	o.Timeout = patience
	o.Progress = func(_, _ int64) {}
	o.Found = func(undo.Finding) {}
	u, err := undo.Select(t.Context(), c, source, o)
	require.NoError(t, err)
	_, err = u.Plan(t.Context())
	require.NoError(t, err)
	return u
}

// mergeAround runs an undo with --merge, and calls f before its nth request with some text.
func (s *scene) mergeAround(selection []string, text string, nth int64, f func()) undo.Report {
	t := s.t
	t.Helper()
	var armed atomic.Bool
	var requests atomic.Int64
	reached, resumed := make(chan struct{}), make(chan struct{})
	tap := func(request []byte) {
		if armed.Load() && bytes.Contains(request, []byte(text)) && requests.Add(1) == nth {
			close(reached)
			<-resumed
		}
	}
	u := s.planTapped(selection, undo.Options{Merge: true, End: undo.Left}, tap)
	armed.Store(true)
	var report undo.Report
	applied := make(chan error, 1)
	go func() {
		var err error
		report, err = u.Apply(t.Context())
		applied <- err
	}()
	select {
	case <-reached:
	case err := <-applied:
		require.FailNow(t, "the undo has sent no such request", "%v", err)
	}
	func() {
		defer close(resumed)
		f()
	}()
	require.NoError(t, <-applied)
	return report
}

func TestConcurrentMergesKeepTheirDraftsApart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q a b c")
		first, second := s.mistake("LREM q 1 a"), s.mistake("LREM q 1 b")
		s.send("RPUSH q new")
		s.mergeAround(first, "DISKV.MERGE", 1, func() {
			drafts := texts(s.value("KEYS", "diskv-import:*").Elems)
			require.Len(t, drafts, 1)
			s.mergeAround(second, "DISKV.MERGE", 1, func() {
				others := texts(s.value("KEYS", "diskv-import:*").Elems)
				require.Len(t, others, 1, "a run deletes the drafts that it finds")
				require.NotEqual(t, drafts, others)
			})
		})
		succeeds(t, s.undo(first, "--merge", "--yes"))
		require.ElementsMatch(t, []string{"a", "b", "c", "new"}, texts(s.value("LRANGE", "q", "0", "-1").Elems))
		s.expect("1", "DBSIZE")
	})
}

func TestMergeStopsBetweenItsStepsForAnotherUndo(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"--merge", "--overwrite"} {
		for text, nth := range map[string]int64{"DISKV.WATCH": 1, "ZADD": 2} {
			bubble.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.expect("0", "EVAL", "for i = 1, 1500 do redis.call('ZADD', 'jobs', i, i) end return 0", "0")
				selection := s.mistake("DEL jobs")
				added := s.mistake("ZADD jobs 0 new")
				others := map[string][]string{"--merge": selection, "--overwrite": slices.Concat(selection[:2], added[2:])}
				s.mergeAround(selection, text, nth, func() {
					succeeds(t, s.undo(others[other], other, "--yes"))
					s.expect("1", "ZCOUNT", "jobs", "1500", "1500")
					s.send("ZPOPMAX jobs")
				})
				require.Equal(t, "0", s.do("ZCOUNT", "jobs", "1500", "1500"), "%s before %s: a finished job has returned", other, text)
				s.expect("1", "DBSIZE")
			})
		}
	}
}

func TestUndoNoticesAnotherOneAfterItsPlan(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ first, second, queue string }{
		{"--into=old:", "--into=old:", "old:q"},
		{"--merge", "--overwrite", "q"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("RPUSH q job")
			selection := s.mistake("DEL q")
			s.send("RPUSH q new")
			got := undoAround(t.Context(), s.args(selection, c.first), func() {
				succeeds(t, s.undo(selection, c.second, "--yes"))
				s.expect("job", "LPOP", c.queue)
			})
			require.Contains(t, succeeds(t, got), "1 key already done")
			s.expect("0", "LLEN", c.queue)
		})
	}
}

func TestMergeNoticesTheRestoreOfItsLastLoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q a")
		open := s.mistake("DEL q")[:2]
		s.send("RPUSH q b")
		last := s.mistake("DEL q")
		undoAround(t.Context(), s.args(open, "--kind", "deletion", "--merge", "--end", "left"), func() { s.undone(undo.Report{Restored: 1}, last) })
		s.expect("a b", "LRANGE", "q", "0", "-1")
	})
}

func TestRestoreNoticesAnUndoThatLeavesItsKeyAbsent(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH a job")
		open := s.mistake("RENAME a b")[:2]
		last := s.mistake("DEL b")
		undoAround(t.Context(), s.args(last), func() { succeeds(t, s.undo(open, "--yes")) })
		s.expect("a", "KEYS", "*")
	})
}

// previewed returns the arguments of the command that a plan prints.
func (s *scene) previewed(selection []string, flags ...string) []string {
	s.t.Helper()
	return exactArgs(parse[undone](s.t, s.undo(selection, append(flags, "--json")...)))
}

func TestOverwriteKeepsTheWritesThatFollowItsPreview(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET busy old counted old quiet old")
		s.expect("lib", "FUNCTION", "LOAD", library)
		selection := s.mistake("DEL busy counted quiet", "FUNCTION DELETE lib")
		s.send("SET busy seen", "SET counted seen")
		command := s.previewed(selection, "--overwrite")
		s.send("MSET busy late quiet late")
		s.expect("lib", "FUNCTION", "LOAD", strings.Replace(library, "old", "new", 1))
		got := parse[undone](t, ctl(t, command...))
		require.Equal(t, undo.Report{Restored: 1, Conflicts: 3}, got.Report)
		require.Equal(t, slices.Sorted(slices.Values(command)), slices.Sorted(slices.Values(exactArgs(got))), "a repeat keeps the limit")
		s.expect("late old late", "MGET", "busy", "counted", "quiet")
		s.expect("new", "FCALL", "f", "0")
		fails(t, cli.ExitUsage, "is no slot", s.undo(selection, "--overwrite", "--previewed", "soon"))
	})
}

func TestPreviewLimitsEachGroupOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShardedScene(t)
		s.send("SET a old", "SET b old")
		time.Sleep(time.Second)
		since := time.Now().Format(time.RFC3339Nano)
		s.send("DEL a", "DEL b", "SET a seen", "SET b seen")
		command := s.previewed([]string{"--since", since, "--kind", "deletion"}, "--overwrite")
		s.send("SET b late")
		require.Equal(t, undo.Report{Restored: 1, Conflicts: 1}, parse[undone](t, ctl(t, command...)).Report)
		s.expect("old", "GET", "a")
		s.expect("late", "GET", "b")
	})
}

func TestForceAllowsOnlyWhatItsPreviewHasNeeded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, value := newScene(t), strings.Repeat("v", 1000)
		s.fill("k", 200, value)
		flush := s.mistake("FLUSHALL")
		s.fill("live", 200, value)
		command := s.previewed(flush, "--force")
		s.leaveFree(100_000)
		fails(t, cli.ExitFailure, "--force allows only what its preview has needed", ctl(t, command...))
		require.Zero(t, s.info("evicted_keys"))
		succeeds(t, ctl(t, s.previewed(flush, "--force")...))
	})
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET bull:q:id 600", "HSET bull:q:meta version 5", "LPUSH bull:q:wait 1 2 3")
		flush := s.mistake("FLUSHALL")
		command := s.previewed(flush, "--merge", "--force")
		s.send("INCR bull:q:id", "LPUSH bull:q:wait 1")
		fails(t, cli.ExitFailure, "would mix old and new jobs", ctl(t, command...))
		ctl(t, s.previewed(flush, "--merge", "--force")...)
		s.expect("4", "LLEN", "bull:q:wait")
	})
}

func TestOverwriteKeepsAFirstDeadline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET dated 1 replaced 1")
		selection := s.mistake("APPEND dated 2", "APPEND replaced 2")
		s.send("EXPIRE dated 900", "SET replaced other EX 900")
		s.undone(undo.Report{Restored: 2}, selection, "--overwrite")
		require.Positive(t, s.stateOf("dated").Deadline)
		s.expect("-1", "TTL", "replaced")
	})
}

func TestPlanWarnsOfAPartOfAWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET a gold 30 name Ada", "HSET b gold 0", "RPUSH q 1 2 3")
		transfer := s.mistake("MULTI", "HDEL a gold", "HINCRBY b gold 30", "EXEC")
		require.Contains(t, s.undo(transfer, "--key", "a").stdout, "takes back only a part")

		rename := s.mistake("RENAME q old")
		s.send("LPOP old", "RPUSH q new")
		require.Contains(t, s.undo(rename, "--merge", "--partial").stdout, `"q": its elements have moved to a key that stays`)
	})
}

func TestPlanTakesNoCountForAMovedJob(t *testing.T) {
	t.Parallel()
	for _, count := range []string{"XADD events * count 2", "INCRBY cleaned 2", "HINCRBY stats cleaned 2"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("RPUSH q 1 2")
			clean := s.mistake("MULTI", "DEL q", count, "EXEC")
			s.send("RPUSH q 3", count)
			plan := s.undo(clean, "--merge", "--partial").stdout
			require.Contains(t, plan, "merge 2 elements")
			require.NotContains(t, plan, "have moved", count)
		})
	}
}

func TestMergeTellsOfARenameThatItUndoesInPart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET a x 1 y 1")
		rename := s.mistake("RENAME a b")
		s.send("HSET a new 1")
		got := s.mergeAround(rename, "DEL\r\n$1\r\nb\r\n", 1, func() { s.send("HSET b late 1") })
		require.Equal(t, undo.Report{Merged: 1, Elements: 2, Conflicts: 1, Unplanned: 1}, got)
		s.expect("3", "HLEN", "b")
	})
}
