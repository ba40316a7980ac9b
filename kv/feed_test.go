package kv_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/upstream"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/mix"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

var feedSeeds = flag.Int("kv.feed-seeds", 1, "seeds of TestAReplicaOfTheFeedHasTheSameData")

// feedTrial runs commands on a store with a feed, on a twin that is often restored, and runs the
// feed on a replica.
type feedTrial struct {
	t          *testing.T
	random     *rand.Rand
	live, twin *feedReader
	replica    *feedReplica
	now        int64
	fed        map[*kv.Spec]bool // commands that have added to the feed
	recent     []string
}

const trialOffset = int64(7 * time.Second)

func newFeedTrial(t *testing.T, level release.Level, seed int) *feedTrial {
	t.Helper()
	m := newMachine(t).atSecondLevel()
	m.store.RaiseLevel(level)
	f := &feedTrial{t: t, random: rand.New(rand.NewPCG(uint64(seed), 24)), live: m.startFeed(), replica: newFeedReplica(t), now: m.now, fed: map[*kv.Spec]bool{}}
	f.replica.store.RaiseLevel(level)
	f.twin = readFeed(t, copyOf(t, m.store))
	f.begin(0)
	return f
}

func (f *feedTrial) date() int64 { return (f.now + trialOffset) / int64(time.Millisecond) }

func (f *feedTrial) begin(after time.Duration) {
	f.now += int64(after)
	for _, s := range []*kv.Store{f.live.store, f.twin.store} {
		s.SetWallOffset(trialOffset)
		s.LimitWorkingMemory(8 << 20)
		s.Begin(s.Slot()+1, f.now)
	}
	f.pass()
}

// pass executes the new part of the feed, and reports whether there was one.
func (f *feedTrial) pass() bool {
	feed := f.live.bytes()
	require.True(f.t, bytes.Equal(feed, f.twin.bytes()), "the members have different feeds after %s", f.recent)
	f.recent = append(f.recent[max(len(f.recent)-60, 0):], fmt.Sprintf("-> %.40q\n", commandsIn(f.t, feed[:len(feed)*min(1, 4000/(len(feed)+1))])))
	f.replica.execute(feed)
	return len(feed) > 0
}

func (f *feedTrial) do(command kv.Command) (reply []byte) {
	f.recent = append(f.recent, fmt.Sprintf("db %d: %.40q", command.DB, command.Args))
	expired := f.live.store.Counts().ExpiredKeys + f.live.store.Counts().ExpiredFields
	lead := f.live.store.Work() - f.twin.store.Work()
	reply = f.live.store.Apply(nil, command.Append(nil))
	require.NotEmpty(f.t, reply)
	f.twin.store.Apply(nil, command.Append(nil))
	require.Equal(f.t, lead, f.live.store.Work()-f.twin.store.Work(), "the members pay different prices for %.40q", command.Args)
	if spec, ok := kv.Find(command.Args); f.pass() && ok && expired == f.live.store.Counts().ExpiredKeys+f.live.store.Counts().ExpiredFields {
		f.fed[spec] = true
	}
	return reply
}

func (f *feedTrial) run(words ...string) []byte {
	var command kv.Command
	for _, w := range words {
		command.Args = append(command.Args, []byte(w))
	}
	return f.do(command)
}

// randomCommand runs a command alone, in a script, in a transaction, or in a script that is undone.
func (f *feedTrial) randomCommand() {
	draw := mix.Source{Random: f.random, Date: f.date() / 1000}.Draw
	command := kv.Command{Args: draw()}
	switch f.random.IntN(16) {
	case 0:
		command.Args = append(args(f.t, `EVAL "return redis.pcall(unpack(ARGV))" 0`), command.Args...)
	case 1, 2:
		command.Args = kv.TransactionArgs(nil, nil, [][][]byte{command.Args, draw(), draw(), draw()})
	case 3:
		command.DB = 1
	case 4:
		command.Args = append(args(f.t, `EVAL "redis.pcall(unpack(ARGV)) return ('x'):rep(2^24)" 0`), command.Args...)
		require.Regexp(f.t, "^-(OOM|ERR not executed: .* within the last minute)", string(f.do(command))) // earlier ones have left a penalty
		return
	}
	f.do(command)
}

// lapse lets time pass behind so many expired keys that the others stay in memory for a while.
func (f *feedTrial) lapse() {
	f.run("EVAL", "redis.call('select', 2) for i = 1, 600 do redis.call('set', i, i, 'px', 1) end", "0")
	f.begin(4 * time.Second)
}

func (f *feedTrial) requireEqualData() {
	want, got := liveData(f.t, f.live.store, trialOffset, f.date()), liveData(f.t, f.replica.store, 0, f.date())
	for key := range want {
		require.Equal(f.t, want[key], got[key], "%s after\n%s", key, f.recent)
	}
	require.Len(f.t, got, len(want), "after\n%s", f.recent)
}

// rareCommands runs the commands that package mix lacks.
func (f *feedTrial) rareCommands() {
	library := func(name, function string) string {
		return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function() return redis.call('incr', 'calls') end)", name, function)
	}
	f.run("FUNCTION", "LOAD", "REPLACE", library("a", "f"))
	libraries := read(f.t, f.run("FUNCTION", "DUMP")).Str
	f.run("FUNCTION", "DELETE", "a")
	f.run("FUNCTION", "LOAD", library("b", "f"))
	f.run("FUNCTION", "RESTORE", string(libraries), "FLUSH")
	f.run("FCALL", "f", "0")
	f.run("EVALSHA", string(read(f.t, f.run("SCRIPT", "LOAD", "return redis.call('incr', 'calls')")).Str), "0")
	for _, key := range strings.Fields("{t}s1 {t}h1 {t}l1 {t}e1 {t}z1 {t}x1") {
		payload := string(read(f.t, f.run("DUMP", key)).Str)
		f.run("RESTORE", key[:4]+"2", "9000", payload, "REPLACE")
		f.run("RESTORE-ASKING", key[3:], "0", payload, "REPLACE")
	}
	f.requireEqualData()
	f.run("SWAPDB", "0", "1")
	f.run("FLUSHDB")
	f.requireEqualData()
	f.run("FUNCTION", "FLUSH")
	f.run("FLUSHALL")
	f.run("DISKV.FEED", "seed")
}

// typesWithOwnTrials have no lines in package mix. The tests of their packages follow the feed.
var typesWithOwnTrials = []string{"json", "bf", "search"}

// unfed returns the write commands of the store's level that have not added to the feed yet.
func (f *feedTrial) unfed() (names []string) {
	// These change no key, wrap other commands, or have tests of their own.
	silent := strings.Fields("diskv.acl diskv.db diskv.evict diskv.merge diskv.messages diskv.once diskv.revoke diskv.settings diskv.follow diskv.sourcelogin xcfgset xidmprecord diskv.switchover script")
	for _, named := range kv.Commands().All() {
		for _, spec := range append([]*kv.Spec{named}, named.Subcommands...) {
			if max(named.Level(), spec.Level()) > f.live.store.Level() {
				continue
			}
			if spec.IsWrite() && !f.fed[spec] && !slices.Contains(silent, named.Name) && !slices.Contains(typesWithOwnTrials, spec.Group) {
				names = append(names, spec.Name)
			}
		}
	}
	return names
}

// round runs some random commands in one slot. They include each of the given ones that it draws
// in many attempts.
func (f *feedTrial) round(n int, favoured []string) {
	if n%4 == 1 {
		f.twin = readFeed(f.t, copyOf(f.t, f.twin.store))
	}
	if n%20 == 0 {
		f.run("DEL", "{t}x1", "{t}x2", "x1", "x2") // the commands name only low IDs
		f.lapse()
	} else {
		f.begin(time.Duration(f.random.IntN(200)) * time.Millisecond)
	}
	for range 25 {
		f.randomCommand()
	}
	for range 1000 * min(len(favoured), 1) {
		command := mix.Source{Random: f.random, Date: f.date() / 1000}.Draw()
		if spec, ok := kv.Find(command); ok && slices.Contains(favoured, spec.Name) {
			f.do(kv.Command{Args: command})
		}
	}
	if n%4 == 0 {
		f.requireEqualData()
	}
}

// allRounds runs random commands until each write has added to the feed.
func (f *feedTrial) allRounds() {
	rounds := size.Pick(80, 200)
	for n := range rounds {
		if n == rounds-size.Pick(19, 39) {
			f.run("EVAL", mix.Grow, "0", "530")
		}
		f.round(n, nil)
	}
	f.begin(time.Second)
	f.rareCommands()
	for n := 0; n < 300 && len(f.unfed()) > 0; n++ {
		f.round(n, f.unfed())
	}
	f.requireEqualData()
	require.Empty(f.t, f.unfed(), "add lines to tests/support/mix/commands.txt in which these commands change something")
}

func TestAReplicaOfTheFeedHasTheSameData(t *testing.T) {
	for _, level := range []release.Level{release.Second, release.Current} { // the first one with a feed, and the one with all commands
		t.Run(level.String(), func(t *testing.T) {
			for seed := range seed.Range(t, *feedSeeds) {
				newFeedTrial(t, level, seed).allRounds()
			}
		})
	}
}

func TestFormsInTheFeed(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	feed := m.startFeed()
	const soon = "1700000009000"
	for _, step := range [][2]string{
		{"SET k 1 EX 9", "SET k 1 PXAT " + soon},
		{"INCRBYFLOAT k 0.5", "SET k 1.5 PXAT " + soon},
		{"SET k 2 NX", ""},
		{"GET k", ""},
		{"append k x", "APPEND k x"},
		{"GETEX k PERSIST", "PERSIST k"},
		{"EXPIRE k 9", "PEXPIREAT k " + soon},
		{"DELIFEQ k 1.5x", "DEL k"},
		{"MSETEX 2 a 1 b 2", "MULTI; SET a 1; SET b 2; EXEC"},
		{"DISKV.DB 3 SET a 1", "SELECT 3; SET a 1; SELECT 0"},
		{"RPUSH l a b c", "RPUSH l a b c"},
		{"BLPOP none l 0", "LPOP l"},
		{"BLMPOP 0 2 none l RIGHT COUNT 2", "LMPOP 1 l RIGHT COUNT 2"},
		{"SADD s 1 2", "SADD s 1 2"},
		{"SMOVE s t 2", "MULTI; SREM s 2; SADD t 2; EXEC"},
		{"SPOP s", "DEL s"},
		{"ZADD z 0.1 a -inf b", "ZADD z -inf b 0.1 a"},
		{"ZINCRBY z 0.2 a", "ZADD z 0.30000000000000004 a"},
		{"BZPOPMIN z 0", "ZREM z b"},
		{"HSETEX h EX 9 FIELDS 1 f 1", "MULTI; HSET h f 1; HPEXPIREAT h " + soon + " FIELDS 1 f; EXEC"},
		{"HPERSIST h FIELDS 1 f", "HPERSIST h FIELDS 1 f"},
		{"XADD x * f 1", "XADD x 1700000000000-0 f 1"},
		{"XADD x MAXLEN 1 * f 2", "MULTI; XTRIM x MAXLEN 0; XADD x 1700000000000-1 f 2; EXEC"},
		{"XGROUP CREATE x g 0", "XGROUP CREATE x g 0-0 MKSTREAM ENTRIESREAD -1"},
		{"XREADGROUP GROUP g c STREAMS x >", "MULTI; XGROUP CREATECONSUMER x g c; XCLAIM x g c 0 1700000000000-1 TIME 1700000000000 RETRYCOUNT 1 FORCE JUSTID; " +
			"XGROUP SETID x g 1700000000000-1 ENTRIESREAD 2; EXEC"},
		{"XACKDEL x g IDS 1 1700000000000-1", "MULTI; XDEL x 1700000000000-1; XACK x g 1700000000000-1; EXEC"},
		{`EVAL "redis.call('incr', 'n') redis.call('publish', 'news', 'hi')" 0`, "MULTI; SET n 1; PUBLISH news hi; EXEC"},
		{"DISKV.SETTINGS command-time-limit 1", ""},
		{`EVAL "redis.call('incr', 'n') redis.call('lpush', 'l', 1) redis.call('publish', 'news', 'hi') while true do end" 0`, ""},
	} {
		m.do(step[0])
		require.Equal(t, step[1], feed.text(), step[0])
	}
}

func TestExpiryAndEvictionAreDeletionsInTheFeed(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.do("SET k v PX 5")
	m.do("HSET h a 1 b 2")
	m.do("HPEXPIRE h 6 FIELDS 1 a")
	feed := m.startFeed()
	m.sleep(time.Second)
	m.begin()
	require.Equal(t, "MULTI; DEL k; HDEL h a; EXEC", feed.text())

	m.do("DISKV.SETTINGS maxmemory-policy allkeys-random")
	m.store.LimitMemory(1)
	m.do("SET other v")
	require.Contains(t, feed.text(), "DEL h")
}

func TestASmallChangeOfALargeValueIsSmallInTheFeed(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.doArgs(append(args(t, "EVAL"), []byte(mix.Grow), []byte("0"), []byte("3000")))
	feed := m.startFeed()
	for _, line := range []string{
		"HINCRBY {t}h1 m7919 1", "HEXPIRE {t}h1 9 FIELDS 1 m7919", "HGETDEL {t}h1 FIELDS 1 m7919", "SPOP {t}e1 2", "ZINCRBY {t}z1 5 m7919",
		"ZPOPMAX {t}z1", "BRPOPLPUSH {t}l1 {t}l1 0", "SETBIT {t}s1 9 1", "XTRIM {t}x1 MAXLEN 100", "XREADGROUP GROUP g b COUNT 1 STREAMS {t}x1 >",
		"EXPIRE {t}l1 9", "RENAME {t}z1 z", "COPY {t}x1 x DB 1",
	} {
		m.do(line)
		size := len(feed.bytes())
		require.True(t, size > 0 && size < 400, "%s adds %d bytes", line, size)
	}
}

func TestTheFeedEnds(t *testing.T) {
	for name, end := range map[string]func(m *machine){
		"without replicas": func(m *machine) {
			m.do("DISKV.SETTINGS repl-backlog-ttl 100")
			for range 3 {
				m.sleep(99 * time.Second)
				m.do("DISKV.FEED other")
				require.NotNil(t, m.store.Feed())
			}
			m.sleep(101 * time.Second)
			m.begin()
		},
		"in a new group": func(m *machine) { m.store.BeginAnew() },
		"in the genesis of a replay": func(m *machine) {
			image := m.store.Image()
			image.EndFeed()
			var err error
			m.store, err = restore(records(t, image))
			require.NoError(t, err)
		},
		"at a command with too many effects": func(m *machine) {
			m.store.LimitWorkingMemory(32 << 20)
			require.Equal(t, ":1\r\n", m.do(`EVAL "local v = ('x'):rep(2^20) for i = 1, 65 do redis.call('set', 'k', v) end return 1" 0`))
			next := kv.Command{Args: args(t, "SET k small")}
			require.Equal(t, "+OK\r\n", string(m.store.Apply(nil, next.Append(nil))), "the slot goes on")
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t).atSecondLevel()
			m.startFeed()
			first := m.store.Feed().End()
			end(m)
			require.Nil(t, m.store.Feed())
			require.Nil(t, copyOf(t, m.store).Feed())
			m.startFeed()
			require.NotEqual(t, first.ID, m.store.Feed().End().ID)
		})
	}
}

func TestTheFeedNeedsTheSecondLevel(t *testing.T) {
	m := newMachine(t)
	require.Contains(t, m.do("DISKV.FEED seed"), "feature level 0.2")
	require.Nil(t, m.store.Feed())
}

func TestTheRecordOfTheFeed(t *testing.T) {
	m := newMachine(t).atSecondLevel()
	m.startFeed()
	end := m.store.Feed().End()
	all := records(t, m.store.Image())
	i := slices.IndexFunc(all, func(record []byte) bool { return record[0] == 30 })
	require.Equal(t, "1e00000000000000"+end.ID.String()+"0e00000000000000"+"0068e5cf8b010000", fmt.Sprintf("%x", all[i]))
	require.Equal(t, end, copyOf(t, m.store).Feed().End())
	_, err := restore(slices.Insert(all, i, all[i]))
	require.ErrorIs(t, err, kv.ErrRecord)
}

func TestTheFeedOfAGroupEndsWhenShardsMove(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 8000, 12500))
	a, b := newGroup(t, 1).atSecondLevel(), newGroup(t, 2).atSecondLevel()
	a.take(c[1], c[0])
	feed := a.startFeed()
	a.take(c[2], nil)
	a.do("SET foo 1")
	require.Equal(t, "SET foo 1", feed.text(), "the shard is still here")

	b.take(c[2], c[1])
	b.startFeed()
	b.pull(a, 1<<20)
	require.Nil(t, a.store.Feed())
	require.Nil(t, b.store.Feed())
	for m, has := range map[*machine]bool{a: false, b: true} {
		var file bytes.Buffer
		copied, err := m.store.Image().RDB(kv.RDBOptions{})
		require.NoError(t, err)
		_, err = copied.WriteTo(&file)
		require.NoError(t, err)
		require.Equal(t, has, strings.Contains(file.String(), "foo"))
	}
}

func TestAGroupFollowsAndFeedsAtOnce(t *testing.T) {
	f := newFollower(t)
	feed := f.startFeed()
	f.beginCopy()
	f.load("SET staged 1")
	require.Empty(t, feed.text())
	f.must(upstream.Step{Kind: upstream.Switch})
	require.Nil(t, f.store.Feed())

	feed = f.startFeed()
	f.stream("INCR staged", "RPUSH l a;PEXPIREAT l 5", "RPUSH l b", "DEL l")
	require.Equal(t, "SET staged 2; MULTI; RPUSH l a; PEXPIREAT l 5; EXEC; RPUSH l b; DEL l", feed.text())
}
