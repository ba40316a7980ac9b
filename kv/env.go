package kv

import (
	"math/rand/v2"

	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/shard"
)

// storeEnv is the [Env] of the commands that run on the store's goroutine.
type storeEnv struct{ *Store }

// connect lets a call run on the store, in a database.
func (s *Store) connect(c *command.Call, db uint8) {
	c.Env, c.Space, c.DBs, c.DB = storeEnv{s}, &s.space, &s.space.DBs, &s.space.DBs[db]
	c.Settings = &s.setup.Settings
	c.Level = s.level
	c.Lookups = &s.exec.Lookups
	c.Recent = &s.caches.estimates
	c.RecentNodes = &s.caches.nodes
}

func (e storeEnv) Full(reserve int64) bool  { return e.memory().FullForClients(reserve) }
func (e storeEnv) Overfull() bool           { return e.memory().Overfull() }
func (e storeEnv) BeyondDrainReserve() bool { return e.memory().BeyondDrainReserve() }
func (e storeEnv) Served() []byte           { return e.shards.ServedBitmap() }
func (e storeEnv) WallOffset() int64        { return e.wallOffset }
func (e storeEnv) ChangedAll()              { e.observers.changedAll(Observer.Flushed) }

func (e storeEnv) Chance(c *command.Call) *rand.Rand {
	if c.InScript {
		return rand.New(new(e.scripting.Draw(c)))
	}
	return rand.New(new(e.exec.NextSource(c)))
}

func (e storeEnv) Decoder() *rdb.Decoder { return &e.caches.decoder }

func (e storeEnv) Position(c *command.Call, cursor uint64) (shard.ID, []byte) {
	return shard.ID(cursor % shard.Count), []byte(e.caches.scans.Position(c, cursor))
}

func (e storeEnv) Cursor(c *command.Call, id shard.ID, key []byte) uint64 {
	return e.caches.scans.Cursor(c, id, key)
}

func (e storeEnv) Prefetch(db *keyspace.Database, keys [][]byte, step int) {
	e.caches.prefetch.keys(db, keys, step)
}

func (e storeEnv) Access(c *command.Call, it, before keyspace.Item) {
	if e.exec.Held.Holding() {
		e.exec.Held.Access(c.DB.Number, it)
		return
	}
	e.access(c, it, before)
}

func (e storeEnv) Use(c *command.Call, it keyspace.Item) (idle, counter int64) {
	return e.caches.eviction.Use(c, &e.setup.Settings, it)
}

func (e storeEnv) Notify(db uint8, class command.Events, event string, key []byte) {
	e.exec.Publisher.Notify(e.setup.Settings.Events, db, class, event, key)
}

func (e storeEnv) NotifyFields(db uint8, event string, key []byte, fields [][]byte) {
	e.exec.Publisher.NotifyFields(e.setup.Settings.Events, db, event, key, fields)
}

func (e storeEnv) Withholds(db uint8, key []byte) bool {
	return e.observers.waiters.withholds(db, key)
}

func (e storeEnv) Read(key []byte) {
	if e.observers.wantsReads() {
		e.observers.reads.add(e.observers.cache, key, e.space.Journal.Changes)
	}
}

func (e storeEnv) Executor() *exec.Executor { return &e.exec }

// The methods of [exec.Host].

func (e storeEnv) Replan()          { e.replan() }
func (e storeEnv) Reap(n int)       { e.reapMany(n) }
func (e storeEnv) WantsReads() bool { return e.observers.wantsReads() }

func (e storeEnv) Unchanged(c *command.Call, watched []request.WatchedKey) bool {
	return e.unchanged(c, watched)
}

func (e storeEnv) SetInTransaction(in bool) {
	if in {
		e.scripting.Compiled.BeginTransaction()
	} else {
		e.scripting.Compiled.EndTransaction()
	}
}

func (e storeEnv) CountAccess(db uint8, it keyspace.Item, now int64) {
	e.work++ // varies the draws of LFU
	e.access(&command.Call{Now: now, Budget: &e.exec.Budget, DB: &e.space.DBs[db]}, it, it)
}
