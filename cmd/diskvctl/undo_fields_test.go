//go:build !e2e

package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/history"
	"diskv/tests/support/bubble"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

func TestFieldsKeepTheWritesThatFollowTheirPlan(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("HSET a email old", "HSET b email old", "HSET c email old", "HSET calm email old", "ZADD z 1 ann")
		deploy := s.mistake("HSET a email null", "HSET b email null", "HSET c email null", "HSET calm email null", "ZADD z 0 ann")
		s.send("HSET a visits 1", "HSET b visits 1", "HSET c visits 1", "ZADD z 5 bob")
		got := undoAround(t.Context(), s.args(deploy, "--fields"), func() {
			s.send("HSET a email new", "HINCRBY b visits 1", "DEL c", "HSET calm visits 1", "ZINCRBY z 3 ann")
		})
		require.Contains(t, got.stdout, "restored 0 keys, and returned 2 replaced fields; 3 conflicts left alone")
		s.expect("new 1", "HMGET", "a", "email", "visits")
		s.expect("old 2", "HMGET", "b", "email", "visits")
		s.expect("0", "EXISTS", "c")
		s.expect("old 1", "HMGET", "calm", "email", "visits")
		s.expect("3", "ZSCORE", "z", "ann")
		fails(t, cli.ExitUsage, "leave out --into and --overwrite", s.undo(deploy, "--fields", "--overwrite"))
	})
}

func TestFieldsReturnToAKeyThatNeverRests(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		last, want string // the write just before the script, and the result
		report     undo.Report
	}{
		{"PING", "on", undo.Report{Merged: 1, ReplacedFields: 1}},
		{"HSET config mode new", "new", undo.Report{Conflicts: 1}},
		{"HSET config mode off", "on", undo.Report{Merged: 1, ReplacedFields: 1, Unplanned: 1}},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t)
			s.send("HSET config mode on")
			deploy := s.mistake("HSET config mode off")
			s.send("HSET config hits 0")
			hits := 0
			u := s.planTapped(deploy, undo.Options{Fields: true}, func(request []byte) {
				if bytes.Contains(request, []byte("DISKV.EXEC")) {
					hits++
					s.send("HINCRBY config hits 1")
				}
				if bytes.Contains(request, []byte("redis.call")) {
					s.send(c.last)
				}
			})
			report, err := u.Apply(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.report, report, c.last)
			s.expect(fmt.Sprint(c.want, " ", hits), "HMGET", "config", "mode", "hits")
		})
	}
}

func TestScoresReturnToASortedSetThatNeverRestsInACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newShardedScene(t)
		s.send("ZADD {b}board 1 ann 2 bob 3 eve 4 joe")
		time.Sleep(5 * time.Second)
		deploy := s.mistake("ZADD {b}board 0.1 ann 1e30 bob -inf eve", "ZREM {b}board joe")
		s.send("ZADD {b}board 5 hits")
		u := s.planTapped(deploy, undo.Options{Fields: true, Selection: &history.Selection{Group: 2}}, func(request []byte) {
			if bytes.Contains(request, []byte("DISKV.EXEC")) {
				s.send("ZINCRBY {b}board 1 hits")
			}
		})
		report, err := u.Apply(t.Context())
		require.NoError(t, err)
		require.Equal(t, undo.Report{Merged: 1, Elements: 1, ReplacedFields: 3}, report)
		s.expect("ann 1 bob 2 eve 3 joe 4", "ZRANGE", "{b}board", "0", "3", "WITHSCORES")
	})
}

func TestFieldsOfTwoMistakesReturnTheNewestFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		fill := func(value string) {
			s.expect("0", "EVAL", "for i = 1, 1500 do redis.call('HSET', 'h', i, ARGV[1]) end return 0", "0", value)
		}
		fill("old")
		first := s.during(func() { fill("wrong") })
		second := s.during(func() { fill("worse") })
		s.send("HSET h visits 1")
		s.undone(undo.Report{Conflicts: 1}, first, "--fields")
		s.undone(undo.Report{Merged: 1, ReplacedFields: 1500}, second, "--fields")
		s.undone(undo.Report{Merged: 1, ReplacedFields: 1500}, first, "--fields")
		s.undone(undo.Report{Done: 1}, first, "--fields")
		s.expect("old old 1", "HMGET", "h", "1", "1500", "visits")
	})
}

// Each value is written once, so the test knows who has written what a field has.
func TestFieldsRemoveOnlyTheValuesOfMistakesThatThePlanHasCounted(t *testing.T) {
	t.Parallel()
	for n := range seed.Range(t, size.Pick[uint64](3, 30)) {
		bubble.Test(t, func(t *testing.T) {
			s, random := newScene(t), rand.New(rand.NewPCG(n, 0))
			culprit := dialPlain(t, s.Addrs[0])
			culprit.send("CLIENT SETNAME culprit")
			const keys = 12
			for k := range keys {
				s.send(fmt.Sprintf("HSET k%d 0 old 1 old 2 old", k))
			}
			for i := range 80 {
				c, who := s.plainConn, "app"
				if random.IntN(2) == 0 {
					c, who = culprit, "wrong"
				}
				field := func() string { return fmt.Sprint("k", random.IntN(keys), " ", random.IntN(4)) }
				set := func() string { return fmt.Sprint("HSET ", field(), " ", who, i) }
				c.send([][]string{{set()}, {set()}, {set()}, {"HDEL " + field()}, {"MULTI", set(), set(), "EXEC"}}[random.IntN(5)]...)
			}
			for k := range keys { // each key is a conflict, so none is restored whole
				s.send(fmt.Sprintf("HSET k%d visits 1", k))
			}
			for _, partial := range []string{"--partial=false", "--partial", "--partial"} {
				before := s.state(1)
				got := parse[undone](t, s.undo([]string{"--since", "1", "--client", "culprit"}, "--fields", partial, "--yes", "--json"))
				var replaced int64
				for key, after := range s.state(1) {
					for name, was := range before[key].Fields {
						if now := after.Fields[name].Content; now != was.Content {
							require.True(t, strings.HasPrefix(was.Content, "wrong") && now != "", "seed %d: %s %s was %s, and is %s", n, key, name, was.Content, now)
							replaced++
						}
					}
				}
				require.Equal(t, got.ReplacedFields, replaced, "seed %d", n)
			}
			require.Zero(t, parse[undone](t, s.undo([]string{"--since", "1", "--client", "culprit"}, "--fields", "--partial", "--json")).Merged, "seed %d", n)
		})
	}
}
