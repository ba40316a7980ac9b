package kv

import (
	"math/rand/v2"

	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// storeEnv is the [Env] of the commands that run on the store's goroutine.
type storeEnv Store

// connect lets a call run on the store, in a database.
func (s *Store) connect(c *command.Call, db uint8) {
	c.Env, c.Space, c.DBs, c.DB = (*storeEnv)(s), &s.space, &s.space.DBs, &s.space.DBs[db]
	c.Settings = &s.setup.Settings
	c.Level = s.level
	c.Lookups = &s.stats.lookups.present
	c.Recent = &s.caches.estimates
	c.RecentNodes = &s.caches.nodes
}

// storeOf returns the store on which a call runs. The commands of this package need it, so
// they never run on a [View].
func storeOf(c *command.Call) *Store { return c.Env.(*storeEnv).store() }

func (e *storeEnv) store() *Store { return (*Store)(e) }

func (e *storeEnv) Memory() int64            { return e.store().Memory() }
func (e *storeEnv) Full(reserve int64) bool  { return e.store().memory().FullForClients(reserve) }
func (e *storeEnv) Overfull() bool           { return e.store().memory().Overfull() }
func (e *storeEnv) BeyondDrainReserve() bool { return e.store().memory().BeyondDrainReserve() }
func (e *storeEnv) Sharded() bool            { return e.store().Sharded() }
func (e *storeEnv) Served() []byte           { return e.shards.ServedBitmap() }
func (e *storeEnv) WallOffset() int64        { return e.wallOffset }
func (e *storeEnv) ChangedAll()              { e.observers.changedAll(CacheObserver.Flushed) }

func (e *storeEnv) Chance(c *command.Call) *rand.Rand {
	if c.InScript {
		return rand.New(new(e.scripting.host.drawFor(c)))
	}
	return rand.New(new(e.nextSource(c.Now, c.Logged)))
}

func (e *storeEnv) Decoder() *rdb.Decoder { return &e.caches.decoder }

// seededDraws has the random numbers of the present logged command, if its member has given it a seed.
type seededDraws struct {
	on          bool
	seed, drawn uint64
}

func (e *storeEnv) nextSource(now int64, logged bool) rand.PCG {
	if seeded := &e.seeded; logged && seeded.on {
		seeded.drawn++
		return *rand.NewPCG(seeded.seed, seeded.drawn)
	}
	draws := &e.caches.drawn
	if logged {
		draws = &e.drawnInBatch
	}
	*draws++
	return *rand.NewPCG(uint64(now)^e.store().space.Slot<<32, *draws)
}

func (e *storeEnv) Position(c *command.Call, cursor uint64) (shard.ID, []byte) {
	return shard.ID(cursor % shard.Count), []byte(e.caches.scans.Position(c, cursor))
}

func (e *storeEnv) Cursor(c *command.Call, id shard.ID, key []byte) uint64 {
	return e.caches.scans.Cursor(c, id, key)
}

func (e *storeEnv) Prefetch(db *keyspace.Database, keys [][]byte, step int) {
	e.caches.prefetch.keys(db, keys, step)
}

func (e *storeEnv) Access(c *command.Call, it, before keyspace.Item) {
	if e.trial.holding {
		e.trial.accessed = append(e.trial.accessed, deferredAccess{c.DB.Number, it})
		return
	}
	e.store().access(c, it, before)
}

func (e *storeEnv) Use(c *command.Call, it keyspace.Item) (idle, counter int64) {
	return e.caches.eviction.Use(c, &e.setup.Settings, it)
}

func (e *storeEnv) Notify(db uint8, class Events, event string, key []byte) {
	e.publisher.notify(e.setup.Settings.Events, db, class, event, key)
}

func (e *storeEnv) NotifyFields(db uint8, event string, key []byte, fields [][]byte) {
	e.publisher.notifyFields(e.setup.Settings.Events, db, event, key, fields)
}

func (e *storeEnv) Withholds(db uint8, key []byte) bool {
	return e.observers.waiters.withholds(db, key)
}

func (e *storeEnv) Read(key []byte) {
	if e.observers.wantsReads() {
		e.observers.reads.add(e.observers.cache, key, e.space.Journal.Changes)
	}
}
