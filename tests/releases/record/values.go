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

// recordBacklogs logs the commands on sealed lists, with the smallest blocks and with larger ones. The images have their boundaries.
func recordBacklogs(r *recorder) {
	for _, setting := range []string{"1", "64kb"} {
		r.expect("+OK", "DISKV.SETTINGS values-on-disk yes list-spill-bytes "+setting)
		for range 4 {
			r.repeat(100, "redis.call('rpush', '{q}jobs', i .. ('.'):rep(i * 7 % 400)) redis.call('lpush', '{q}other', ('.'):rep(200) .. i)")
		}
		r.image()
		r.limitEdge(r.encode(words("SET edge a")))
		r.next.MemoryLimit = 0
		r.expect("-ERR not executed", "LREM {q}jobs 1 absent")
		r.add(transaction(nil, "LPOP {q}jobs 90", "LSET {q}other 0 refused"))
		for _, line := range []string{
			"LINDEX {q}jobs 200", "LRANGE {q}jobs 150 160", "LPOP {q}jobs 90", "BRPOP {q}other 0", "LMPOP 1 {q}other RIGHT COUNT 90",
			"LMOVE {q}jobs {q}other LEFT LEFT", "LTRIM {q}other 100 -20", "RENAME {q}other {q}older", "DISKV.MERGE {q}jobs {q}older LEFT", "LLEN {q}jobs",
		} {
			r.do(line)
		}
		r.image()
		r.do("LTRIM {q}jobs 200 202")
		r.expect(":0", "LREM {q}jobs 1 absent")
		r.do("FLUSHALL")
	}
}
