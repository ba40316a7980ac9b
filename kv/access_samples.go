package kv

import (
	"diskv/internal/wire"
	"diskv/shard"
)

// samples collects the reads of a follower for its leader, which chooses the victims of
// eviction. Each sample is
//
//	database u8 | counter of accesses u8 | key u32 + bytes
type samples struct {
	wanted bool
	list   []byte
}

// maxSamples bounds the bytes of samples between two calls of [Store.TakeSamples].
const maxSamples = 64 << 10

// byAccess reports whether the policy depends on reads.
func (p policy) byAccess() bool { return p.lfu() || p == volatileLRU || p == allKeysLRU }

// TakeSamples returns the samples of reads since the last call. more decides whether the store
// collects further ones. It does so only under a policy that needs them.
func (s *Store) TakeSamples(more bool) []byte {
	list := s.samples.list
	s.samples = samples{wanted: more && s.policy.byAccess()}
	return list
}

// sample records a read that changes the second or the counter of an item's last access.
func (c *call) sample(it item, frequency int64) {
	s := &c.s.samples
	if len(s.list) < maxSamples && (it.idle(c.now) > 0 || frequency != int64(it.piece.Access()[0])) {
		s.list = wire.AppendBytes(append(s.list, c.db.number, byte(frequency)), it.key())
	}
}

// NoteSamples counts the samples of another member as accesses at now, in ns. It ignores
// malformed ones.
func (s *Store) NoteSamples(list []byte, now int64) {
	now /= nanosPerMilli
	for in := wire.NewReader(list); in.Len() > 0; {
		db, frequency, key := in.Uint8(), in.Uint8(), in.Bytes(MaxKey)
		if in.Err() != nil || db >= MaxDatabases {
			return
		}
		if it, found := s.dbs[db].get(shard.Of(key), key); found {
			it.setAccess(now, max(int64(frequency), s.frequency(it, now)))
		}
	}
}
