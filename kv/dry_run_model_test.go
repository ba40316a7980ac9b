package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/backlog"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/kv/internal/command"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/mix"
)

// dryTwins are two members with the same log. The first one also runs each write dry in each way.
type dryTwins struct {
	*idleTwins
	onDisk   bool
	access   string // the subcommand of OBJECT that shows the rank of a key for eviction
	reported traces // to the observer, the tally, the listener and the monitors

	answered []string          // by a trial
	undone   map[*kv.Spec]bool // a dry run has rolled a change back
}

func newDryTwins(t *testing.T, onDisk bool, policy string) *dryTwins {
	t.Helper()
	w := &dryTwins{idleTwins: newIdleTwins(t, onDisk), onDisk: onDisk, access: "IDLETIME", undone: map[*kv.Spec]bool{}}
	if policy == "allkeys-lfu" {
		w.access = "FREQ"
	}
	require.Equal(t, "+OK\r\n", w.log("DISKV.SETTINGS", "maxmemory-policy", policy, "lfu-log-factor", "0", "notify-keyspace-events", "KEAn"))
	s := w.tried.Store
	s.Observe(&w.reported)
	s.CountIn(&w.reported)
	s.Listen(func(p kv.Publication) { w.reported.add("published", string(p.Channel)) })
	s.Scripts().Trace = func(_ uint8, args [][]byte) { w.reported.add("traced", string(args[0])) }
	return w
}

// signs is all that a member shows or has reported, besides its values.
type signs struct {
	hits, misses, expired, expiredFields, unsaved, memory int64
	keys, expires                                         int
	effects                                               uint64
	fed                                                   backlog.Position
	misfits, deletions, overruns, messages, samples       int
	reported                                              string
	ranks                                                 string // of some keys, for eviction
}

// takeSigns returns the signs of the first member, and resets its counts and reports.
func (w *dryTwins) takeSigns(keys [][]byte) signs {
	m, s := w.tried, w.tried.Store
	all := signs{
		expired: s.Counts().ExpiredKeys, expiredFields: s.Counts().ExpiredFields, unsaved: s.Counts().Unsaved, memory: s.Memory(), keys: s.Keys(), expires: s.Expires(),
		effects: s.Effects(), fed: s.Feed().End(), misfits: len(s.ClusterCheck().Misfits()), deletions: len(s.Deletions().Announced()), overruns: len(s.TakeOverruns()),
		messages: len(s.Scripts().TakeMessages()), samples: len(s.TakeSamples(true)), reported: strings.Join(w.reported, ", "),
	}
	all.hits, all.misses = s.Counts().Hits, s.Counts().Misses
	for _, key := range keys {
		rank, _ := s.Query(nil, m.Now, m.encode("OBJECT", w.access, string(key)))
		all.ranks += string(rank)
	}
	s.ResetCounts()
	w.reported = nil
	return all
}

// watch returns a function that requires that nothing has left a trace since this call.
func (w *dryTwins) watch(keys [][]byte) (requireNoTrace func(words []string)) {
	w.takeSigns(nil)
	before := w.takeSigns(keys)
	return func(words []string) {
		if after := w.takeSigns(keys); after != before {
			require.Equal(w.tried.T, before, after, words)
		}
	}
}

// try returns the reply of a trial, or "" after it has checked that the trial has left no trace.
func (w *dryTwins) try(words []string, lowDisk bool, keys [][]byte) string {
	m := w.tried
	m.stamps.LowDisk = lowDisk
	encoded := m.encode(words...)
	m.stamps.LowDisk = false
	requireNoTrace := w.watch(keys)
	reply, _ := m.Store.Query(nil, m.Now, encoded)
	if len(reply) == 0 {
		requireNoTrace(words)
	}
	if strings.Contains(string(reply), command.ErrNotARead) || strings.Contains(string(reply), "MISCONF") {
		return ""
	}
	return string(reply)
}

// runToEnd runs a script dry, as on a low disk, in which a command comes twice behind a change.
func (w *dryTwins) runToEnd(words []string) {
	const source = "redis.call('del', redis.call('randomkey') or 'absent') redis.pcall(unpack(ARGV)) redis.pcall(unpack(ARGV))"
	m := w.tried
	m.stamps.LowDisk = true
	m.screen(append([]string{"EVAL", source, "0"}, words...)...)
	m.stamps.LowDisk = false
	m.Store.EndLowDisk()
}

// compare runs a command dry and then in the log. It returns true if the log has changed anything.
func (w *dryTwins) compare(words []string) (changed bool) {
	m, line := w.tried, strings.Join(words, " ")
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	p, refusal := kv.Prepare(args)
	if refusal != nil || !p.Write || strings.HasPrefix(p.Spec.Name, "diskv.") {
		return false
	}
	if p.Spec.Name == "eval" { // os.clock would show the work of storing its script
		w.log("SCRIPT", "LOAD", words[1])
	}
	m.Sleep(time.Second) // so that an access shows
	w.plain.Sleep(time.Second)
	w.log("DISKV.FEED", "seed")
	if w.onDisk {
		cold.SpillNow(m.Store.Values())
	}

	keys := p.Spec.Keys(args)
	requireNoTrace := w.watch(keys)
	mayBeIdle := m.Store.MayBeIdle(m.encode(words...), m.Now)
	changes, known := m.Store.RunDry(m.encode(words...), m.Now)
	w.runToEnd(words)
	requireNoTrace(words)
	trials := []string{w.try(words, false, keys), w.try(words, true, keys)}
	inScript := append([]string{"EVALSHA", sha(pcallArgs), "0"}, words...)
	scriptTrial := w.try(inScript, false, keys)
	if changes {
		require.Equal(m.T, w.plain.Store.Digest(), m.Store.Digest(), line)
	}

	if scriptTrial != "" {
		require.Equal(m.T, w.log(inScript...), scriptTrial, line)
	}
	logged := w.log(words...)
	changed = m.Store.Effects() != 0 || strings.Contains(w.takeSigns(nil).reported, "published")
	if slices.Contains(refreshesConsumer, p.Spec.Name) && !changes { // only the log notes when a consumer was last seen
		changed = false
	}
	if known && (changed || !p.Spec.RunsScript()) { // a script also ends its run for chance and for the clock
		require.Equal(m.T, changed, changes, line)
		spec, _ := kv.Find(args)
		w.undone[spec] = w.undone[spec] || changes
	}
	if !changed && p.Keyed && !p.Grows && !p.Spec.MayPublish() { // a low disk refuses the growing ones unseen
		require.True(m.T, mayBeIdle, line)
	}
	for _, trial := range trials {
		if trial != "" {
			require.Equal(m.T, logged, trial, line)
		}
	}
	if trials[0] != "" || scriptTrial != "" {
		require.False(m.T, changed, line)
	}
	if trials[0] != "" {
		w.answered = append(w.answered, line)
	}
	return m.Store.Effects() != 0
}

// writesOnKeys returns the names of all such commands and subcommands.
func writesOnKeys() (names []string) {
	for _, named := range kv.Commands().All() {
		for _, spec := range append([]*kv.Spec{named}, named.Subcommands...) {
			takesKeys := spec.FirstKey != 0 || spec.Flags&command.MovableKeys != 0
			if spec.IsWrite() && takesKeys && !spec.MayPublish() && !strings.HasPrefix(named.Name, "diskv.") {
				names = append(names, strings.Join(slices.Compact([]string{named.Name, spec.Name}), " "))
			}
		}
	}
	return names
}

// fill gives the twins one key of each type, whose value is long enough to move to the disk.
func (w *dryTwins) fill() {
	long := strings.Repeat("x", 300)
	for _, line := range []string{
		"FLUSHALL", "SET string 1" + long + " PX 500000", "HSET hash 0 1 long " + long, "RPUSH list 0 " + long, "SADD set 0 " + long,
		"ZADD zset 1 0 2 " + long, "PFADD sketch 0", "XADD stream 1-1 0 " + long, "XGROUP CREATE stream 0 $",
		`JSON.SET json $ {"a":[1,2],"n":2,"b":true,"s":"` + long + `"}`,
	} {
		w.log(strings.Fields(line)...)
	}
}

// compareForms lets each write meet keys of each type, in each form that it accepts.
func (w *dryTwins) compareForms() {
	forms := []string{
		"K", "K 0", "K 7", "K 7 8", "K NX 5 0", "K GT 0 0", "K GT 5 0", "K 7 1", "K 6 1", "K 0 -1", "K list", "K list LEFT LEFT", "K list 0", "1 K LEFT", "1 K MIN",
		"K - +", "K EX 9", "K v NX PX 9", "K 9 NX", "K 0 1-1", "K $.x", "K FIELDS 1 7",
	}
	for _, name := range writesOnKeys() {
		w.fill()
		for _, key := range strings.Fields("absent string hash list set zset sketch stream json") {
			for _, form := range forms {
				if changed := w.compare(strings.Fields(name + " " + strings.ReplaceAll(form, "K", key))); changed {
					w.fill()
				}
			}
		}
	}
}

// compareRandom runs random commands, which also meet large collections.
func (w *dryTwins) compareRandom() {
	source := mix.Source{Random: rand.New(rand.NewPCG(1, 2))}
	for i := range 3000 {
		if i%500 == 0 {
			w.log(evalWords(mix.Grow, "300")...)
		}
		source.Date = w.tried.Now / int64(time.Second)
		var words []string
		for _, arg := range source.Draw() {
			words = append(words, string(arg))
		}
		w.compare(words)
	}
}

// compareExamples runs the writes that need special arguments or keys to change anything.
func (w *dryTwins) compareExamples() {
	w.fill()
	w.log("FT.CREATE", "documents", "SCHEMA", "0", "NUMERIC")
	for _, line := range []string{
		"BF.RESERVE bloom 0.1 10", "BF.INSERT bloom ITEMS a", "SET lock me", "DELIFEQ lock me", "HEXPIRE hash 99 FIELDS 1 0", "HPERSIST hash FIELDS 1 0",
		"FT.DEL documents hash DD", "JSON.ARRAPPEND json $.a 3", "JSON.ARRINSERT json $.a 0 4", "JSON.ARRPOP json $.a", "JSON.ARRTRIM json $.a 0 0",
		"JSON.NUMINCRBY json $.n 1", "JSON.NUMMULTBY json $.n 2", "JSON.NUMPOWBY json $.n 2", `JSON.STRAPPEND json $.s "y"`, "JSON.TOGGLE json $.b",
		"XCFGSET stream IDMP-MAXSIZE 7", "XIDMPRECORD stream producer id 1-1", "XGROUP CREATE stream g 0", "XGROUP CREATECONSUMER stream g c",
		"XGROUP DELCONSUMER stream g c", "XGROUP SETID stream g $", "XGROUP DESTROY stream g",
	} {
		w.compare(strings.Fields(line))
	}
	dump := string(w.plain.Dump("list"))
	w.compare([]string{"RESTORE", "copy", "0", dump})
	w.compare([]string{"RESTORE-ASKING", "set", "0", dump, "REPLACE"})
	head := kvtest.Read(w.plain.T, []byte(w.plain.Do("BF.SCANDUMP bloom 0"))).Elems
	w.compare([]string{"BF.LOADCHUNK", "filter", fmt.Sprint(head[0].Int), string(head[1].Str)})

	w.fill()
	for _, line := range []string{
		"BITFIELD bits SET u4 0 1", "BITOP NOT inverse bits", "PFDEBUG TODENSE sketch", "SMOVE set other 0",
		"HSETEX hash FIELDS 1 f v", "HGETEX hash EX 99 FIELDS 1 f", "HPEXPIRE hash 98000 FIELDS 1 f", "HEXPIREAT hash 4000000000 FIELDS 1 f",
		"HPEXPIREAT hash 4000000001000 FIELDS 1 f", "HGETDEL hash FIELDS 1 f",
		"LINSERT list BEFORE 0 a", "LREM list 1 a", "SORT list ALPHA STORE sorted", "BLMOVE list sorted LEFT LEFT 1", "BLMPOP 1 1 sorted LEFT",
		"ZUNIONSTORE union 1 zset", "ZINTERSTORE inter 1 zset", "ZDIFFSTORE diff 1 zset", "ZREMRANGEBYSCORE zset 1 1", "BZMPOP 1 1 union MIN",
		"BLMOVEM sorted list LEFT LEFT 1", "ZMOVE inter diff MIN", "BZMOVE diff inter MIN 1", "ZADD inter 1 a", "ZMOVEMEMBER inter diff MEMBERS 1 a",
		"GEOADD places 1 1 a", "GEORADIUS places 1 1 9 km STORE near1", "GEORADIUSBYMEMBER places a 9 km STORE near2",
		"GEOSEARCHSTORE near3 places FROMMEMBER a BYRADIUS 9 km",
		"XADD stream 2-1 f v", "XADD stream 3-1 f v", "XADD stream 4-1 f v", "XREADGROUP GROUP 0 a STREAMS stream >", "XCLAIM stream 0 b 0 2-1",
		"XAUTOCLAIM stream 0 c 0 0", "XNACK stream 0 FAIL IDS 1 2-1", "XACK stream 0 2-1", "XACKDEL stream 0 IDS 1 3-1", "XDELEX stream IDS 1 4-1",
		"XTRIM stream MAXLEN 0",
	} {
		w.compare(strings.Fields(line))
	}
}

func TestEachDryRunAgreesWithTheLog(t *testing.T) {
	for _, c := range []struct {
		name, policy string
		onDisk       bool
	}{{"hot", "allkeys-lru", false}, {"cold", "allkeys-lfu", true}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newDryTwins(t, c.onDisk, c.policy)
			w.compareExamples()
			w.compareForms()
			// Random commands do not count, because each new line of package mix changes all draws.
			missed := slices.DeleteFunc(writesOnKeys(), func(name string) bool {
				spec, _ := kv.Find(kvtest.Args(t, name))
				return w.undone[spec]
			})
			require.Empty(t, missed, "no dry run of these writes has changed anything: add an example to compareExamples")
			w.compareRandom()
			require.Equal(t, w.plain.Store.Digest(), w.tried.Store.Digest())
			require.Equal(t, w.plain.Store.Memory(), w.tried.Store.Memory())
			require.Subset(t, w.answered, []string{"del absent", "rpop absent", "getex absent EX 9", "lmove absent list LEFT LEFT", "set string v NX PX 9", "setnx string 0",
				"hdel absent 7", "hdel hash 7", "srem set 7", "zrem zset 7", "zremrangebyscore zset 7 8", "lrem list 7 8", "sadd set 0", "zadd zset NX 5 0", "hsetnx hash 0 -1",
				"zadd zset GT 0 0", "pfadd sketch 0", "pfadd sketch", "setbit string 7 1", "delifeq string 7", "expire string 9 NX", "persist list"})
		})
	}
}
