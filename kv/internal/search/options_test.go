package search_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

func TestHighlightAndSummarize(t *testing.T) {
	m := library(t)
	m.expect(
		`FT.SEARCH i "run fo* -cats" HIGHLIGHT`, "[1 d:3 [title <b>Running</b> dogs body the quick brown <b>fox</b> tags New York, b year 2001 at 13.4,52.5]]",
		`FT.SEARCH i "dog @year:[1999 1999]" RETURN 4 body AS b title HIGHLIGHT FIELDS 1 body TAGS < >`, "[1 d:2 [b brown is the quick <dog> running title a run]]",
		`FT.SEARCH i "quick -(fox brown)" RETURN 1 body SUMMARIZE LEN 3 SEPARATOR ! HIGHLIGHT`, "[1 d:2 [body the <b>quick</b> dog!]]",
		`FT.SEARCH i "quick run -fox" RETURN 2 title body SUMMARIZE FIELDS 1 body FRAGS 1 LEN 1 HIGHLIGHT FIELDS 1 title`, "[1 d:2 [title a <b>run</b> body quick... ]]",
		`FT.SEARCH i fox HIGHLIGHT FIELDS 1 nope`, `ERR the property "nope"...`,
		`FT.SEARCH i fox SUMMARIZE LEN 0`, `ERR Bad arguments for LEN...`,
		`FT.AGGREGATE i fox HIGHLIGHT`, `ERR diskv does not support HIGHLIGHT...`,
		"FT.CREATE bare NOHL SCHEMA body TEXT", "OK", "FT.SEARCH bare fox SUMMARIZE", "ERR the index has NOOFFSETS or NOHL...",
		"FT.CREATE j ON JSON SCHEMA $.t AS t TEXT", "OK", `JSON.SET doc $ '{"t":"a fox"}'`, "OK",
		"FT.SEARCH j fox RETURN 2 t $.t HIGHLIGHT", "[1 doc [t a <b>fox</b> $.t a <b>fox</b>]]",
		"FT.SEARCH j fox HIGHLIGHT", "ERR HIGHLIGHT and SUMMARIZE cannot change JSON...")
}

func TestConfig(t *testing.T) {
	newMachine(t).expect(
		"FT.CONFIG GET minprefix", "[[MINPREFIX 2]]", "FT.CONFIG GET nope", "[]", "FT.CONFIG GET *", "[[DEFAULT_DIALECT 1] [...",
		"FT.CONFIG SET DEFAULT_DIALECT 1", "OK", "FT.CONFIG SET MAXSEARCHRESULTS -1", "OK",
		"FT.CONFIG SET DEFAULT_DIALECT 2", "ERR diskv cannot change the search option DEFAULT_DIALECT...",
		"FT.CONFIG SET TIMEOUT", "ERR FT.CONFIG takes...")
}

func TestFilterOfADefinition(t *testing.T) {
	m := library(t)
	m.expect("DEL d:bad", "1",
		`FT.CREATE f FILTER "@y>2000 || startswith(@__key, 'oth') && !exists(@hidden)" SCHEMA title TEXT year AS y NUMERIC`, "OK",
		"FT.SEARCH f * NOCONTENT SORTBY y", "[2 d:3 other]",
		"HSET d:2 year 2002", "0", "HSET d:3 year 1", "0", "HSET other hidden 1", "1", "FT.SEARCH f * NOCONTENT", "[1 d:2]",
		"HPEXPIRE other 5 FIELDS 1 hidden", "[1]", "HPEXPIRE d:2 5 FIELDS 1 year", "[1]")
	m.now += time.Second
	m.expect("FT.SEARCH f * NOCONTENT", "[1 other]", "RENAME other d:4", "OK", "RENAME d:1 others", "OK", "FT.ALTER f SCHEMA ADD tags TAG", "OK")
	m.store = kvtest.CopyOf(t, m.store)
	require.Contains(t, m.do("FT.INFO f"), "filter @y>2000 ||")
	require.Contains(t, m.do("FT.INFO f"), "hash_indexing_failures 0 ")
	m.expect("FT.SEARCH f * NOCONTENT", "[1 others]", "FT.DROPINDEX f DD", "OK", "EXISTS others d:3 d:4", "2",
		`FT.CREATE j ON JSON FILTER "@n<@m" SCHEMA $.n AS n NUMERIC $.m AS m NUMERIC`, "OK",
		`JSON.SET a $ '{"n":9,"m":10}'`, "OK", `JSON.SET b $ '{"n":9}'`, "OK", "FT.SEARCH j * NOCONTENT", "[1 a]",
		"FT.CREATE k FILTER @a> SCHEMA t TEXT", "ERR Syntax error at offset 3...", `FT.CREATE k FILTER "" SCHEMA t TEXT`, "ERR Bad arguments for FILTER...")
}

func TestACostlyFilterLeavesTheKeyOut(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i FILTER "+strings.Repeat("strlen(@t)+", 200)+"1 SCHEMA n NUMERIC", "OK",
		"HSET short t x", "1", "HSET long t "+strings.Repeat("x", 50_000), "1", "FT.SEARCH i * NOCONTENT", "[1 short]")
	require.Contains(t, m.do("FT.INFO i"), "hash_indexing_failures 1 ")
	m.expect("HSET long t x", "0", "FT.SEARCH i * NOCONTENT", "[2 short long]")
	require.Contains(t, m.do("FT.INFO i"), "hash_indexing_failures 0 ")
}

func TestLanguageAndPayloadFields(t *testing.T) {
	m := newMachine(t)
	m.expect("FT.CREATE i LANGUAGE_FIELD l PAYLOAD_FIELD p SCHEMA t TEXT u TEXT", "OK")
	empty := m.store.Indexes()[0].Bytes
	m.expect(
		`HSET de l German t "Kindern Autos" u Kindern p extra`, "4", "HSET en l klingon t Kinder", "2",
		"FT.SEARCH i kind NOCONTENT WITHPAYLOADS", "[1 de extra]", "FT.SEARCH i kinder NOCONTENT WITHPAYLOADS", "[1 en nil]",
		"FT.SEARCH i kinder LANGUAGE german NOCONTENT", "[2 en de]", "FT.SEARCH i auto NOCONTENT WITHSCORES SCORER DISMAX", "[1 de 1]")
	before := m.store.Memory()
	m.store = kvtest.CopyOf(t, m.store)
	require.Equal(t, before, m.store.Memory())
	m.expect("FT.SEARCH i kind NOCONTENT", "[1 de]", "HDEL de l", "1", "FT.SEARCH i kind NOCONTENT", "[0]", "DEL de en", "2")
	require.Equal(t, empty, m.store.Indexes()[0].Bytes)
	m.expect("FT.CREATE j ON JSON LANGUAGE_FIELD $.l PAYLOAD_FIELD $.p SCHEMA $.t AS t TEXT", "OK",
		`JSON.SET a $ '{"l":"german","t":"Kindern","p":"extra"}'`, "OK", "FT.SEARCH j kind NOCONTENT WITHPAYLOADS", "[1 a extra]")
	require.Contains(t, m.do("FT.INFO j"), "language_field $.l default_score 1 payload_field $.p]")
}

func TestCommandsForSingleKeys(t *testing.T) {
	m := library(t)
	m.expect("FT.GET i d:1", "[title cats]", "FT.MGET i other d:1 d:bad d:9", "[nil [title cats] nil nil]", "FT.GET j d:1", "Unknown index name",
		"FT.DEL j d:1", "Unknown index name", "FT.DEL i d:1 NOW", "ERR Unknown argument...", "FT.DEL i d:1 DD", "1", "FT.DEL i d:1", "0",
		"EXISTS d:1", "0", "FT.SEARCH i cat", "[0]")
	m.user = kv.Member
	m.expect("DISKV.ACL SETUSER u on nopass +@search %R~d:2", "[1 0]")
	m.user = "u"
	m.expect("FT.GET i d:2", "[title a run...", "FT.MGET i d:2 d:3", "NOPERM...", "FT.DEL i d:2", "NOPERM...")
}

func TestWithoutAMemberTheFirstReplyExhaustsACursor(t *testing.T) {
	people(t, release.Third).expect(
		"FT.AGGREGATE i * WITHCURSOR COUNT 1 MAXIDLE 10", "ERR diskv does not support the COUNT...",
		"FT.AGGREGATE i * WITHCURSOR MAXIDLE 10 COUNT 1", "ERR diskv does not support the COUNT...")
	library(t).expect(
		"FT.AGGREGATE i @tags:{b} LOAD 1 year WITHCURSOR MAXIDLE 10", "[[2 [year 2001] [year 1999]] 0]",
		"FT.AGGREGATE i * WITHCURSOR COUNT 1 MAXIDLE 10", "[[3 [] [] []] 0]",
		"FT.AGGREGATE i @tags:{c} WITHCURSOR", "[[0] 0]",
		`EVAL "return redis.call('FT.AGGREGATE', 'i', 'cat', 'LOAD', 1, 'title', 'WITHCURSOR')" 0`, "[[1 [title cats]] 0]")
}

func TestTimeoutEndsOnlyItsSearch(t *testing.T) {
	const late = "ERR Timeout limit was reached..."
	m := newMachine(t)
	m.expect("FT.CREATE i SCHEMA t TAG", "OK", `EVAL "for i = 1, 5000 do redis.call('HSET', i, 't', i) end" 0`, "nil",
		"FT.SEARCH i * SORTBY t TIMEOUT 1", late, "FT.AGGREGATE i * GROUPBY 1 @t TIMEOUT 4", late,
		"FT.SEARCH i @t:{7} NOCONTENT TIMEOUT 1", "[1 7]", "FT.CONFIG SET ON_TIMEOUT FAIL", "OK",
		`EVAL "return redis.call('SET', 'k', redis.pcall('FT.SEARCH', 'i', '*', 'SORTBY', 't', 'TIMEOUT', 1).err)" 0`, "OK", "GET k", late)
	for _, ample := range []string{"0", "500", "9223372036854775807"} {
		m.expect("FT.SEARCH i * SORTBY t NOCONTENT LIMIT 0 1 TIMEOUT "+ample, "[5000 1]")
	}
}

func TestNoCursorIsOpen(t *testing.T) {
	library(t).expect("FT.CURSOR READ i 0 COUNT 5", "Cursor not found...", "FT.CURSOR DEL i 0", "Cursor does not exist...", "FT.CURSOR NEXT i 0", "ERR FT.CURSOR takes...")
	library(t).expect("FT.CURSOR GC i 0", "0")
	machineAt(t, release.Third).expect("FT.CURSOR GC i 0", "ERR FT.CURSOR takes READ or DEL")
}

func TestHammingComparesPayloads(t *testing.T) {
	newMachine(t).expect("FT.CREATE i PAYLOAD_FIELD p SCHEMA t TEXT", "OK",
		"HSET none t x", "1", "HSET short p a", "1", "HSET far p bc", "1", "HSET same p aa", "1",
		"FT.SEARCH i * NOCONTENT WITHSCORES SCORER HAMMING PAYLOAD aa", "[4 same 1 far 0.25 none 0 short 0]",
		"FT.SEARCH i * NOCONTENT SCORER HAMMING PAYLOAD aa LIMIT 0 1", "[4 same]",
		"FT.SEARCH i x NOCONTENT WITHSCORES SCORER HAMMING", "[1 none 0]")
}

func TestExplain(t *testing.T) {
	library(t).expect("FT.ALTER i SCHEMA ADD v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2", "OK",
		`FT.EXPLAIN i "the @title:Dogs"`, "@title:UNION {\n  @title:dogs\n  @title:+dog(expanded)\n}\n",
		`FT.EXPLAIN i "-x y" VERBATIM`, "NOT{\n  INTERSECT {\n    x\n    y\n  }\n}\n",
		`FT.EXPLAIN i "-x y" VERBATIM DIALECT 2`, "INTERSECT {\n  NOT{\n    x\n  }\n  y\n}\n",
		`FT.EXPLAIN i '"x y"=>{$weight:2}'`, "EXACT {\n  x\n  y\n} => { $weight: 2; }\n",
		`FT.EXPLAIN i "@tags:{x|ne*} | @year:[(1 inf]"`, "UNION {\n  TAG:@tags {\n    x\n    PREFIX{ne*}\n  }\n  NUMERIC {1.000000 < @year <= inf}\n}\n",
		`FT.EXPLAIN i "*=>[KNN 3 @v $p]" PARAMS 2 p x DIALECT 2`, "VECTOR {\n  <WILDCARD>\n} => {K=3 nearest vectors in @v, yields distance as `__v_score`}\n",
		`FT.EXPLAINCLI i "~@at:[1 2 3 km]"`, "[OPTIONAL{   GEO at:{1.000000,2.000000 --> 3000.000000 m} } ]",
		"FT.EXPLAIN i the", "<empty>\n", "FT.EXPLAIN i @nope:x DIALECT 2", "ERR Unknown field...", "FT.EXPLAIN j x", "Unknown index name")
}
