package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/kv/internal/command"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/mix"
	"diskv/tests/support/size"
)

// idleTwins are two members with the same log. Only the first one examines and tries the writes, as on a low disk.
type idleTwins struct {
	tried, plain *scripted
	answered     map[*kv.Spec]bool
}

func newIdleTwins(t *testing.T, onDisk bool) *idleTwins {
	t.Helper()
	w := &idleTwins{newScripted(t, release.Current), newScripted(t, release.Current), map[*kv.Spec]bool{}}
	if onDisk {
		withDisk(w.tried.Machine)
		withDisk(w.plain.Machine)
	}
	w.log("DISKV.FEED", "seed")
	w.log("FT.CREATE", "index", "SCHEMA", "m1", "TAG", "0", "NUMERIC")
	w.log("SCRIPT", "LOAD", pcallArgs)
	return w
}

func (w *idleTwins) log(words ...string) string {
	t, reply := w.tried.T, w.plain.log(words...)
	require.Equal(t, reply, w.tried.log(words...), words)
	require.Equal(t, w.plain.Store.Effects(), w.tried.Store.Effects(), words)
	require.Equal(t, w.plain.Store.Feed().End(), w.tried.Store.Feed().End(), words)
	return reply
}

// keys returns all that a client can learn about the keys.
func (w *idleTwins) keys() (all []string) {
	m := w.plain
	for _, key := range kvtest.Read(m.T, []byte(m.try("KEYS", "*"))).Elems {
		all = append(all, string(key.Str), m.try("DUMP", string(key.Str)), m.try("PEXPIRETIME", string(key.Str)))
	}
	return all
}

// write logs a write, and reports whether a trial has answered it before. It checks that reply.
func (w *idleTwins) write(words ...string) (answered bool) {
	m := w.tried
	m.stamps.LowDisk = true
	encoded := m.encode(words...)
	m.stamps.LowDisk = false
	effects := m.Store.Effects()
	var reply []byte
	if m.Store.MayBeIdle(encoded, m.Now) || words[0] == "EVALSHA" {
		reply, _ = m.Store.Query(nil, m.Now, encoded)
	}
	require.Equal(m.T, effects, m.Store.Effects(), words)
	logged := w.log(words...)
	if len(reply) == 0 || strings.Contains(string(reply), "MISCONF") {
		return false
	}
	require.Equal(m.T, logged, string(reply), words)
	return true
}

// writeInEachWay sends a command alone, in a transaction or in a script, if a low disk permits it. A trial must answer it unless it changes a key.
func (w *idleTwins) writeInEachWay(way int, words []string) (answered bool) {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	p, refusal := kv.Prepare(args)
	spec, _ := kv.Find(args)
	if refusal != nil || !p.Write {
		return false
	}
	if !p.Keyed || p.Spec.MayPublish() || p.Grows && !p.OnlyMoves() || strings.HasPrefix(p.Spec.Name, "diskv.") {
		w.log(words...)
		return false
	}
	ways := [][]string{words, transactionOf([]string{"EXISTS", "absent"}, words), append([]string{"EVALSHA", sha(pcallArgs), "0"}, words...)}
	answered = w.write(ways[way%len(ways)]...)
	if way%len(ways) < 2 { // a script also ends its trial for chance and for the clock
		require.True(w.tried.T, answered || w.plain.Store.Effects() != 0 || slices.Contains(refreshesConsumer, spec.Name), "%d %q", way, words)
	}
	w.answered[spec] = w.answered[spec] || answered
	return answered
}

var refreshesConsumer = []string{"xreadgroup", "xautoclaim"}

func TestNoWriteThatChangesNothingNeedsALowDisk(t *testing.T) {
	w := newIdleTwins(t, false)
	fill := []string{
		"SET string 1", "HSET hash a 1", "RPUSH list a", "SADD set a", "ZADD zset 5 a", "XADD stream 1-1 a 1", "XGROUP CREATE stream g $",
		`JSON.SET json $ {"a":[]}`, "FT.SUGADD words a 1",
	}
	forms := []string{
		"K", "K 0", "K 0 0", "K 0 -1", "K 0 x", "K 7 8", "K $.x", "K $.x 0 0", "K $.x 1", "K list", "K absent 0", "K list LEFT LEFT", "K list LEFT LEFT 0", "1 K LEFT",
		"0 1 K LEFT", "1 K MIN", "0 1 K MIN", "K [x [y", "K FIELDS 1 x", "K 100 FIELDS 1 x", "K g 9-9", "K IDS 1 9-9", "K g IDS 1 9-9", "K g x", "K g $",
		"K g c 0 9-9", "K g c 0 0", "K MAXLEN 9", "K 1-1", "K K", "K 100 XX", "GROUP g c STREAMS K >", "K IFEQ x", "K 1",
	}
	var unanswered, rewriting []string
	for _, named := range kv.Commands().All() {
		for _, spec := range append([]*kv.Spec{named}, named.Subcommands...) {
			takesKeys := spec.FirstKey != 0 || spec.Flags&command.MovableKeys != 0
			if !spec.IsWrite() || spec.Flags&kv.DenyOOM != 0 || !takesKeys || spec.MayPublish() || strings.HasPrefix(named.Name, "diskv.") {
				continue
			}
			name := strings.Join(slices.Compact([]string{named.Name, spec.Name}), " ")
			var before []string
			for k, key := range strings.Fields("absent string hash list set zset stream json words") {
				for i := range 3 * len(forms) {
					if !size.Full() && i%3 != (i/3+k)%3 { // each form meets each key in one of the three ways
						continue
					}
					if before == nil {
						w.log("FLUSHALL")
						for _, line := range fill {
							w.log(strings.Fields(line)...)
						}
						before = w.keys()
					}
					line, slot := name+" "+strings.ReplaceAll(forms[i/3], "K", key), w.plain.Slot
					answered := w.writeInEachWay(i, strings.Fields(line))
					if w.plain.Slot != slot && w.plain.Store.Effects() != 0 {
						if slices.Equal(before, w.keys()) && !answered {
							rewriting = append(rewriting, line)
						}
						before = nil
					}
				}
			}
			if !w.answered[spec] {
				unanswered = append(unanswered, name)
			}
		}
	}
	require.Empty(t, unanswered)
	require.Empty(t, rewriting)
}

func TestTrialsOnALowDiskLeaveNoTrace(t *testing.T) {
	for _, onDisk := range []bool{false, true} {
		w := newIdleTwins(t, onDisk)
		source := mix.Source{Random: rand.New(rand.NewPCG(1, 2)), Date: kvtest.Epoch / int64(time.Second)}
		for i := range 6000 {
			if i%500 == 0 {
				w.log(evalWords(mix.Grow, "300")...)
			}
			if i%20 == 0 {
				w.tried.Sleep(100 * time.Millisecond)
				w.plain.Sleep(100 * time.Millisecond)
				w.log("EXISTS", "absent")
			}
			if i%20 == 0 && onDisk {
				cold.SpillNow(w.tried.Store.Values())
			}
			var words []string
			for _, arg := range source.Draw() {
				words = append(words, string(arg))
			}
			w.writeInEachWay(i, words)
		}
		require.Equal(t, w.plain.Store.Digest(), w.tried.Store.Digest())
		require.Equal(t, w.plain.Store.Memory(), w.tried.Store.Memory())
		require.Greater(t, len(w.answered), 40)
	}
}

func TestIdleWritesWithoutATrialHaveAShareOfALowDisk(t *testing.T) {
	long := strings.Repeat("x", 4000)
	for _, line := range []string{"LREM jobs 0 " + long, "SCRIPT LOAD return--" + long} {
		m := newQueues(t, release.Current)
		m.load("return--" + long)
		admit := func(line string) string { return m.Store.AdmitIdle(m.encode(strings.Fields(line)...), m.Now) }
		require.True(t, m.Store.MayBeIdle(m.encode(strings.Fields(line)...), m.Now), line)
		m.stamps.LowDisk = true
		require.NotEmpty(t, m.try(strings.Fields(line)...), line)
		calls := 0
		for calls < 5000 && admit(line) == "" {
			calls++
		}
		require.InDelta(t, 1000, calls, 20, line)
		for _, other := range []string{"LREM jobs 0 7", "LPOP jobs", "DEL jobs", "FLUSHALL", "SCRIPT FLUSH", "FT.DROPINDEX index DD", "DISKV.SETTINGS maxmemory 0"} {
			require.Empty(t, admit(other), other)
		}
		m.Store.EndLowDisk()
		require.Empty(t, admit(line), line)
	}
}

func TestALongRemovalIsLeftToItsTrial(t *testing.T) {
	m := newScripted(t, release.Current)
	for range 40 {
		m.log(append([]string{"RPUSH", "jobs"}, slices.Repeat([]string{"job"}, 50_000)...)...)
	}
	m.log("RPUSH", "jobs", "last")
	m.stamps.LowDisk = true
	for job, reply := range map[string]string{"absent": ":0\r\n", "last": ""} {
		require.True(t, m.Store.MayBeIdle(m.encode("LREM", "jobs", "1", job), m.Now), job)
		require.Equal(t, reply, m.try("LREM", "jobs", "1", job))
	}
}

func TestAWorkerFindsItsGroupInEachShortage(t *testing.T) {
	for _, code := range []string{"-MISCONF ", "-OOM "} {
		for _, level := range []release.Level{release.StampedLowDisk, release.Current} {
			m := newQueues(t, level)
			m.log("XGROUP", "CREATECONSUMER", "events", "workers", "old")
			if code == "-OOM " {
				m.Store.LimitMemory(1)
			} else {
				m.stamps.LowDisk = true
			}
			groups := m.Do("XINFO STREAM events FULL")
			for line, want := range map[string]string{
				"CREATE events workers $ MKSTREAM": "-BUSYGROUP ", "CREATECONSUMER events workers old": ":0",
				"CREATE events others $": code, "CREATE absent workers $ MKSTREAM": code, "CREATECONSUMER events workers new": code,
			} {
				if level < release.DrainingWorkers {
					want = code
				}
				words, name := strings.Fields("XGROUP "+line), fmt.Sprint(level, " ", line)
				require.Equal(t, want == "-MISCONF ", m.screen(words...) != "", name)
				require.Regexp(t, "^"+want, m.log(words...), name)
			}
			require.Equal(t, groups, m.Do("XINFO STREAM events FULL"))
			require.Equal(t, ":0\r\n", m.Do("EXISTS absent"))
		}
	}
}
