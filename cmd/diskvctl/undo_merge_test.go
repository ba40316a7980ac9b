//go:build !e2e

// These tests wait for deadlines, so they run only in virtual time.

package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

func TestUndoTakesAWriteBackWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET ada 100 bob 0", "RPUSH queue a b", "SET moved v")
		transfer := s.mistake("MULTI", "DECRBY ada 50", "INCRBY bob 50", "EXEC")
		got := undoAround(t.Context(), s.args(transfer), func() { s.send("INCR bob") })
		require.Contains(t, got.stdout, `"ada": held back by key "bob"`)
		s.expect("50 51", "MGET", "ada", "bob")
		s.undone(undo.Report{Restored: 1, Conflicts: 1}, transfer, "--partial")
		s.expect("100 51", "MGET", "ada", "bob")

		rename := s.mistake("RENAME queue queue:old")
		s.undone(undo.Report{Conflicts: 1}, rename, "--key", "queue:old")
		s.send("RPUSH queue c")
		s.undone(undo.Report{Conflicts: 2}, rename)
		s.undone(undo.Report{Conflicts: 2}, rename, "--partial")
		s.undone(undo.Report{Merged: 1, Elements: 2, Deleted: 1}, rename, "--merge")
		s.expect("a b c", "LRANGE", "queue", "0", "-1")

		move := s.mistake("MOVE moved 1")
		undoAround(t.Context(), s.args(move), func() { s.send("SET moved new") })
		require.Contains(t, s.state(2), "1 moved")
		s.undone(undo.Report{Restored: 1, Deleted: 1}, move, "--overwrite")
		s.expect("v", "GET", "moved")
	})
}

func TestUndoDeletesLastInALargeWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, smallValues)
		for range 10 {
			s.send("RPUSH queue " + strings.Repeat("v", 1000))
		}
		rename := s.mistake("RENAME queue a")
		got := undoAround(t.Context(), s.args(rename), func() { s.send("RPUSH queue new") })
		require.Equal(t, exitDifferent, got.status, got.stderr)
		s.expect("10", "LLEN", "a")
		s.expect("2", "DBSIZE")
	})
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET k v")
		move := s.mistake("MOVE k 1")
		undoAround(t.Context(), s.args(move), func() { s.send("SELECT 1", "APPEND k !", "SELECT 0") })
		s.expect("0", "EXISTS", "k")
	})
}

func TestUndoMergesEachTypeOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("LPUSH list a b", "HSET hash a 1 b 1 c 1", "HEXPIRE hash 9000 FIELDS 1 a", "SADD set a b", "ZADD zset 1 a 2 b",
			"XADD stream 1 f v", "XADD stream 2 f v", "XGROUP CREATE stream old 0", "XREADGROUP GROUP old c COUNT 1 STREAMS stream >")
		flush := s.mistake("FLUSHALL")
		s.send("LPUSH list c", "HSET hash b 2 c 2", "HDEL hash c", "SADD set b c", "SREM set b", "ZADD zset 5 b", "XADD stream 3 f v", "XGROUP CREATE stream new $")
		require.Contains(t, s.undo(flush).stdout, "--merge returns its lost elements")
		got := undoAround(t.Context(), s.args(flush, "--merge"), func() {
			s.send("LPUSH list d")
			s.undone(undo.Report{Merged: 5, Elements: 7}, flush, "--merge")
		})
		require.Contains(t, succeeds(t, got), `consumer group "new" has passed 2 of the returning entries`)
		s.expect("d c b a", "LRANGE", "list", "0", "-1")
		s.expect("1 2 ", "HMGET", "hash", "a", "b", "c")
		require.Positive(t, s.stateOf("hash").Fields["a"].Deadline)
		require.Equal(t, `["a" "c"]`, s.stateOf("set").Content)
		s.expect("a 1 b 5", "ZRANGE", "zset", "0", "-1", "WITHSCORES")
		s.expect("3", "XLEN", "stream")
		require.EqualValues(t, 1, s.value("XPENDING", "stream", "old").Elems[0].Int)
		s.expect("5", "DBSIZE")

		s.send("RPOP list", "ZPOPMIN zset", "XDEL stream 1")
		s.undone(undo.Report{Done: 5}, flush, "--merge")
		s.undone(undo.Report{Done: 5}, flush, "--overwrite")
	})
}

func TestUndoMergesAfterATrim(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH list a b c d")
		s.expect("0", "EVAL", "for i = 1, 300 do redis.call('XADD', 'stream', i, 'f', i) end return 0", "0")
		before := s.stateOf("stream")
		trim := s.during(func() {
			s.send("LTRIM list 2 -1")
			s.expect("0", "EVAL", "for i = 1, 300, 2 do redis.call('XDEL', 'stream', i) end return 0", "0")
		})
		s.send("LPOP list", "XADD stream 301 f v", "XDEL stream 301")
		got := s.undone(undo.Report{Merged: 1, Elements: 150, Conflicts: 1}, trim, "--merge")
		require.Contains(t, got.Findings[0].Text, "add --end left or --end right")
		require.Equal(t, before, s.stateOf("stream"))
		s.undone(undo.Report{Merged: 1, Elements: 2, Done: 1}, trim, "--merge", "--end", "left")
		s.expect("a b d", "LRANGE", "list", "0", "-1")
	})
}

func TestUndoRestoresUnderOtherNames(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, smallValues)
		s.send("MSET a old b old c old", "HSET hash f v", "SET was:b taken")
		for range 10 {
			s.send("RPUSH list " + strings.Repeat("v", 1000))
		}
		selection := s.mistake("DEL a b c hash list", "SET created 1")
		s.send("SET a new")
		got := undoAround(t.Context(), s.args(selection, "--into", "was:"), func() { s.send("SET was:c taken") })
		require.Contains(t, got.stdout, "restored 3 keys; 2 conflicts", got.stderr)
		s.expect("new old taken taken 1", "MGET", "a", "was:a", "was:b", "was:c", "created")
		s.expect("10", "LLEN", "was:list")
		s.undone(undo.Report{Done: 3, Conflicts: 2}, selection, "--into", "was:")
	})
}

func TestUndoWritesEachCopyOnce(t *testing.T) {
	t.Parallel()
	for _, start := range []func(*testing.T) *scene{func(t *testing.T) *scene { return newScene(t) }, newShardedScene} {
		bubble.Test(t, func(t *testing.T) {
			s := start(t)
			s.send("RPUSH b job")
			selection := []string{"--since", time.Now().Add(time.Second).Format(time.RFC3339Nano), "--key", "b"}
			time.Sleep(2 * time.Second)
			s.send("DEL b")
			for i, prefix := range []string{"old:", "other:", "third:"} {
				findings := s.undone(undo.Report{Restored: 1}, selection, "--into", prefix).Findings
				require.LessOrEqual(t, len(findings), min(i, 1), "the earlier copy may be in another group")
				for _, f := range findings {
					require.Contains(t, f.Text, "another undo has already returned 1 key")
				}
				s.expect("job", "LPOP", prefix+"b")
				s.undone(undo.Report{Done: 1}, selection, "--into", prefix)
				s.expect("0", "EXISTS", prefix+"b")
			}
		})
	}
}

func TestUndoCopiesAgainAfterItsOwnUndo(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET k v")
		selection := s.mistake("DEL k")
		s.undone(undo.Report{Deleted: 1}, s.during(func() { s.undone(undo.Report{Restored: 1}, selection, "--into", "old:") }))
		s.undone(undo.Report{Restored: 1}, selection, "--into", "old:")
	})
}

func TestUndoReturnsARenewedGroupToItsPosition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("XADD s 1 f v", "XADD s 2 f v", "XADD s 3 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c COUNT 2 STREAMS s >", "XACK s g 1",
			"XGROUP CREATE s early 2")
		selection := s.mistake("DEL s")
		s.send("XGROUP CREATE s g $ MKSTREAM", "XGROUP CREATECONSUMER s g d", "XADD s 4 f v", "XGROUP CREATE s early 0", "XREADGROUP GROUP early c STREAMS s >",
			"XGROUP SETID s early 0")
		plan := succeeds(t, s.undo(selection, "--merge", "--yes"))
		require.Contains(t, plan, `"g" was created anew, and returns to its former position 2-0, with 1 pending`)
		require.Regexp(t, `"early" is behind .* 2 of the returning entries will run again.* position to 2-0 `, plan)
		s.expect(" 2-0 2-0 ", "XPENDING", "s", "g")
		require.Len(t, s.value("XINFO", "CONSUMERS", "s", "g").Elems, 2)
		require.Len(t, s.value("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">").Elems[0].Elems[1].Elems, 2)
		s.expect(" 4-0 4-0 ", "XPENDING", "s", "early")
	})
}

func TestUndoKeepsAMovedValueWhoseKeyChangesItsType(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SADD jobs a b")
		rename := s.mistake("RENAME jobs old")
		s.send("SADD jobs c")
		got := undoAround(t.Context(), s.args(rename, "--merge"), func() { s.send("SET jobs text") })
		require.NotZero(t, got.status, got.stdout)
		s.expect("a b", "SORT", "old", "ALPHA")
		s.expect("text", "GET", "jobs")
	})
}

func TestUndoTellsWhatAMergeLeavesOut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET all f 5000", "HSET some f 5000 g 1", "HSET same f 1")
		selection := s.mistake("DEL all some same")
		s.send("HINCRBY all f 1", "HINCRBY some f 1", "HINCRBY same f 1")
		got := s.undone(undo.Report{Merged: 1, Elements: 1, Done: 1, Conflicts: 1}, selection, "--merge")
		require.Len(t, got.Findings, 3)
		for _, f := range got.Findings {
			require.Contains(t, f.Text, "leaves out 1 element")
		}
		s.undone(undo.Report{Done: 2, Conflicts: 1}, selection, "--merge")
	})
}

func TestUndoMergesTheFormerDeadline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		for _, key := range []string{"plain", "renewed", "persisted"} {
			s.send("HSET "+key+" f v", "EXPIRE "+key+" 9000")
		}
		former := s.stateOf("plain").Deadline
		selection := s.mistake("FLUSHALL")
		s.send("HSET plain g v", "HSET renewed g v", "EXPIRE renewed 100", "HSET persisted g v", "EXPIRE persisted 100", "PERSIST persisted")
		renewed := s.stateOf("renewed").Deadline
		got := s.undone(undo.Report{Merged: 3, Elements: 3}, selection, "--merge")
		require.Equal(t, former, s.stateOf("plain").Deadline)
		require.Equal(t, renewed, s.stateOf("renewed").Deadline)
		s.expect("-1", "TTL", "persisted")
		require.Len(t, got.Findings, 2)
		notes := got.Findings[0].Text + got.Findings[1].Text
		require.Contains(t, notes, "gets its former deadline")
		require.Contains(t, notes, "would expire with the deadline that a client has set")
	})
}

func TestUndoMergesSeveralTrimsInOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("LPUSH l 1 2 3 4 5 6 7 8", "RPUSH r 1 2 3 4 5 6 7 8")
		selection := s.mistake("LTRIM l 2 -2", "LTRIM l 2 -2", "LTRIM r 1 -3", "LTRIM r 1 -3")
		s.send("RPOP l 2", "LPOP r 2", "LPUSH l 9", "RPUSH r 9")
		s.undone(undo.Report{Merged: 2, Elements: 12}, selection, "--merge")
		s.expect("9 8 7 6 5 2 1", "LRANGE", "l", "0", "-1")
		s.expect("1 2 5 6 7 8 9", "LRANGE", "r", "0", "-1")
	})
}

func TestUndoMergesScatteredRemovalsInTheOrderOfTheirList(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, random := newScene(t), rand.New(rand.NewPCG(1, 2))
		const lists, jobs = 20, 30
		var accident, later []string
		var want [][]string // in the order of the pushes
		for l := range lists {
			push, all := []string{"LPUSH", "RPUSH"}[l%2], make([]string, jobs)
			for i := range all {
				all[i] = fmt.Sprint(i)
			}
			s.send(fmt.Sprintf("%s q%d %s", push, l, strings.Join(all, " ")))
			left := slices.Clone(all)
			for range 6 {
				if i := random.IntN(len(left)); i%3 > 0 {
					accident = append(accident, fmt.Sprintf("LREM q%d 1 %s", l, left[i]))
					left = slices.Delete(left, i, i+1)
				} else {
					accident = append(accident, fmt.Sprintf("LTRIM q%d 1 -2", l))
					left = left[1 : len(left)-1]
				}
			}
			later = append(later, fmt.Sprintf("%s q%d new", push, l))
			lost := slices.DeleteFunc(all, func(job string) bool { return slices.Contains(left, job) })
			want = append(want, slices.Concat(lost, left, []string{"new"}))
		}
		selection := s.mistake(accident...)
		s.send(later...)
		require.Equal(t, cli.ExitOK, s.undo(selection, "--merge", "--yes").status)
		for l, order := range want {
			if l%2 == 0 {
				slices.Reverse(order)
			}
			s.expect(strings.Join(order, " "), "LRANGE", fmt.Sprint("q", l), "0", "-1")
		}
	})
}

func TestUndoMergesManyRemovalsFromALongListInItsOrder(t *testing.T) {
	t.Parallel()
	for _, push := range []string{"LPUSH", "RPUSH"} {
		bubble.Test(t, func(t *testing.T) {
			s, random := newScene(t), rand.New(rand.NewPCG(1, 2))
			const jobs, losses = 300, 40
			padding := strings.Repeat("x", 2000)
			pushes := func(from, to int) (lines []string) {
				for i := from; i < to; i++ {
					lines = append(lines, fmt.Sprint(push, " q ", i, padding))
				}
				return lines
			}
			s.send(pushes(0, jobs)...)
			var selection []string
			var lost []int
			for round := 1; round <= 2; round++ { // the second one also removes jobs that the first list lacks
				var accident []string
				for len(accident) < losses {
					if job := random.IntN(round * jobs); !slices.Contains(lost, job) {
						lost = append(lost, job)
						accident = append(accident, fmt.Sprint("LREM q 1 ", job, padding))
					}
				}
				for _, line := range accident {
					selection = append(selection, "--slot", s.mistake(line)[1])
				}
				s.send(pushes(round*jobs, (round+1)*jobs)...)
			}
			s.undone(undo.Report{Merged: 1, Elements: 2 * losses}, selection, "--merge")
			slices.Sort(lost)
			pop := map[string]string{"LPUSH": "RPOP", "RPUSH": "LPOP"}[push]
			for _, job := range lost {
				s.expect(fmt.Sprint(job, padding), pop, "q")
			}
		})
	}
}

func TestUndoAsksForAnotherTryAfterASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.from = "diskv://" + s.Addrs[0]
		s.send("SET k old")
		got := undoAround(t.Context(), s.args(s.mistake("DEL k")), func() {
			for range 3 {
				s.send("SET k new", "SAVE")
				time.Sleep(5 * time.Second)
			}
		})
		fails(t, cli.ExitFailure, "try again", got)
		require.NotContains(t, got.stderr, "--overwrite")
	})
}

func TestUndoSelectsByKind(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a old b old renamed old count 1", "RPUSH popped job", "HSET hash f v g v")
		selection := s.during(func() {
			s.expect("2", "EVAL", "redis.call('UNLINK', 'a') return redis.call('INCR', 'count')", "0")
			s.send("DEL b", "RENAME renamed other", "LPOP popped", "PEXPIRE count 500", "INCR count", "HPEXPIRE hash 500 FIELDS 2 f g")
			time.Sleep(3 * time.Second)
		})
		s.undone(undo.Report{Restored: 1, Conflicts: 2}, selection, "--kind", "deletion") // a script returns whole
		s.undone(undo.Report{Restored: 1, Done: 1, Conflicts: 1}, selection, "--kind", "deletion", "--partial")
		s.undone(undo.Report{Restored: 2}, selection, "--kind", "expiry")
		s.expect("old old  old 3", "MGET", "a", "b", "renamed", "other", "count")
		s.expect("-1", "TTL", "count")
		s.expect("v v", "HMGET", "hash", "f", "g")
	})
}

func TestUndosCompose(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SET k good")
		first, second := s.mistake("SET k wrong"), s.mistake("SET k worse")
		reverted := s.during(func() { s.undone(undo.Report{Restored: 1}, second) })
		require.Contains(t, s.undo(first).stdout, "would restore 1 key\n")
		require.Contains(t, s.undo(slices.Concat(first[:2], second[2:])).stdout, "would restore 1 key\n", "a wider range")
		s.undone(undo.Report{Restored: 1}, reverted)
		s.undone(undo.Report{Conflicts: 1}, first)
		require.EqualValues(t, 1, s.undone(undo.Report{Restored: 1}, first, "--overwrite").Discarded)
		s.expect("good", "GET", "k")
	})
}

// Each job has a name of its own. Mistakes remove or move jobs, while clients add and take others.
func TestUndoRemovesNoJobOfBusyQueues(t *testing.T) {
	t.Parallel()
	for n := range seed.Range(t, size.Pick[uint64](1, 3)) {
		bubble.Test(t, func(t *testing.T) {
			s, random, made := newScene(t), rand.New(rand.NewPCG(n, 0)), 0
			queue := func() string { return fmt.Sprint("q", random.IntN(4)) }
			jobs := func() (all []string) {
				for _, key := range texts(s.value("KEYS", "*").Elems) {
					all = append(all, texts(s.value("LRANGE", key, "0", "-1").Elems)...)
				}
				return all
			}
			var finished []string
			work := func(steps int) {
				for range steps {
					made++
					s.do("LPUSH", queue(), fmt.Sprint("job", made))
					if random.IntN(3) == 0 {
						finished = append(finished, s.do("RPOP", queue()))
					}
				}
			}
			for round := range 12 {
				work(12)
				a, b := queue(), queue()
				mistakes := [][]string{
					{"DEL " + a}, {"FLUSHALL"}, {"LTRIM " + a + " 0 0"}, {"RENAME " + a + " " + b}, {"RENAME " + a + " moved"},
					{"MULTI", "LMOVE " + a + " " + b + " LEFT LEFT", "DEL " + queue(), "EXEC"},
					{"COPY " + a + " " + b + " REPLACE", "DEL " + a}, {"SORT " + a + " ALPHA STORE sorted", "LTRIM " + a + " 0 0"},
				}
				mistake := random.IntN(len(mistakes))
				divided := mistake >= 3 // a move that returns in part leaves a second copy
				selection := s.during(func() {
					for _, line := range mistakes[mistake] {
						s.do(strings.Fields(line)...) // some fail
					}
				})
				work(random.IntN(4))
				flags := [][]string{nil, {"--partial"}, {"--merge", "--end", "right"}}
				for range 3 {
					live, chosen := jobs(), flags[random.IntN(len(flags))]
					got := undoAround(t.Context(), s.args(selection, chosen...), func() { work(random.IntN(3)) })
					now := jobs()
					require.Subset(t, slices.Concat(now, finished), live, "seed %d, round %d, %v\n%s", n, round, chosen, got.stdout)
					if !divided {
						require.Len(t, slices.Compact(slices.Sorted(slices.Values(now))), len(now), "seed %d, round %d: a job is there twice\n%s", n, round, got.stdout)
					}
				}
				s.send("FLUSHALL")
			}
		})
	}
}

// byDefault names the author of a mistake, so that a merge also selects what looks like the work of a worker.
var byDefault = []string{"--by", "default"}

func TestMergeTakesNoHalfOfAWriteToOneKey(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, mistake, since string }{
		{"HSET k ann 100 bob 5", "HDEL k ann;HINCRBY k bob 100", "HSET k eve 0"},
		{"ZADD k 100 ann 5 bob", "ZREM k ann;ZINCRBY k 100 bob", "ZADD k 0 eve"},
		{"SADD k a b", "SREM k a;SADD k c", "SADD k d"},
		{"RPUSH k a b", "LPOP k;RPUSH k c", "RPUSH k d"},
		{"RPUSH k a b c", "LMOVE k k LEFT RIGHT;LPOP k;LSET k 0 x", "RPUSH k d"},
		{"RPUSH k a", "DEL k;RPUSH k b", "RPUSH k c"},
		{"XADD k 1 f v", "XADD k MAXLEN 1 2 f v", "XADD k 3 f v"},
		{"XADD k 1 f v;XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >", "XACK k g 1;XDEL k 1", "XADD k 3 f v"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send(strings.Split(c.before, ";")...)
			selection := append(s.mistake(strings.Split("MULTI;"+c.mistake+";EXEC", ";")...), byDefault...)
			got := undoAround(t.Context(), s.args(selection, "--merge"), func() { s.send(c.since) })
			require.Contains(t, got.stdout, "restored 0 keys; 1 conflict", c.mistake)
			live := s.stateOf("k")
			s.undone(undo.Report{Conflicts: 1}, selection, "--merge")
			require.Equal(t, live, s.stateOf("k"), c.mistake)
			require.EqualValues(t, 1, parse[undone](t, s.undo(selection, "--merge", "--partial", "--yes", "--json")).Merged, c.mistake)
		})
	}
}

// Transfers close accounts, within a hash or between two. Clients open and reopen accounts with deposits
// so small that they often equal a former balance.
func TestUndoKeepsTheSumOfRandomTransfers(t *testing.T) {
	t.Parallel()
	for n := range seed.Range(t, uint64(2)) {
		bubble.Test(t, func(t *testing.T) {
			s, random := newScene(t), rand.New(rand.NewPCG(n, 0))
			bank := func() string { return fmt.Sprint("bank", random.IntN(2)) }
			for round := range 20 {
				s.send("HSET bank0 a 1 b 2 c 4", "HSET bank1 a 1 b 1 c 2")
				from, closed := bank(), []string{"a", "b"}[:1+random.IntN(2)]
				lines := []string{"MULTI"}
				for _, account := range closed {
					lines = append(lines, "HDEL "+from+" "+account, "HINCRBY "+bank()+" c "+s.do("HGET", from, account))
				}
				selection := s.mistake(append(lines, "EXEC")...)
				flags := [][]string{nil, {"--merge"}, {"--merge"}, {"--overwrite"}}[random.IntN(4)]
				total := 11
				open := func(names ...string) {
					deposit := random.IntN(2)
					if slices.Contains(flags, "--overwrite") { // it would discard the deposit
						deposit = 0
					}
					total += deposit
					s.send(fmt.Sprint("HINCRBY ", bank(), " ", names[random.IntN(len(names))], " ", deposit))
				}
				for range random.IntN(3) {
					open("a", "new")
				}
				got := undoAround(t.Context(), s.args(selection, flags...), func() { open("a", "late") })
				sum := s.do("EVAL", "local sum = 0 for i = 0, 1 do for _, v in ipairs(redis.call('HVALS', 'bank' .. i)) do sum = sum + v end end return sum", "0")
				require.Equal(t, fmt.Sprint(total), sum, "seed %d, round %d, %v %v\n%s", n, round, lines, flags, got.stdout)
				s.send("DEL bank0 bank1")
			}
		})
	}
}

func TestMergeThatLeavesAnElementOutHoldsItsWriteBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET wallet ann 100 cy 50", "SET bob 5")
		transfer := s.mistake("MULTI", "HDEL wallet ann cy", "INCRBY bob 150", "EXEC")
		s.send("HSET wallet eve 0")
		undoAround(t.Context(), s.args(transfer, "--merge"), func() { s.send("HSET wallet ann 0") })
		s.expect("155", "GET", "bob")
		s.undone(undo.Report{Conflicts: 2}, transfer, "--merge")
		s.undone(undo.Report{Restored: 1, Merged: 1, Elements: 1}, transfer, "--merge", "--partial")
	})
}

func TestMergeTakesNoEqualValueAsReturned(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, mistake, since string }{
		{"HSET a f 5 g 1;HSET b f 0", "HDEL a f;HINCRBY b f 5", "HINCRBY a f 5"},
		{"ZADD a 5 f 1 g;ZADD b 1 f", "ZREM a f;ZINCRBY b 5 f", "ZINCRBY a 5 f"},
		{"HSET a f 1 g 7", "RENAME a b", "HINCRBY a f 1"},
		{"SADD a f g", "RENAME a b", "SADD a f"},
		{"XADD a 1 f v", "RENAME a b", "XADD a 1 f v"},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send(strings.Split(c.before, ";")...)
			selection := append(s.mistake(strings.Split("MULTI;"+c.mistake+";EXEC", ";")...), byDefault...)
			s.send(c.since)
			live := s.state(1)
			s.undone(undo.Report{Conflicts: 2}, selection, "--merge")
			require.Equal(t, live, s.state(1), c.mistake)
		})
	}
	bubble.Test(t, func(t *testing.T) { // the merge of another write has returned the equal value
		s := newScene(t)
		s.send("HSET a f 5 g 1", "SET b 1")
		transfer := s.mistake("MULTI", "HDEL a f", "INCRBY b 5", "EXEC")
		s.send("HINCRBY a f 5")
		removal := s.mistake("HDEL a f")
		s.send("HSET a h 1")
		s.undone(undo.Report{Merged: 1, Elements: 1}, removal, "--merge")
		s.undone(undo.Report{Conflicts: 2}, transfer, "--merge")
	})
}

func TestOverwriteTellsThatItLeavesAMergedKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET stats a 100 b 200")
		selection := s.mistake("DEL stats")
		s.send("HINCRBY stats a 1")
		s.undone(undo.Report{Merged: 1, Elements: 1}, selection, "--merge")
		require.Contains(t, s.undo(selection, "--overwrite").stdout, "--overwrite leaves it as it is")
		s.undone(undo.Report{Restored: 1}, selection, "--into", "was:")
		s.expect("100", "HGET", "was:stats", "a")
	})
}
