//go:build !e2e

// These tests wait for deadlines and for the timers of the archive, so they run only in virtual time.

package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/shard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
	"diskv/tests/support/workload"
)

func TestUndoKnowsExpiryAndEviction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("MSET shortened old evicted old", "SET saved old PX 2000", "SET brief old PX 2000", "HSET fields f old", "HPEXPIRE fields 2000 FIELDS 1 f")
		selection := s.during(func() {
			s.send("MULTI", "PEXPIRE shortened 1", "EXPIRE evicted 9000", "SET saved wrong", "DEL brief fields", "EXEC")
		})
		time.Sleep(3 * time.Second)
		s.send("CONFIG SET maxmemory-policy volatile-random", "CONFIG SET maxmemory 1")
		require.Eventually(t, func() bool { return s.do("EXISTS", "evicted") == "0" }, patience, 10*time.Millisecond)
		s.send("CONFIG SET maxmemory 0")
		got := s.undone(undo.Report{Restored: 2, Deleted: 1, Expired: 2}, selection)
		require.Len(t, got.Findings, 3)
		require.Contains(t, fmt.Sprint(got.Findings), "its former deadline has passed")
		require.Equal(t, map[string]keyState{"0 shortened": s.stateOf("shortened"), "0 evicted": s.stateOf("shortened")}, s.state(1))
		s.expect("old", "GET", "evicted")
		s.expect("-1", "TTL", "evicted")
	})
}

func TestUndoWaitsForTheArchive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		s := newScene(t, archivingTo(location))
		s.from = location
		s.send("MSET a old b old c old")
		time.Sleep(5 * time.Second)
		since := time.Now().Format(time.RFC3339Nano)
		s.send("DEL a b c")
		slot := fmt.Sprint(s.info("slot_applied"))
		s.send("SET a new")
		got := undoAround(t.Context(), s.args([]string{"--slot", slot}), func() { s.send("SET b new") })
		require.Contains(t, got.stdout, "restored 1 key; 2 conflicts", got.stderr)
		s.expect("new new old", "MGET", "a", "b", "c")
		s.undone(undo.Report{Restored: 2, Done: 1}, []string{"--since", since})
		s.expect("old old old", "MGET", "a", "b", "c")

		selection := s.mistake("DEL a")
		time.Sleep(5 * time.Second)
		succeeds(t, at(t, s.Addrs...)("option", "set", "archive", ""))
		time.Sleep(5 * time.Second)
		s.send("SET a unseen")
		succeeds(t, at(t, s.Addrs...)("option", "set", "archive", location))
		fails(t, cli.ExitFailure, "which may hide a later write", s.undo(selection, "--yes"))
		s.undone(undo.Report{Restored: 1}, selection, "--into", "was:")
		s.expect("unseen old", "MGET", "a", "was:a")
		s.undone(undo.Report{Restored: 1}, selection, "--overwrite")
		s.expect("old", "GET", "a")
	})
}

func TestUndoRefusesALocationThatMayMissWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, other := newScene(t), newScene(t)
		other.send("SET k old", "DEL k")
		s.send("MSET k old stays 1")
		selection := s.mistake("DEL k")
		s.from = other.from
		fails(t, cli.ExitFailure, "the location belongs to another group, or to the time before a restore", s.undo(selection, "--yes"))

		s.from = t.TempDir()
		succeeds(t, at(t, s.Addrs...)("backup", "--to", s.from))
		later := s.mistake("SET k new")
		fails(t, cli.ExitFailure, "has not reached the present within 3s", s.undo(later, "--yes", "--timeout", "3s"))
		fails(t, cli.ExitFailure, "the selection begins before the history", s.undo(selection, "--yes"))
		s.expect("new", "GET", "k")
	})
}

func TestUndoRestoresValuesOnDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, inproc.Spilling)
		s.FillCold()
		before := s.state(1)
		s.undone(undo.Report{Restored: int64(len(before))}, s.mistake("FLUSHALL"))
		require.Equal(t, before, s.state(1))
	})
}

func TestUndoFollowsShardsBetweenGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		masters := inproc.StartShardmasters(t, 1, archivingTo(location))
		do := at(t, masters.Addrs...)
		var groups []*inproc.Group
		for id := range uint64(2) {
			groups = append(groups, inproc.StartSharded(t, masters, id+1, 1, withForwarding, archivingTo(location)))
			succeeds(t, do("shard", "join", fmt.Sprint(id+1), groups[id].Addrs[0]))
		}
		move := func(tag, to string) { succeeds(t, do("shard", "move", shard.Of([]byte(tag)).String(), to)) }
		s := &scene{dialPlain(t, groups[1].Addrs[0]), groups[1], location}
		move("a", "2")
		move("b", "2")
		move("c", "1")
		for range 30 { // so the slots of a key decrease when it moves to group 1
			s.send("INCR {a}count")
		}
		s.send("MSET {a}deleted old {a}wrong old {a}written old {a}recreated old", "MSET {b}deleted old {b}wrong old {b}written old", "SET {c}deleted old")
		time.Sleep(5 * time.Second)
		selection := []string{"--since", time.Now().Format(time.RFC3339Nano)}
		inSecond := s.mistake("DEL {a}deleted {a}written {a}recreated", "SET {a}wrong wrong", "DEL {b}deleted {b}written", "SET {b}wrong wrong", "DEL {c}deleted")
		time.Sleep(time.Second)
		selection = append(selection, "--until", time.Now().Format(time.RFC3339Nano))
		time.Sleep(time.Second)
		move("a", "1")
		s.send("MSET {a}written new {a}recreated new", "DEL {a}recreated")

		fails(t, cli.ExitUsage, "add --group", s.undo(inSecond))
		plan := s.undo(inSecond, "--group", "2")
		require.Contains(t, plan.stdout, "would restore 5 keys; 2 conflicts", plan.stderr)
		s.from = groups[1].Options[0].Dir
		fails(t, cli.ExitFailure, "has no history of group 1", s.undo(inSecond, "--group", "2", "--yes"))
		s.from = location

		got := undoAround(t.Context(), s.args(selection), func() {
			move("b", "1")
			s.send("SET {b}written new")
			move("b", "2")
		})
		require.Contains(t, got.stdout, "restored 5 keys; 3 conflicts", got.stderr)
		s.expect("old old new ", "MGET", "{a}deleted", "{a}wrong", "{a}written", "{a}recreated")
		s.expect("old old new", "MGET", "{b}deleted", "{b}wrong", "{b}written")
		s.expect("old", "GET", "{c}deleted")
		_, command, _ := strings.Cut(got.stdout, "the exact command is: diskvctl ")
		command, _, _ = strings.Cut(command, "\n")
		require.Contains(t, ctl(t, strings.Fields(command)...).stdout, "restored 0 keys; 5 keys already done; 3 conflicts")
	})
}

func TestUndoFollowsShardsToANewGroupAndFromAFormerOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		masters := inproc.StartShardmasters(t, 1, archivingTo(location))
		do := at(t, masters.Addrs...)
		one, two := inproc.StartSharded(t, masters, 1, 1, withForwarding), inproc.StartSharded(t, masters, 2, 1, withForwarding)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		first := dialPlain(t, one.Addrs[0])
		first.send("SET a old", "SET b old", "SET c old", "SET d old")
		time.Sleep(15 * time.Second)
		selection := []string{"--since", time.Now().Format(time.RFC3339Nano)}
		first.send("DEL a", "SET b wrong", "DEL c", "SET d wrong")
		selection = append(selection, "--until", time.Now().Format(time.RFC3339Nano))
		time.Sleep(10 * time.Millisecond)
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))
		succeeds(t, do("shard", "leave", "1"))
		s := &scene{dialPlain(t, two.Addrs[0]), two, location}
		s.send("SET c new", "DEL c", "SET d new") // before the new group has taken the archive
		time.Sleep(15 * time.Second)
		got := s.undone(undo.Report{Restored: 2, Conflicts: 2}, selection)
		require.Contains(t, got.Findings[len(got.Findings)-1].Text, "before the history of that group begins")
		s.expect("old", "GET", "a")
		s.expect("old", "GET", "b")
	})
}

// withoutExpired removes the keys and fields whose deadlines have passed.
func withoutExpired(state map[string]keyState, now int64) map[string]keyState {
	maps.DeleteFunc(state, func(_ string, s keyState) bool {
		return s.Deadline != -1 && s.Deadline <= now || s.Fields != nil && len(withoutExpired(s.Fields, now)) == 0
	})
	return state
}

func TestUndoReturnsToTheStateBeforeRandomWrites(t *testing.T) {
	t.Parallel()
	const databases = 3
	for n := range seed.Range(t, size.Pick[uint64](1, 2)) {
		bubble.Test(t, func(t *testing.T) {
			s, steps := newScene(t), workload.New(n, workload.Options{Databases: databases, Lifetimes: []int{50, 500, 900000}})
			work := func(count int) {
				for range count {
					step := steps.Next()
					s.send(fmt.Sprint("SELECT ", step.DB))
					for _, args := range step.Commands {
						s.do(args...) // some fail
					}
					time.Sleep(20 * time.Millisecond)
				}
			}
			for round := range 4 {
				work(40)
				want := s.state(databases)
				selection := s.during(func() {
					work(1 + 10*round)
					s.send("INCR mistakes")
				})
				later := slices.Sorted(maps.Keys(s.state(databases)))[0] // a client goes on with one key
				db, key, _ := strings.Cut(later, " ")
				s.send("SELECT "+db, "SET "+key+" later")
				want[later] = s.stateOf(key)
				live := s.state(databases)
				got := s.undo(selection, "--yes", "--json", "--list", "9999")
				require.Contains(t, []int{cli.ExitOK, exitDifferent}, got.status, got.stderr)
				for _, f := range parse[undone](t, got).Findings { // a key that is held back stays as it is
					var db int
					var key string
					if _, err := fmt.Sscanf(f.String(), "db %d key %q", &db, &key); err != nil || f.Kind != string(undo.Conflict) {
						continue
					}
					name := fmt.Sprint(db, " ", key)
					delete(want, name)
					if kept, exists := live[name]; exists {
						want[name] = kept
					}
				}
				state := s.state(databases)
				now := time.Now().UnixMilli()
				require.Equal(t, withoutExpired(want, now), withoutExpired(state, now), "seed %d, round %d\n%s", n, round, got.stdout)
				s.send("DEL mistakes")
			}
		})
	}
}

func TestUndoNamesTheArchiveIfAMemberLacksTheSlot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		s := newScene(t, archivingTo(location))
		s.from = "diskv://" + s.Addrs[0]
		s.send("MSET k old stays 1")
		time.Sleep(5 * time.Second)
		selection := s.mistake("DEL k")
		for range 3 {
			s.send("SET other 1", "SAVE")
			time.Sleep(5 * time.Second)
		}
		got := s.undo(selection)
		fails(t, cli.ExitFailure, "--from "+location, got)
		require.NotContains(t, got.stderr, "option set archive")
	})
}
