//go:build !e2e

// These tests restore hundreds of keys in rounds, so they run only in virtual time.

package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/history"
	"diskv/tests/support/bubble"
)

// lastWrite returns the newest write of a key among some writes.
func (s *scene) lastWrite(writes []string, key string) history.Position {
	s.t.Helper()
	plan := parse[undone](s.t, s.undo(writes, "--key", key, "--json"))
	position, ok := history.ParsePosition(plan.FirstWrites[len(plan.FirstWrites)-1].Slot)
	require.True(s.t, ok)
	return position
}

// lastWrites is lastWrite for several keys. It reads the log once for each.
func (s *scene) lastWrites(writes, keys []string) map[string]history.Position {
	s.t.Helper()
	last := map[string]history.Position{}
	for _, key := range keys {
		last[key] = s.lastWrite(writes, key)
	}
	return last
}

func TestUndoReturnsQueuesAfterTheirData(t *testing.T) {
	t.Parallel()
	queues := []string{"a-list", "a-set", "a-stream", "a-zset"}
	for name, mistake := range map[string][]string{
		"a flush":        {"FLUSHALL"},
		"several writes": {"DEL a-list job:1", "DEL a-set a-stream a-zset job:99 z-hash"},
		"a large write":  {"MULTI", "FLUSHALL", "SET created 1", "EXEC"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t, smallValues)
			s.fill("job:", 600, strings.Repeat("v", 1000))
			s.send("LPUSH a-list 1", "SADD a-set 1", "XADD a-stream 1 job 1", "ZADD a-zset 1 1", "HSET z-hash f v")
			selection := s.mistake(mistake...)
			s.send("LPUSH a-list new", "HSET z-hash g v")
			writes := s.during(func() {
				got := undoAround(t.Context(), s.args(selection, "--merge", "--partial"), func() {
					if name == "a flush" {
						s.send("SET job:98 new") // fails the first guard of job:99
					}
				})
				require.Regexp(t, `\nrestored \d+ keys, and merged 2 elements`, got.stdout, got.stderr)
			})
			records := []string{"job:1", "job:99", "z-hash"}
			last := s.lastWrites(writes, slices.Concat(queues, records))
			for _, queue := range queues {
				for _, data := range records {
					require.GreaterOrEqual(t, last[queue].Compare(last[data]), 0, "%s: %s before %s", name, queue, data)
				}
			}
		})
	}
}

func TestBullMQJobsReturnAfterTheirSchedulersAndDependencies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, smallValues)
		var records []string
		s.send("SET bull:a:id 1", "HSET bull:a:meta version 5", "LPUSH bull:a:wait 1", "ZADD bull:a:delayed 1 1")
		s.send("SET bull:b:id 1", "HSET bull:b:meta version 5", "ZADD bull:b:repeat 1 daily")
		for i := range 600 {
			key := fmt.Sprintf("bull:b:%d:dependencies", i)
			s.send("SADD " + key + " " + strings.Repeat("v", 500))
			if i%100 == 99 {
				records = append(records, key)
			}
		}
		selection := s.mistake("FLUSHALL")
		writes := s.during(func() { s.undone(undo.Report{Restored: 607}, selection) })
		queues := []string{"bull:a:wait", "bull:a:delayed"}
		records = append(records, "bull:b:repeat")
		last := s.lastWrites(writes, slices.Concat(queues, records))
		for _, queue := range queues {
			for _, record := range records {
				require.Positive(t, last[queue].Compare(last[record]), "%s before %s", queue, record)
			}
		}
	})
}

func TestUndoNamesTheValuesThatALaterExpiryHides(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		selection := s.during(func() {
			for _, value := range []string{"100", "5", "7"} {
				s.send("SET balance " + value + " PX 100")
				time.Sleep(time.Second)
			}
			s.send("SET last 1")
		})
		require.Contains(t, s.undo(selection, "--kind", "expiry", "--key", "balance").stdout, "removes it more than once, and only the last value returns")
	})
}

func TestUndoMergesAndRestoresInOneTransaction(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ add, remove string }{
		{"LPUSH busy %d", "RPOP busy"}, {"SADD busy %d", "SREM busy 1"}, {"HSET busy %d v", "HDEL busy 1"}, {"XADD busy %d f v", "XDEL busy 1"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send(fmt.Sprintf(c.add, 1), "SET balance 100")
			earlier := s.mistake(fmt.Sprintf(c.add, 2))
			selection := append(s.mistake("MULTI", c.remove, "INCRBY balance 50", "EXEC"), byDefault...)
			s.send(fmt.Sprintf(c.add, 3))
			writes := s.during(func() { s.undone(undo.Report{Restored: 1, Merged: 1, Elements: 1}, selection, "--merge") })
			require.Equal(t, s.lastWrite(writes, "busy"), s.lastWrite(writes, "balance"), c.remove)
			s.expect("100", "GET", "balance")
			s.undone(undo.Report{Done: 2}, selection, "--merge")
			s.undone(undo.Report{Done: 1, Conflicts: 1}, slices.Concat(earlier[:2], selection[2:4]))
		})
	}
}

func TestUndoReturnsTheKeysOfADeletionTogether(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, smallValues)
		s.send("LPUSH queue 1", "HSET job f v")
		for range 10 {
			s.send("RPUSH large " + strings.Repeat("v", 1000))
		}
		selection := s.mistake("DEL queue job large")
		s.send("LPUSH queue 2")
		writes := s.during(func() { s.undone(undo.Report{Restored: 2, Merged: 1, Elements: 1}, selection, "--merge") })
		require.Equal(t, s.lastWrite(writes, "job"), s.lastWrite(writes, "queue"))
		require.Equal(t, s.lastWrite(writes, "job"), s.lastWrite(writes, "large"))
		s.expect("3", "DBSIZE")
	})
}

func TestUndoReportsAResultThatDiffersFromItsPlan(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET job data v")
		got := undoAround(t.Context(), s.args(s.mistake("DEL job"), "--merge"), func() { s.send("HSET job finished 1") })
		require.Equal(t, exitDifferent, got.status, got.stdout)
		require.Contains(t, got.stdout, "1 key not restored as planned")
		s.expect("v 1", "HMGET", "job", "data", "finished")

		for _, keys := range []string{"hash", "zset", "hash zset job"} {
			s.send("DEL hash zset", "HSET hash a 1 b 1", "ZADD zset 1 a 1 b")
			selection := s.mistake("DEL " + keys)
			s.send("HSET hash c 2", "ZADD zset 2 c")
			got = undoAround(t.Context(), s.args(selection, "--merge"), func() { s.send("HSET hash a 2", "ZADD zset 2 a") })
			require.Equal(t, exitDifferent, got.status, got.stdout)
			require.Regexp(t, `merged (1 element into 1 key; 1 key|2 elements into 2 keys; 2 keys) not restored as planned`, got.stdout)
		}
	})
}

func TestUndoReviewsWhatClientsDidBeforeAMerge(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, mistake, since, during []string
		says, read, want               string
	}{
		{before: []string{"HSET h tea 100 rum 50"}, mistake: []string{"RENAME h old"}, since: []string{"HSET h gin 5"}, during: []string{"HINCRBY h tea -1"},
			says: "the only copy", read: "HGET old tea", want: "100"},
		{before: []string{"XADD s 2 f a", "XADD s 3 f b"}, mistake: []string{"RENAME s old"}, since: []string{"XGROUP CREATE s g $ MKSTREAM"},
			during: []string{"XADD s 1 f c", "XADD s 2 f d"}, says: "has used the IDs of 1 lost element", read: "XLEN old", want: "2"},
		{before: []string{"XADD s 2 f a"}, mistake: []string{"DEL s"}, since: []string{"XGROUP CREATE s g $ MKSTREAM"},
			during: []string{"XADD s 1 f b"}, says: "begun anew, below the lost ones, during the undo", read: "XLEN s", want: "2"},
		{before: []string{"XADD s 1 f a", "XGROUP CREATE s g 0"}, mistake: []string{"DEL s"}, since: []string{"XGROUP CREATE s g $ MKSTREAM"},
			during: []string{"XADD s 9 f b", "XREADGROUP GROUP g c STREAMS s >"}, says: "has read on during the undo", read: "XLEN s", want: "2"},
		{before: []string{"ZADD z 1 a 2 b"}, mistake: []string{"DEL z"}, since: []string{"ZADD z 3 c"}, during: []string{"ZADD z 5 a", "ZREM z a"},
			says: "has added and removed 1 lost element", read: "ZCARD z", want: "3"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send(c.before...)
			selection := s.mistake(c.mistake...)
			s.send(c.since...)
			got := undoAround(t.Context(), s.args(selection, "--merge"), func() { s.send(c.during...) })
			require.Equal(t, exitDifferent, got.status, got.stdout)
			require.Contains(t, got.stdout, c.says)
			s.expect(c.want, strings.Fields(c.read)...)
		})
	}
}

func TestUndoDeletesARenamedHashAfterItsMerge(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET h tea 100")
		selection := s.mistake("RENAME h old")
		s.send("HSET h gin 5")
		s.undone(undo.Report{Merged: 1, Elements: 1, Deleted: 1}, selection, "--merge")
		s.expect("h", "KEYS", "*")
	})
}

func TestOverwriteKeepsTheWritesThatFollowItsPlan(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("LPUSH busy old", "LPUSH quiet old", "MSET calm old ada 100 bob 0")
		selection := s.mistake("DEL busy quiet calm", "MSET ada 50 bob 50")
		s.send("LPUSH busy 1", "SET calm new")
		got := undoAround(t.Context(), s.args(selection, "--overwrite"), func() { s.send("LPUSH busy 2", "LPUSH quiet 1", "INCR bob") })
		require.Equal(t, exitDifferent, got.status, got.stdout)
		require.Contains(t, got.stdout, "restored 1 key, and discarded 1 later write; 4 conflicts")
		s.expect("2 1", "LRANGE", "busy", "0", "-1")
		s.expect("1", "LRANGE", "quiet", "0", "-1")
		s.expect("old 50 51", "MGET", "calm", "ada", "bob")
		require.EqualValues(t, 4, s.undone(undo.Report{Restored: 4, Done: 1}, selection, "--overwrite").Discarded)
	})
}

func TestUndoOfRepeatedRemovals(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		expiries := s.during(func() {
			for _, job := range []string{"1", "2"} {
				s.send("LPUSH q "+job, "PEXPIRE q 100")
				time.Sleep(3 * time.Second)
			}
		})
		s.send("LPUSH q 3")
		succeeds(t, s.undo(expiries, "--kind", "expiry", "--merge", "--yes"))
		s.expect("3 2 1", "LRANGE", "q", "0", "-1")

		openEnded := s.mistake("EXPIRE q 0")[:2]
		s.undone(undo.Report{Restored: 1}, openEnded, "--kind", "deletion")
		s.send("DEL q")
		s.undone(undo.Report{Conflicts: 1}, openEnded, "--kind", "deletion")
	})
}

func TestMergeReturnsNoDeadlineThatPassesMeanwhile(t *testing.T) {
	t.Parallel()
	for _, keys := range []string{"cart", "cart other"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("HSET cart old 1", "EXPIRE cart 70", "SET other 1")
			selection := s.mistake("DEL " + keys)
			s.send("HSET cart new 1")
			got := undoAround(t.Context(), s.args(selection, "--merge"), func() { time.Sleep(71 * time.Second) })
			succeeds(t, got)
			s.expect(" 1", "HMGET", "cart", "old", "new")
			s.expect("-1", "TTL", "cart")

			s.send("EXPIRE cart 30")
			selection = s.mistake("DEL " + keys)
			s.send("HSET cart newer 1")
			require.Contains(t, s.undo(selection, "--merge", "--yes").stdout, "expire too soon for a merge")
			s.expect("newer", "HKEYS", "cart")
			s.expect("-1", "TTL", "cart")
		})
	}
}

func TestQueueWaitsForTheDataThatAScriptHasRemovedWithIt(t *testing.T) {
	t.Parallel()
	const drain = "redis.call('DEL','wait','delayed','job:a','job:b')"
	for _, c := range []struct {
		mistake []string
		holds   bool
	}{
		{[]string{"EVAL " + drain + " 0"}, true},
		{[]string{"MULTI", "DEL wait delayed", "DEL job:a job:b", "EXEC"}, true},
		{[]string{"DEL wait delayed job:a job:b"}, false},
		{[]string{"FLUSHALL"}, false},
		{[]string{"MULTI", "FLUSHALL", "PING", "EXEC"}, false},
	} {
		for _, since := range []string{"HSET job:a data new", "HSET job:a data old", "HSET job:a data new;DEL job:a"} {
			bubble.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.send("LPUSH wait a", "ZADD delayed 1 b", "HSET job:a data old", "HSET job:b data old")
				selection := s.during(func() {
					for _, line := range c.mistake {
						s.do(strings.Fields(line)...)
					}
				})
				s.send("LPUSH wait new")
				undoAround(t.Context(), s.args(selection, "--merge"), func() { s.send(strings.Split(since, ";")...) })
				s.expect("old", "HGET", "job:b", "data")
				if c.holds {
					s.expect("new", "LRANGE", "wait", "0", "-1")
					s.expect("0", "EXISTS", "delayed")
					require.Contains(t, s.undo(selection, "--merge").stdout, `"wait": held back`)
					require.Contains(t, s.undo(selection, "--merge", "--partial", "--yes").stdout, "may run without its data")
				}
				s.expect("new a", "LRANGE", "wait", "0", "-1")
				s.expect("1", "EXISTS", "delayed")
			})
		}
	}
}

func TestMergeTellsOfJobsThatOvertakeOlderOnes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		for _, c := range []struct {
			push, mistake string
			overtakes     bool
		}{
			{"RPUSH", "LTRIM q 0 1", true}, {"RPUSH", "LTRIM q 2 -1", false}, {"RPUSH", "LREM q 1 c", true},
			{"LPUSH", "LTRIM q 0 1", false}, {"LPUSH", "LTRIM q 2 -1", true}, {"LPUSH", "DEL q", false},
		} {
			s.send("DEL q", c.push+" q a b c d")
			selection := s.mistake(c.mistake)
			s.send(c.push + " q e")
			plan := s.undo(selection, "--merge").stdout
			require.Equal(t, c.overtakes, strings.Contains(plan, "ahead of older ones"), "%v\n%s", c, plan)
			require.Equal(t, c.overtakes, strings.Contains(plan, "keep their order only in one undo"), "%v\n%s", c, plan)
		}
	})
}

func TestMergesOfTwoTrimsKeepTheOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("LPUSH q 1 2 3 4 5 6")
		older := s.mistake("LTRIM q 0 3")
		s.send("LPUSH q 7")
		newer := s.mistake("LTRIM q 0 2")
		s.send("LPUSH q 8")
		require.Empty(t, s.undone(undo.Report{Merged: 1, Elements: 2}, newer, "--merge").Findings)
		require.Empty(t, s.undone(undo.Report{Merged: 1, Elements: 2}, older, "--merge").Findings)
		s.expect("8 7 6 5 4 3 2 1", "LRANGE", "q", "0", "-1")
	})
}
