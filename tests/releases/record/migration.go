package main

import (
	"fmt"
	"log"
	"time"

	"diskv/kv"
	"diskv/shard"
)

// configs returns config 0, and one config for each list of owners. The owners of a list
// get equal ranges of shards.
func configs(owners ...[]shard.GroupID) []*shard.Config {
	all := []*shard.Config{{}}
	for _, list := range owners {
		c := &shard.Config{Num: uint64(len(all)), Groups: []shard.Group{groupOf(1), groupOf(2), groupOf(3)}}
		for id := range c.Owner {
			c.Owner[id] = list[id*len(list)/shard.Count]
		}
		all = append(all, c)
	}
	return all
}

func groupOf(id shard.GroupID) shard.Group {
	return shard.Group{ID: id, Servers: []string{fmt.Sprintf("host%d:6379", id)}}
}

// migrate logs a migration command that must succeed, and its repetition.
func (r *recorder) migrate(entry []byte) {
	if reply := r.apply(entry); reply[0] != '+' {
		log.Panicf("group %d refuses %+v: %s", r.next.Group, must(kv.MigrationFormat.Describe(entry)), reply)
	}
	r.pass(time.Millisecond)
	r.apply(entry)
	r.pass(time.Millisecond)
}

// pull moves the awaited shards of another group in small batches and chunks.
func (r *recorder) pull(from *recorder) {
	for step := 0; len(r.machine.Store.Migration().Incoming) > 0; step++ {
		in := r.machine.Store.Migration().Incoming[0]
		batch := must(kv.MigrationFormat.CursorBatch(in.Cursor))
		out, frozen := from.machine.Store.Shards().Outgoing(in.Config, in.To, batch)
		if !frozen {
			from.apply(kv.MigrationFormat.AppendRelease(nil, in.Config, in.To))
			from.migrate(kv.MigrationFormat.AppendFreeze(nil, in.Config, in.To, batch, 4000))
			from.mix(10)
			continue
		}
		chunk := must(out.ChunkAt(r.chapter.Level, in.Cursor, 6000))
		if step%4 == 1 {
			r.apply(kv.MigrationFormat.AppendInstall(nil, in.Config, in.From.ID, chunk[:len(chunk)-1]))
			r.pass(time.Millisecond)
			r.next.MemoryLimit = 1
			r.apply(kv.MigrationFormat.AppendInstall(nil, in.Config, in.From.ID, chunk))
			r.pass(time.Millisecond)
			r.next.MemoryLimit = 0
		}
		r.apply(kv.MigrationFormat.AppendInstall(nil, in.Config, in.From.ID, chunk))
		r.apply(kv.MigrationFormat.AppendInstall(nil, in.Config, in.From.ID, chunk))
		r.mix(5)
	}
}

func recordMigration(plain *recorder) {
	c := configs([]shard.GroupID{1}, []shard.GroupID{1, 2}, []shard.GroupID{2, 2}, []shard.GroupID{3, 2}, []shard.GroupID{3, 1})
	plain.apply(kv.MigrationFormat.AppendTakeConfig(nil, c[1], c[0]))
	one, two, three := newRecorder(plain.chapter, plain.seen, 1), newRecorder(plain.chapter, plain.seen, 2), newRecorder(plain.chapter, plain.seen, 3)
	two.next.LogTime -= int64(5 * time.Minute)
	one.expect("-"+kv.CodeWrongShard, "GET a")
	one.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[1], c[0]))
	one.mix(800)
	one.mixTemplates(100, jsonTemplates+filterTemplates)
	one.repeat(200, "redis.call('hset', '{t}large', i, ('v'):rep(100))")
	for i := range 60 {
		one.do(fmt.Sprint("SET key", i, " ", text(i), " EX ", 1+i))
	}
	id := one.newSession(0)
	one.once(id, 1, ":1", "INCR foo")

	one.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[2], nil))
	two.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[2], c[1]))
	two.apply(kv.MigrationFormat.AppendTakeConfig(nil, c[3], nil))
	two.pull(one)
	one.migrate(kv.MigrationFormat.AppendRelease(nil, 2, 2))
	one.once(id, 1, "-"+kv.CodeWrongShard, "INCR foo")
	two.once(id, 1, ":1", "INCR foo")
	two.once(id, 2, ":2", "INCR foo")
	two.mix(300)

	// Group 2 never fetches the shards of config 3, so group 3 gets them from group 1.
	one.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[3], nil))
	three.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[4], c[3]))
	three.migrate(kv.MigrationFormat.AppendRedirect(nil, 4, 2, 3, []kv.Source{{Config: 3, From: groupOf(1), To: 2, Shards: []shard.Range{{First: 0, Last: 6000}}}}))
	three.pull(one)
	three.mix(100)

	three.next.Anew = true
	three.mix(20)
	three.migrate(kv.MigrationFormat.AppendJump(nil, c[5]))
	three.migrate(kv.MigrationFormat.AppendAttach(nil, 5))
	three.mix(50)
	two.migrate(kv.MigrationFormat.AppendDetach(nil))
	two.mix(20)
}

// recordConversion turns a plain group into group 1, and gives its setup and some shards to group 2.
func recordConversion(one *recorder) {
	c := configs([]shard.GroupID{1}, []shard.GroupID{1, 2})
	c[1].Groups = c[1].Groups[:1]
	convert := kv.MigrationFormat.AppendConvert(nil, c[1], []string{"master:7378"})
	one.expect("+OK", "SET other v")
	one.expect(":1", "MOVE other 3")
	one.apply(convert)
	one.expect("+OK", "SWAPDB 0 3")
	one.expect("+OK", "DISKV.SETTINGS maxmemory-policy volatile-ttl")
	one.expect("*2", "DISKV.ACL SETUSER app on +get")
	one.migrate(convert)
	one.image()
	one.migrate(kv.MigrationFormat.AppendShardmasters(nil, []string{"moved:7378"}))
	one.mix(200)

	two := newRecorder(one.chapter, one.seen, 2)
	one.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[2], nil))
	two.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[2], c[1]))
	two.migrate(must(two.machine.Store.SetupCommand(one.machine.Store.Setup())))
	two.pull(one)
	one.expect("*2", "DISKV.ACL SETUSER later on +set")
	two.migrate(must(two.machine.Store.MergeSetupCommand(one.machine.Store.SetupAfter(0).Encoded)))
	two.mix(100)
	two.image()
}

// recordPipelines logs the writes of pipelines in a group that owns half of the shards. A write that misses its shard
// stops the later ones.
func recordPipelines(plain *recorder) {
	c := configs([]shard.GroupID{1, 2})
	r := newRecorder(plain.chapter, plain.seen, 1)
	r.migrate(kv.MigrationFormat.AppendTakeConfig(nil, c[1], c[0]))
	for i := range 200 {
		r.stamp.Follows = !r.oneIn(3)
		r.add(words(r.pick("INCR", "INCR", "LPOP"), fmt.Sprint("key", i%7)))
		if r.oneIn(10) {
			r.pass(time.Millisecond)
		}
	}
	r.image()
}
