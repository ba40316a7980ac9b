package kv

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"

	"diskv/shard"
)

// Only the leader knows which keys are read. So it chooses victims shortly below the memory
// limit, and logs them. If writes reach the limit first, every member evicts the same keys
// by itself, and takes the last change of a key for its last access.

// policy is the setting maxmemory-policy.
type policy int64

const (
	volatileLRU policy = iota
	volatileLFU
	volatileRandom
	volatileTTL
	allKeysLRU
	allKeysLFU
	allKeysRandom
	noEviction
)

var policySyntax = ChoiceSyntax("volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
	"allkeys-lru", "allkeys-lfu", "allkeys-random", "noeviction")

func (p policy) volatile() bool { return p <= volatileTTL }
func (p policy) lfu() bool      { return p == volatileLFU || p == allKeysLFU }

// candidates returns the number of keys that the policy may evict.
func (p policy) candidates(keys, expires int) int {
	switch {
	case p == noEviction:
		return 0
	case p.volatile():
		return expires
	default:
		return keys
	}
}

// Limits of eviction. They belong to the log format.
const (
	headroomShare = 32      // divisor of the memory limit for the room that the leader keeps free
	evictionPool  = 128     // keys that are compared
	poolShare     = 8       // divisor of the pool for its victims
	maxPools      = 128     // before a command, or in one proposal
	maxVictimKeys = 1 << 20 // bytes, likewise
)

// Policy returns the name of the eviction policy.
func (s *Store) Policy() string { return policySyntax.Format(int64(s.policy)) }

// CanEvict reports whether the policy allows the eviction of any key.
func (s *Store) CanEvict() bool { return s.policy.candidates(s.keys, s.expires) > 0 && !s.detached }

// Evicted returns the number of keys that this store has evicted.
func (s *Store) Evicted() int64 { return s.evicted }

// excess returns the bytes by which the state reaches into the headroom below a limit.
func (s *Store) excess(limit int64) int64 {
	if limit == 0 || !s.CanEvict() {
		return 0
	}
	return s.Memory() - (limit - limit/headroomShare)
}

// sweep is a position in an endless round over all candidates. Shards are hashes, so
// neighbours are a fair sample.
type sweep struct {
	db    int
	shard shard.ID
	from  *item // has the key and expiry of the next candidate; nil: the start of the shard
}

type candidate struct {
	item
	db    *database
	worth int64
}

// next returns the next n candidates. The store must have that many.
func (w *sweep) next(s *Store, n int) []candidate {
	pool := make([]candidate, 0, n)
	for ; ; w.db, w.shard, w.from = (w.db+1)%MaxDatabases, 0, nil {
		db := &s.dbs[w.db]
		for ; w.shard < shard.Count && s.policy.candidates(db.keys, db.expires) > 0; w.shard, w.from = w.shard+1, nil {
			if s.work += workSkip; db.shards[w.shard] == nil {
				continue
			}
			s.work += workShard
			for it := range db.shards[w.shard].candidates(s.policy, w.from) {
				if len(pool) == n {
					w.from = new(newItem(TypeString, it.key(), nil, it.expiry()))
					return pool
				}
				s.work += workVisit
				pool = append(pool, candidate{item: it, db: db})
			}
		}
	}
}

func (d *shardData) candidates(p policy, from *item) func(yield func(item) bool) {
	return func(yield func(item) bool) {
		byDeadline := func(due deadline) bool { return yield(due.item) }
		switch {
		case p.volatile() && from == nil:
			d.deadlines.Ascend(byDeadline)
		case p.volatile():
			d.deadlines.AscendGreaterOrEqual(from.deadline(), byDeadline)
		case from == nil:
			d.items.Ascend(yield)
		default:
			d.items.AscendGreaterOrEqual(*from, yield)
		}
	}
}

// victims returns the least valuable keys of the next pool, the least first. Unless local is
// set, they follow from the state alone. now is in ms.
func (s *Store) victims(w *sweep, now int64, local bool) []candidate {
	pool := w.next(s, min(evictionPool, s.policy.candidates(s.keys, s.expires)))
	chance := rand.NewPCG(s.slot, uint64(s.bytes))
	for i := range pool {
		switch c := &pool[i]; {
		case s.policy == volatileRandom || s.policy == allKeysRandom:
			c.worth = int64(chance.Uint64())
		case s.policy == volatileTTL:
			c.worth = c.expiry()
		case local && s.policy.lfu():
			c.worth = s.frequency(c.item, now)<<32 - c.idle(now)
		case local:
			c.worth = -c.idle(now)
		}
	}
	slices.SortStableFunc(pool, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.worth, b.worth), cmp.Compare(a.changed(), b.changed()))
	})
	return pool[:(len(pool)+poolShare-1)/poolShare]
}

// Eviction returns the command that a leader should propose to free memory, or nil. now is
// in ns.
func (s *Store) Eviction(limit, now int64) []byte {
	excess := s.excess(limit)
	if excess <= 0 {
		return nil
	}
	cmd := Command{Args: [][]byte{[]byte("DISKV.EVICT"), strconv.AppendUint(nil, s.slot, 10)}, User: Member}
	pools, size := min(maxPools, max(1, s.policy.candidates(s.keys, s.expires)/evictionPool)), 0
	for ; pools > 0 && excess > 0 && size < maxVictimKeys/4; pools-- {
		for _, v := range s.victims(&s.sweep, now/nanosPerMilli, true) {
			if size += len(v.key()); size < maxVictimKeys/2 {
				cmd.Args = append(cmd.Args, strconv.AppendUint(nil, uint64(v.db.number), 10), v.key())
				excess -= v.size()
			}
		}
	}
	return cmd.Append(nil)
}

// evictChosen implements DISKV.EVICT slot database key ... It spares keys that have changed
// after the slot, and stops when the headroom is free.
func evictChosen(c *call) {
	slot, ok := c.atLeast(1, 0, errNotInteger)
	if !ok || c.checking() {
		return
	}
	s, n := c.s, 0
	for i := 2; i+1 < len(c.args) && s.excess(s.memoryLimit) > 0; i += 2 {
		number, refusal := ParseDatabase(c.args[i], MaxDatabases, false)
		db, key := &s.dbs[number], c.args[i+1]
		if refusal != "" || !c.spend(2*(workKey+workPublish+workHash*len(key))) {
			break
		}
		it, found := db.get(shard.Of(key), key)
		if found && db.lastChange(it) <= uint64(slot) && (it.expiry() != 0 || !s.policy.volatile()) {
			s.evict(db, key)
			n++
		}
	}
	c.number(n)
}

// evictAtLimit makes room for a growing command.
func (s *Store) evictAtLimit() {
	if !s.CanEvict() || !s.full(0) {
		return
	}
	chance := rand.New(rand.NewPCG(s.slot, uint64(s.bytes)))
	w := sweep{db: -1, shard: shard.ID(chance.IntN(shard.Count))}
	for n := chance.IntN(s.keys); n >= 0; n -= s.dbs[w.db].keys {
		w.db++
	}
	for pools, size := 0, 0; pools < maxPools && size < maxVictimKeys && s.CanEvict() && s.full(0); pools++ {
		for _, v := range s.victims(&w, s.now(), false) {
			if s.excess(s.memoryLimit) > 0 {
				s.evict(v.db, v.key())
				s.work += int64(workKey + workHash*len(v.key()))
				size += len(v.key())
			}
		}
	}
	s.reaping = true
	s.commit()
	s.reaping = false
}

func (s *Store) evict(db *database, key []byte) {
	if _, existed := s.remove(db, shard.Of(key), key); existed {
		s.lastChange().loss = loss{}
	}
	s.notify(db, evictedEvents, "evicted", key)
	s.evicted++
}
