package search_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/kvtest"
)

// finds runs queries of dialect 2. Each wants its keys by the field n, or a part of its error after an exclamation mark.
func (m *machine) finds(queries ...string) {
	m.tb.Helper()
	const params = ` PARAMS 16 two 2 word quick mail 'kim\-r\@one\.org' raw kim-r@one.org part 'kim\-' joined 'e\-mail' pattern k?m* v "\x01"`
	for i := 0; i < len(queries); i += 2 {
		query, want := queries[i], queries[i+1]
		got := m.do("FT.SEARCH i " + strconv.Quote(query) + " NOCONTENT SORTBY n DIALECT 2" + params)
		if want[0] == '!' {
			require.Regexp(m.tb, "^ERR .*"+want[1:], got, query)
		} else {
			require.Equal(m.tb, want, got, query)
		}
	}
}

const none, onlyA, onlyB, onlyC, aAndB, bAndC, everyKey = "[0]", "[1 a]", "[1 b]", "[1 c]", "[2 a b]", "[2 b c]", "[3 a b c]"

func people(tb testing.TB, level release.Level) *machine {
	tb.Helper()
	m := machineAt(tb, level)
	m.expect("FT.CREATE i SCHEMA t TEXT INDEXEMPTY u TEXT m TAG INDEXEMPTY n NUMERIC g GEO INDEXMISSING v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2", "OK",
		`HSET a t 'quick brown foxes e\-mail 20' m 'kim-r@one.org,New York' n 1 g 13.4,52.5 v "\x01"`, "5",
		`HSET b t 'brown and quick \-20 3\.51' u dog m 'lee+x@two.org,a*b,x|y,$5' n 2 g 2.3,48.8 v "\x05"`, "6",
		`HSET c t '' u snake_case m '' n 3`, "4")
	return m
}

func TestEachTokenIsUnderstoodOrRefused(t *testing.T) {
	for token, queries := range map[string][]string{
		"word":        {"FOX", onlyA, "snake_case", onlyC, "the dog", onlyB},
		"separator":   {"quick,dog", onlyB, "quick.dog!", onlyB, "quick;dog", "!Syntax", "quick:dog", "!Syntax"},
		"backslash":   {`e\-mail`, onlyA, `@m:{kim\-r\@one\.org}`, onlyA, `@m:{a\*b}`, onlyB, `@m:{x\|y}`, onlyB, `-\20`, bAndC},
		"number":      {"20", onlyA, "-20", onlyB, "3.51", onlyB, "3.5*", onlyB},
		"union":       {"fox|dog", aAndB, "quick dog|snake_case", bAndC, "fox||dog", "!Syntax", "fox|", "!Syntax"},
		"minus":       {"-fox quick", onlyB, "--fox", onlyA, "-@m:{new york}", bAndC, "@t:-fox", bAndC, "-", "!Syntax"},
		"tilde":       {"quick ~dog", aAndB, "~dog", everyKey, "~", "!Syntax"},
		"parentheses": {"(fox|dog) brown", aAndB, "()", "!Syntax", "(fox", "!Syntax", "fox)", "!Syntax"},
		"field":       {"@u:dog", onlyB, "@t:dog", none, "@t|u:(dog|fox)", aAndB, "@x:dog", "!Unknown field", "@m:dog", "!Expected a TEXT", "@u", "!Syntax"},
		"star":        {"*", everyKey, "(*)", everyKey, "fo*", onlyA, "*xes", onlyA, "*row*", aAndB, "@u:*", "!a star alone"},
		"quotes":      {`"quick brown"`, onlyA, `'brown quick'`, onlyB, `@t:""`, onlyC, `@u:""`, "!INDEXEMPTY", `"quick`, "!no end"},
		"quoted star": {`"fo"*`, onlyA, `*"xes"`, onlyA, `@t:*'row'*`, aAndB, `*"ick bro"*`, onlyA, `""*`, "!between the quotes"},
		"wildcard":    {"w'f?x*'", onlyA, `w"f?x*"`, onlyA, `"w'f?x*'"`, onlyA, "@u:w'*'", bAndC, `w"f`, "!no end"},
		"percent":     {"%dig%", onlyB, "%%fixed%%", onlyA, "%%%snake_c%%%", onlyC, "%%%%dog%%%%", "!Syntax", "%dog", "!Syntax"},
		"tag":         {"@m:{ New York | lee+x@two.org }", aAndB, `@m:{\$5}`, onlyB, "@m:{}", "!expected a tag", "@m:{a", "!Syntax", "@t:{a}", "!Expected a TAG"},
		"tag pattern": {"@m:{kim*}", onlyA, "@m:{*org}", aAndB, "@m:{*two*}", onlyB, "@m:{w'*@o?e.*'}", onlyA, `@m:{w'a\*?'}`, onlyB},
		"quoted tag": {`@m:{"x|y"}`, onlyB, `@m:{'a*b'}`, onlyB, `@m:{""}`, onlyC, `@m:{"kim-r@"*}`, onlyA, `@m:{*"@two.org"}`, onlyB,
			`@m:{*'+x@'* | "new y"*}`, aAndB, `@m:{w"*@o?e.*"}`, onlyA, `@m:{"new" york}`, "!Syntax"},
		"operator in a tag": {"@m:{kim*org}", "!a star within", "@m:{%kim%}", "!no fuzzy", "@m:{(a|b)}", "!no parentheses", "@m:{new $word}", "!the whole tag"},
		"parameter": {"$word", aAndB, "$joined", onlyA, "*$joined*", onlyA, "%$word%", aAndB, "@m:{$mail}", onlyA, "@m:{$raw}", onlyA, "@m:{$part*}", onlyA,
			"@m:{*$part*}", onlyA, "@m:{w'$pattern'}", onlyA, "@n:[-$two ($two]", onlyA, "$nope", "!no such parameter"},
		"range": {"@n:[1 2]", aAndB, "@n:[(1 +inf]", bAndC, "@n:[-INF, .15e1]", onlyA, "@n:[2]", onlyB, "@n:[(2]", "!can exclude", "@n:[1 2 3]", "!1, 2 or 4", "@n:[x 1]", "!no number"},
		"comparison": {"@n==2", onlyB, "@n!=1", bAndC, "@n>2", onlyC, "@n >= $two", bAndC, "@n<2", onlyA, "@n<=2", aAndB,
			"@n=2", "!Syntax", "@n==(2", "!can exclude", "@m==2", "!Expected a NUMERIC"},
		"place":     {"@g:[13 52 100 km]", onlyA, "@g:[13 52 1 yd]", "!geo filter", "@g:[WITHIN $word]", "!GEOSHAPE"},
		"ismissing": {"ismissing(@g)", onlyC, "-ismissing( @g )", aAndB, "ismissing(@u)", "!INDEXMISSING", "ismissing(g)", "!Syntax"},
		"attribute": {"(quick brown)=>{$inorder:true; $slop:0;}", onlyA, "dog=>{$weight:$two}", onlyB, "dog=>{$phonetic:true}", "!phonetic", "dog=>", "!Syntax"},
		"vector":    {"*=>[KNN 1 @v $v]", onlyA, "dog=>[KNN $two @v $v AS d]", onlyB, "@v:[VECTOR_RANGE 1 $v]", onlyA, "*=>[KNN 1 @v $v] dog", "!Syntax"},
	} {
		t.Run(token, func(t *testing.T) { people(t, release.Current).finds(queries...) })
	}
}

func TestLevelThreeKeepsItsReplies(t *testing.T) {
	const empty = "FT.AGGREGATE i * GROUPBY 0 REDUCE MIN 1 u AS a REDUCE MAX 1 u AS b REDUCE SUM 1 u AS c REDUCE AVG 1 u AS d"
	m := people(t, release.Third)
	m.finds("@m:{$mail}", none, `@m:{*"@two.org"}`, none, "@m:{a*b}", onlyB, `"fo"*`, none, "@u:*", everyKey)
	m.expect(empty, "[1 [a 0 b 0 c 0 d nan]]", "FT.SEARCH i x LANGUAGE chinese", "ERR diskv does not support the LANGUAGE...",
		"FT.CREATE j LANGUAGE chinese SCHEMA t TEXT", "ERR diskv does not support the LANGUAGE...")
	m.store.RaiseLevel(release.EmptyGroups)
	m.expect(empty, "[1 [a inf b -inf c nan d nan]]")
}

func TestChineseWordsAreFoundWithinSentences(t *testing.T) {
	for _, option := range []string{"LANGUAGE chinese", "LANGUAGE_FIELD l"} {
		m := newMachine(t)
		m.expect("FT.CREATE i "+option+" SCHEMA t TEXT n NUMERIC", "OK")
		empty := m.store.Indexes()
		m.expect("HSET a l chinese n 1 t 明天北京的天气很好，适合出门。", "3", "HSET b l chinese n 2 t 我用Redis数据库存“天气”和猫", "3", "HSET c l chinese n 3 t 今天，气温低", "3")
		for range 2 {
			m.finds("天气", aAndB, "猫", onlyB, "数据库", onlyB, "数据表", none, "redis", onlyB, "REDIS数据", onlyB, "用red*", onlyB, "北京天气", onlyA,
				`"北京天气"`, none, `"北京的天气"`, onlyA, `"北京 的 天气"`, onlyA, "天气，出门。", onlyA, "-天气", onlyC, "@t:(北京|猫)", aAndB, "*数据*", onlyB,
				"(北京 天气)=>{$slop:1}", onlyA, "(北京 出门)=>{$slop:1}", none, "%天气%", "!Chinese text")
			m.expect("FT.SEARCH i 数据库|redis LANGUAGE chinese RETURN 1 t HIGHLIGHT INORDER", "[1 b [t 我用<b>Redis</b><b>数据库</b>存“天气”和猫]]")
			m.store = kvtest.CopyOf(t, m.store)
		}
		m.expect("HSET a t 下雨", "0")
		m.finds("天气", onlyB, "雨", onlyA)
		m.expect("DEL a b c", "3")
		require.Equal(t, empty, m.store.Indexes())
	}
}

func TestRussianSpellingsAreAlike(t *testing.T) {
	for _, option := range []string{"LANGUAGE russian", "LANGUAGE_FIELD l"} {
		m := newMachine(t)
		m.expect("FT.CREATE i "+option+" SCHEMA t TEXT n NUMERIC", "OK", "HSET a l russian n 1 t 'Берёза ещё ёж идёт'", "3", "HSET b l russian n 2 t 'береза еще еж идет'", "3")
		for _, word := range []string{"березы", "БЕРЁЗЫ", "еще", "ещё", "еж", "ёж", "идет", "идёт"} {
			m.expect("FT.SEARCH i "+word+" LANGUAGE russian NOCONTENT SORTBY n", aAndB)
			m.store = kvtest.CopyOf(t, m.store)
		}
	}
}

func TestAnOldIndexKeepsItsTerms(t *testing.T) {
	m := machineAt(t, release.Third)
	m.expect("FT.CREATE i LANGUAGE russian LANGUAGE_FIELD l SCHEMA t TEXT n NUMERIC", "OK")
	empty := m.store.Indexes()
	m.expect("HSET a l chinese n 1 t '北京的天气 берёза'", "3")
	m.store.RaiseLevel(release.ChineseText)
	m.expect("HSET b l chinese n 2 t '北京的天气 берёза'", "3", "FT.SEARCH i 天气 LANGUAGE chinese", "ERR the index does not split Chinese...")
	m.finds("北京的天气", aAndB, "берёзы", aAndB)
	require.Equal(t, m.store.Indexes(), kvtest.CopyOf(t, m.store).Indexes())
	m.expect("DEL a b", "2")
	require.Equal(t, empty, m.store.Indexes())
}
