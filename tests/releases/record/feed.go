package main

import (
	"log"
	"strings"
	"time"

	"diskv/internal/redis/rdb"
)

// recordFeed logs changes whose form in the feed differs from their command: random choices, relative
// dates, expiry, eviction, libraries and large values. Replicas continue at any member, so members of
// two releases must make the same bytes.
func recordFeed(r *recorder) {
	fed := func(want, line string, more ...string) {
		r.do(line, more...)
		commands := r.chapter.Slots[len(r.chapter.Slots)-1].Commands
		if got := commands[len(commands)-1].Result.Fed; !strings.Contains(got, want) {
			log.Panicf("%s feeds %q, want %q", line, got, want)
		}
	}
	fed("PING", "DISKV.FEED seed")
	fed("FUNCTION", "FUNCTION LOAD", library("one", "add", "return redis.call('incr', keys[1])"))
	fed("counter", "FCALL add 1 counter")
	fed("DELETE", "FUNCTION FLUSH")
	r.mix(2000)

	r.do("FLUSHALL")
	r.repeat(600, `redis.call('hset', 'h', i, i) redis.call('rpush', 'l', i) redis.call('sadd', 's', i)
		redis.call('zadd', 'z', i / 7, i) redis.call('xadd', 'x', i, 'f', i)`)
	for _, line := range []string{
		"SPOP s 300", "ZPOPMAX z 200", "LTRIM l 100 -100", "XTRIM x MAXLEN ~ 250", "SORT l DESC STORE sorted", "ZUNIONSTORE union 2 z s",
		"COPY h copy", "MOVE copy 2", "SETRANGE pages 70000 end", "SET brief v PX 10", "HPEXPIRE h 10 FIELDS 2 1 2",
	} {
		fed("*", line)
	}
	fed("spublish", "DISKV.MESSAGES publish news 1 spublish shard 2")
	r.image()
	r.pass(2 * time.Second)
	fed("brief", "DBSIZE")
	fed("PING", "DISKV.FEED seed")
	recordEviction(r, "allkeys-lru")
	r.next.MemoryLimit = 0

	r.expect("+OK", "DISKV.SETTINGS repl-backlog-ttl 1")
	r.pass(time.Hour)
	r.do("SET unfed v")
	fed("PING", "DISKV.FEED other")
	r.mix(200)
}

// recordDialects logs the replication stream in each dialect, for replicas with and without modules.
func recordDialects(r *recorder) {
	for _, dialect := range rdb.DialectNames {
		for _, modules := range []string{"", "ReJSON bf search"} {
			r.do("FLUSHALL")
			r.expect("+OK", "DISKV.SETTINGS rdb-dialect", dialect, "replica-modules", modules)
			r.do("DISKV.FEED seed")
			r.mix(150)
			r.mixTemplates(80, jsonTemplates+filterTemplates+definitionTemplates+keyTemplates)
		}
	}
}
