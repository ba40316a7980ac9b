//go:build !e2e

// These tests let deadlines pass and write thousands of keys, so they run only in virtual time.

package main

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// transfer moves 10 between two accounts, and returns the flags that select that.
func (s *scene) transfer(from, to string) []string {
	s.t.Helper()
	return []string{"--slot", s.mistake("MULTI", "DECRBY "+from+" 10", "INCRBY "+to+" 10", "EXEC")[3]}
}

// undoTransfer undoes a transfer, and returns the flags that select that undo.
func (s *scene) undoTransfer(selection []string) []string {
	s.t.Helper()
	return []string{"--slot", s.lastWrite(s.during(func() { s.undone(undo.Report{Restored: 2}, selection) }), "b").String()}
}

func TestFilterOrOpenRangeSelectsNoUndo(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {"--kind", "deletion"}, {"--kind", "removal"}, {"--deleted", "*"}, {"--by", "default"}} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("MSET a 100 session 1")
			transfer := s.transfer("a", "b")
			first := s.during(func() { s.undone(undo.Report{Restored: 1, Deleted: 1}, transfer) })
			fails(t, cli.ExitFailure, "leaves out 1 write of earlier undos", s.undo(first[:2], flags...))
			s.send("DEL session")
			got := s.undone(undo.Report{Restored: 1}, first[:2], flags...)
			require.Contains(t, got.Findings[0].Text, "leaves out 1 write of earlier undos")
			s.expect("100  1", "MGET", "a", "b", "session")
			fails(t, cli.ExitFailure, "leaves out", s.undo(first, "--kind", "deletion"))
			s.undone(undo.Report{Restored: 2}, first)
		})
	}
}

func TestSelectedUndoReturnsWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a 100 b 100 c 100")
		first := s.transfer("b", "c")
		firstUndo := s.undoTransfer(first)
		secondUndo := s.undoTransfer(s.transfer("a", "b"))
		fails(t, cli.ExitFailure, "has both the undo", s.undo(slices.Concat(first, secondUndo), "--yes"))
		s.undone(undo.Report{Conflicts: 3}, slices.Concat(firstUndo, secondUndo))
		s.expect("100 100 100", "MGET", "a", "b", "c")
		s.undone(undo.Report{Restored: 2}, secondUndo)
		s.expect("90 110 100", "MGET", "a", "b", "c")
	})
}

func TestUndoIsNotTakenBackByAnotherOneThatReachesItsFormerValue(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a 100 b 100 c 100")
		first := s.transfer("a", "c")
		secondUndo := s.undoTransfer(s.transfer("c", "b"))
		s.undone(undo.Report{Restored: 2}, first)
		s.undone(undo.Report{Conflicts: 2}, secondUndo)
		s.expect("100 100 100", "MGET", "a", "b", "c")
	})
}

func TestOverwriteRepeatsNoHalfOfAWriteThatIsTakenBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a 100 b 100 c 100")
		first, second := s.transfer("a", "b"), s.transfer("b", "c")
		s.undone(undo.Report{Restored: 3}, slices.Concat(first, second))
		s.undone(undo.Report{Conflicts: 1, Done: 1}, second, "--overwrite")
		s.expect("100 100 100", "MGET", "a", "b", "c")
		s.undone(undo.Report{Restored: 1, Done: 1}, second, "--overwrite", "--partial")

		s.send("MSET x 100 y 100") // this undo writes no third key, so an overwrite would split no later write
		deposit, onward := s.mistake("INCRBY x 10"), s.transfer("x", "y")
		s.undone(undo.Report{Restored: 2}, slices.Concat([]string{"--slot", deposit[3]}, onward))
		s.undone(undo.Report{Conflicts: 1, Done: 1}, onward, "--overwrite")
		s.expect("100 100", "MGET", "x", "y")
	})
}

func TestOverwriteNamesTheWritesThatItSplits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a 100 b 100 c 100")
		wrong := s.transfer("a", "b")
		s.transfer("b", "a")
		s.undoTransfer(s.transfer("b", "c"))
		require.Zero(t, parse[undone](t, s.undo(wrong, "--overwrite", "--json")).Split)
		for range 100 { // a long trail forms series
			s.send("INCRBY b 0")
		}
		s.transfer("b", "c")
		got := s.undone(undo.Report{Conflicts: 2}, wrong, "--overwrite")
		require.Regexp(t, `key "c" in database 0 stays; select that write too, or add --partial`, got.Findings[0].Text)
		require.Len(t, got.Findings, 2, "no key is listed as overwritten")
		require.Zero(t, got.Discarded+got.Split)
		s.expect("100 90 110", "MGET", "a", "b", "c")

		plan := s.undo(wrong, "--overwrite", "--partial").stdout
		require.Regexp(t, `split: db 0 key "b": .* key "c" in database 0 stays`, plan)
		require.Contains(t, plan, "later writes, 1 of them only in part")
		require.EqualValues(t, 1, s.undone(undo.Report{Restored: 2}, wrong, "--overwrite", "--partial").Split)
	})
}

func TestOverwriteHoldsBackAChainOfLaterWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a 1 b 1 c 1 x 1 y 1 absent 1", "RPUSH q old", "SADD queues q")
		deletion := s.mistake("DEL a b c x y q")
		s.transfer("a", "b")
		s.transfer("b", "c")
		s.transfer("c", "outside")
		s.transfer("x", "y")
		s.send("MULTI", "SADD queues q", "RPUSH q new", "EXEC")
		require.EqualValues(t, 2, s.undone(undo.Report{Restored: 3, Conflicts: 3}, deletion, "--overwrite").Discarded)
		s.expect("-10 0 0 10 1 1", "MGET", "a", "b", "c", "outside", "x", "y")

		opening := s.transfer("x", "account")
		s.send("MULTI", "DEL account", "INCRBY y 10", "EXEC")
		s.undone(undo.Report{Conflicts: 2}, opening, "--overwrite")
		s.expect("-9 11", "MGET", "x", "y")
	})
}

func TestAWriteDuringAnOverwriteSplitsNoLaterTransfer(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a 100 b 100 c 100 d 100 e 100 f 100 g 100 h 100")
		first := s.transfer("a", "b")
		s.transfer("c", "d")
		s.transfer("e", "f")
		last := s.transfer("g", "h")
		s.transfer("d", "e")
		s.transfer("b", "c")
		s.transfer("h", "g")
		selection := []string{"--since", first[len(first)-1], "--until", last[len(last)-1]}
		got := undoAround(t.Context(), s.args(selection, "--overwrite"), func() { s.send("INCRBY f 0") })
		require.Equal(t, exitDifferent, got.status, got.stderr)
		require.Contains(t, got.stdout, "plan: restore 8 keys, and discard 3 later writes;")
		require.Contains(t, got.stdout, "restored 2 keys, and discarded 1 later write; 6 conflicts")
		s.expect("90 100 100 100 100 110 100 100", "MGET", "a", "b", "c", "d", "e", "f", "g", "h")
	})
}

func TestOverwriteCountsEachLaterWriteOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET a 1 b 1 c 1 d 1 e 1 f 1")
		deletion := s.mistake("DEL a b c d e f")
		s.send("MSET a 2 b 2", "SET b 3", "MSET c 2 d 2", "MSET e 2 f 2", "DEL e f")
		got := undoAround(t.Context(), s.args(deletion, "--overwrite", "--partial"), func() { s.send("SET a 4", "SET d 4") })
		require.Equal(t, exitDifferent, got.status)
		require.Contains(t, got.stdout, "plan: restore 6 keys, and discard 5 later writes;")
		require.Contains(t, got.stdout, "restored 4 keys, and discarded 5 later writes, 2 of them only in part; 2 conflicts")
		require.Regexp(t, `split: db 0 key "b": .* key "a" in database 0 stays`, got.stdout)
	})
}

func TestUndoReportsAMemberThatAClientAddsAgainBeforeTheRestore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SADD set ada", "SADD calm ada")
		selection := s.mistake("SADD set bob", "ZADD scored 1 bob", "SADD calm bob")
		got := undoAround(t.Context(), s.args(selection), func() { s.send("SADD set bob", "ZADD scored 1 bob") })
		require.Equal(t, exitDifferent, got.status, got.stdout)
		require.Regexp(t, `unplanned: db 0 key "set": a client has added members`, got.stdout)
		require.Contains(t, got.stdout, "restored 2 keys, and deleted 1 key; 2 keys not restored as planned")
	})
}

func TestAnnouncementOutlastsAnUndoDuringWhichItsLoopGoesOn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.fill("order:", 400, "v")
		batch := func(first, last string) {
			s.do("EVAL", "for i = ARGV[1], ARGV[2] do redis.call('DEL', 'order:' .. i) end", "0", first, last)
		}
		selection := s.during(func() { batch("1", "150") })
		succeeds(t, undoAround(t.Context(), s.args(selection), func() { batch("151", "230") }))
		require.Contains(t, s.do("INFO"), "mass_deletion0:keys=230")
	})
}

func TestOverwriteCountsNoWriteThatStays(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q 1 2")
		deletion := s.mistake("DEL q")
		s.send("RPUSH q 3")
		got := undoAround(t.Context(), s.args(deletion, "--overwrite"), func() { s.undone(undo.Report{Merged: 1, Elements: 2}, deletion, "--merge") })
		s.expect("1 2 3", "LRANGE", "q", "0", "-1")
		require.NotContains(t, got.stdout, "discarded")
	})
}

func TestMergeTellsOfADeadlineThatItsElementsLacked(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q 1 2", "RPUSH r 1 2", "RPUSH late 1 2")
		rename, deletion, late := s.mistake("RENAME q oops"), s.mistake("DEL r"), s.mistake("RENAME late other")
		s.send("RPUSH q 3", "EXPIRE q 5000", "RPUSH r 3", "EXPIRE r 5000", "RPUSH late 3")
		s.undone(undo.Report{Conflicts: 2}, rename, "--merge")
		s.send("PERSIST q")
		s.undone(undo.Report{Merged: 1, Elements: 2, Deleted: 1}, rename, "--merge")
		require.Contains(t, s.undone(undo.Report{Merged: 1, Elements: 2}, deletion, "--merge").Findings[0].Text, "would expire")

		got := undoAround(t.Context(), s.args(late, "--merge"), func() { s.send("EXPIRE late 5000") })
		require.Equal(t, exitDifferent, got.status)
		require.Contains(t, got.stdout, "given it a deadline during the undo")
	})
}

func TestMergeOverridesNoPersist(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH cart 1", "EXPIRE cart 1000")
		deletion := s.mistake("DEL cart")
		s.send("RPUSH cart 2")
		succeeds(t, undoAround(t.Context(), s.args(deletion, "--merge"), func() { s.send("EXPIRE cart 5000", "PERSIST cart") }))
		s.expect("1 2", "LRANGE", "cart", "0", "-1")
		s.expect("-1", "TTL", "cart")
	})
}

func TestTwoFlushesAreUndoneTheNewestFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q 1 2")
		older := s.mistake("FLUSHALL")
		s.send("CLIENT SETNAME another", "RPUSH q 3", "FLUSHALL", "RPUSH q 4") // the flushes of one program are one announcement
		require.Contains(t, s.undo(older, "--merge").stdout, "undo it first")
		status := retried(t, `(?s)next: .* --slot .*then: .* --slot `, at(t, s.Addrs...), "status").stdout
		for _, flag := range regexp.MustCompile(`--slot \S+`).FindAllString(status, -1) {
			require.Empty(t, parse[undone](t, s.undo(strings.Fields(flag), "--merge", "--yes", "--json")).Findings)
		}
		s.expect("1 2 3 4", "LRANGE", "q", "0", "-1")
	})
}

func TestUndoOfAnImportLeavesNoAnnouncement(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.undone(undo.Report{Deleted: 1500}, s.during(func() { s.fill("k", 1500, "v") }))
		require.NotContains(t, s.do("INFO"), "mass_deletion0")
	})
}

func TestMergeThatHasStoppedHalfwayIsNotDone(t *testing.T) {
	t.Parallel()
	for add, remove := range map[string]string{"'SADD', 'k', i": "'SREM', 'k', i", "'XADD', 'k', i .. '-0', 'f', 'v'": "'XDEL', 'k', i .. '-0'"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			repeat := func(command string, from, to, step int) {
				for first := from; first <= to; first += 500 {
					s.expect("0", "EVAL", fmt.Sprintf("for i = %d, %d, %d do redis.call(%s) end return 0", first, min(first+499, to), step, command), "0")
				}
			}
			repeat(add, 1, 3000, 1)
			removal := s.during(func() { repeat(remove, 1, 3000, 2) })
			repeat(add, 9000, 9000, 1)
			s.mergeAround(removal, "DISKV.WATCH", 1, func() {
				plan := parse[undone](t, s.undo(removal, "--json"))
				require.Equal(t, undo.Report{Conflicts: 1}, plan.Report, add)
				require.Contains(t, plan.Findings[0].Text, "--merge returns")
			})
			s.undone(undo.Report{Done: 1}, removal)
		})
	}
}

func TestUndoKeepsAMemberThatAClientHasAddedAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("SADD direct ada", "SADD scripted ada", "ZADD scored 1 ada", "SADD alone ada")
		selection := s.mistake("SADD direct bob", "SADD scripted bob", "ZADD scored 1 bob", "SADD alone bob")
		s.send("SADD direct bob", "EVAL redis.call('SADD','scripted','bob') 0", "ZADD scored 1 bob", "SREM alone nobody")
		_, err := s.plainConn.Do("ZADD", "alone", "1", "bob")
		require.ErrorContains(t, err, "WRONGTYPE")
		s.undone(undo.Report{Conflicts: 3, Restored: 1}, selection)
		s.expect("1", "SISMEMBER", "direct", "bob")
	})
}

func TestUndoTakesTheNameOfAnExpiry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		name := s.mistake("SET session 1 PX 50")[3] + ".0"
		time.Sleep(5 * time.Second)
		require.Contains(t, s.undo([]string{"--since", name}).stderr, "add --kind expiry")
		s.undone(undo.Report{Restored: 1}, []string{"--since", name, "--kind", "expiry", "--key", "session"})
	})
}

func TestEachUndoIsOneEventOnTheStatusPage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, func(o *server.Options) { o.HTTP = "127.0.0.1:0" })
		s.fill("k", 2000, "v")
		s.undone(undo.Report{Restored: 1}, s.mistake("DEL k1"))
		s.undone(undo.Report{Restored: 1}, s.mistake("DEL k2"))
		s.undone(undo.Report{Restored: 2000}, s.mistake("FLUSHALL"))
		time.Sleep(5 * time.Second)
		web := http.Client{Transport: &http.Transport{DialContext: sockets.DialContext, DisableKeepAlives: true}}
		reply, err := web.Get("http://" + s.Nodes[0].HTTPAddr() + "/cluster.json")
		require.NoError(t, err)
		defer reply.Body.Close()
		page, err := io.ReadAll(reply.Body)
		require.NoError(t, err)
		require.Equal(t, 3, strings.Count(string(page), "began an undo"), "%s", page)
	})
}
