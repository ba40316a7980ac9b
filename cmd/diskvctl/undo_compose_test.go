//go:build !e2e

// These tests run hundreds of undos, so they run only in virtual time.

package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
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
)

// slip runs a command on a key, and returns the flags that select it.
func (s *scene) slip(line string) []string {
	s.t.Helper()
	return []string{"--slot", s.lastWrite(s.mistake(line), strings.Fields(line)[1]).String()}
}

// story is a random history of three keys of one type. Each element has a name of its own, and accounts hold 300 together.
type story struct {
	*scene
	random   *rand.Rand
	kind     string
	keys     []string
	made     int
	consumed []string
	mistakes [][]string // their selections
	told     []string
}

func (s *story) elementsOf(key string) []string {
	read := map[string]string{"list": "LRANGE ? 0 -1", "set": "SMEMBERS ?", "hash": "HKEYS ?", "account": "HKEYS ?"}[s.kind]
	return texts(s.value(strings.Fields(strings.Replace(read, "?", key, 1))...).Elems)
}

// elements returns the elements of all keys, with the consumed ones.
func (s *story) elements() []string {
	all := slices.Clone(s.consumed)
	for _, key := range s.keys {
		all = append(all, slices.DeleteFunc(s.elementsOf(key), func(name string) bool { return name == "balance" })...)
	}
	return all
}

func (s *story) tell(lines ...string) {
	s.told = append(s.told, strings.Join(lines, "; "))
	for _, line := range lines {
		s.do(strings.Fields(line)...) // some fail
	}
}

func (s *story) produce(key string) {
	s.made++
	add := map[string]string{"list": "RPUSH %s e%d", "set": "SADD %s e%d", "hash": "HSET %s e%d 1", "account": "HSET %s e%d 1"}[s.kind]
	s.tell(fmt.Sprintf(add, key, s.made))
}

// removal returns a command that removes the first element of a key, and that element.
func (s *story) removal(key string) (command, name string) {
	names := slices.DeleteFunc(s.elementsOf(key), func(name string) bool { return name == "balance" })
	if len(names) == 0 {
		return "PING", ""
	}
	if s.kind != "list" {
		slices.Sort(names)
	}
	remove := map[string]string{"list": "LREM %s 1 %s", "set": "SREM %s %s", "hash": "HDEL %s %s", "account": "HDEL %s %s"}[s.kind]
	return fmt.Sprintf(remove, key, names[0]), names[0]
}

// accident returns the commands of a wrong write.
func (s *story) accident() []string {
	order := s.random.Perm(len(s.keys))
	a, b := s.keys[order[0]], s.keys[order[1]]
	removal, name := s.removal(a)
	choices := [][]string{{removal}, {"DEL " + a}, {"DEL " + a + " " + b}, {"RENAME " + a + " " + b}, {"RENAME " + a + " " + b}}
	switch s.kind {
	case "account":
		choices = [][]string{{removal}, {"HINCRBY " + a + " balance -7", "HINCRBY " + b + " balance 7"}}
	case "list":
		choices = append(choices, []string{"LTRIM " + a + " 0 0"}, []string{"LMOVE " + a + " " + b + " LEFT RIGHT"})
	case "set":
		choices = append(choices, []string{"SMOVE " + a + " " + b + " " + name})
	}
	return choices[s.random.IntN(len(choices))]
}

// proceed lets clients work and make mistakes.
func (s *story) proceed() {
	for range s.random.IntN(4) {
		switch key := s.keys[s.random.IntN(len(s.keys))]; s.random.IntN(7) {
		case 0:
			s.produce(key)
		case 1:
			if command, name := s.removal(key); name != "" {
				s.tell(command)
				s.consumed = append(s.consumed, name)
			}
		default:
			commands := s.accident()
			if s.random.IntN(5) == 0 {
				commands = append(commands, s.accident()...)
			}
			span := s.during(func() { s.tell(slices.Concat([]string{"MULTI"}, commands, []string{"EXEC"})...) })
			if first, _ := strconv.Atoi(span[1]); span[3] == strconv.Itoa(first-1) { // it has taken no slot
				continue
			}
			s.told = append(s.told, "  in slot "+span[3])
			s.mistakes = append(s.mistakes, []string{"--slot", span[3]})
		}
	}
}

// pick selects a range of the mistakes, whether or not they are undone.
func (s *story) pick() []string {
	n := len(s.mistakes)
	if n == 0 {
		return nil
	}
	first := max(n-1-s.random.IntN(4), 0)
	last := min(first+1+s.random.IntN(4), n)
	s.told = append(s.told, fmt.Sprint("undo ", s.mistakes[first:last]))
	return slices.Concat(s.mistakes[first:last]...)
}

// check requires that an undo has removed no element, has doubled none, and has kept the sum of the accounts.
func (s *story) check(before []string, context string) {
	now := s.elements()
	context += "\n" + strings.Join(s.told, "\n")
	require.Subset(s.t, now, before, context)
	require.Len(s.t, slices.Compact(slices.Sorted(slices.Values(now))), len(now), "an element is there twice: %s", context)
	if s.kind != "account" {
		return
	}
	sum := 0
	for _, key := range s.keys {
		balance, _ := strconv.Atoi(s.do("HGET", key, "balance"))
		sum += balance
	}
	require.Equal(s.t, 300, sum, context)
}

// Many stories share each undo, so that a transaction and its mark have the keys of several.
func TestOverlappingUndosLoseAndDoubleNothing(t *testing.T) {
	t.Parallel()
	for n := range seed.Range(t, size.Pick[uint64](1, 3)) {
		bubble.Test(t, func(t *testing.T) {
			scene, random := newScene(t), rand.New(rand.NewPCG(n, 0))
			stories := make([]*story, 30)
			for i := range stories {
				s := &story{scene: scene, random: random, kind: []string{"list", "list", "set", "hash", "account"}[i%5]}
				for _, name := range "pqr" {
					key := fmt.Sprintf("%c%d", name, i)
					s.keys = append(s.keys, key)
					s.produce(key)
					s.produce(key)
					if s.kind == "account" {
						s.tell("HSET " + key + " balance 100")
					}
				}
				stories[i] = s
			}
			var written int64
			for round := range 8 {
				var selection []string
				before := make([][]string, len(stories))
				for i, s := range stories {
					s.proceed()
					before[i] = s.elements()
					selection = append(selection, s.pick()...)
				}
				flags := []string{"--yes", "--json"}
				if random.IntN(3) > 0 {
					flags = append(flags, "--merge", "--end", "left")
				}
				got := parse[undone](t, scene.undo(selection, flags...))
				written += got.Restored + got.Merged
				for i, s := range stories {
					s.told = append(s.told, fmt.Sprint("  with ", flags[2:]))
					s.check(before[i], fmt.Sprintf("seed %d, round %d", n, round))
				}
			}
			require.Greater(t, written, int64(100), "refusals alone would pass too")
		})
	}
}

// bank is a random history of transfers between four accounts, and of their undos.
type bank struct {
	*scene
	random *rand.Rand
	keys   []string
	writes []string // the slots of the transfers and of the undos
	told   []string
}

func (b *bank) sum() (sum int) {
	for _, key := range b.keys {
		balance, _ := strconv.Atoi(b.do("GET", key))
		sum += balance
	}
	return sum
}

// record runs f, and remembers the slots that it takes.
func (b *bank) record(f func() string) {
	var what string
	span := b.during(func() { what = f() })
	first, _ := strconv.Atoi(span[1])
	last, _ := strconv.Atoi(span[3])
	for slot := first; slot <= last; slot++ {
		b.writes = append(b.writes, strconv.Itoa(slot))
	}
	b.told = append(b.told, fmt.Sprintf("slots %d to %d: %s => %s", first, last, what, b.do(append([]string{"MGET"}, b.keys...)...)))
}

// transfer moves a part of a balance, or all of it, which closes the account.
func (b *bank) transfer() string {
	order := b.random.Perm(len(b.keys))
	from, to, amount := b.keys[order[0]], b.keys[order[1]], strconv.Itoa(1+b.random.IntN(50))
	withdrawal := "DECRBY " + from + " " + amount
	if balance := b.do("GET", from); balance != "" && b.random.IntN(3) == 0 {
		amount = balance
		withdrawal = "DEL " + from
	}
	b.send("MULTI", withdrawal, "INCRBY "+to+" "+amount, "EXEC")
	return withdrawal + ", to " + to
}

// pick returns the flags of a random undo.
func (b *bank) pick() (flags []string) {
	recent := b.writes[max(len(b.writes)-6, 0):]
	first := b.random.IntN(len(recent))
	last := first + b.random.IntN(len(recent)-first)
	flags = [][]string{
		{"--slot", recent[last]}, {"--slot", recent[first], "--slot", recent[last]},
		{"--since", recent[first], "--until", recent[last]}, {"--since", recent[first]},
	}[b.random.IntN(4)]
	flags = append(flags, [][]string{nil, nil, nil, {"--kind", "deletion"}, {"--by", "default"}}[b.random.IntN(5)]...)
	return append(flags, [][]string{nil, nil, {"--merge"}, {"--overwrite"}}[b.random.IntN(4)]...)
}

func TestUndosOfTransfersAndOfUndosKeepTheSum(t *testing.T) {
	t.Parallel()
	for n := range seed.Range(t, size.Pick[uint64](1, 6)) {
		bubble.Test(t, func(t *testing.T) {
			scene, random, written := newScene(t), rand.New(rand.NewPCG(n, 0)), int64(0)
			for i := range 4 {
				b := &bank{scene: scene, random: random, keys: strings.Fields(fmt.Sprintf("a%d b%[1]d c%[1]d d%[1]d", i))}
				b.send("MSET " + b.keys[0] + " 1000 " + b.keys[1] + " 2000")
				b.record(b.transfer)
				for range 12 {
					for range random.IntN(3) {
						b.record(b.transfer)
					}
					var got undone
					b.record(func() string {
						flags := b.pick()
						o := b.undo(flags, "--yes", "--json")
						if o.status == cli.ExitFailure {
							require.Regexp(t, "matches no write|has both the undo", o.stdout+o.stderr)
						} else {
							got = parse[undone](t, o)
						}
						return fmt.Sprintf("undo %v: status %d, %+v", flags, o.status, got.Report)
					})
					written += got.Restored + got.Deleted
					require.Equal(t, 3000, b.sum(), "seed %d\n%s", n, strings.Join(b.told, "\n"))
				}
			}
			require.Positive(t, written, "refusals alone would pass too")
		})
	}
}

func TestUndoBuildsOnNoRestoreThatPrecedesItsSelection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH q a", "RPUSH r x y")
		rename, deletion := s.slip("RENAME r q"), s.slip("DEL q")
		s.undone(undo.Report{Restored: 2}, slices.Concat(rename, deletion))
		s.undone(undo.Report{Conflicts: 1}, deletion, "--merge", "--end", "left")
		trim := s.slip("LPOP q")
		got := s.undone(undo.Report{Conflicts: 1}, slices.Concat(deletion, trim))
		require.Contains(t, got.Findings[0].Text, "begin the selection at slot "+trim[1])
		s.undone(undo.Report{Restored: 1}, trim)
		s.expect("a", "LRANGE", "q", "0", "-1")
	})
}

func TestUndoShowsInTheLogThatATransientKeyIsTakenBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("RPUSH a job")
		rename, deletion := s.slip("RENAME a b"), s.slip("DEL b")
		s.undone(undo.Report{Restored: 1, Done: 1}, slices.Concat(rename, deletion))
		s.undone(undo.Report{Done: 2}, slices.Concat(rename, deletion))
		s.undone(undo.Report{Conflicts: 1}, deletion)
		s.expect("0", "EXISTS", "b")
	})
}

func TestMergeIgnoresTheWritesThatAnUndoHasTakenBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.send("ZADD z 1 a 2 b")
		rename := s.slip("RENAME z other")
		s.send("ZADD z 3 c")
		s.undone(undo.Report{Restored: 2}, s.slip("RENAME other z"))
		s.undone(undo.Report{Merged: 1, Elements: 2, Deleted: 1}, rename, "--merge")
		s.expect("a b c", "ZRANGE", "z", "0", "-1")
	})
}

func TestUndoTakesNoLogThatItLacksAsEmpty(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		do := at(t, masters.Addrs...)
		one := inproc.StartSharded(t, masters, 1, 1, withForwarding, keepingItsLog)
		two := inproc.StartSharded(t, masters, 2, 1, withForwarding, keepingItsLog)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		s := &scene{dialPlain(t, one.Addrs[0]), one, "diskv://" + one.Addrs[0]}
		s.send("RPUSH {b}q a", "SET {b}token old")
		since := []string{"--since", time.Now().Format(time.RFC3339Nano)}
		deletion := append(s.mistake("DEL {b}q {b}token"), "--group", "1")
		s.send("RPUSH {b}q b")
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))
		succeeds(t, do("shard", "move", shard.Of([]byte("b")).String(), "2"))
		s.undone(undo.Report{Restored: 1, Merged: 1, Elements: 1}, deletion, "--merge")
		s.send("DEL {b}token")
		succeeds(t, do("shard", "leave", "2"))

		got := s.undone(undo.Report{Conflicts: 2}, deletion, "--merge")
		require.Contains(t, got.Findings[0].Text, "was in group 2")
		s.expect("a b", "LRANGE", "{b}q", "0", "-1")
		require.Contains(t, s.undo(deletion, "--into", "old:").stdout, "the later log is incomplete")
		fails(t, cli.ExitFailure, "no history of group 2", s.undo(since))
	})
}
