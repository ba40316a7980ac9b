package main

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/kv"
	"diskv/tests/releases/site"
	"diskv/tests/support/process"
)

// writes create every type, small and large. A percent sign stands for a tag. The expiry is
// the first second of the year 2200.
const writes = `SET %string "text\x00\xff\r\n"
INCRBYFLOAT %number 0.1
SET %expiring value EXAT 7258118400
SET %expired value PX 1
SET %deleted value
DEL %deleted
SETRANGE %pages 17000 end
SETBIT %bits 77 1
HSET %hash a 1 b 2
RPUSH %list a b c
LMOVE %list %list LEFT RIGHT
SADD %set a b c d e f
SPOP %set 2
ZADD %zset 1.5 a -inf b 3e100 c
GEOADD %geo 13.4 52.5 berlin 2.35 48.86 paris
PFADD %hll a b c
XADD %stream 1-1 f v
XADD %stream 2-1 f v g w
XADD %stream * f v
XDEL %stream 1-1
XGROUP CREATE %stream group 0
XREADGROUP GROUP group consumer COUNT 1 STREAMS %stream >
EVAL "for i = 1, 140 do redis.call('hset', KEYS[1], i, i) redis.call('zadd', KEYS[2], i / 8, i) end" 2 %bighash %bigzset
EVAL "for i = 1, 520 do redis.call('rpush', KEYS[1], i) redis.call('sadd', KEYS[2], i) end" 2 %biglist %bigset
XADD %produced IDMP producer message * f v
JSON.SET %json $ '{"title":"running foxes","tags":["a","b"],"price":1.5,"vector":[1,2]}'
JSON.NUMINCRBY %json $.price 2
JSON.SET %bigjson $ []
BF.MADD %filter 1 2 3
EVAL "for i = 1, 520 do redis.call('json.arrappend', KEYS[1], '$', i) redis.call('bf.add', KEYS[2], i) end" 2 %bigjson %bigfilter
MULTI
INCR %counter
COPY %hash %copy
EXEC`

// schema defines an index of the documents in writes.
const schema = "SCHEMA $.title AS title TEXT $.tags[*] AS tags TAG $.price AS price NUMERIC " +
	"$.vector AS vector VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2"

// searches use each attribute of such an index.
var searches = []string{
	`FT.SEARCH % "fox @tags:{a} @price:[3 4]"`,
	`FT.SEARCH % "*=>[KNN 1 @vector $v AS distance]" PARAMS 2 v "\x00\x00\x80\x3f\x00\x00\x80\x3f" RETURN 1 distance DIALECT 2`,
}

// fill writes keys with a tag, and an index, a script, a library, a user, a setting and a session.
func fill(g *process.Group, tag string) {
	c := must(g.Members[len(g.Members)-1].Dial())
	defer c.Close()
	for line := range strings.Lines(strings.ReplaceAll(writes, "%", tag)) {
		must(site.Do(c, strings.TrimSpace(line)))
	}
	name := strings.Trim(tag, "{}")
	must(site.Do(c, "SCRIPT LOAD", "return '"+tag+"'"))
	must(site.Do(c, "FUNCTION LOAD", library(name, "add_"+name, "return redis.call('incr', keys[1])")))
	must(site.Do(c, "FCALL add_"+name+" 1 "+tag+"counter"))
	must(site.Do(c, "DISKV.ONCE "+tag+"counter "+string(must(c.Do("DISKV.SESSION")).Str)+" 1 INCR "+tag+"counter"))
	must(site.Do(c, "ACL SETUSER writer-"+name+" on >secret ~"+tag+"* &news +@all -@dangerous (%R~* +get)"))
	if tag == "{a}" {
		must(site.Do(c, "ACL SETUSER "+site.Reader+" on >"+site.ReaderPW+" ~{a}* +@read"))
		must(c.Do("SET", site.Later, "0"))
		must(site.Do(c, "CONFIG SET hash-max-listpack-entries 100"))
	} else {
		must(site.Do(c, "CONFIG SET maxmemory-policy volatile-ttl"))
	}
	if _, err := c.Do("SELECT", "3"); err == nil { // a sharded group has one database, and no indexes
		must(c.Do("SET", tag+"elsewhere", "3"))
		must(c.Do("SELECT", "0"))
		must(site.Do(c, "FT.CREATE index-"+name+" ON JSON PREFIX 1 "+tag+"json "+schema))
	}
}

// reads show a whole value of each type. None depends on the date.
var reads = map[string][]string{
	"string": {"GET %"},
	"hash":   {"HGETALL %"},
	"list":   {"LRANGE % 0 -1"},
	"set":    {"SORT_RO % ALPHA"},
	"zset":   {"ZRANGE % 0 -1 WITHSCORES"},
	"stream": {"XRANGE % - +", "XINFO GROUPS %", "XPENDING % group"},

	"ReJSON-RL": {"JSON.GET %"},
	"MBbloom--": {"BF.INFO %", "BF.MEXISTS % 1 3 520 absent"},
}

// content returns a script for each group, which shows its whole state.
func content(c *process.Cluster) (scripts []golden.Script) {
	for i, g := range c.All() {
		lines := []string{"DISKV.SHARDS QUERY 1", "DISKV.SHARDS QUERY 2"}
		if g != c.Shardmasters {
			lines = storeReads(g)
		}
		s := golden.Script{Name: fmt.Sprint("group ", i+1, " of ", len(c.All()))}
		for _, line := range lines {
			s.Steps = append(s.Steps, golden.Step{Line: line})
		}
		scripts = append(scripts, must(site.Ask(g.Members[0], s)))
	}
	return scripts
}

func storeReads(g *process.Group) []string {
	c := must(g.Members[0].Dial())
	defer c.Close()
	lines := []string{"ACL LIST", "FUNCTION LIST WITHCODE", "SCRIPT EXISTS " + script.SHA([]byte("return '{a}'")) + " " + script.SHA([]byte("return '{b}'"))}
	for _, setting := range kv.GroupSettings {
		lines = append(lines, "CONFIG GET "+setting.Name)
	}
	indexes, _ := c.Do("FT._LIST") // a sharded group refuses it
	for _, index := range indexes.Elems {
		for _, search := range searches {
			lines = append(lines, strings.ReplaceAll(search, "%", string(index.Str)))
		}
	}
	for _, db := range []string{"0", "3"} {
		if _, err := c.Do("SELECT", db); err != nil {
			break
		}
		lines = append(lines, "SELECT "+db, "DBSIZE")
		keys := must(c.Do("KEYS", "*")).Elems
		slices.SortFunc(keys, func(a, b resp.Value) int { return strings.Compare(string(a.Str), string(b.Str)) })
		for _, v := range keys {
			key := string(v.Str)
			if key == site.Later {
				continue
			}
			if strings.HasSuffix(key, "pages") { // mostly zeros
				lines = append(lines, fmt.Sprintf(`EVAL_RO "return redis.sha1hex(redis.call('get', KEYS[1]))" 1 %s`, key))
				continue
			}
			for _, read := range reads[string(must(c.Do("TYPE", key)).Str)] {
				lines = append(lines, strings.ReplaceAll(read, "%", key))
			}
		}
	}
	return lines
}
