package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
)

func newLeaderAt(t *testing.T, level release.Level) *waitingLeader {
	t.Helper()
	l := newWaitingLeader(t)
	l.store.RaiseLevel(level)
	return l
}

// proposePipeline proposes counted commands in one slot. It returns their replies, which are complete when that slot is applied.
func (l *waitingLeader) proposePipeline(lines ...string) (replies []string) {
	replies = make([]string, len(lines))
	l.slots = append(l.slots, nil)
	for i, line := range lines {
		p := l.prepare(line)
		p.Command.OpensCount, p.Command.Counted, p.Command.ReplyBound = i == 0, i > 0, 1<<20
		last := &l.slots[len(l.slots)-1]
		*last = append(*last, func() {
			encoded := p.Command.Append(nil)
			yields := l.store.Yields(encoded)
			reply := l.store.Apply(nil, encoded)
			require.Equal(l.t, yields, string(reply) == kv.SentBack, line)
			replies[i] = flatWords(read(l.t, reply))
		})
		l.Proposed(&p, i == len(lines)-1)
	}
	return replies
}

// block lets clients wait, and returns a function for their states. Semicolons separate both.
func (l *waitingLeader) block(lines string) (states func() string) {
	var clients []*waitingClient
	for line := range strings.SplitSeq(lines, ";") {
		clients = append(clients, l.enter(line))
	}
	l.settle()
	return func() string {
		var all []string
		for _, c := range clients {
			all = append(all, c.state)
		}
		return strings.Join(all, ";")
	}
}

const (
	pushToKey = `EVAL "for _, v in ipairs(ARGV) do redis.call('RPUSH', KEYS[1], v) end return 7" 1 k`
	addToKey  = `EVAL "for _, v in ipairs(ARGV) do redis.call('XADD', KEYS[1], v, 'f', 'v') end return 7" 1 k`
	twoPops   = "BLPOP k 0;BLPOP k 0"
)

func TestWaitersPrecedeTheRestOfAPipeline(t *testing.T) {
	const (
		group     = "XGROUP CREATE k g $ MKSTREAM"
		consumers = "XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS k >;XREADGROUP GROUP g d COUNT 1 BLOCK 0 STREAMS k >"
		minima    = "BZPOPMIN k 0;BZPOPMIN k 0"
	)
	for name, tc := range map[string]struct{ before, waiters, pipeline, replies, served string }{
		"script":            {"", twoPops, pushToKey + " a;LLEN k;DEL k", "7;0;0", "k a;blocked"},
		"scripts":           {"", twoPops, pushToKey + " a;" + pushToKey + " b;" + pushToKey + " c;DEL k", "7;7;7;1", "k a;k b"},
		"transaction":       {"", twoPops, "DISKV.EXEC k 0 3 RENAME j k 3 RPUSH k a;DEL k", "ERR no such key 1;0", "k a;blocked"},
		"selected database": {"", "DISKV.DB 1 BLPOP k 0", "DISKV.EXEC k 0 2 SELECT 1 3 RPUSH k a;FLUSHALL", "OK 1;OK", "k a"},
		"move":              {"RPUSH j a b", twoPops, "LMOVE j k LEFT LEFT;DEL k", "a;0", "k a;blocked"},
		"rename":            {"RPUSH j a b c", twoPops, "RENAME j k;LLEN k", "OK;1", "k a;k b"},
		"copy":              {"RPUSH j a", "DISKV.DB 1 BLPOP k 0", "COPY j k DB 1;FLUSHALL", "1;OK", "k a"},
		"other database":    {"RPUSH k a", "DISKV.DB 1 BLPOP k 0", "MOVE k 1;FLUSHALL", "1;OK", "k a"},
		"sort":              {"SADD j 2 1", twoPops, "SORT j STORE k;DEL k", "2;0", "k 1;k 2"},
		"union":             {"ZADD j 1 a 2 b", minima, "ZUNIONSTORE k 1 j;DEL k", "2;0", "k a 1;k b 2"},
		"increment":         {"", minima, "ZINCRBY k 3 a;DEL k", "3;0", "k a 3;blocked"},
		"places":            {"", minima, "GEOADD k 1 1 a 2 2 b;DEL k", "2;0", "k a .*;k b .*"},
		"consumer":          {group, consumers, addToKey + " 1;XTRIM k MAXLEN 0", "7;1", "k 1-0 f v;blocked"},
		"rewound group":     {"XADD k 1 f v;" + group, consumers, "XGROUP SETID k g 0;XTRIM k MAXLEN 0", "OK;1", "k 1-0 f v;blocked"},
		"nothing pushed":    {"", twoPops, pushToKey + ";LLEN k;DEL k", "7;0;0", "blocked;blocked"},
		"more than waiters": {"", "BLPOP k 0", pushToKey + " a b;LLEN k", "7;1", "k a"},

		"more than guessed": {"", twoPops, pushToKey + " a b;LLEN k;DEL k", "7;SENT BACK;SENT BACK", "k a;k b"},
		"more entries":      {group, consumers, addToKey + " 1 2;DEL k", "7;SENT BACK", "k 1-0 f v;k 2-0 f v"},
		"push after a miss": {"", "BLPOP k 0", pushToKey + ";LLEN k;RPUSH k a;DEL k", "7;0;1;SENT BACK", "k a"},

		"readers": {
			"XADD k 1 f v", "XREAD BLOCK 0 STREAMS k $;XREAD BLOCK 0 STREAMS j k $ 2;XREAD BLOCK 0 STREAMS k 9",
			"XADD k 2 f v;" + addToKey + " 3;DEL k", "2-0;7;1", "k 2-0 f v;k 3-0 f v;blocked",
		},
		"reader of a transaction": {"", "XREAD BLOCK 0 STREAMS k $", "DISKV.EXEC k 0 5 XADD k 1 f v 2 DEL k", "1-0 1", "blocked"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeaderAt(t, release.WaitersFirst)
			l.settle(strings.FieldsFunc(tc.before, func(r rune) bool { return r == ';' })...)
			states := l.block(tc.waiters)
			replies := l.proposePipeline(strings.Split(tc.pipeline, ";")...)
			l.settle()
			require.Equal(t, tc.replies, strings.Join(replies, ";"))
			require.Regexp(t, "^"+tc.served+"$", states())
		})
	}
}

func TestAnEarlierLevelSendsNothingBackForWaiters(t *testing.T) {
	l := newLeaderAt(t, release.WaitersFirst-1)
	states := l.block(twoPops + ";BLPOP k 0")
	replies := l.proposePipeline(pushToKey+" a b", "DEL k", pushToKey, pushToKey+" c d", "DEL k")
	l.settle()
	require.Equal(t, []string{"7", "1", "7", "7", "1"}, replies)
	require.Equal(t, "k a;blocked;k c", states())
}

func TestOnlyAPossiblePushCostsAnAttempt(t *testing.T) {
	l := newLeaderAt(t, release.WaitersFirst)
	l.block(twoPops)
	l.proposePipeline("DEL k", "LPOP k", "LPUSHX k a", "LINSERT k BEFORE a b", "EXPIRE k 1", "RENAME k j", "SORT k", "EVAL return 1 j", pushToKey)
	l.settle()
	require.Zero(t, l.attempts)
}

func TestWhichWritesMayPush(t *testing.T) {
	l := newWaitingLeader(t)
	for line, pushes := range map[string]bool{
		"RENAME j k": true, "SORT j STORE k": true, pushToKey: true, "DISKV.EXEC k 0 2 GET k 3 COPY j k": true,
		"SET k v": false, "RPUSH k a": true, "ZINCRBY k 1 a": true, "SORT j": false, "DISKV.EXEC k 0 2 INCR k": false,
	} {
		require.Equal(t, pushes, new(l.prepare(line)).MayPush(), line)
	}
}

func TestWritesWaitUntilTheWaitersHaveFollowedASlot(t *testing.T) {
	l, lags := newLeaderAt(t, release.WaitersFirst), true
	l.Lags = func() bool { return lags }
	l.block("XREAD BLOCK 0 STREAMS s $")
	require.False(t, l.Owes(), "a reader takes nothing")
	l.block("BLPOP k 0")
	require.True(t, l.Owes())
	lags = false
	l.do("RPUSH other a")
	require.False(t, l.Owes())

	missing := kv.Command{Waiting: true, Args: args(t, "BLPOP k 0")}
	l.store.Apply(nil, missing.Append(nil))
	require.True(t, l.Owes())
	l.Step()
	require.False(t, l.Owes())

	l.do("RPUSH k a")
	require.True(t, l.Owes())
	l.Step()
	require.False(t, l.Owes())
}

func TestAReaderLeavesNoTraceInItsSlot(t *testing.T) {
	with, without := newLeaderAt(t, release.Current), newLeaderAt(t, release.Current)
	states := with.block("XREAD BLOCK 0 STREAMS k $")
	for without.store.Slot() < with.store.Slot() {
		without.begin()
	}
	var work [2]int64
	for i, l := range []*waitingLeader{with, without} {
		work[i] = -l.store.Work()
		l.proposePipeline("XADD k 1 f v", "XADD k 2 f v")
		l.settle()
		work[i] += l.store.Work()
	}
	require.Equal(t, "k 1-0 f v", states())
	require.Equal(t, work[0], work[1])
	require.Equal(t, with.store.Effects(), without.store.Effects())
	require.Zero(t, with.Bytes())
}

func TestAReaderRidesDuringItsAttempt(t *testing.T) {
	l := newLeaderAt(t, release.Current)
	states := l.block("XREAD BLOCK 0 STREAMS k 5")
	l.propose("XADD k 1 f v")
	l.proposePipeline("XADD k 6 f v", "DEL k")
	l.settle()
	require.Equal(t, "k 6-0 f v", states())
}

func TestAReaderSkipsTheSlotsThatAnOlderStoreRepeats(t *testing.T) {
	l := newLeaderAt(t, release.Current)
	older, slot := copyOf(t, l.store), l.store.Slot()
	l.settle("XADD k 1 f v", "DEL k")
	states := l.block("XREAD BLOCK 0 STREAMS k 0")
	l.store = older
	l.Follow(older, true)
	for i, line := range []string{"XADD k 1 f v", "DEL k"} {
		older.Begin(slot+1+uint64(i), l.now)
		older.Apply(nil, new(l.prepare(line)).Command.Append(nil))
	}
	l.Step()
	l.settle()
	require.Equal(t, "blocked", states())
}

func TestTheRepliesOfRidingReadersAreBounded(t *testing.T) {
	const readers, size = 40, 400_000
	l := newLeaderAt(t, release.Current)
	l.maxValue = 1 << 20
	states := l.block(strings.Repeat(";XREAD BLOCK 0 STREAMS k $", readers)[1:])
	l.attempts = 0
	l.settle(fmt.Sprintf(`EVAL "redis.call('XADD', 'k', 1, 'f', string.rep('v', %d))" 0`, size))
	require.NotContains(t, states(), "blocked")
	require.Less(t, l.attempts, readers)
	require.GreaterOrEqual(t, l.attempts, readers-1-4<<20/size)
}

func TestAReaderRidesOnALargeEntry(t *testing.T) {
	l := newLeaderAt(t, release.Current)
	states := l.block("XREAD BLOCK 0 STREAMS k $")
	l.proposePipeline(`EVAL "redis.call('XADD', 'k', 1, 'f', string.rep('v', 3000000))" 0`)
	l.slots[0] = append(l.slots[0], func() { l.store.Apply(nil, new(l.prepare("DEL k")).Command.Append(nil)) })
	l.settle()
	require.Len(t, states(), len("k 1-0 f ")+3_000_000)
}

func TestOthersWaitGoldenBytes(t *testing.T) {
	golden := []byte("\x09\x01\x40\x00\x00\x00\x00\x03\x00\x00\x00\x05\x00\x00\x00BLPOP\x01\x00\x00\x00k\x01\x00\x00\x000")
	cmd, err := kv.DecodeCommand(golden)
	require.NoError(t, err)
	require.Equal(t, golden, cmd.Append(nil))
	require.Len(t, golden, cmd.Size())
	for level, want := range map[release.Level]string{release.WaitersFirst: "_", release.WaitersFirst - 1: "-ERR malformed command"} {
		l := newLeaderAt(t, level)
		l.begin()
		require.True(t, strings.HasPrefix(string(l.store.Apply(nil, golden)), want), level)
	}
}

func TestTheLeaderGuessesWhatTheLastScriptsHavePushed(t *testing.T) {
	l := newLeaderAt(t, release.Current)
	states := l.block(strings.Repeat(";BLPOP k 0", 30)[1:])
	push := func(elements ...string) string {
		var lines []string
		for _, some := range elements {
			lines = append(lines, pushToKey+" "+some)
		}
		replies := l.proposePipeline(append(lines, "LLEN k")...)
		l.settle()
		return strings.Join(replies, ";")
	}
	require.Equal(t, "7;SENT BACK;SENT BACK", push("a b c", "d e f"))
	require.Equal(t, "7;7;0", push("d e f", "g h i"))
	require.Regexp(t, "^k a;k b;k c;k d;k e;k f;k g;k h;k i;blocked", states())
	require.Equal(t, "7;7;7;0", push("j", "k l", "m n o"), "a high guess sends nothing back")

	for range 8 {
		push("p")
	}
	l.attempts = 0
	push("q")
	require.Equal(t, 1, l.attempts)
}
