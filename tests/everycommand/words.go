package everycommand

import (
	"crypto/sha1"
	"fmt"
	"strings"
)

// counters are the parameters that say how often another one repeats.
var counters = []string{"numkeys", "numfields", "numids"}

// The programs that each scene has. Each opens the values of its keys, whatever their types.
const (
	script  = "local all = {} for i, key in ipairs(KEYS) do all[i] = redis.call('DUMP', key) end return all"
	library = "#!lua name=library\nredis.register_function{function_name = 'dump', flags = {'no-writes'}, callback = function(KEYS) " + script + " end}"
)

var (
	scriptSHA = fmt.Sprintf("%x", sha1.Sum([]byte(script)))
	longText  = `"` + strings.Repeat("long enough for a file ", 8) + `"` // also valid JSON
)

// wordsFor returns the words for a parameter. The first one is the plain one.
func wordsFor(c *command, p *parameter) []string {
	for _, name := range []string{c.name + " " + p.name, c.group + " " + p.name, p.name, p.kind} {
		if found, ok := words[name]; ok {
			return found
		}
	}
	panic("everycommand: no words for the type " + p.kind)
}

// words are looked up by command and parameter, by group and parameter, by parameter, and at last by type. They suit the
// values in kinds.go. Dates and durations are large, because only large numbers may differ with the time (replies.go).
var words = map[string][]string{
	"string": {"word"}, "integer": {"1"}, "double": {"1.5"}, "pattern": {"*1*"}, "unix-time": {"4000000000"},

	"seconds": {"2000000"}, "milliseconds": {"2000000000"}, "unix-time-milliseconds": {"4000000000000"},
	"expire seconds": {"2000000", "-1"}, "hexpire seconds": {"2000000", "0"},
	"timeout": {secondsMark}, "xread milliseconds": {millisMark}, "xreadgroup milliseconds": {millisMark},

	"value": {`"text"`, longText}, "comparison-value": {number}, "delifeq value": {number, "other"}, "digest": {"0123456789abcdef"},
	"member": {"member:03", "new"}, "member1": {"member:03"}, "member2": {"member:04"},
	"field": {"member:03", "new"}, "element": {"member:03", "new"}, "item": {"member:03", "new"}, "pivot": {"member:03"},
	"count": {"3"}, "cursor": {"0"}, "start": {"1"}, "stop": {"5"}, "end": {"5"}, "min": {"1"}, "max": {"5"},
	"lpop count": {"3", "1000"}, "zpopmin count": {"3", "1000"}, "low": {"0"}, "high": {"100"},
	"setbit value": {"1"}, "bitfield value": {"1"}, "encoding": {"u8"},

	"zlexcount min": {"-"}, "zrangebylex min": {"-"}, "zrevrangebylex min": {"-"}, "zremrangebylex min": {"-"},
	"zlexcount max": {"+"}, "zrangebylex max": {"+"}, "zrevrangebylex max": {"+"}, "zremrangebylex max": {"+"},
	"longitude": {"13.03"}, "latitude": {"38.03"}, "radius": {"5000"}, "width": {"5000"}, "height": {"5000"},

	"group": {"group"}, "xgroup create group": {"new"}, "consumer": {"consumer", "new"}, "min-idle-time": {"0"}, "threshold": {"5"},
	"id": {"2-0", "9-0"}, "xadd id": {"1000-0"}, "xread id": {lastOfDrained, "$"}, "xreadgroup id": {">"},
	"stream start": {"-"}, "stream end": {"+"}, "stream-id": {"2-0"}, "last-id": {"1000-0"}, "entries-added": {"1000"},
	"lastid": {"9-0"}, "max-deleted-id": {"1-0"}, "ms": {"2000000"}, "xclaim unix-time-milliseconds": {"2000000"},

	"path": {"$.list", "$.number", "$.text", "$.flag", "$"}, "json.arrindex value": {`"member:03"`},
	"json.numincrby value": {"2"}, "json.nummultby value": {"2"}, "json.numpowby value": {"2"},
	"error": {"0.01"}, "error_rate": {"0.01"}, "capacity": {"100"}, "iterator": {"0", "1"}, "subcommand": {"GETREG", "DECODE", "ENCODING", "TODENSE"},

	"by-pattern": {"weight:*"}, "get-pattern": {"weight:*"}, "type": {"list"}, "index1": {"0"}, "ttl": {"0"}, "serialized-value": {"@dump"},
	"script": {script}, "sha1": {scriptSHA}, "function": {"dump"},

	"search index": {"hashes", "documents"}, "search key": {"{indexed-hash}:0"}, "alias": {"alias", "new"}, "query": {"*", "quick"},
	"attribute": {"title"}, "ft.tagvals attribute": {"colour"}, "search name": {"{indexed-hash}:0"},
	"search timeout": {"60000"}, "search offset": {"0"}, "dialect": {"2"}, "scorer": {"BM25"}, "property": {"@colour"},
}

// examples are calls in addition to the generated ones. They are for what a syntax cannot say.
var examples = map[string][]string{
	"bitop":       {"BITOP NOT @destination @key"},
	"sort":        {"SORT @key BY weight:* GET weight:*", "SORT @key ALPHA STORE @destination"},
	"sort_ro":     {"SORT_RO @key BY weight:* GET weight:*"},
	"zrange":      {"ZRANGE @key - + BYLEX LIMIT 1 3"},
	"geosearch":   {"GEOSEARCH @key BYPOLYGON 3 12 37 15 37 13 40"},
	"xreadgroup":  {"XREADGROUP GROUP group consumer STREAMS @key 0"},
	"diskv.range": {"DISKV.RANGE {string}:0 {string}:1"},
	"migrate":     {"MIGRATE @host @port @key 0 60000 REPLACE", "MIGRATE @host @port @empty 0 60000 COPY REPLACE KEYS @key @key"},

	"bf.loadchunk": {"BF.LOADCHUNK @key @iterator @chunk"},
	"diskv.db":     {"DISKV.DB 0 DUMP @key", "DISKV.DB 0 COPY @key @destination REPLACE"},
	"diskv.exec":   {"DISKV.EXEC {string} 0 2 DUMP @key 2 DEL @key"},
	"diskv.once":   {"DISKV.ONCE @key @session 1 DEL @same", "DISKV.ONCE @key @session 1 DUMP @same"},

	"debug object":       {"DEBUG OBJECT @key"},
	"debug digest-value": {"DEBUG DIGEST-VALUE @key @key"},

	"ft.create":      {"FT.CREATE new PREFIX 1 {indexed-hash}: SCHEMA title TEXT", "FT.CREATE new ON JSON SCHEMA $.text AS title TEXT"},
	"ft._createifnx": {"FT._CREATEIFNX new SCHEMA title TEXT"},
	"ft.alter":       {"FT.ALTER hashes SCHEMA ADD member:03 NUMERIC"},
	"ft._alterifnx":  {"FT._ALTERIFNX hashes SCHEMA ADD member:03 NUMERIC"},
	"ft.aggregate": {
		"FT.AGGREGATE hashes * LOAD * APPLY upper(@title) AS loud FILTER exists(@loud)",
		"FT.AGGREGATE hashes * LOAD 1 @member:03 GROUPBY 1 @colour REDUCE COUNT 0",
	},
	"ft.cursor": {"FT.CURSOR READ all @cursor"},
	"ft.search": {"FT.SEARCH hashes quick RETURN 1 title HIGHLIGHT"},
}

// preparations run before each scene of a command, or of a group of commands.
var preparations = map[string][]call{
	"scripting":       {{"SCRIPT", "LOAD", script}, {"FUNCTION", "LOAD", "REPLACE", library}},
	"object freq":     lines("CONFIG SET maxmemory-policy allkeys-lfu"),
	"object idletime": lines("CONFIG SET maxmemory-policy noeviction"),
	"watch":           lines("UNWATCH"),
}

// onlyExamples are the commands for which the syntax gives no useful call.
var onlyExamples = []string{
	"bf.loadchunk", "debug digest-value", "debug object", "diskv.db", "diskv.exec", "diskv.once", "diskv.range",
	"ft._alterifnx", "ft._createifnx", "ft.alter", "ft.create", "ft.cursor", "migrate",
}
