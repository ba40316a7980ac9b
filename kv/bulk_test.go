package kv

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/work"
	"diskv/shard"
	"diskv/tests/support/size"
)

func newBulkStore() *Store {
	s := New()
	s.RaiseLevel(release.Second)
	return s
}

func applyArgs(s *Store, args ...[]byte) string {
	return applyWords(s, func() [][]byte { return args })
}

// twins runs each command in bulk, and at feature level 0.1, which works element by element.
type twins struct {
	t            *testing.T
	rnd          *rand.Rand
	single, bulk *Store
}

func newTwins(t *testing.T, seed uint64) *twins {
	t.Helper()
	return &twins{t, rand.New(rand.NewPCG(seed, 1)), New(), newBulkStore()}
}

// do requires the same reply, and the same elements at the keys.
func (w *twins) do(args [][]byte, keys ...string) string {
	w.t.Helper()
	want, got := applyArgs(w.single, args...), applyArgs(w.bulk, args...)
	if want[0] == ',' || strings.Contains(want, "\n,") { // the pattern is slow on large payloads
		want = doubleLine.ReplaceAllStringFunc(want, shortened)
	}
	if want[0] == '~' { // the form of a set decides its order
		want, got = sortedLines(want), sortedLines(got)
	}
	require.Equal(w.t, want, got, "%.12q", args[:min(len(args), 12)])
	require.NotContains(w.t, want, "work budget")
	for _, key := range keys {
		require.True(w.t, slices.Equal(elementsAt(w.single, key), elementsAt(w.bulk, key)), "%.12q: %s", args[:min(len(args), 12)], key)
	}
	return got
}

var doubleLine = regexp.MustCompile(`(?m)^,-?[0-9][-+.e0-9]*`)

// shortened gives a double of feature level 0.1 its later text.
func shortened(line string) string {
	f, _ := strconv.ParseFloat(line[1:], 64)
	return string(resp.AppendShortest([]byte{','}, f))
}

func sortedLines(text string) string {
	return strings.Join(slices.Sorted(strings.Lines(text)), "")
}

// elementsAt returns the elements of a collection, in an order that its form does not change.
func elementsAt(s *Store, key string) (elements []string) {
	v := Collection{Kind: TypeList, Entries: storedEntries(s, key)}
	if kind := applyWords(s, words("TYPE "+key)); kind != "+none\r\n" {
		v.Kind = map[string]Type{"+set": TypeSet, "+hash": TypeHash, "+zset": TypeZSet, "+list": TypeList}[strings.TrimSpace(kind)]
		if err := v.Check(); err != nil {
			panic(err)
		}
	}
	for element := range v.Elements() {
		elements = append(elements, string(slices.Concat(element[0], []byte{0}, element[len(element)-1])))
	}
	if v.Kind == TypeSet || v.Kind == TypeHash {
		slices.Sort(elements)
	}
	return elements
}

func (w *twins) pick(choices ...string) string { return choices[w.rnd.IntN(len(choices))] }

// line returns a head, and a random number of random elements. In the format of an element, n
// stands for a name, s for a score, v for a value and p for a position.
func (w *twins) line(head, format string) [][]byte {
	args, names := words(head)(), 10<<w.rnd.IntN(9)
	for range 1 + w.rnd.IntN(1<<w.rnd.IntN(12)) {
		for _, kind := range format {
			switch n := w.rnd.IntN(names); kind {
			case 'n':
				args = append(args, fmt.Append(nil, n, strings.Repeat("0", 300*(n%400/399))))
			case 's':
				args = append(args, []byte(w.pick("0", "1", "2", "-3", "0.1", "1e9", "inf", "-inf", fmt.Sprint(n))))
			case 'v':
				args = append(args, make([]byte, []int{n % 9, 1200}[n%50/49]))
			default:
				args = append(args, fmt.Append(nil, n%9), fmt.Append(nil, n%7))
			}
		}
	}
	return args
}

func TestBulkEditsEqualSingleOnes(t *testing.T) {
	w := newTwins(t, 1)
	for range size.Pick(150, 300) {
		from := w.rnd.IntN(2) * w.rnd.IntN(600)
		ranks := fmt.Sprint(from, " ", []int{-1, -9, from + 1<<w.rnd.IntN(10)}[w.rnd.IntN(3)])
		switch w.rnd.IntN(14) {
		case 0:
			w.do(w.line(w.pick("SADD s", "SREM s"), "n"), "s")
		case 1:
			w.do(w.line("HSET h", "nv"), "h")
		case 2:
			w.do(w.line("HDEL h", "n"), "h")
		case 3, 4, 5:
			w.do(w.line("ZADD z "+w.pick("", "", "CH", "NX", "XX CH", "GT CH", "LT"), "sn"), "z")
		case 6:
			w.do(w.line("GEOADD z CH", "pn"), "z")
		case 7:
			w.do(w.line("ZREM z", "n"), "z")
		case 8:
			w.do(words(w.pick("ZREMRANGEBYRANK z "+ranks, fmt.Sprint("ZPOPMAX z ", from)))(), "z")
		case 9:
			w.do(words("ZRANGESTORE y z "+ranks)(), "y")
		case 10:
			w.do(w.line(w.pick("LPUSH l", "RPUSH l"), w.pick("n", "s")), "l")
		case 11:
			w.do(words("LREM l "+w.pick("0 ", "40 ", "-70 ")+w.pick("0", "1", "2", "-3", "inf"))(), "l")
		case 12:
			w.do(words("GEOSEARCH z FROMLONLAT 3 3 BYRADIUS 900 km WITHDIST " + w.pick("ASC", "DESC", "COUNT 9", "DESC COUNT 99"))())
		default:
			w.do(words("GEOSEARCHSTORE y z FROMLONLAT 3 3 BYRADIUS 500 km STOREDIST")(), "y")
		}
	}
}

func TestManyKnownMembersAreNoChange(t *testing.T) {
	s := newBulkStore()
	args := [][]byte{[]byte("SADD"), []byte("s"), []byte("a")}
	applyArgs(s, args...)
	s.ResetUnsaved()
	require.Equal(t, ":0\r\n", applyArgs(s, append(args, slices.Repeat(args[2:], 1000)...)...))
	require.Zero(t, s.Counts().Unsaved)
}

func TestBulkCombinationsEqualSearches(t *testing.T) {
	w := newTwins(t, 2)
	for range 25 {
		w.do(words("DEL s t u y z")())
		for _, key := range []string{"s", "t", "u"} {
			w.do(w.line("SADD "+key, "n"))
		}
		w.do(w.line("ZADD y", "sn"))
		w.do(w.line("ZADD z", "sn"))
		for _, operation := range []string{"UNION", "INTER", "DIFF"} {
			var sets, mixed, weights string
			n := 1 + w.rnd.IntN(5)
			for range n {
				sets += w.pick(" s", " t", " u", " s", " t", " u", " none")
				mixed += w.pick(" s", " t", " y", " z", " y", " z", " none")
				weights += w.pick(" 1", " 0", " -1", " 0.3", " inf")
			}
			w.do(words("S" + operation + sets)())
			w.do(words("S"+operation+"STORE x"+sets)(), "x")
			w.do(words(fmt.Sprint("SINTERCARD ", n, sets, w.pick("", " LIMIT 5")))())
			mixed = fmt.Sprint(" ", n, mixed)
			w.do(words("ZINTERCARD" + mixed + w.pick("", " LIMIT 5"))())
			if operation != "DIFF" {
				mixed += " WEIGHTS" + weights + " AGGREGATE " + w.pick("SUM", "SUM", "MIN", "MAX")
			}
			w.do(words("Z" + operation + mixed + " WITHSCORES")())
			w.do(words("Z"+operation+"STORE x"+mixed)(), "x")
		}
	}
}

func TestBulkSortsEqualPlainOnes(t *testing.T) {
	w := newTwins(t, 3)
	for i := range 300 {
		w.do(words(fmt.Sprint("SET w", i, " ", w.rnd.IntN(20)-5))())
	}
	for range 100 {
		w.do(words("DEL k")())
		w.do([][][]byte{w.line("RPUSH k", w.pick("n", "s", "nv")), w.line("SADD k", "n"), w.line("ZADD k", "sn")}[w.rnd.IntN(3)])
		options := w.pick("", " BY w*", " BY nosort") + w.pick("", " ALPHA") + w.pick("", " DESC") +
			w.pick("", " LIMIT 0 10", " LIMIT 70 -1", " LIMIT 40 100") + w.pick("", " GET w* GET #")
		w.do(words("SORT k" + options)())
		w.do(words("SORT k"+options+" STORE x")(), "x")
	}
}

func payloadOf(tb testing.TB, reply string) []byte {
	tb.Helper()
	size, rest, _ := strings.Cut(reply[1:], "\r\n")
	n, _ := resp.ParseInt([]byte(size))
	require.Len(tb, rest, int(n)+len("\r\n"))
	return []byte(rest[:n])
}

func restoreArgs(key string, payload []byte) [][]byte {
	return append(words("RESTORE "+key+" 0")(), payload, []byte("REPLACE"))
}

func TestPayloadsInPartsEqualWholeOnes(t *testing.T) {
	w := newTwins(t, 4)
	for _, n := range []int{3, 1024, 5000} {
		for _, fill := range []func() [][]byte{
			joined(words("RPUSH k"), distinct(2*n)), joined(words("SADD k"), distinct(n)),
			joined(words("HSET k big $half"), pairs(n)), joined(words("ZADD k"), scoredMembers("%d.5", n)),
		} {
			w.do(words("DEL k")())
			w.do(fill())
			w.do(restoreArgs("x", payloadOf(t, w.do(words("DUMP k")()))), "x")
			require.True(t, slices.Equal(elementsAt(w.bulk, "k"), elementsAt(w.bulk, "x")))
		}
		require.Equal(t, "+OK\r\n", w.do(restoreArgs("x", pendingStream(1, n))))
		w.do(words("DUMP x")())
		require.NoError(t, w.bulk.CheckCollections())
	}
	w.do(words("SET k $half")())
	w.do(words("DUMP k")())
	require.Equal(t, "+OK\r\n", w.do(restoreArgs("x", listpackBomb("\x12\x01\x02", "\x01\x01", 40)), "x"))
}

func TestRepeatsInDistantPartsAreRefused(t *testing.T) {
	s, names := newBulkStore(), distinct(6000)()
	names = append(names, names[0], names[1])
	for _, kind := range []rdb.Kind{rdb.KindSet, rdb.KindHash, rdb.KindZSet} {
		v := rdb.Value{Kind: kind, Strings: names, Scores: make([]float64, len(names))}
		require.Equal(t, "-ERR Bad data format\r\n", applyArgs(s, restoreArgs("k", v.Encode())...))
	}
	require.Zero(t, s.Keys())
}

func TestManyPoppedMembersAreRandom(t *testing.T) {
	s, popped := newBulkStore(), map[string]int{}
	applyWords(s, joined(words("SADD all"), distinct(600)))
	all := elementsAt(s, "all")
	for range 60 {
		applyWords(s, words("COPY all k REPLACE"))
		reply := applyWords(s, words("SPOP k 300"))
		require.True(t, strings.HasPrefix(reply, "~300\r\n"))
		members := elementsAt(s, "k")
		for line := range strings.Lines(reply) {
			if member := strings.TrimSpace(line); member[0] == '{' {
				members = append(members, member+"\x00"+member)
				popped[member]++
			}
		}
		slices.Sort(members)
		require.True(t, slices.Equal(all, members))
	}
	require.Len(t, popped, 600)
	for _, times := range popped {
		require.InDelta(t, 30, times, 20)
	}
}

// bulkKeys are the keys that bulkCases read.
var bulkKeys = []string{"set", "other", "hash", "zset", "list", "same", "geo", "stream"}

// stockInBulk gives each of bulkKeys n elements. Half of the members of other are in set.
func stockInBulk(n int) *Store {
	s := newBulkStore()
	for _, line := range []string{"SADD set $m", "SADD other $even", "HSET hash $m:v", "ZADD zset $s:m", "RPUSH list $s", "RPUSH same $bit", "GEOADD geo $p:m"} {
		runWithin(s, new(work.Of(1<<50)), bulkLine(s, line, n))
	}
	runWithin(s, new(work.Of(1<<50)), restoreArgs("stream", pendingStream(1, n/10)))
	return s
}

// bulkCases has a command for each path in bulk.
var bulkCases = []string{
	"SADD x $m", "SADD set $new/50", "SADD set $new/2", "SREM set $m/50", "SREM set $m", "HSET x $m:v", "HSET hash $m:v/50", "HDEL hash $m/2",
	"ZADD x $s:m", "ZADD zset $s:new/100", "ZADD zset $s:new/2", "ZREM zset $m/100", "ZREM zset $m/2", "GEOADD x $p:m", "RPUSH x $s", "LREM same 0 1",
	"SPOP set $n/2", "ZPOPMIN zset $n/2", "ZREMRANGEBYRANK zset 0 $n/100", "ZREMRANGEBYRANK zset 0 $n/2", "ZRANGESTORE x zset 1 $n/2",
	"SUNIONSTORE x set other", "SINTERSTORE x set other", "SDIFFSTORE x set other", "SINTERCARD 2 set other", "SUNION set other",
	"ZUNIONSTORE x 2 zset set", "ZINTERSTORE x 2 zset other", "ZDIFFSTORE x 2 zset other", "ZUNION 2 zset other WITHSCORES",
	"SORT list LIMIT 0 10", "SORT list STORE x", "SORT set ALPHA DESC", "GEOSEARCHSTORE x geo FROMLONLAT 0 0 BYRADIUS 9000 km ASC",
	"DUMP list", "DUMP hash", "DUMP zset", "DUMP stream",
	"RESTORE x 0 @list", "RESTORE x 0 @set", "RESTORE x 0 @hash", "RESTORE x 0 @zset", "RESTORE x 0 @stream",
}

// bulkLine expands a line for collections of n elements. @key is a payload, $n a number, and any
// other $word stands for n elements. A suffix such as /50 divides n.
func bulkLine(s *Store, line string, all int) (args [][]byte) {
	for word := range strings.FieldsSeq(line) {
		word, share, _ := strings.Cut(word, "/")
		divisor, _ := resp.ParseInt([]byte(share))
		n := all / int(max(divisor, 1))
		switch {
		case word == "$n":
			args = append(args, fmt.Append(nil, n))
		case word[0] == '@':
			reply := runWithin(s, new(work.Of(1<<50)), words("DUMP "+word[1:])())
			args = append(args, reply[slices.Index(reply, '\n')+1:len(reply)-2])
		case word[0] == '$':
			for i := range n {
				args = appendElement(args, word[1:], i, i*104729%all)
			}
		default:
			args = append(args, []byte(word))
		}
	}
	return args
}

func appendElement(args [][]byte, format string, i, scattered int) [][]byte {
	for part := range strings.SplitSeq(format, ":") {
		switch part {
		case "s", "v":
			args = append(args, fmt.Append(nil, scattered))
		case "p":
			args = append(args, fmt.Append(nil, scattered%50, ".", i), fmt.Append(nil, i%50, ".", scattered))
		case "bit":
			args = append(args, fmt.Append(nil, i%2))
		case "even":
			args = append(args, fmt.Append(nil, "m", 2*i))
		default:
			args = append(args, fmt.Append(nil, part, i))
		}
	}
	return args
}

// runWithin runs a logged command with a budget. Only the creation of one of bulkKeys lasts.
func runWithin(s *Store, budget *work.Budget, args [][]byte) []byte {
	spec, _ := Find(args)
	before := storedEntries(s, string(args[1]))
	c := command.Call{Logged: true, Args: args, Crossed: true, MaxValue: largest, Budget: budget}
	s.connect(&c, 0)
	c.Run(spec)
	if before.Len() == 0 && slices.Contains(bulkKeys, string(args[1])) {
		s.commitRemovals()
	} else {
		s.space.RollBack()
	}
	return c.Out
}

func TestBulkWorkPausesStopsAndHoldsMemory(t *testing.T) {
	const n = 10_000
	s := stockInBulk(n)
	for _, line := range bulkCases {
		args, pauses := bulkLine(s, line, n), 0
		// run returns the budget of a command that is dropped at a pause.
		run := func(last int) *work.Budget {
			budget := work.Of(1 << 40)
			pauses = 0
			budget.PauseEvery(20_000, func() bool { pauses++; return pauses != last })
			reply := runWithin(s, &budget, args)
			require.True(t, last > 0 || reply[0] != '-', "%s: %.80s", line, reply)
			return &budget
		}
		whole, most := run(0), 0
		require.GreaterOrEqual(t, pauses, 2, line)
		half := run(pauses / 2)
		require.True(t, half.Dropped(), line)
		require.LessOrEqual(t, half.Used(), whole.Used(), line)

		watched := work.Of(1 << 40)
		watched.OnHold(func(held int64) bool { most = max(most, int(held)); return true })
		runWithin(s, &watched, args)
		if spec, _ := Find(args); spec.IsWrite() || spec.Name == "zunion" {
			require.Greater(t, most, n, line)
			tight := work.Of(1 << 40)
			tight.LimitMemory(most / 2)
			runWithin(s, &tight, args)
			require.Equal(t, work.ErrMemory, tight.Refusal, line)
		}
	}
}

// A member that has loaded a snapshot has other trees than one that has replayed the log.
func TestBulkWorkIgnoresTheShapeOfTrees(t *testing.T) {
	const n = 3000
	a, b := stockInBulk(n), stockInBulk(n)
	for _, key := range bulkKeys {
		c := command.Call{Logged: true, Crossed: true, MaxValue: largest, Budget: new(work.Of(1 << 40))}
		c.Spec, _ = Lookup([]byte("del"))
		b.connect(&c, 0)
		it, _ := c.Get([]byte(key))
		v := draft.Of(&c, it)
		for i := 1; i < v.Len(); i += 37 {
			e := v.At(i)
			v.Splice(i, i+1, slices.Repeat([]seq.Entry{e}, 70)...)
			v.Splice(i, i+69)
		}
		v.Save()
		b.commitRemovals()
	}
	for _, line := range bulkCases {
		var spent, held [2]int64
		for i, s := range []*Store{a, b} {
			budget := work.Of(1 << 40)
			budget.OnHold(func(now int64) bool { held[i] = max(held[i], now); return true })
			s.Begin(9, 0)
			runWithin(s, &budget, bulkLine(s, line, n))
			spent[i] = int64(budget.Spent())
		}
		require.Equal(t, []int64{spent[0], held[0]}, []int64{spent[1], held[1]}, line)
		require.Equal(t, a.Effects(), b.Effects(), line)
	}
}

func TestALongElementIsCopiedWithPauses(t *testing.T) {
	s, long := newBulkStore(), make([]byte, largest)
	for line, copies := range map[string]int{"RPUSH x": 1, "HSET x f": 1, "XADD x * f": 1, "SADD x": 2, "ZINCRBY x 1": 4, "ZADD x 1": 4} {
		budget, pauses := work.Of(1<<40), 0
		budget.PauseEvery(work.StepBytes, func() bool { pauses++; return true })
		require.NotEqual(t, byte('-'), runWithin(s, &budget, append(words(line)(), long))[0], line)
		require.GreaterOrEqual(t, pauses, copies*(largest/work.StepBytes-1), line)
	}
}

func applyWords(s *Store, args func() [][]byte) string {
	c := Command{Args: args(), MaxValue: largest}
	return string(s.Apply(nil, c.Append(nil)))
}

func storedEntries(s *Store, key string) (entries seq.Seq) {
	if it, ok := s.space.DBs[0].Get(shard.Of([]byte(key)), []byte(key)); ok {
		entries = withValue(s, it).Entries()
	}
	return entries
}
