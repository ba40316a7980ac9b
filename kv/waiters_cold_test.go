package kv_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/tests/support/coldtest"
)

// coldLeader is a leader whose values go back to the disk after each slot. Like a replica, it can wait for one only within a slot.
type coldLeader struct {
	*waitingLeader
	inSlot   bool
	supplied []*cold.Fetch
	misses   int
}

func newColdLeader(t *testing.T) *coldLeader {
	t.Helper()
	l := &coldLeader{waitingLeader: newWaitingLeader(t)}
	l.store.RaiseLevel(release.Current)
	l.store.Values().Attach(tightConfig(new(coldtest.Disk)))
	l.store.Values().OnMiss(l.await)
	l.run(valuesOnDisk, "SET filler "+longWord)
	return l
}

func (l *coldLeader) await(fetches []*cold.Fetch, _ bool) error {
	require.True(l.t, l.inSlot, "the leader waits for %q outside a slot", fetches[0].Key)
	l.misses++
	fetches[0].Run()
	l.store.Values().Supply(fetches[0])
	l.supplied = append(l.supplied, fetches[0])
	return nil
}

// run is [waitingLeader.settle]. No value is in memory when the waiters take their step.
func (l *coldLeader) run(lines ...string) {
	for slots := 0; len(l.slots)+len(lines) > 0; slots++ {
		require.Less(l.t, slots, 100, "the attempts never end")
		if len(l.slots) == 0 {
			l.propose(lines[0])
			lines = lines[1:]
		}
		l.inSlot = true
		l.begin()
		for _, command := range l.slots[0] {
			command()
		}
		l.slots = l.slots[1:]
		l.emptyMemory()
		l.inSlot = false
		l.Step()
	}
}

// emptyMemory spills all values. The cache keeps the last one that it has read, which is the filler.
func (l *coldLeader) emptyMemory() {
	misses := l.misses
	cold.SpillNow(l.store.Values())
	for _, f := range l.supplied {
		l.store.Values().Release(f)
	}
	l.supplied = nil
	l.query("STRLEN filler")
	l.misses = misses
}

// longWord makes a value long enough to spill.
var longWord = strings.Repeat("x", 200)

// commandLines splits at semicolons, and replaces % by longWord.
func commandLines(s string) []string {
	return strings.FieldsFunc(strings.ReplaceAll(s, "%", longWord), func(r rune) bool { return r == ';' })
}

func statesOf(clients []*waitingClient) (states []string) {
	for _, c := range clients {
		states = append(states, strings.ReplaceAll(c.state, longWord, "%"))
	}
	return states
}

func TestWaitersOnColdKeysGetTheUsualReplies(t *testing.T) {
	const (
		drained   = "XADD s 1 f %;XGROUP CREATE s g $"
		readGroup = "XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS s >"
	)
	for name, tc := range map[string]struct{ before, waiters, writes, want string }{
		"list":           {"RPUSH k a b %", "BLPOP k 0;BLPOP j k 0;BRPOP k 0;BLPOP k 0", "", "k a;k b;k %;blocked"},
		"move":           {"RPUSH k a %;RPUSH j %", "BLMOVE k j LEFT LEFT 0;BLMPOP 0 1 j LEFT", "", "a;j a"},
		"sorted set":     {"ZADD k 1 a 2 b 3 %", "BZPOPMIN k 0;BZMPOP 0 1 k MIN", "", "k a 1;k b 2"},
		"swap":           {"RPUSH k a b %", "DISKV.DB 1 BLPOP k 0;DISKV.DB 1 BLPOP k 0", "SWAPDB 0 1", "k a;k b"},
		"script":         {"", "BLPOP k 0;BLPOP k 0", scriptPush + "k a b %", "k a;k b"},
		"wrong source":   {"RPUSH k a %;SET j %", "BLPOP j k 0", "", "WRONGTYPE[^;]*"},
		"group":          {"XADD s 1 f %;XGROUP CREATE s g 0", readGroup + ";" + readGroup, "", "s 1-0 f %;blocked"},
		"idle group":     {drained, readGroup + ";" + readGroup, "XADD s 2 f v", "s 2-0 f v;blocked"},
		"script to idle": {drained, readGroup, `EVAL "redis.call('XADD', 's', 2, 'f', 'v')" 0`, "s 2-0 f v"},
		"reset group":    {drained, readGroup, "XGROUP SETID s g 0", "s 1-0 f %"},
		"absent group":   {"XADD s 1 f %", readGroup, "", "NOGROUP No such key 's'[^;]*"},
		"lost group":     {drained, readGroup, "XGROUP DESTROY s g", "NOGROUP[^;]*"},
		"history":        {drained, "XREADGROUP GROUP g c BLOCK 0 STREAMS s 0", "", "s"},
		"readers":        {"XADD s 1 f %", "XREAD BLOCK 0 STREAMS s $;XREAD BLOCK 0 STREAMS s 0", "XADD s 2 f w", "s 2-0 f w;s 1-0 f %"},
		"wrong reader":   {"XADD s 1 f %;SET j %", "XREAD BLOCK 0 STREAMS s j $ $;XREAD BLOCK 0 STREAMS s bad", "", "WRONGTYPE[^;]*;ERR Invalid stream ID[^;]*"},
	} {
		t.Run(name, func(t *testing.T) {
			l, hot := newColdLeader(t), newWaitingLeader(t)
			hot.store.RaiseLevel(release.Current)
			l.run(commandLines(tc.before)...)
			hot.settle(commandLines(tc.before)...)
			l.misses = 0
			var clients, hotClients []*waitingClient
			for _, line := range commandLines(tc.waiters) {
				clients = append(clients, l.enter(line))
				hotClients = append(hotClients, hot.enter(line))
				l.run()
				hot.settle()
			}
			l.run(commandLines(tc.writes)...)
			hot.settle(commandLines(tc.writes)...)
			require.Regexp(t, "^"+tc.want+"$", strings.Join(statesOf(clients), ";"))
			require.Equal(t, statesOf(hotClients), statesOf(clients))
			require.True(t, l.misses > 0 || name == "wrong source", "no value was on disk")
		})
	}
}

func TestIdleConsumersOfAColdStreamMakeNoAttempts(t *testing.T) {
	l := newColdLeader(t)
	l.run(commandLines("XADD s 1 f %;XGROUP CREATE s g $")...)
	c := l.enter("XREADGROUP GROUP g c BLOCK 0 STREAMS s >")
	l.run()
	require.Equal(t, "blocked", c.state)
	attempts := l.attempts
	l.run("SET other v", "SET other w")
	l.Expire(&c.Waiter)
	require.Equal(t, "left", c.state)
	require.Equal(t, attempts, l.attempts)
}

// A logged command could not pay for so many values.
func TestReaderOfManyStreamsBlocks(t *testing.T) {
	const streams = 2500
	l := newWaitingLeader(t)
	l.store.RaiseLevel(release.Current)
	l.settle(valuesOnDisk)
	line := "XREAD BLOCK 0 STREAMS"
	for i := range streams {
		l.settle(fmt.Sprintf("XADD s%d 1 f %s", i, longWord))
		line += fmt.Sprint(" s", i)
	}
	c := l.enter(line + strings.Repeat(" $", streams))
	l.settle()
	require.Equal(t, "blocked", c.state)
	l.settle("XADD s2499 2 f v")
	require.Equal(t, "s2499 2-0 f v", c.state)
}

func TestAQueryWaitsForTheWaitersOfAColdKey(t *testing.T) {
	l := newColdLeader(t)
	l.run(commandLines("DISKV.DB 1 RPUSH k %")...)
	c := l.enter("BLPOP k 0")
	l.do("SWAPDB 0 1")
	require.Equal(t, "withheld", l.query("EXISTS k"))
	l.Step()
	l.run()
	require.Equal(t, "k "+longWord, c.state)
	require.Equal(t, "0", l.query("EXISTS k"))
}

// The server calls these methods between commands, for INFO, expiry, eviction and so on. A new one without arguments is covered by itself.
func TestNoMethodOfTheStoreWaitsOutsideACommand(t *testing.T) {
	l := newColdLeader(t)
	l.run(commandLines(`SET string % PX 100000;RPUSH list %;SADD set %;ZADD zset 1 %;HSET hash f %;XADD stream 1 f %;JSON.SET json $ '"%"';BF.ADD bloom x;` +
		"FT.CREATE i SCHEMA f TAG;DISKV.SETTINGS maxmemory-policy allkeys-lru")...)
	require.Equal(t, l.store.Values().Stats().Spillable, l.store.Values().Stats().ColdBytes)
	store := reflect.ValueOf(l.store)
	for method := range store.Type().Methods() {
		if method.Type.NumIn() == 1 && method.Type.NumOut() > 0 {
			require.NotPanics(t, func() { method.Func.Call([]reflect.Value{store}) }, method.Name)
		}
	}
	require.NotNil(t, l.store.Eviction(1, l.now))
	require.Positive(t, l.store.AverageTTL(0, l.now))
	search := kv.KeySearch{Wanted: 20}
	require.True(t, l.store.SearchKeys(&search, 1<<20))
	require.Len(t, search.Largest, 9)
	require.NoError(t, l.store.Values().Failure())
}
