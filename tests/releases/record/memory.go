package main

import (
	"fmt"
	"log"
	"strings"
	"time"

	"diskv/kv"
)

// recordExpiry lets more keys expire at once than one batch removes.
func recordExpiry(r *recorder) {
	r.do("DISKV.SETTINGS notify-keyspace-events Ex")
	for db := range uint8(3) {
		r.stamp.DB = db
		r.repeat(1500, "redis.call('set', 'k' .. i, i, 'px', 5000 + i % 3)")
	}
	r.image()
	r.pass(6 * time.Second)
	for _, line := range []string{"DBSIZE", "GET k9", "SET k8 a NX", "APPEND k7 a", "DEL k6", "KEYS k1*", "MSETEX 4 a 1 b 2 c 3 d 4 PX 3", "RENAME k5 a", "TTL a"} {
		r.do(line)
	}
	r.do("SET dated a PXAT", fmt.Sprint(r.next.LogTime/1e6+5000))
	for _, jump := range []time.Duration{time.Hour, -2 * time.Hour} {
		r.next.WallOffset += int64(jump)
		r.do("PEXPIRETIME dated")
		r.do("XADD x * f v")
	}
	r.next.LogTime -= int64(time.Minute)
	r.do("PTTL dated")
}

func recordMemory(r *recorder) {
	r.expect("$", "FUNCTION LOAD", library("one", "add", "return redis.call('incr', keys[1])"))
	r.mix(500)
	for _, room := range []int64{0, -1} {
		r.next.MemoryLimit = r.machine.Store.Memory() + room
		r.expect([]string{"+OK", "-OOM"}[-room], "SET edge a")
	}
	for _, flags := range []string{"", "#!lua\n", "#!lua flags=allow-oom\n", "#!lua flags=no-writes\n"} {
		r.do("EVAL", flags+"return redis.call('incr', 'n')", "0")
		r.do("EVAL", flags+"redis.call('del', 'n') for i=1,99 do redis.call('setrange', 'grown' .. i, 99999, 'a') end", "0")
	}
	r.do("FCALL add 1 n")
	r.do("SCRIPT LOAD", "return 7")
	r.mix(1000)

	r.do("DISKV.SETTINGS notify-keyspace-events Ee")
	for policy := range strings.FieldsSeq("volatile-lru volatile-lfu volatile-random volatile-ttl allkeys-lru allkeys-lfu allkeys-random") {
		recordEviction(r, policy)
	}

	// The scripts of EVAL get a share of the limit.
	r.do("FLUSHALL")
	for i := range 100 {
		r.do("EVAL", fmt.Sprint("return ", i), "0")
	}
}

// recordEviction reaches the limit without the leader's help, and then with it.
func recordEviction(r *recorder, policy string) {
	r.next.MemoryLimit = 0
	r.do("FLUSHALL")
	r.do("DISKV.SETTINGS maxmemory-policy " + policy)
	r.repeat(600, "redis.call('select', i % 2) redis.call('set', 'k' .. i, i) if i % 3 > 0 then redis.call('expire', 'k' .. i, 900 + i % 50) end")
	r.next.MemoryLimit = r.machine.Store.Memory() + 1000
	before, proposals := r.machine.Store.Evicted(), 0
	for i := range 80 {
		r.add(words(fmt.Sprint("GET k", r.random.IntN(600))))
		r.add(words(fmt.Sprint("OBJECT ", r.pick("FREQ", "IDLETIME"), " k", r.random.IntN(600))))
		r.do(fmt.Sprint("SET new", i, " ", text(100), " EX 500"))
		if i < 40 {
			continue
		}
		if entry := r.machine.Store.Eviction(r.next.MemoryLimit, r.next.LogTime); entry != nil {
			r.do("APPEND", string(must(kv.DecodeCommand(entry)).Args[3]), "spared")
			r.stamp.User = kv.Member
			r.add(must(kv.DecodeCommand(entry)).Args)
			r.stamp.User = ""
			r.pass(time.Second)
			proposals++
		}
	}
	if proposals == 0 || r.machine.Store.Evicted() == before {
		log.Panicf("%s evicts nothing", policy)
	}
	r.mix(100)
}
