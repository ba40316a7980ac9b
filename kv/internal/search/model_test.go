package search_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

var seeds = flag.Int("search.seeds", 3, "seeds of TestIndexAgreesWithScan")

// world runs random commands on two stores. One of them restarts now and then, and so has other ids, blocks and trees.
type world struct {
	*rand.Rand
	t            *testing.T
	m, restarted *machine
	json         bool
}

const worldKeys = 500

func (w *world) pick(words string) string {
	all := strings.Fields(words)
	return all[w.IntN(len(all))]
}

func (w *world) key() string { return w.pick("d: d: d: d: x:") + strconv.Itoa(w.IntN(worldKeys)) }

const vocabulary = "walk walks walking red red red blue green"

func (w *world) value(field string) string {
	switch field {
	case "t":
		return w.pick("a a a b c") + "," + w.pick("a b d")
	case "n":
		return w.pick("-1 0 2 3 5 8 13 21 2.5 1 4 6 7 9 10 11 12 14 15 bad")
	}
	return w.pick(vocabulary) + " " + w.pick(vocabulary) + " " + w.pick(vocabulary)
}

// both runs a line in the present slot, and requires equal replies, prices, effects and memory.
func (w *world) both(line string) {
	var outcomes [2]string
	for i, m := range []*machine{w.m, w.restarted} {
		before := m.store.Work()
		reply := m.store.Apply(nil, m.encode(kvtest.Args(w.t, line)))
		outcomes[i] = fmt.Sprintf("%q %d %d %d", reply, m.store.Work()-before, m.store.Effects(), m.store.Memory())
	}
	require.Equal(w.t, outcomes[0], outcomes[1], line)
}

func (w *world) create() {
	if w.json {
		w.both("FT.CREATE i ON JSON PREFIX 1 d: SCHEMA $.t AS t TAG SEPARATOR , $.n AS n NUMERIC $.w AS w TEXT $.u AS u TEXT")
	} else {
		w.both("FT.CREATE i PREFIX 1 d: SCHEMA t TAG n NUMERIC w TEXT u TEXT")
	}
}

func (w *world) set(key, field string) {
	switch value := w.value(field); {
	case !w.json:
		w.both(fmt.Sprintf("HSET %s %s '%s'", key, field, value))
	case field == "n" && value != "bad":
		w.both(fmt.Sprintf(`JSON.MERGE %s $ '{"n":%s}'`, key, value))
	default:
		w.both(fmt.Sprintf(`JSON.MERGE %s $ '{"%s":"%s"}'`, key, field, value))
	}
}

func (w *world) change() {
	key, field := w.key(), w.pick("t n w u")
	switch n := w.IntN(1000); {
	case n < 600:
		w.set(key, field)
		w.set(key, "t")
	case n < 640 && w.json: // a large value is edited in place
		w.both(fmt.Sprintf("JSON.MERGE %s $ '{\"p\":[%s1]}'", key, strings.Repeat(`"padding",`, 200)))
	case n < 640:
		w.both(fmt.Sprintf("HSET %s p %s q %[2]s", key, strings.Repeat("x", 900)))
	case n < 700:
		w.both(fmt.Sprintf(map[bool]string{false: "HDEL %s %s", true: "JSON.DEL %s $.%s"}[w.json], key, field))
	case n < 760:
		w.both(w.pick("RENAME COPY DEL") + " " + key + " " + w.key())
	case n < 770:
		w.both("SET " + key + " string PX 20")
	case n < 850:
		w.both(fmt.Sprintf("PEXPIRE %s %d", key, 1+w.IntN(30)))
	case n < 920:
		w.both(fmt.Sprintf("HPEXPIRE %s %d FIELDS 1 %s", key, 1+w.IntN(30), field))
	case n < 950: // overdraws its working memory, and is undone
		w.both(fmt.Sprintf(`EVAL "redis.call('DEL', '%s') redis.pcall('COPY', '%s', 'd:0', 'REPLACE') redis.pcall(%s) string.rep('x', 1e8)" 0`,
			key, w.key(), w.pick("'FLUSHDB' 'SWAPDB',0,1 'FT.DROPINDEX','i','DD' 'FT.CREATE','j','SCHEMA','w','TEXT' 'DBSIZE' 'DBSIZE'")))
	case n < 960:
		w.evict(key)
	case n < 961:
		w.both("FLUSHDB")
		w.create()
	case n < 966:
		w.both("FT.DROPINDEX i")
		w.create()
	case n >= 990: // the scan pauses for the rest of the slot
		w.both("FT.DROPINDEX i")
		w.limit(w.m.store.Memory() + w.Int64N(8<<10))
		w.create()
		w.limit(0)
	case n < 970:
		w.both("SWAPDB 0 1")
		w.both("SWAPDB 1 0")
	}
}

func (w *world) limit(bytes int64) {
	w.m.store.LimitMemory(bytes)
	w.restarted.store.LimitMemory(bytes)
}

func (w *world) evict(key string) {
	w.m.user, w.restarted.user = kv.Member, kv.Member
	w.both("DISKV.SETTINGS maxmemory-policy allkeys-random maxmemory 1")
	w.both(fmt.Sprintf("DISKV.EVICT %d 0 %s", w.m.store.Slot(), key))
	w.both("DISKV.SETTINGS maxmemory 0")
	w.m.user, w.restarted.user = "", ""
	require.Equal(w.t, "0", w.m.do("EXISTS "+key))
}

// query returns a random query, and its meaning for the fields of a document.
func (w *world) query(depth int) (string, func(doc map[string]string) bool) {
	kind := w.IntN(5 + min(depth, 1)*4)
	word, other, field := w.pick(vocabulary), w.pick(vocabulary), w.pick("w u")
	switch kind {
	case 0, 1:
		tag := w.pick("a b c d e")
		return "@t:{" + tag + "}", func(d map[string]string) bool { return strings.Contains(d["t"], tag) }
	case 2:
		low, high := w.IntN(12)-2, w.IntN(25)
		return fmt.Sprintf("@n:[(%d %d]", low, high), func(d map[string]string) bool {
			n, err := strconv.ParseFloat(d["n"], 64)
			return err == nil && n > float64(low) && n <= float64(high)
		}
	case 3:
		return word, func(d map[string]string) bool { return strings.Contains(d["w"]+" "+d["u"], word[:3]) }
	case 4:
		return fmt.Sprintf(`@%s:"%s %s"`, field, word, other), func(d map[string]string) bool { return strings.Contains(d[field]+" ", word+" "+other+" ") }
	}
	a, inA := w.query(depth - 1)
	b, inB := w.query(depth - 1)
	switch kind {
	case 5:
		return "-(" + a + ")", func(d map[string]string) bool { return !inA(d) }
	case 6:
		return "(" + a + "|" + b + ")", func(d map[string]string) bool { return inA(d) || inB(d) }
	}
	return "(" + a + " " + b + ")", func(d map[string]string) bool { return inA(d) && inB(d) }
}

// scan reads the documents with plain commands.
func (w *world) scan() map[string]map[string]string {
	docs := map[string]map[string]string{}
	for key := range strings.FieldsSeq(strings.Trim(w.m.do("KEYS d:*"), "[]")) {
		doc := map[string]string{}
		for _, field := range []string{"t", "n", "w", "u"} {
			if w.json {
				doc[field] = strings.Trim(w.m.do("JSON.GET "+key+" $."+field), `[]"`)
			} else {
				doc[field] = strings.TrimPrefix(w.m.do("HGET "+key+" "+field), "nil")
			}
		}
		if doc["n"] != "bad" && !strings.HasPrefix(doc["n"], "WRONGTYPE") && !strings.Contains(doc["n"], "wrong") {
			docs[key] = doc
		}
	}
	return docs
}

func (w *world) check() {
	docs := w.scan()
	for range 8 {
		query, matches := w.query(w.IntN(3))
		want := []string{}
		for key, doc := range docs {
			if matches(doc) {
				want = append(want, key)
			}
		}
		line := "FT.SEARCH i '" + query + "' DIALECT 2 NOCONTENT "
		got := strings.Fields(strings.Trim(w.m.do(line+"LIMIT 0 9999"), "[]"))
		require.Equal(w.t, slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got[1:])), query)
		require.Equal(w.t, got[:min(len(got), 4)], strings.Fields(strings.Trim(w.m.do(line+"LIMIT 0 3"), "[]")), query)
		require.Equal(w.t, strconv.Itoa(len(want)), got[0])
		for w.restarted.store.Slot() < w.m.store.Slot() { // the search has waited for the steps of a scan
			w.restarted.begin()
		}
		w.both(line + w.pick("WITHSCORES NOCONTENT") + " LIMIT 2 20")
		w.both(line + "SORTBY " + w.pick("n w"))
	}
}

func TestIndexAgreesWithScan(t *testing.T) {
	for seed := range seed.Range(t, *seeds) {
		level := []release.Level{release.Current, release.Current, release.Indexes}[seed%4%3]
		w := &world{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), t: t, m: machineAt(t, level), restarted: machineAt(t, level), json: seed%3 == 1}
		w.create()
		for round := range size.Pick(125, 225) {
			if round%25 == 24 {
				// These keys are removed first, so that the others stay in memory after their expiry.
				w.both(`EVAL "for i = 1, 600 do redis.call('SET', 'crowd' .. i, 1, 'PX', 1) end" 0`)
			}
			if w.IntN(40) == 0 {
				w.restarted.store = kvtest.CopyOf(t, w.m.store)
			} else if round%16 == 15 {
				w.restarted.store = restart(t, w.restarted.store)
			}
			for _, m := range []*machine{w.m, w.restarted} {
				m.now += time.Duration(1+round%25/24*15) * time.Millisecond
				m.store.LimitWorkingMemory(8 << 20)
				m.begin()
			}
			if round%25 == 24 {
				w.check()
			}
			for range w.IntN(12) {
				w.change()
			}
		}
		require.Equal(t, w.m.store.Digest(), w.restarted.store.Digest())
	}
}
