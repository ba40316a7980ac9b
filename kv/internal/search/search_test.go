package search_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// machine drives a store as a member does, and prints replies in RESP2.
type machine struct {
	tb    testing.TB
	store *kv.Store
	now   time.Duration
	user  string
	db    uint8
	limit int64 // of each batch
}

func newMachine(tb testing.TB) *machine {
	tb.Helper()
	return machineAt(tb, release.Current)
}

func machineAt(tb testing.TB, level release.Level) *machine {
	tb.Helper()
	m := &machine{tb: tb, store: kv.New(), now: time.Hour}
	m.store.RaiseLevel(level)
	m.begin()
	return m
}

func (m *machine) begin() {
	m.store.LimitMemory(m.limit)
	m.store.Begin(m.store.Slot()+1, int64(m.now))
}

func (m *machine) encode(args [][]byte) []byte {
	return (&kv.Command{Args: args, User: m.user, DB: m.db}).Append(nil)
}

// do runs a line. A write gets a slot of its own, and a read waits for as many slots as it needs.
func (m *machine) do(line string) string {
	p, refusal := kv.Prepare(kvtest.Args(m.tb, line))
	if refusal != nil {
		return show(refusal)
	}
	for ; ; m.begin() {
		if p.Write {
			m.begin()
			return show(p.Reshape(m.store.Apply(nil, m.encode(p.Command.Args))))
		}
		if reply, ok := m.store.Query(nil, int64(m.now), m.encode(p.Command.Args)); ok {
			return show(p.Reshape(reply))
		}
	}
}

// expect runs pairs of a line and its reply. A reply that ends in ... is a beginning.
func (m *machine) expect(pairs ...string) {
	m.tb.Helper()
	for i := 0; i < len(pairs); i += 2 {
		got := m.do(pairs[i])
		if start, cut := strings.CutSuffix(pairs[i+1], "..."); cut {
			got = got[:min(len(start), len(got))] + "..."
		}
		require.Equal(m.tb, pairs[i+1], got, pairs[i])
	}
}

func show(reply []byte) string {
	v, err := resp.NewReplyReader(strings.NewReader(string(resp.AppendRESP2(nil, reply))), resp.ReplyOptions{}).ReadReply()
	if err != nil {
		return err.Error()
	}
	return showValue(v)
}

func showValue(v resp.Value) string {
	switch v.Kind {
	case resp.KindInt:
		return strconv.FormatInt(v.Int, 10)
	case resp.KindNull:
		return "nil"
	case resp.KindArray:
		var parts []string
		for _, e := range v.Elems {
			parts = append(parts, showValue(e))
		}
		return "[" + strings.Join(parts, " ") + "]"
	}
	return string(v.Str)
}

func library(tb testing.TB) *machine {
	tb.Helper()
	m := newMachine(tb)
	m.expect(
		"FT.CREATE i PREFIX 1 d: SCHEMA title TEXT WEIGHT 2 SORTABLE body TEXT NOSTEM tags TAG INDEXMISSING year NUMERIC at GEO", "OK",
		`HSET d:3 title "Running dogs" body "the quick brown fox" tags "New York, b" year 2001 at 13.4,52.5`, "5",
		`HSET d:2 title "a run" body "brown is the quick dog running" tags b year 1999 at 2.35,48.85`, "5",
		`HSET d:1 title cats`, "1",
		`HSET d:bad title cats year soon`, "2",
		`HSET other title cats`, "1")
	return m
}

func TestQueries(t *testing.T) {
	m := library(t)
	for query, want := range map[string]string{
		`*`:                           "[3 d:3 d:2 d:1]",
		`cat`:                         "[1 d:1]",
		`cat VERBATIM`:                "[0]",
		`the`:                         "[0]",
		`dog`:                         "[2 d:3 d:2]",
		`@body:run`:                   "[0]",
		`@title:runs`:                 "[2 d:2 d:3]",
		`dog INFIELDS 1 body`:         "[1 d:2]",
		`dog INKEYS 2 d:2 d:1`:        "[1 d:2]",
		`'"quick brown"'`:             "[1 d:3]",
		`"quick brown" SLOP 0`:        "[2 d:2 d:3]",
		`"brown dog" SLOP 1 INORDER`:  "[1 d:2]",
		`"%brwn% *ox qu* -cats"`:      "[1 d:3]",
		`"w'c?t*' | fox" DIALECT 2`:   "[2 d:1 d:3]",
		`"@tags:{new york}"`:          "[1 d:3]",
		`-@tags:{b}`:                  "[1 d:1]",
		`ismissing(@tags) DIALECT 2`:  "[1 d:1]",
		`"@year:[(1999 inf]"`:         "[1 d:3]",
		`* FILTER year 0 2000`:        "[1 d:2]",
		`"@at:[13 52.5 100 km]"`:      "[1 d:3]",
		`* SORTBY year`:               "[3 d:2 d:3 d:1]",
		`* SORTBY year DESC`:          "[3 d:3 d:2 d:1]",
		`* SORTBY title LIMIT 1 1`:    "[3 d:1]",
		`* LIMIT 0 0`:                 "[3]",
		`@nope:{x}`:                   "[0]",
		`@nope:{x} DIALECT 2`:         `ERR Unknown field "nope"...`,
		`@year:{x} DIALECT 2`:         `ERR Expected a TAG field...`,
		`* SORTBY nope`:               `ERR Property "nope"...`,
		`* EXPLAINSCORE`:              "ERR diskv does not support EXPLAINSCORE...",
		`* SORTBY year WITHSORTKEYS`:  "[3 d:2 #1999 d:3 #2001 d:1 nil]",
		`dog WITHSCORES SCORER TFIDF`: "[2 d:3 1 d:2 0.5]",
	} {
		m.expect("FT.SEARCH i "+query+" NOCONTENT", want)
	}
	m.expect(
		"FT.SEARCH i cat", "[1 d:1 [title cats]]",
		"FT.SEARCH i fox RETURN 5 year AS y nope tags", "[1 d:3 [y 2001 tags New York, b]]",
		"FT.SEARCH j *", "ERR j: no such index",
		"FT.TAGVALS i tags", "[b new york]",
		"FT.AGGREGATE i @tags:{b} APPLY @year%2000 AS y SORTBY 1 @y LOAD 1 __key", "[2 [__key d:3 year 2001 y 1] [__key d:2 year 1999 y 1999]]",
		"FT.AGGREGATE i * GROUPBY 0 REDUCE AVG 1 @year", "[1 [__generated_aliasavgyear 2000]]",
		`EVAL "return redis.call('FT.SEARCH', 'i', 'cat', 'SORTBY', 'year', 'WITHSORTKEYS')" 0`, "[1 d:1 nil [title cats]]")
}

// The values follow from the formula of Okapi BM25, with k1 = 1.2 and b = 0.75.
func TestBM25(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA t TEXT", "OK", `HSET a t "foo baz"`, "1", `HSET b t "foo bar"`, "1",
		`FT.SEARCH i "foo ~bar" WITHSCORES NOCONTENT LIMIT 0 1`, "[2 b 0.875468...",
		`HSET a t "foo foo x y z w"`, "0", `FT.SEARCH i foo WITHSCORES NOCONTENT LIMIT 1 1`, "[2 a 0.21978...")
}

func TestDocumentsAndVectors(t *testing.T) {
	const near = ` PARAMS 2 p "\x00\x00\x80\x3f\x00\x00\x00\x00" DIALECT 2` // 1, 0
	m := newMachine(t)
	m.expect(
		`JSON.SET a $ '{"g":["x,y","z"],"on":true,"n":[1,7],"v":[3,0],"o":{"t":["red","fox"]}}'`, "OK",
		"FT.CREATE i ON JSON SCHEMA $.g[*] AS g TAG $.on AS on TAG $.n AS n NUMERIC $..t AS t TEXT $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2", "OK",
		`JSON.SET b $ '{"on":false,"n":null,"v":[[9,9],[1,1]]}'`, "OK",
		`JSON.SET c $ '{"on":true,"v":[1,0,0]}'`, "OK",
		`FT.SEARCH i "@g:{x,y} @on:{true} @n:[5 9] fox red" RETURN 4 g $.o $.nope n`, `[1 a [g x,y $.o {"t":["red","fox"]} n [1,7]]]`,
		`FT.SEARCH i @g:{z} RETURN 1 g DIALECT 3`, `[1 a [g ["x,y","z"]]]`,
		`FT.SEARCH i '"red fox"'`, "[0]",
		`FT.SEARCH i "*=>[KNN 1 @v $p]"`+near, `[1 b [__v_score 1 $ {"on":false,"n":null,"v":[[9,9],[1,1]]}]]`,
		`FT.SEARCH i "@on:{true}=>[KNN 5 @v $p AS d]" RETURN 1 d`+near, "[1 a [d 4]]",
		`FT.SEARCH i "@v:[VECTOR_RANGE 4 $p]=>{$yield_distance_as:d}" SORTBY d RETURN 1 d`+near, "[2 b [d 1] a [d 4]]",
		`FT.AGGREGATE i "*=>[KNN 5 @v $p AS d]"`+near, "[2 [d 1] [d 4]]",
		`FT.SEARCH i "*=>[KNN 1 @v $p]" PARAMS 2 p x DIALECT 2`, "ERR Error parsing vector...",
		`JSON.SET c $.v [1,0]`, "OK", `JSON.DEL a $.g[0]`, "1",
		`FT.SEARCH i "-@g:{x,y}=>[KNN 2 @v $p]" NOCONTENT`+near, "[2 b c]")
}

func TestDefinitions(t *testing.T) {
	m := library(t)
	m.expect(
		"FT.INFO i", "[index_name i index_options [] index_definition [key_type HASH prefixes [d:] default_score 1] attributes [[identifier title attribute title type TEXT WEIGHT 2 SORTABLE] ...",
		"FT.CREATE i SCHEMA t TEXT", "Index already exists", "FT._CREATEIFNX i SCHEMA t TEXT", "OK",
		"FT.INFO j", "Unknown index name", "FT.DROPINDEX j", "Unknown index name",
		"FT.ALIASADD a i", "OK", "FT.ALIASADD a i", "Alias already exists",
		"FT.ALTER a SCHEMA ADD title AS exact TAG", "OK", "FT.SEARCH a @exact:{cats} NOCONTENT", "[1 d:1]",
		"FT.CREATE j SKIPINITIALSCAN SCHEMA title TEXT", "OK", "HSET new title cats", "1", "FT._LIST", "[i j]",
		"FT.ALIASUPDATE a j", "OK", "FT.SEARCH a cat NOCONTENT", "[1 new]")
	require.Contains(t, m.do("FT.INFO i"), "num_docs 3 ")
	require.Contains(t, m.do("FT.INFO i"), "hash_indexing_failures 1 indexing 0 percent_indexed 1 ")
	require.Contains(t, m.store.Obstacles()[0], `has the index "i"`)
	m.store = kvtest.CopyOf(t, m.store)
	m.expect("FT.SEARCH a cat NOCONTENT", "[1 new]", "FT.ALIASDEL a", "OK", "FT.ALIASDEL a", "Alias does not exist",
		"FT.DROPINDEX i DD", "OK", "DBSIZE", "3", "SWAPDB 0 1", "OK", "FT._LIST", "[]")
	m.db = 1
	m.expect("FT.SEARCH j cat NOCONTENT", "[1 new]", "DEL new other d:bad", "3", "FLUSHDB", "OK", "FT._LIST", "[]")
}

func TestUsersFindOnlyTheirKeys(t *testing.T) {
	m := library(t)
	m.user = kv.Member
	m.expect("DISKV.ACL SETUSER u on nopass +@search %R~d:[12] %W~d:1", "[1 0]")
	m.user = "u"
	m.expect("FT.SEARCH i * NOCONTENT", "[2 d:2 d:1]", "FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 year AS s", "[1 [s 1999]]",
		"FT.TAGVALS i tags", "NOPERM...", "FT.DROPINDEX i DD", "NOPERM...", "FT._LIST", "[i]")
}

func TestRefusedBelowItsLevelAndInClusters(t *testing.T) {
	m := &machine{tb: t, store: kv.New(), now: time.Hour}
	m.store.RaiseLevel(release.Second)
	require.Contains(t, m.do("FT.CREATE i SCHEMA t TEXT"), "feature level")
	m.store = kv.NewSharded(1)
	m.store.RaiseLevel(release.Indexes)
	m.expect("FT.CREATE i SCHEMA t TEXT", "ERR search is not supported in a sharded cluster...", "FT.SEARCH i *", "ERR search is not supported...")
}

func (m *machine) fill(n int) {
	for i := range n {
		if i%50 == 0 {
			m.begin()
		}
		m.store.Apply(nil, m.encode(kvtest.Args(m.tb, fmt.Sprintf("HSET d:%d t t%d n %d w 'a%d b%d c%d d%d'", i, i%3, i, i%7, i%11, i%13, i))))
	}
}

func TestSearchesWaitForTheScan(t *testing.T) {
	m := newMachine(t)
	m.fill(6000)
	m.expect("FT.CREATE i SCHEMA t TAG n NUMERIC w TEXT", "OK", "HSET d:0 t t1", "0")
	require.Less(t, m.store.Indexes()[0].Progress, 1.0)
	_, due := m.store.NextExpiry()
	_, answered := m.store.Query(nil, 0, m.encode(kvtest.Args(t, "FT.SEARCH i *")))
	require.True(t, due && !answered)
	restored := &machine{tb: t, store: kvtest.CopyOf(t, m.store), now: m.now}
	for _, each := range []*machine{m, restored} {
		require.Equal(t, m.store.Indexes()[0].Name, each.store.Indexes()[0].Name)
		logged := each.store.Apply(nil, each.encode(kvtest.Args(t, "FT.SEARCH i @t:{t1} LIMIT 0 0")))
		require.Contains(t, string(logged), ":2001\r\n", "a logged search cannot wait")
	}
	const page = "FT.SEARCH i @t:{t1} NOCONTENT LIMIT 1995 9"
	require.Equal(t, m.do(page), restored.do(page))
	require.Equal(t, m.store.Indexes(), restored.store.Indexes())
	require.Equal(t, m.store.Digest(), restored.store.Digest())
}

func TestLongSearchKeepsItsView(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA t TAG n NUMERIC w TEXT", "OK")
	m.fill(1500)
	const line = "FT.SEARCH i a1|@t:{t2} SORTBY n DESC LIMIT 0 2000"
	want := m.do(line)
	_, long, _ := m.store.QueryOn(kv.QueryTerms{Long: true, Allowance: 1}, nil, 0, m.encode(kvtest.Args(t, line)))
	require.NotNil(t, long)
	for i := range 700 {
		m.do(fmt.Sprintf("HSET d:%d t x w y n 0", 2*i))
	}
	m.beginDrop()
	m.finishSteps()
	long.UseRESP2()
	var reply []byte
	for part := range long.Parts {
		reply = append(reply, part...)
	}
	long.Close()
	require.Equal(t, want, show(reply))
}

func TestWorkOfATagDoesNotGrow(t *testing.T) {
	var spent []int64
	for _, n := range []int{300, 3000} {
		m := newMachine(t)
		m.expect("FT.CREATE i SCHEMA t TAG n NUMERIC w TEXT", "OK")
		m.fill(n)
		before := m.store.Work()
		m.expect("FT.SEARCH i @t:{t1} NOCONTENT", fmt.Sprintf("[%d d:1 d:10 d:13 ...", n/3), `FT.SEARCH i "@t:{t1} @n:[0 inf] d7" NOCONTENT`, "[1 d:7]")
		spent = append(spent, m.store.Work()-before)
	}
	require.Less(t, spent[1], spent[0]*5/4)
}

var indexRecord = golden.Hex(`
	1f 000000 00000000     // index
	00 01000000 69         // database, name
	0200000000000000       // born
	01 0000 00000000       // the scan is done
	01000000 01000000 61   // aliases
	03000000 06000000 534348454d41 01000000 74 03000000 544147 // SCHEMA t TAG`)

var boundedRecord = slices.Concat(indexRecord, golden.Hex(`
	02                     // version
	0200000000000000       // defined
	0000000600000000       // 96 MiB for a document
	00                     // not paused`))

func recordsWithIndex(tb testing.TB, level release.Level) [][]byte {
	tb.Helper()
	m := machineAt(tb, level)
	m.limit = 1 << 30
	m.expect("FT.CREATE i SCHEMA t TAG", "OK", "FT.ALIASADD a i", "OK", "HSET k t 1", "1")
	return kvtest.Records(tb, m.store.Image())
}

func TestGoldenRecord(t *testing.T) {
	require.Contains(t, recordsWithIndex(t, release.Indexes), indexRecord)
	require.Contains(t, recordsWithIndex(t, release.BoundedIndexes), boundedRecord)
}

func FuzzRecord(f *testing.F) {
	f.Add(indexRecord[1:])
	f.Add(boundedRecord[1:])
	f.Fuzz(func(t *testing.T, body []byte) {
		records := recordsWithIndex(t, release.BoundedIndexes)
		for i := range records {
			if records[i][0] == indexRecord[0] {
				records[i] = append([]byte{indexRecord[0]}, body...)
			}
		}
		if s, err := kvtest.Restore(records); err == nil {
			require.Equal(t, records, kvtest.Records(t, s.Image()))
		}
	})
}

func FuzzCommands(f *testing.F) {
	f.Add("SEARCH", `"quick brown"~@tags:{b}|@year:[0 inf];WITHSCORES;SORTBY;title;DIALECT;2`)
	f.Add("AGGREGATE", "*;LOAD;*;GROUPBY;1;@tags;REDUCE;COUNT;0")
	f.Add("ALTER", "SCHEMA;ADD;body;AS;b;TAG")
	f.Fuzz(func(t *testing.T, name, words string) {
		m := library(t)
		args := [][]byte{[]byte("FT." + name), []byte("i")}
		for word := range strings.SplitSeq(words, ";") {
			args = append(args, []byte(word))
		}
		kvtest.RequireReply(t, m.store.Apply(nil, m.encode(args)))
	})
}
