package compat

import (
	"math/rand/v2"
	"strings"
	"testing"

	"diskv/internal/golden"
	"diskv/tests/support/seed"
)

// compareRandomly runs random commands on both servers, in both protocol versions: alone, in
// transactions and in scripts. Each line is a pattern. The word a|b,c| stands for "a", for
// "b c" or for nothing, and a name in words for its value. A leading ? ignores the order of
// the reply.
func compareRandomly(t *testing.T, n int, words map[string]string, lines string) {
	t.Helper()
	compareRandomlyWith(t, valkey9, n, words, lines)
}

// compareRandomlyWith is compareRandomly with any reference.
func compareRandomlyWith(t *testing.T, r reference, n int, words map[string]string, lines string) {
	t.Helper()
	connect, patterns := startPairWith(t, r), strings.Split(strings.TrimSpace(lines), "\n")
	rnd := rand.New(rand.NewPCG(seed.Of(t), 0))
	var expand func(pattern []string) string
	expand = func(pattern []string) string {
		var line strings.Builder
		for _, word := range pattern {
			if choices := strings.Split(word, "|"); len(choices) > 1 {
				word = expand(strings.Split(choices[rnd.IntN(len(choices))], ","))
			} else if value, named := words[word]; named {
				word = expand(strings.Fields(value))
			}
			line.WriteString(" " + word)
		}
		return line.String()
	}
	for _, version := range []string{"2", "3"} {
		p := connect(t, version)
		for range n / 2 {
			pattern, unordered := strings.CutPrefix(strings.TrimSpace(patterns[rnd.IntN(len(patterns))]), "?")
			switch line, way := expand(strings.Fields(pattern)), rnd.IntN(8); {
			case unordered:
				p.run(golden.Step{Mark: '?', Line: line})
			case way == 0:
				p.same("MULTI")
				p.run(golden.Step{Line: line})
				p.same("EXEC")
			case way == 1:
				p.run(golden.Step{Line: `EVAL "return redis.pcall(unpack(ARGV))" 0` + line})
			default:
				p.run(golden.Step{Line: line})
			}
		}
	}
}

func TestHashesAndSetsOfARealRedis(t *testing.T) {
	t.Parallel()
	compareRandomly(t, 4000, map[string]string{
		"$h": "h1|h2|h1|h2|k", "$s": "s1|s2|s3|s1|s2|k",
		"$v": `a|b|""|0|1|-1|2|-20|10|1.5|007|inf|9223372036854775807|-9223372036854775808`,
	}, `
		DEL k|k|k|$h|$s
		HSET|HMSET $h $v $v |$v|$v,$v
		HSETNX|HINCRBY|HINCRBYFLOAT $h $v $v
		HGET|HEXISTS|HSTRLEN $h $v
		HDEL|HMGET $h $v $v
		HGETALL|HKEYS|HVALS|HLEN|TYPE $h
		HRANDFIELD $h 0|100|x|-9223372036854775808 |WITHVALUES|x
		HSCAN $h 0|0|x |MATCH,*1*|COUNT,$v|TYPE,hash
		SADD|SADD|SREM|SMISMEMBER $s $v $v $v
		SADD|SREM numbers -100|-9|-1|0|3|20|100
		SMEMBERS|SCARD numbers
		SSCAN numbers|none|h1 0 |MATCH,-*|x
		SISMEMBER $s $v
		SMOVE $s $s $v
		SPOP|SRANDMEMBER|HRANDFIELD none |$v |||x
		?SPOP|SRANDMEMBER $s 0|100|x
		?SUNION|SINTER|SDIFF $s |$s |$s
		SUNIONSTORE|SINTERSTORE|SDIFFSTORE $s $s |$s
		SINTERCARD 2|2|$v $s $s |LIMIT,$v`)
}

// No field expires during the test. The key r takes the relative times, which differ between the servers.
func TestDatesOfFieldsOfARealRedis(t *testing.T) {
	t.Parallel()
	compareRandomly(t, 3000, map[string]string{
		"$h": "h1|h2|h1|h2|h1|h2|k", "$f": `a|b|c|d|""|fields`, "$v": "1|20|x",
		"$d": "4000000000|4000000001|4000000002|4100000000|4200000000|0|1|-1|x|9223372036854775807",
		"$m": "4000000000000|4000000001200|4000000001800|0|-1",
		"$n": "0|-1|2|x",
		"$o": "|||NX|XX|GT|LT|XX,GT|NX,LT|x",
		"$1": "FIELDS,1,$f|FIELDS,2,$f,$f|FIELDS,3,$f,$f,$f|fields,2,$f,$f|FIELDS,$n,$f",
		"$2": "FIELDS,1,$f,$v|FIELDS,2,$f,$v,$f,$v|FIELDS,3,$f,$v,$f,$v,$f,$v|FIELDS,2,$f,$v",
	}, `
		DEL k|k|$h
		SET k|text v
		HSET $h|r $f $v $f $v
		HSETEX $h |||NX|XX |||FNX|FXX |KEEPTTL|EXAT,$d|EXAT,$d|PXAT,$m|KEEPTTL,EX,1|PERSIST $2
		HSETEX h1|h2 EXAT 4000000001 $2
		HGETEX $h |PERSIST|EXAT,$d|PXAT,$m|EX,0|KEEPTTL|PX $1
		HEXPIREAT $h $d $o $1
		HPEXPIREAT $h $m $o $1
		HEXPIRE|HPEXPIRE r 9000000|0|-1|9223372036854775807 |NX|XX $1
		HSETEX r EX|PX 9000000|0 $2
		HPERSIST|HGETDEL $h|r $1
		HEXPIRETIME|HEXPIRETIME|HPEXPIRETIME $h $1
		HTTL|HPTTL none|text $1
		HSETNX|HINCRBY|HINCRBYFLOAT $h $f $v
		HDEL|HMGET $h $f $f
		HGET|HEXISTS|HSTRLEN $h $f
		HLEN|EXISTS|TYPE $h|r
		?HKEYS|HVALS $h|r
		?HRANDFIELD $h 100
		HSCAN $h 0 MATCH a|b COUNT 100 |NOVALUES
		COPY $h $h REPLACE
		RENAME $h $h`)
}
