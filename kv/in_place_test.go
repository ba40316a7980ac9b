package kv

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
	"diskv/tests/support/size"
)

// inPlaceCases has commands that change trees in place, or share them. In a word, ? stands for one
// of two keys, # for a name, % for a small number, $ for a value and " for a string of JSON.
var inPlaceCases = []string{
	"LPUSH l? $", "RPUSH l? $ $ $", "LPOP l?", "RPOP l? 2", "LSET l? % $", "LTRIM l? 1 -2", "LINSERT l? BEFORE # #",
	"RPOPLPUSH l? l?", "LMOVE l? l? LEFT RIGHT", "RPOPLPUSH l? one", "LMPOP 2 l? l? LEFT",
	"HSET h? # $", "HSET h? # $ # $ # $", "HSETNX h? # $", "HINCRBY h? n% 1", "HINCRBYFLOAT h? f% 0.5", "HDEL h? # #",
	"HSET h? # 1 # 2 # 3 # 4 # 5 # 6 # 7 # 8", "SADD s? # # #", "SREM s? #", "SPOP s?", "SPOP s? 9", "SMOVE s? s? #",
	"ZADD z? % #", "ZADD z? % # % # % #", "ZINCRBY z? 1 #", "ZREM z? # #", "ZPOPMIN z?", "ZPOPMAX z? 9",
	"XADD x? * f $", "XADD x? MAXLEN 90 * f $", "XDEL x? %-0", "EXPIRE h? 1000", "HEXPIRE h? 1000 FIELDS 3 # # #",
	"XGROUP CREATE x? g 0", "XREADGROUP GROUP g c% COUNT 3 STREAMS x? >", "XAUTOCLAIM x? g c% 0 0 COUNT 3",
	"JSON.SET j? . {} NX", `JSON.SET j? $.f% "`, "JSON.DEL j? $.f%", "JSON.SET j? $.a [] NX", `JSON.ARRAPPEND j? $.a " "`, "JSON.ARRPOP j? $.a",
	"BF.INSERT b? CAPACITY 20000 ITEMS # # #",
}

var sharingCases = []string{
	"COPY l? l? REPLACE", "COPY h? h? REPLACE", "COPY s? s? REPLACE", "COPY z? z? REPLACE", "COPY x? x? REPLACE",
	"COPY j? j? REPLACE", "COPY b? b? REPLACE", "COPY l? l? DB 1 REPLACE", "ZRANGESTORE z? z? 0 -2", "ZRANGESTORE z? z? 1 -2", "SUNIONSTORE s? s?", "ZUNIONSTORE z? 1 z?",
}

func randomCommand(rnd *rand.Rand, line string) (args [][]byte) {
	for word := range strings.FieldsSeq(line) {
		switch head := word[:len(word)-1]; word[len(word)-1] {
		case '?':
			word = fmt.Sprint(head, rnd.IntN(2))
		case '#':
			word = fmt.Sprintf("%060d", rnd.IntN(900))
		case '%':
			word = fmt.Sprint(head, rnd.IntN(50))
		case '"':
			word = fmt.Sprintf(`"%0300d"`, rnd.Int())
		case '$':
			word = fmt.Sprintf("%0*d", []int{1, 100, 300, 1100}[rnd.IntN(4)], rnd.Int())
		}
		args = append(args, []byte(word))
	}
	return args
}

func sumOfImage(m *Image) string {
	h := sha256.New()
	_ = m.Records(func(record []byte) error {
		_, err := h.Write(record) // never fails
		return err
	})
	return string(h.Sum(nil))
}

// The model gives up its nodes before each command, so no command changes an earlier version. It
// also skips the transactions that fail.
func TestConcurrentReadersCopiesAndRollbacksSeeNoChangeInPlace(t *testing.T) {
	rnd, s, model := rand.New(rand.NewPCG(5, 6)), newBulkStore(), newBulkStore()
	s.RaiseLevel(release.Current)
	model.RaiseLevel(release.Current)
	var readers sync.WaitGroup
	defer readers.Wait()
	both := func(args [][]byte) {
		model.space.ShareTrees()
		require.Equal(t, applyArgs(model, args...), applyArgs(s, args...), "%.20q", args)
	}
	some := func() [][]byte {
		if rnd.IntN(60) == 0 {
			return randomCommand(rnd, sharingCases[rnd.IntN(len(sharingCases))])
		}
		return randomCommand(rnd, inPlaceCases[rnd.IntN(len(inPlaceCases))])
	}
	both(words("SADD one 1")())
	var late []func() // reads that begin after further writes
	for slot := range size.Pick[uint64](1200, 2500) {
		s.Begin(slot+1, int64(slot+1)*nanosPerMilli)
		model.Begin(slot+1, int64(slot+1)*nanosPerMilli)
		for _, line := range []string{"RPUSH l? $", "HSET h? # $", "SADD s? # # #", "ZADD z? % #"} {
			both(randomCommand(rnd, line))
		}
		both(some())
		require.Equal(t, model.Effects(), s.Effects())
		commands := [][][]byte{some(), some(), some(), some()}
		switch choice := rnd.IntN(200); {
		case choice < 20:
			if choice < 3 {
				commands = append(commands, randomCommand(rnd, "RENAME l? l?"), randomCommand(rnd, "MOVE h? 2"), some(), words("FLUSHALL")(), words("SADD one 1")())
			}
			commands = append(commands, words("SRANDMEMBER one -2000000000")())
			require.Contains(t, applyArgs(s, TransactionArgs([]byte("one"), nil, commands)...), "not executed")
			s.stall = stall{} // the transaction has used its whole budget
		case choice < 40:
			for _, args := range commands {
				model.space.ShareTrees()
				applyArgs(model, args...)
			}
			require.Equal(t, byte('*'), applyArgs(s, TransactionArgs([]byte("one"), nil, commands)...)[0])
		case choice == 40:
			image, want := s.Image(), sumOfImage(model.Image())
			late = append(late, func() { assert.Equal(t, want, sumOfImage(image), "image of slot %d", slot) })
		case choice == 41:
			query := Command{Args: randomCommand(rnd, []string{"LRANGE l? 0 -1", "HGETALL h?", "ZRANGE z? 0 -1"}[rnd.IntN(3)]), MaxValue: largest}
			want := applyArgs(model, query.Args...)
			_, long, _ := s.QueryOn(QueryTerms{Long: true, Allowance: 1}, nil, s.LogTime(), query.Append(nil))
			require.NotNil(t, long)
			long.Close()
			late = append(late, func() {
				var got []byte
				for part := range long.Parts {
					got = append(got, part...)
				}
				assert.Equal(t, want, string(got), "view of slot %d", slot)
			})
		case choice < 46 && len(late) > 0:
			readers.Go(late[0])
			late = late[1:]
		}
	}
	for _, read := range late {
		read()
	}
	require.Equal(t, model.Digest(), s.Digest())
	for _, key := range []string{"l0", "h0", "s0", "z0", "z1"} {
		require.NotEmpty(t, elementsAt(s, key)) // it checks the collection
	}
}

func TestViewPinsEachLeafThatALaterCommandReplaces(t *testing.T) {
	const elements, inLeaf, size = 2000, 10, 100
	s, value := newBulkStore(), strings.Repeat("v", size)
	s.Begin(1, 1)
	applyWords(s, words("RPUSH l"+strings.Repeat(" "+value, elements)))
	query := Command{Args: words("LRANGE l 0 -1")(), MaxValue: largest}
	_, long, _ := s.QueryOn(QueryTerms{Long: true, Allowance: 1}, nil, s.LogTime(), query.Append(nil))
	defer long.Close()
	s.Begin(2, 2)
	for i := 0; i < elements; i += inLeaf {
		applyWords(s, words(fmt.Sprint("LSET l ", i, " ", value)))
	}
	require.GreaterOrEqual(t, s.Pinned(long), int64(elements*size))
}

// keeper is a watcher that keeps entries beyond their command.
type keeper struct{}

func (keeper) Changed(*keyspace.Database, keyspace.Item, keyspace.Item) {}
func (keeper) Vacated()                                                 {}
func (keeper) RolledBack()                                              {}
func (keeper) Compares(keyspace.Type) bool                              { return false }

func TestEntriesStayValidForAWatcher(t *testing.T) {
	s, key := newBulkStore(), []byte("l")
	s.space.Watch(keeper{})
	s.Begin(1, 1)
	applyWords(s, words("RPUSH l"+strings.Repeat(" "+strings.Repeat("v", 100), 200)))
	var kept [][]byte
	for i := range 20 {
		applyWords(s, words(fmt.Sprintf("LSET l 50 %0100d", i)))
		it, _ := s.space.DBs[0].Get(shard.Of(key), key)
		kept = append(kept, new(withValue(s, it).Entries()).At(50).Key)
	}
	for i, entry := range kept {
		require.Equal(t, fmt.Sprintf("%0100d", i), string(entry))
	}
}

func TestSmallEditsOfLargeCollectionsLeaveNoGarbage(t *testing.T) {
	s := newBulkStore()
	s.RaiseLevel(release.Current)
	s.Begin(1, 1)
	for _, c := range []struct{ fill, add, remove string }{
		{"RPUSH l e%d", "RPUSH l new", "RPOP l"},
		{"SADD s m%d", "SADD s new", "SREM s new"},
		{"HSET h f%d v", "HSET h new v", "HDEL h new"},
	} {
		for i := range 2000 {
			applyWords(s, words(fmt.Sprintf(c.fill, i)))
		}
		add, remove := Command{Args: words(c.add)(), MaxValue: largest}, Command{Args: words(c.remove)(), MaxValue: largest}
		first, second, replies := add.Append(nil), remove.Append(nil), []byte(nil)
		require.Zero(t, testing.AllocsPerRun(100, func() { replies = s.Apply(s.Apply(replies[:0], first), second) }), c.add)
		require.NotContains(t, string(replies), "-")
	}
}
