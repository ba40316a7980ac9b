package compat

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

func docsField(v resp.Value, name string) resp.Value {
	for i := 0; i < len(v.Elems); i += 2 {
		if string(v.Elems[i].Str) == name {
			return v.Elems[i+1]
		}
	}
	return resp.Value{}
}

// structure returns the types, tokens, flags and nesting of the arguments in COMMAND DOCS.
func structure(docs resp.Value) string {
	var all []string
	for _, arg := range docsField(docs, "arguments").Elems {
		kind := string(docsField(arg, "type").Str)
		if kind == "key" {
			kind = fmt.Sprint(kind, docsField(arg, "key_spec_index").Int)
		}
		all = append(all, fmt.Sprintf("%s<%s>%s(%s)", kind, docsField(arg, "token").Str, statuses(docsField(arg, "flags")), structure(arg)))
	}
	return strings.Join(all, " ")
}

func statuses(set resp.Value) (words []string) {
	for _, word := range set.Elems {
		words = append(words, string(word.Str))
	}
	return slices.Sorted(slices.Values(words))
}

// otherArguments lists the commands whose arguments differ on purpose.
var otherArguments = slices.Concat(
	// They also have the options of Redis 8.
	strings.Fields("bitop set xadd xreadgroup xtrim zinter zinterstore zunion zunionstore"),
	// Filters may come in any order, the origin of a search is required, and the types of values are exact.
	strings.Fields("client|kill client|list geosearch geosearchstore hexpireat hpexpireat zincrby replconf"),
	// They have the options, and the corrected descriptions, of Valkey 9.2.
	strings.Fields(`exec move sismember zrange zrangebylex zrangebyscore zrevrange zrevrangebylex zrevrangebyscore
		expire expireat pexpire pexpireat hexpire hpexpire lcs restore restore-asking zadd`),
	// A snapshot cannot be cancelled.
	strings.Fields("bgsave"),
)

var tokenPattern = regexp.MustCompile(`<[^>]+>`)

func TestArgumentsAndTipsAreThoseOfARealValkey(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "3")
	_, list := p.do("COMMAND", "LIST")
	compared := 0
	for _, name := range statuses(list) {
		valkey, diskv := p.do("COMMAND", "INFO", name)
		if len(valkey.Elems[0].Elems) == 0 {
			continue
		}
		compared++
		assert.Equal(t, statuses(valkey.Elems[0].Elems[7]), statuses(diskv.Elems[0].Elems[7]), "tips of %s", name)
		valkey, diskv = p.do("COMMAND", "DOCS", name)
		want, got := structure(valkey.Elems[1]), structure(diskv.Elems[1])
		switch {
		case !slices.Contains(otherArguments, name):
			assert.Equal(t, want, got, name)
		case name != "bgsave":
			assert.Subset(t, tokenPattern.FindAllString(got, -1), tokenPattern.FindAllString(want, -1), name)
		}
	}
	require.Greater(t, compared, 350)
}

func TestHitsAndMissesAreThoseOfARealValkey(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "3")
	for line := range strings.SplitSeq("SET s 1 / HSET h f v / RPUSH l a b / SADD set a / ZADD z 1 a / XADD x 1 f v / PFADD p a / GEOADD g 1 1 a", " / ") {
		p.same(strings.Fields(line)...)
	}
	counts := regexp.MustCompile(`keyspace_(hits|misses):\d+`)
	for line := range strings.SplitSeq(`GET s / GET no / GET h / MGET s no s / STRLEN s / GETRANGE s 0 1 / EXISTS s no / TYPE s / TTL s / TTL no
		GETSET s 2 / SET s 3 GET / GETEX s / GETDEL no / SET s 4 NX / INCR s / APPEND s 1 / EXPIRE s 1000 / DEL no / TOUCH s / DUMP s / BITCOUNT s
		HGET h f / HGET h no / HMGET h f g / HGETALL h / HLEN no / HSCAN h 0 / HTTL h FIELDS 1 f / LRANGE l 0 -1 / LINDEX l 0 / LPOP l / SORT_RO l ALPHA
		SMEMBERS set / SISMEMBER set a / SUNION set no / SINTER set set / SRANDMEMBER set / ZSCORE z a / ZRANGE z 0 -1 / ZRANK z a / ZUNION 2 z no
		XRANGE x - + / XLEN x / PFCOUNT p / GEOPOS g a / OBJECT ENCODING s / KEYS * / SCAN 0 / DBSIZE`, "\n") {
		for command := range strings.SplitSeq(line, " / ") {
			p.same("CONFIG", "RESETSTAT")
			p.do(strings.Fields(command)...)
			valkey, diskv := p.do("INFO", "stats")
			assert.Equal(t, counts.FindAllString(string(valkey.Str), -1), counts.FindAllString(string(diskv.Str), -1), command)
		}
	}
}

func TestClientInfoHasTheFieldsOfARealValkey(t *testing.T) {
	t.Parallel()
	p := startPair(t)(t, "3")
	names := regexp.MustCompile(`[\w-]+=`)
	valkey, diskv := p.do("CLIENT", "INFO")
	require.Equal(t, names.FindAllString(string(valkey.Str), -1), names.FindAllString(string(diskv.Str), -1))
	for line := range strings.SplitSeq(`GET / GET a b / PING / NOSUCH a / OBJECT NOSUCH k / OBJECT / OBJECT ENCODING / SPUBLISH a b / ZUNION 2 a / MSET a b c d`, " / ") {
		p.same(strings.Fields("COMMAND GETKEYS " + line)...)
	}
}
