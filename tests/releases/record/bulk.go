package main

import (
	"fmt"
	"strings"
)

// recordBulk logs commands with many elements, at sizes on both sides of the algorithms' thresholds.
func recordBulk(r *recorder) {
	for _, n := range []int{7, 40, 150, 700, 5000} {
		elements := func(format string) string {
			var b strings.Builder
			for range n {
				fmt.Fprintf(&b, " "+format, r.random.IntN(2*n))
			}
			return b.String()
		}
		for _, line := range []string{
			"SADD a" + elements("m%d"), "SADD b" + elements("m%d"), "SADD a" + elements("m%d"), "SADD i" + elements("%d"),
			"HSET h" + elements("m%d v"), "HSET h" + elements("m%d w"), "HDEL h" + elements("m%d"),
			"ZADD y" + elements("%[1]d m%[1]d"), "ZADD z" + elements("1.5 m%d"), "ZADD y GT CH" + elements("9 m%d"),
			"RPUSH l" + elements("%d"), "LPUSH l" + elements("%d"), "MSET" + elements("k%d v"), "DEL" + elements("k%d"),
			"SUNIONSTORE out a b i", "SINTERSTORE out a b", "SDIFFSTORE out a b", "SINTERCARD 2 a b", "SDIFF b a",
			"ZUNIONSTORE out 3 y z a WEIGHTS 1 2 3", "ZINTERSTORE out 2 y z AGGREGATE MAX", "ZDIFFSTORE out 2 y z",
			"ZRANGESTORE out y 1 -2", "SORT l DESC STORE out", "SORT a ALPHA LIMIT 3 9", "COPY y out REPLACE",
			"SREM a" + elements("m%d"), "ZREM y" + elements("m%d"), "ZREMRANGEBYRANK z 2 -3", "LREM l 0 3", "LTRIM l 2 -3",
			fmt.Sprint("SPOP b ", n/2), fmt.Sprint("ZPOPMIN y ", n/3), fmt.Sprint("RPOP l ", n/2),
		} {
			r.do(line)
		}
		for _, key := range []string{"a", "h", "y", "l"} {
			r.expect("+OK", "RESTORE out 0", string(parse(r.do("DUMP "+key)).Str), "REPLACE")
		}
		r.image()
		r.do("FLUSHALL")
	}
}

// recordSmallSets combines sorted sets of integers, on both sides of the bounds within which one pass merges them.
func recordSmallSets(r *recorder) {
	for _, n := range []int{128, 129, 512, 513} {
		r.do("FLUSHALL")
		r.repeat(n, "for step = 1, 6 do redis.call('sadd', 's' .. step, i * step) end redis.call('sadd', 'words', 'm' .. i)")
		for _, keys := range []string{"s1 s2", "s1 s2 s3 s4 s5", "s1 s2 s3 s4 s5 s6", "s1 words", "words s1", "s1 absent"} {
			for _, name := range []string{"SINTER", "SDIFF", "SUNION", "SINTERSTORE out", "SDIFFSTORE out"} {
				r.do(name + " " + keys)
			}
		}
	}
}
