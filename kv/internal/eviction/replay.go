package eviction

import (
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

// victims returns the least valuable keys of the next pool, the least first.
func (h *hand) victims(space *keyspace.Space, policy command.Policy) []victim {
	pool := h.take(nil, space, policy, min(evictionPool, policy.Candidates(space.Keys, space.Expires)))
	chance := rand.NewPCG(space.Slot, uint64(space.Bytes))
	for i := range pool {
		if c := &pool[i]; policy.Random() {
			c.worth = int64(chance.Uint64())
		} else if policy == command.VolatileTTL {
			c.worth = c.Expiry()
		}
	}
	slices.SortStableFunc(pool, compareWorth)
	return pool[:(len(pool)+poolShare-1)/poolShare]
}

// Sweep evicts keys while full reports a lack of memory, and returns the work for that. The policy must have a
// candidate as long as it does. evict may spare a key, and then returns false.
func Sweep(space *keyspace.Space, policy command.Policy, full func() bool, evict func(*keyspace.Database, []byte) bool) (cost int64) {
	chance := rand.New(rand.NewPCG(space.Slot, uint64(space.Bytes)))
	h := hand{db: -1, shard: shard.ID(chance.IntN(shard.Count))}
	for n := chance.IntN(space.Keys); n >= 0; n -= space.DBs[h.db].Keys {
		h.db++
	}
	for pools, size := 0, 0; pools < maxPools && size < maxVictimKeys && full(); pools++ {
		for _, v := range h.victims(space, policy) {
			evicted := evict(&space.DBs[v.DB], v.Key())
			if evicted {
				h.work += int64(work.Key + work.Hash*len(v.Key()))
				size += len(v.Key())
			}
		}
	}
	return h.work
}
