package main

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// choices has the values of each placeholder in the templates below.
var choices = map[string][]string{
	"<doc>":    {"{t}j1", "{t}j2", "{t}j3", "{t}j4"},
	"<filter>": {"{t}b1", "{t}b2", "{t}b3"},
	"<hash>":   {"{t}d1", "{t}d2", "{t}d3", "{t}d4", "{t}d5"},
	"<key>":    {"{t}j1", "{t}j2", "{t}b1", "{t}d1", "{t}d2"},
	"<index>":  {"hashes", "documents", "alias"},
	"<int>":    {"-2", "-1", "0", "1", "2", "7"},
	"<number>": {"3", "-2.5", "0.1", "1e17", "9223372036854775807"},
	"<word>":   {"fox", "foxes", "running", "runs", "the", "Zürich", "red", "blue"},
	"<value>":  {"null", "true", "1", "-0.25", `"red"`, `"\u00e9\n"`, "[]", `[1,[2,"a"]]`, `{"n":4,"o":null}`, `"` + text(1500) + `"`, "{"},
	"<path>": {
		"$", ".", "$.n", ".n", "$.w", "$.on", "$.list", ".list", "$.list[-1]", "$.list[0:2]", "$.o", "$.o.new", "$.*", "$..n", "$..list",
		"$.list[?(@>1)]", `$["t","w"]`, "$.absent.n", "$[",
	},
	"<query>": {
		"*", "fox", "run", "fo*", "%fix%", `"red fox"`, "fox|blue", "-@t:{red}", "@t:{red|blue}", "@n:[0 (7]", "@w:fox @n:[-inf 2]",
		"@g:[1 1 200 km]", "@absent:{a}", "(",
	},
}

var placeholder = regexp.MustCompile(`<[a-z]+>`)

const setDocument = `JSON.SET <doc> $ '{"n":<int>,"t":"<word>","w":"<word> <word>","g":"<int>,1","v":[<int>,<int>],"on":true,"list":[1,2,"red"],"o":{"n":0.5,"list":[]}}'
`

const keyTemplates = `DEL <key>
COPY <key> <key> REPLACE
RENAME <key> <key>
PEXPIRE <key> 40
DUMP <key>
TYPE <key>
MEMORY USAGE <key>
`

const jsonTemplates = setDocument + setDocument + setDocument + `JSON.SET <doc> <path> <value>
JSON.SET <doc> <path> <value> NX
JSON.SET <doc> <path> <value> XX
JSON.MSET <doc> <path> <value> <doc> $.n <int>
JSON.MERGE <doc> <path> <value>
JSON.GET <doc>
JSON.GET <doc> INDENT " " NEWLINE "\n" SPACE " " <path> <path>
JSON.MGET <doc> <key> <path>
JSON.DEL <doc> <path>
JSON.FORGET <doc> <path>
JSON.CLEAR <doc> <path>
JSON.TOGGLE <doc> <path>
JSON.TYPE <doc> <path>
JSON.RESP <doc> <path>
JSON.ARRAPPEND <doc> <path> <value> <value>
JSON.ARRINDEX <doc> <path> <value> <int>
JSON.ARRINSERT <doc> <path> <int> <value>
JSON.ARRLEN <doc> <path>
JSON.ARRPOP <doc> <path> <int>
JSON.ARRTRIM <doc> <path> <int> <int>
JSON.NUMINCRBY <doc> <path> <number>
JSON.NUMMULTBY <doc> <path> <number>
JSON.NUMPOWBY <doc> <path> <int>
JSON.OBJKEYS <doc> <path>
JSON.OBJLEN <doc> <path>
JSON.STRAPPEND <doc> <path> '"<word>"'
JSON.STRLEN <doc> <path>
JSON.DEBUG MEMORY <doc> <path>
`

const filterTemplates = `BF.RESERVE <filter> 0.01 4 EXPANSION <int>
BF.RESERVE <filter> 0.1 5 NONSCALING
BF.ADD <filter> <word><int>
BF.MADD <filter> <word><int> <word><int> <value>
BF.INSERT <filter> CAPACITY 3 ERROR 0.001 ITEMS <word><int> <word>
BF.INSERT <filter> NOCREATE ITEMS <word>
BF.EXISTS <filter> <word><int>
BF.MEXISTS <key> <word> <word><int>
BF.CARD <filter>
BF.INFO <filter>
BF.DEBUG <filter>
DEL <filter>
`

const (
	hashSchema = ` ON HASH PREFIX 1 {t}d SCHEMA n NUMERIC SORTABLE t TAG w TEXT g GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE`
	jsonSchema = ` ON JSON PREFIX 1 {t}j SCHEMA $.n AS n NUMERIC $.t AS t TAG $.w AS w TEXT $.g AS g GEO` +
		` $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2`
)

const searchTemplates = setDocument + `JSON.SET <doc> <path> <value>
HSET <hash> n <int> t <word>,<word> w "<word> <word> <word>" g <int>,1 v "\x00\x00\x80\x3f\x00\x00\x00\x40"
HSET <hash> n <number> v "\x00\x00\x40\x40\x00\x00\x80\x3f"
HDEL <hash> t
HPEXPIRE <hash> 30 FIELDS 1 w
FT.SEARCH <index> <query>
FT.SEARCH <index> <query> NOCONTENT WITHSCORES
FT.SEARCH <index> <query> SORTBY n DESC LIMIT 1 3 RETURN 2 n t
FT.SEARCH <index> <query> RETURN 1 w HIGHLIGHT
FT.SEARCH <index> "(<query>)=>[KNN 2 @v $v AS d]" PARAMS 2 v "\x00\x00\x80\x3f\x00\x00\x80\x3f" RETURN 1 d DIALECT 2
FT.AGGREGATE <index> <query> GROUPBY 1 @t REDUCE COUNT 0 AS c REDUCE AVG 1 @n AS a SORTBY 2 @t ASC
FT.AGGREGATE <index> <query> LOAD 1 @n APPLY @n/3 AS third FILTER @third>0
FT.EXPLAIN <index> <query>
FT.EXPLAINCLI <index> <query>
FT.TAGVALS <index> t
FT.GET <index> <hash>
FT.MGET <index> <hash> <doc>
FT.DEL <index> <key>
FT.INFO <index>
`

const definitionTemplates = `FT.CREATE hashes` + hashSchema + `
FT.CREATE documents` + jsonSchema + `
FT._CREATEIFNX hashes` + hashSchema + `
FT._CREATEIFNX documents` + jsonSchema + `
FT.ALTER <index> SCHEMA ADD <word> TAG
FT._ALTERIFNX <index> SCHEMA ADD <word> TEXT NOSTEM
FT.ALIASADD alias <index>
FT._ALIASADDIFNX alias <index>
FT.ALIASUPDATE alias <index>
FT.ALIASDEL alias
FT._ALIASDELIFX alias
FT.DROPINDEX <index>
FT._DROPINDEXIFX <index> DD
FT.DROP <index> KEEPDOCS
FT._DROPIFX <index>
FT._LIST
`

// mixTemplates adds n random commands, each from one line of the templates.
func (r *recorder) mixTemplates(n int, templates string) {
	lines := strings.Split(strings.TrimSpace(templates), "\n")
	choose := func(name []byte) []byte { return []byte(r.pick(choices[string(name)]...)) }
	r.mixOf(n, func() [][]byte {
		args := words(r.pick(lines...))
		for i, arg := range args {
			args[i] = placeholder.ReplaceAllFunc(arg, choose)
		}
		return args
	})
}

// feedModules turns on keyspace events, and a replication stream for replicas with all modules.
func (r *recorder) feedModules() {
	r.expect("+OK", "DISKV.SETTINGS notify-keyspace-events KEA replica-modules 'ReJSON bf search'")
	r.do("DISKV.FEED seed")
}

// restoreCopy copies a key with DUMP and RESTORE.
func (r *recorder) restoreCopy(key string) {
	payload := parse(r.do("DUMP " + key)).Str
	r.expect("+OK", "RESTORE", key+"copy", "0", string(payload), "REPLACE")
}

// recordJSON logs random commands on small documents, and on documents of several pages.
func recordJSON(r *recorder) {
	r.do("JSON.DEBUG HELP")
	r.mixTemplates(1200, jsonTemplates+keyTemplates)
	r.feedModules()
	r.mixTemplates(800, jsonTemplates+keyTemplates)
	for _, n := range []int{20, 150, 1200} {
		r.do("FLUSHALL")
		r.expect("+OK", `JSON.SET {t}j1 $ '{"list":[],"o":{}}'`)
		r.repeat(n, "redis.call('json.arrappend', '{t}j1', '$.list', i / 4) redis.call('json.set', '{t}j1', '$.o.m' .. i, i)")
		r.restoreCopy("{t}j1")
		r.image()
		r.mixTemplates(150, jsonTemplates)
	}
}

// recordFilters logs random commands on Bloom filters, and copies a filter of several layers and pages.
func recordFilters(r *recorder) {
	r.mixTemplates(400, filterTemplates+keyTemplates)
	r.feedModules()
	r.mixTemplates(400, filterTemplates+keyTemplates)
	r.repeat(3000, "redis.call('bf.add', 'large', i)")
	r.restoreCopy("large")
	chunk := parse(r.do("BF.SCANDUMP large 0")).Elems
	for chunk[0].Int != 0 {
		iterator := fmt.Sprint(chunk[0].Int)
		r.expect("+OK", "BF.LOADCHUNK loaded", iterator, string(chunk[1].Str))
		chunk = parse(r.do("BF.SCANDUMP large", iterator)).Elems
	}
	r.expect(":3000", "EVAL", "local n = 0 for i = 1, 3000 do n = n + redis.call('bf.exists', 'loaded', i) end return n", "0")
}

// recordIndexes logs searches while documents and definitions change, and the scan of existing keys for a new index.
func recordIndexes(r *recorder) {
	r.expect("+OK", "FT.CREATE hashes"+hashSchema)
	r.expect("+OK", "FT.CREATE documents"+jsonSchema)
	r.expect("+OK", "FT.ALIASADD alias hashes")
	r.do("FT.CONFIG GET *")
	r.expect("-", "FT.CURSOR READ hashes 1")
	for range 3 {
		r.mixTemplates(400, searchTemplates+keyTemplates)
	}
	r.feedModules()
	r.mixTemplates(800, searchTemplates+definitionTemplates)

	r.do("FLUSHALL")
	r.repeat(2000, "redis.call('hset', '{t}d' .. i, 'n', i % 11, 't', i % 3 == 0 and 'red' or i, 'w', ('fox '):rep(i % 4) .. i)")
	r.expect("+OK", "FT.CREATE hashes"+hashSchema)
	r.image()
	r.image() // a replay restarts at one of the two
	for range 20 {
		r.do("FT.SEARCH hashes @t:{red} LIMIT 0 0")
		r.pass(10 * time.Millisecond)
	}
	r.mixTemplates(100, searchTemplates)
}
