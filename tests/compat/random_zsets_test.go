package compat

import "testing"

func TestSortedSetsOfARealRedis(t *testing.T) {
	compareRandomly(t, 4000, map[string]string{
		"$z": "z1|z2|z3|z1|z2|k", "$m": `a|b|c|d|e|""|10|ab`, "$i": "0|0|1|2|-1|-1|-3|100|x|9223372036854775807",
		"$f":     "0|1|2|-3|0.1|2.5|1e17|1e-5|inf|-inf|$odd",
		"$odd":   `nan|""|1e999|1e-999|0e9|5e-324|0x1.8|0xep-9999|1_0|+Infinity|1e|.5|"\x201"|12345678901234567`,
		"$score": "$f|$f|(1|(0|-0|(|(-inf|(inf|-inf|+inf", "$name": "-|+|-|+|[a|(a|[c|(d|[|(|a|+a",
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
