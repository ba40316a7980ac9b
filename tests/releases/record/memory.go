package main

import (
	"bytes"
	"fmt"
	"log"
	"sort"
	"strings"
	"time"

	"diskv/kv"
	"diskv/shard"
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
	for policy := range strings.FieldsSeq("volatile-lru volatile-lfu volatile-random volatile-ttl allkeys-lru allkeys-lfu allkeys-random volatile-lrm allkeys-lrm") {
		recordEviction(r, policy)
	}
}

// limitEdge logs an entry under the largest memory limit that refuses it, and then under the
// next one.
func (r *recorder) limitEdge(entry []byte) {
	r.pass(time.Millisecond)
	refused := func(reply []byte) bool { return bytes.Contains(reply, []byte("OOM")) }
	r.next.MemoryLimit = int64(sort.Search(1<<27, func(limit int) bool {
		trial, slot := must(r.machine.Restored()), r.next
		slot.MemoryLimit = int64(limit + 1)
		trial.Begin(&slot)
		_, reply := trial.Apply(entry)
		return !refused(reply)
	}))
	for _, want := range []bool{true, false} {
		if reply := r.apply(entry); refused(reply) != want {
			log.Panicf("no edge at a limit of %d: %.100q", r.next.MemoryLimit, reply)
		}
		r.pass(time.Millisecond)
		r.next.MemoryLimit++
	}
	r.next.MemoryLimit = 0
}

// recordReserves finds the bounds that follow from the memory limit.
func recordReserves(r *recorder) {
	for i := range 5 {
		r.do(fmt.Sprint("SETRANGE large", i, " 8000000 a"))
		r.limitEdge(r.encode(words("EVAL", "#!lua flags=allow-oom\nreturn redis.call('incr', 'n')", "0")))
	}
	r.do("FLUSHALL")

	// The scripts of EVAL get a share of the limit.
	r.next.MemoryLimit = 4 << 20
	for i := range 300 {
		r.do("EVAL", fmt.Sprint("return ", i, strings.Repeat(" + 1", 10)), "0")
	}

	c := configs([]shard.GroupID{1}, []shard.GroupID{2})
	one, two := newRecorder(r.chapter, r.seen, 1), newRecorder(r.chapter, r.seen, 2)
	one.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[1], c[0]))
	one.repeat(200, "redis.call('set', '{t}' .. i, ('v'):rep(100))")
	one.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[2], nil))
	one.migrate(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 1<<30))
	two.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[2], c[1]))
	out, _ := one.machine.Store.Shards().Outgoing(2, 2, 0)
	for range 2 {
		two.limitEdge(kv.MigrationFormat.AppendInstall(nil, 2, 1, must(out.Chunk(two.machine.Store.Migration().Incoming[0].Cursor, 6000))))
	}
}

// recordEviction reaches the limit without the leader's help, and then with it.
func recordEviction(r *recorder, policy string) {
	r.next.MemoryLimit = 0
	r.do("FLUSHALL")
	r.do("DISKV.SETTINGS maxmemory-policy " + policy)
	r.repeat(600, "redis.call('select', i % 2) redis.call('set', 'k' .. i, i) if i % 3 > 0 then redis.call('expire', 'k' .. i, 900 + i % 50) end")
	r.next.MemoryLimit = r.machine.Store.Memory() + 1000
	before, proposals := r.machine.Store.Counts().Evicted, 0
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
	if proposals == 0 || r.machine.Store.Counts().Evicted == before {
		log.Panicf("%s evicts nothing", policy)
	}
	r.mix(100)
}
