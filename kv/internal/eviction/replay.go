package eviction

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Before the level LoggedVictims every member also evicts by itself when a write meets the limit. It goes by
// the last change of each key, because the members know different reads.

// Limits of that eviction. They belong to the log format.
const (
	evictionPool  = 128     // keys that are compared
	poolShare     = 8       // divisor of the pool for its victims
	maxPools      = 128     // before a command
	maxVictimKeys = 1 << 20 // bytes, likewise
)

// sweep is a position in an endless round over all candidates.
type sweep struct {
	space  *keyspace.Space
	policy command.Policy
	work   int64 // so far

	db    int
	shard shard.ID
	from  *keyspace.Item // has the key and expiry of the next candidate; nil: the start of the shard
}

type candidate struct {
	keyspace.Item
	db    *keyspace.Database
	worth int64
}

// next returns the next n candidates. The space must have that many.
func (w *sweep) next(n int) []candidate {
	pool := make([]candidate, 0, n)
	for ; ; w.db, w.shard, w.from = (w.db+1)%keyspace.MaxDatabases, 0, nil {
		db := &w.space.DBs[w.db]
		for ; w.shard < shard.Count && w.policy.Candidates(db.Keys, db.Expires) > 0; w.shard, w.from = w.shard+1, nil {
			w.work += work.Skip
			if db.Shards[w.shard] == nil {
				continue
			}
			w.work += work.Shard
			for it := range db.Shards[w.shard].From(w.from, w.policy.Volatile()) {
				if len(pool) == n {
					w.from = it.Bookmark()
					return pool
				}
				w.work += work.Visit
				pool = append(pool, candidate{Item: it, db: db})
			}
		}
	}
}

// victims returns the least valuable keys of the next pool, the least first.
func (w *sweep) victims() []candidate {
	pool := w.next(min(evictionPool, w.policy.Candidates(w.space.Keys, w.space.Expires)))
	chance := rand.NewPCG(w.space.Slot, uint64(w.space.Bytes))
	for i := range pool {
		if c := &pool[i]; w.policy.Random() {
			c.worth = int64(chance.Uint64())
		} else if w.policy == command.VolatileTTL {
			c.worth = c.Expiry()
		}
	}
	slices.SortStableFunc(pool, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.worth, b.worth), cmp.Compare(a.Changed(), b.Changed()))
	})
	return pool[:(len(pool)+poolShare-1)/poolShare]
}

// Sweep evicts keys while full reports a lack of memory, and returns the work for that. The policy must have a
// candidate as long as it does. evict may spare a key, and then returns false.
func Sweep(space *keyspace.Space, policy command.Policy, full func() bool, evict func(*keyspace.Database, []byte) bool) (cost int64) {
	chance := rand.New(rand.NewPCG(space.Slot, uint64(space.Bytes)))
	w := sweep{space: space, policy: policy, db: -1, shard: shard.ID(chance.IntN(shard.Count))}
	for n := chance.IntN(space.Keys); n >= 0; n -= space.DBs[w.db].Keys {
		w.db++
	}
	for pools, size := 0, 0; pools < maxPools && size < maxVictimKeys && full(); pools++ {
		for _, v := range w.victims() {
			evicted := evict(v.db, v.Key())
			if evicted {
				w.work += int64(work.Key + work.Hash*len(v.Key()))
				size += len(v.Key())
			}
		}
	}
	return w.work
}
