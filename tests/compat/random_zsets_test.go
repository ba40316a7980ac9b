package compat

import "testing"

func TestSortedSetsOfARealRedis(t *testing.T) {
	t.Parallel()
	compareRandomly(t, 4000, map[string]string{
		"$z": "z1|z2|z3|z1|z2|k", "$m": `a|b|c|d|e|""|10|ab`, "$i": "0|0|1|2|-1|-1|-3|100|x|9223372036854775807",
		"$f":        "0|1|2|-3|0.1|2.5|1e17|1e-5|inf|-inf|$odd",
		"$odd":      `nan|""|1e999|1e-999|0e9|5e-324|1_0|+Infinity|1e|.5|"\x201"|12345678901234567`,
		"$bound":    "0|1|2|-3|0.1|2.5|1e17|1e-5|inf|-inf|$oddBound",
		"$oddBound": `nan|""|1e999|1e-999|0e9|5e-324|1_0|+Infinity|1e|.5|"1\x20"|12345678901234567`,
		"$score":    "$bound|$bound|(1|(0|-0|(|(-inf|(inf|-inf|+inf", "$name": "-|+|-|+|[a|(a|[c|(d|[|(|a|+a",
		"$option": "|||NX|XX|GT|LT|CH|INCR", "$range": "|||WITHSCORES|LIMIT,$i,$i|REV", "$weight": "1|2|0.75|inf|x",
		"$combine": "||WITHSCORES|WEIGHTS,$weight,$weight|AGGREGATE,MIN|AGGREGATE,max|AGGREGATE,sum|AGGREGATE",
	}, `
		DEL k|k|k|$z
		SADD k $m $m
		ZADD $z $f $m $f $m $f $m
		ZADD $z 1 $m 2 $m 0.3 $m
		ZADD $z $option $option $f $m ||$f,$m|$f,$m,$f,$m|1
		ZADD names 0 $m 0 $m
		ZINCRBY $z $f $m
		ZREM|ZMSCORE $z $m $m
		ZSCORE|ZRANK|ZREVRANK $z $m
		ZCARD|TYPE $z
		ZRANGE $z 0 -1 WITHSCORES
		ZRANGE|ZREVRANGE|ZRANGESTORE,$z $z $i $i $range
		ZRANGE|ZRANGESTORE,$z $z $score $score BYSCORE $range $range
		ZRANGE|ZRANGESTORE,$z names $name $name BYLEX $range $range
		ZRANGEBYSCORE|ZREVRANGEBYSCORE $z $score $score $range
		ZRANGEBYLEX|ZREVRANGEBYLEX names $name $name $range
		ZCOUNT|ZREMRANGEBYSCORE $z $score $score
		ZLEXCOUNT|ZREMRANGEBYLEX names $name $name
		ZREMRANGEBYRANK $z $i $i
		ZPOPMIN|ZPOPMAX $z |$i
		ZMPOP 2|2|$i $z $z MIN|MAX |COUNT,$i
		ZUNION|ZINTER|ZDIFF 2|2|2|$i $z $z $combine $combine
		ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE $z 2 $z $z $combine $combine
		ZINTERCARD 2|2|$i $z $z |LIMIT,$i
		ZRANDMEMBER none |$i |WITHSCORES
		ZRANDMEMBER $z 0|100 |WITHSCORES
		ZSCAN names 0 |MATCH,a*`)
}

// The last bit of a stored distance depends on the C library, so only the order is compared.
func TestGeoOfARealRedis(t *testing.T) {
	t.Parallel()
	compareRandomly(t, 2000, map[string]string{
		"$g": "g|g|g|g|g|g|g|none|text", "$m": "a|b|c|d|e|f",
		"$point": "0|13.361389|15.087|13.4|-122.27|179.9|-179.53|180|-180|181 0.3|38.115|37.5|38.2|-33.9|67|-81|85.05112878|inf",
		"$size":  "0|20|200|200|1500|5000|9000|30000|-1|x", "$unit": "km|km|km|KM|mi|m|ft|yd",
		"$area":   "FROMMEMBER,$m|FROMLONLAT,$point BYRADIUS,$size|BYBOX,$size,$size $unit",
		"$option": "|||ASC|DESC|WITHDIST|WITHHASH|WITHCOORD|COUNT,2|COUNT,2,ANY|$rare", "$rare": "ANY|COUNT,0|COUNT,x|STOREDIST|FROMMEMBER,a",
	}, `
		SET text v
		GEOADD g|g|g|text ||NX|XX|CH|NX,XX $point $m |$point,$m
		GEOPOS|GEOHASH $g |$m $m
		GEODIST $g $m $m |$unit
		GEORADIUS|GEORADIUS_RO $g $point $size $unit $option ||STORE,out|STOREDIST,out
		GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO $g $m $size $unit $option
		GEOSEARCH|GEOSEARCH|GEOSEARCHSTORE,out $g $area $option $option
		GEOSEARCH $g FROMMEMBER,a|BYRADIUS,1,m ASC ASC ASC
		ZRANGE out 0 -1`)
}

func TestSortOfARealRedis(t *testing.T) {
	t.Parallel()
	compareRandomly(t, 1000, map[string]string{
		"$n": "1|2|3|10|20", "$i": "0|1|2|-1|100|x", "$pattern": "#|w*|w*|h*->f|h*->|h*|w*->f|nosort",
		"$option": "|ASC|DESC|LIMIT,$i,$i|GET,$pattern|GET,$pattern|STORE,out",
	}, `
		RPUSH,l|LREM,l,0|SADD,s|SREM,s|ZADD,z,$n $n
		SET w1|w2|w10|h2 $n|$n|1.5|x
		HSET h1|h3|h20 f $n
		SORT|SORT_RO l|s|z|none|w1 |ALPHA|BY,$pattern|BY,$pattern $option $option $option
		SORT l BY h*->f ALPHA |DESC
		LRANGE out 0 -1`)
}

// Valkey refuses these numbers. Programs for Redis may send them.
func TestNumbersThatOnlyRedisTakes(t *testing.T) {
	t.Parallel()
	compareRandomlyWith(t, redis7, 200, map[string]string{"$f": "1|0x1.8|0x10|-0xAp2|0xep-9999|0x", "$m": "1|2|3"}, `
		ZADD z $f $m
		ZRANGE z $f $f BYSCORE WITHSCORES`)
	// After a number that underflows, Redis 7.0 refuses every weight, so these need a server of their own.
	compareRandomlyWith(t, redis7, 100, nil, `
		RPUSH l 1|2|3
		SET w1|w2 ""|0x10|-1|5
		SORT l BY w*`)
}

// Valkey 9.1 refuses a space before a bound. Redis takes it, so its programs may send one.
func TestBoundsAfterASpaceOfRedis8(t *testing.T) {
	t.Parallel()
	compareRandomlyWith(t, redis8, 100, map[string]string{"$bound": `"\x201"|"(\x201"|-inf|inf`}, `
		ZADD z 0 a 1 b 2 c
		ZCOUNT|ZRANGEBYSCORE|ZREMRANGEBYSCORE z $bound $bound`)
}
