package main

import (
	"fmt"

	"diskv/kv"
	"diskv/shard"
)

// beginMove returns two groups, of which the first is to give the upper half of its shards to the second. The key bar stays,
// and the tags {a}, {foo} and {t} leave.
func beginMove(plain *recorder, fill func(source *recorder)) (source, target *recorder) {
	c := configs([]shard.GroupID{1}, []shard.GroupID{1, 2})
	source, target = newRecorder(plain.chapter, plain.seen, 1), newRecorder(plain.chapter, plain.seen, 2)
	source.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[1], c[0]))
	fill(source)
	source.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[2], nil))
	target.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[2], c[1]))
	return source, target
}

// recordCallOff calls a move off in the middle of a shard, and then completes it. A large shard waits for the others.
func recordCallOff(plain *recorder) {
	source, target := beginMove(plain, func(r *recorder) {
		r.repeat(200, "redis.call('set', '{t}' .. i, ('v'):rep(100), 'ex', 1000) redis.call('hsetex', '{t}dated', 'ex', 1000, 'fields', 1, i, i)")
		r.do("SET a arrives")
		r.do("SETRANGE {foo}large 1100000 a")
	})
	for _, r := range []*recorder{source, target} {
		r.expect("-ERR", "EVAL", "return redis.call('flushall')", "0")
	}
	source.migrate(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 1<<20))
	source.expect("-"+kv.CodeWrongShard, "GET {t}1")
	source.expect(":1", "DEL {foo}large")

	out, _ := source.machine.Store.Shards().Outgoing(2, 2, 0)
	stream := func() kv.Incoming { return target.machine.Store.Migration().Incoming[0] }
	next := func() []byte {
		return kv.MigrationFormat.AppendInstall(nil, 2, 1, must(out.ChunkAt(plain.chapter.Level, stream().Cursor, 6000)))
	}
	for target.machine.Store.Keys() == 0 {
		target.migrate(next())
	}
	target.migrate(next())
	late := next()
	target.migrate(kv.MigrationFormat.AppendCallOff(nil, 2, 1, 1))
	target.apply(late)
	thaw := kv.MigrationFormat.AppendThaw(nil, 2, 2, target.machine.Store.Shards().Arrival(stream()))
	source.migrate(thaw)
	source.expect(":101", "APPEND {t}1 a")
	source.expect("-"+kv.CodeWrongShard, "GET a")
	target.expect("$7", "GET a")
	for _, r := range []*recorder{source, source, target, target} { // a replay restores every second image
		r.image()
	}

	// A sealed batch stays frozen.
	source.migrate(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 1, 1<<20))
	source.migrate(kv.MigrationFormat.AppendSeal(nil, 2, 2))
	arrival := target.machine.Store.Shards().Arrival(stream())
	arrival.Floor = 2
	source.migrate(kv.MigrationFormat.AppendThaw(nil, 2, 2, arrival))
	source.expect("-"+kv.CodeWrongShard, "GET {t}1")
	source.image()
	source.image()

	target.pull(source)
	source.migrate(thaw)
	source.migrate(kv.MigrationFormat.AppendRelease(nil, 2, 2))
	target.expect(":101", "STRLEN {t}1")
	target.image()
}

// recordMovingCache finds the reserve of a cache whose keys are all in frozen shards, and then thaws them all.
func recordMovingCache(plain *recorder) {
	source, target := beginMove(plain, func(r *recorder) {
		r.expect("+OK", "DISKV.SETTINGS maxmemory-policy allkeys-lru")
		for i := range 2 {
			r.do(fmt.Sprint("SETRANGE {t}", i, " 600000 a"))
		}
	})
	source.migrate(kv.MigrationFormat.AppendFreeze(nil, 2, 2, 0, 1<<30))
	source.limitEdge(source.encode(words("SET bar a")))
	target.migrate(kv.MigrationFormat.AppendCallOff(nil, 2, 1, 1))
	source.migrate(kv.MigrationFormat.AppendThaw(nil, 2, 2, target.machine.Store.Shards().Arrival(target.machine.Store.Migration().Incoming[0])))
	source.expect(":600001", "STRLEN {t}0")
	source.image()
}
