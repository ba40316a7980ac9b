package search_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/seed"
	"diskv/tests/support/size"
)

// priceOf returns the work of a write.
func (m *machine) priceOf(line string) int64 {
	m.tb.Helper()
	m.begin()
	before := m.store.Work()
	reply := m.store.Apply(nil, m.encode(kvtest.Args(m.tb, line)))
	require.NotEqual(m.tb, byte('-'), reply[0], "%s", reply)
	return m.store.Work() - before
}

// articles has the hashes h:1 and h-1, and the documents j:1 and j-1, with a long text. Only the keys with a colon are indexed.
func articles(tb testing.TB) *machine {
	tb.Helper()
	const graph = " VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
	m, body := newMachine(tb), numbered("word%d ", 1000)+"word1"
	m.expect("FT.CREATE h PREFIX 1 h: SCHEMA title TEXT body TEXT t TAG n NUMERIC v"+graph, "OK",
		"FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.title TEXT $.body TEXT $.t TAG $.n NUMERIC $.v"+graph, "OK")
	for _, suffix := range []string{":1", "-1"} {
		m.expect("HSET h"+suffix+" title old t a n 1 views 1 v aaaA body '"+body+"'", "6",
			"JSON.SET j"+suffix+` $ '{"title":"old","t":"a","n":1,"views":1,"v":[1],"body":"`+body+`"}'`, "OK")
	}
	m.build()
	return m
}

func TestAWriteCostsWhatItChanges(t *testing.T) {
	m := articles(t)
	postings := postingsOf(t, m.store)
	for _, line := range []string{"EXPIRE h:1 100", "EXPIRE j:1 100", "PERSIST h:1"} {
		require.Equal(t, m.priceOf(strings.Replace(line, ":", "-", 1)), m.priceOf(line), line)
	}
	const fewPostings = 32 << 10 // the text has a thousand
	for _, line := range []string{"HINCRBY h:1 views 1", "HEXPIRE h:1 100 FIELDS 1 body", "HDEL h:1 views", "HSET h:1 t a", "JSON.NUMINCRBY j:1 $.views 1"} {
		require.Less(t, m.priceOf(line), int64(fewPostings), line)
	}
	require.Equal(t, postings, postingsOf(t, m.store))
	for _, line := range []string{"HINCRBY h:1 n 1", "HSET h:1 t b", "HSET h:1 title new", "JSON.NUMINCRBY j:1 $.n 1", `JSON.SET j:1 $.title '"new"'`} {
		require.Less(t, m.priceOf(line), int64(2*fewPostings), line)
	}
	require.Nil(t, m.store.GraphTask())
	require.Less(t, m.priceOf("HSET h:1 v bbbA"), int64(fewPostings))
	require.Equal(t, 1, m.store.Indexes()[0].Backlog)
	m.expect("FT.SEARCH h 'new word7 @n:[2 2] @t:{b}' NOCONTENT", "[1 h:1]", "FT.SEARCH h 'old|@n:[1 1]|@t:{a}' DIALECT 2", "[0]")
}

func BenchmarkUpdate(b *testing.B) {
	for _, line := range []string{"EXPIRE h:1 100", "HINCRBY h:1 views 1", "HINCRBY h:1 n 1", "JSON.NUMINCRBY j:1 $.views 1", "JSON.NUMINCRBY j:1 $.n 1"} {
		for _, line := range []string{line, strings.Replace(line, ":", "-", 1)} {
			b.Run(line, func(b *testing.B) {
				m := articles(b)
				command := m.encode(kvtest.Args(b, line))
				for b.Loop() {
					m.begin()
					m.store.Apply(nil, command)
				}
			})
		}
	}
}

func TestTiesKeepTheirOrderFromLevelFourOn(t *testing.T) {
	const all = "FT.SEARCH i * NOCONTENT"
	m := machineAt(t, release.Indexes)
	m.expect("HSET old t x", "1", "FT.CREATE i SCHEMA t TAG", "OK", "HSET a t x", "1", "HSET c t x", "1", "HSET b t x", "1",
		"EXPIRE a 100", "1", all, "[4 old c b a]")
	m.store.RaiseLevel(release.Current)
	m.expect("EXPIRE old 100", "1", "HSET c t y", "0", "FT.ALTER i SCHEMA ADD u TAG", "OK", all, "[4 old c b a]")
	m.store = kvtest.CopyOf(t, restart(t, m.store))
	m.expect(all, "[4 old c b a]", "DEL c", "1", "HSET c t x", "1", all, "[4 old b a c]")
}

func TestAnExpiredFieldInMemoryMovesNoDocument(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA t TAG n NUMERIC", "OK", "HSET invalid t x n word", "2", "HPEXPIRE invalid 2 FIELDS 1 n", "[1]",
		"HSET a t x n 1", "2", "HSET b t x", "1", "HPEXPIRE a 2 FIELDS 1 n", "[1]",
		each(600, "redis.call('SET', i, 1, 'PX', 1)"), "nil") // these are removed first
	m.now += time.Second
	for range 2 {
		m.begin()
		m.expect("FT.SEARCH i * NOCONTENT", "[3 a b invalid]", "FT.SEARCH i * NOCONTENT LIMIT 0 1", "[3 a]")
	}
}

func TestAnIgnoredFieldCanTakeADocumentBeyondTheCaps(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i ON JSON SCHEMA $..*..*..*..*..t AS t TAG", "OK", "JSON.SET k $ {}", "OK", "JSON.SET k $.other '"+nested(100)+"'", "OK")
	m.requireCounts(0, 1)
	m.expect("JSON.DEL k $.other", "1")
	m.requireCounts(1, 0)
}

// addedFields has the fields of TestUpdatesEqualARebuild, in the order of their addition.
var addedFields = []string{"w TEXT WEIGHT 2", "n NUMERIC", "u TEXT INDEXMISSING", "t TAG", "m NUMERIC", "x TEXT NOSTEM INDEXEMPTY", "v VECTOR HNSW 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2"}

func (w *world) fieldWords(i int) string {
	if w.json {
		return "$." + addedFields[i][:1] + " AS " + addedFields[i]
	}
	return addedFields[i]
}

// edit sets or removes one field.
func (w *world) edit(key string) {
	field := w.pick("w w u u x t n n m s l v other")
	value := w.value("w") + strings.Repeat(" katzen", w.IntN(3)) + strings.Repeat(" ", 3000*(w.IntN(8)/7))
	switch field {
	case "n", "m", "s", "v":
		value = w.pick("1 2 3 4 5 6 7 8 9 1 2 3 true")
	case "l":
		value = w.pick("german english")
	}
	switch removes := w.IntN(6) == 0; {
	case removes && w.json:
		w.both("JSON.DEL " + key + " $." + field)
	case removes:
		w.both("HDEL " + key + " " + field)
	case !w.json:
		w.both(fmt.Sprintf("HSET %s %s '%s'", key, field, value))
	default:
		if len(value) > len("true") {
			value = `"` + value + `"`
		}
		if field == "v" || w.IntN(5) == 0 {
			value = "[" + value + "]"
		}
		w.both(fmt.Sprintf(`JSON.MERGE %s $ '{"%s":%s}'`, key, field, value))
	}
}

// One store only ever updates its trees, and the other one builds them anew all the time, also in the middle of FT.ALTER.
func TestUpdatesEqualARebuild(t *testing.T) {
	for seed := range seed.Range(t, *seeds+1) {
		w := &world{Rand: rand.New(rand.NewPCG(uint64(seed), 1)), t: t, m: newMachine(t), restarted: newMachine(t), json: seed%2 == 1}
		edit := func(n int) {
			for range n {
				w.edit(fmt.Sprint(w.IntN(80)))
			}
		}
		edit(600)
		options := map[bool]string{false: "SCORE_FIELD s LANGUAGE_FIELD l", true: "ON JSON SCORE_FIELD $.s LANGUAGE_FIELD $.l"}[w.json]
		if seed%4 >= 2 {
			options += " SKIPINITIALSCAN FILTER '!exists(@m) || @m != 7'"
		}
		fields := 0
		for round := range size.Pick(30, 90) {
			if round%3 == 0 {
				restart(t, w.m.store)
				w.restarted.store = kvtest.CopyOf(t, w.m.store)
			}
			for _, m := range []*machine{w.m, w.restarted} {
				m.now += 200 * time.Microsecond
				m.store.LimitWorkingMemory(640 << 10) // so an update takes the versions of a long text one after the other
				m.begin()
			}
			if round == 0 {
				w.both("FT.CREATE i " + options + " SCHEMA " + w.fieldWords(0))
			} else if fields+1 < len(addedFields) && w.IntN(size.Pick(4, 10)) == 0 {
				fields++
				w.both("FT.ALTER i SCHEMA ADD " + w.fieldWords(fields))
			}
			edit(10)
			w.both("FT.INFO i")
			w.both("FT.SEARCH i '" + w.pick("* @w:walk @w:katze red @u:red") + "' LANGUAGE german NOCONTENT WITHSCORES LIMIT 0 99 SCORER " + w.pick("TFIDF BM25STD"))
			w.both("FT.SEARCH i '@n:[2 6]' NOCONTENT WITHSORTKEYS SORTBY " + w.pick("n m"))
		}
		require.Positive(t, w.m.store.Indexes()[0].Docs)
		require.Equal(t, w.m.store.Digest(), w.restarted.store.Digest())
	}
}
