package main

import (
	"fmt"
	"slices"
	"time"
)

// recordValues logs commands under values-on-disk. No reply or price depends on where a value is, so no file is needed.
func recordValues(r *recorder) {
	r.expect("+OK", "DISKV.SETTINGS values-on-disk yes")
	r.repeat(40, `local v = ('v'):rep(10) .. i
		redis.call('append', '{t}s1', v) redis.call('hset', '{t}h1', i, v) redis.call('rpush', '{t}l1', v)
		redis.call('sadd', '{t}e1', v) redis.call('zadd', '{t}z1', i, v) redis.call('xadd', '{t}x1', i, 'f', v)`)
	r.mix(600)
	r.mixTemplates(150, jsonTemplates+filterTemplates+keyTemplates)

	// A value may spill from 128 bytes to 1 MiB. That decides its share of the data limit, and the price of opening it.
	r.do("FLUSHALL")
	for _, size := range []int{127, 128, 1 << 20, 1<<20 + 1} {
		r.repeat(10, fmt.Sprintf("redis.call('setrange', 'v' .. i, %d, 'v')", size-1))
		r.do("EVAL", "for i = 1, 20 do redis.call('getrange', 'v' .. i % 10 + 1, 0, 0) end", "0")
		r.limitEdge(r.encode(words("SET edge a")))
	}

	r.do("FLUSHALL")
	r.repeat(300, "redis.call('set', 'v' .. i, ('v'):rep(4000))")
	r.expect(":1", "HSET expiring f "+text(200))
	r.expect("*1", "HEXPIRE expiring 1000 FIELDS 1 f")
	r.image()
	reads := func(n int) [][]byte {
		return words("EVAL", "for i = 1, ARGV[1] + 0 do redis.call('getrange', 'v' .. i, 0, 0) end", "0", fmt.Sprint(n))
	}
	r.next.Working = 1 << 20
	r.edge(300, func(n int) [][]byte {
		lines := make([]string, n)
		for i := range lines {
			lines[i] = fmt.Sprint("APPEND v", i+1, " v")
		}
		return transaction(nil, lines...)
	})
	r.next.Working = 0
	r.expect("+OK", "DISKV.SETTINGS command-time-limit 3")
	r.edge(300, reads)
	r.add(transaction(nil, slices.Repeat([]string{"GETRANGE v1 0 0"}, 300)...))
	r.pass(time.Millisecond)

	recordEviction(r, "allkeys-lru") // the low time limit must not stop it
	r.next.MemoryLimit = 0
	r.expect("+OK", "DISKV.SETTINGS values-on-disk no")
	r.mix(100)
}
