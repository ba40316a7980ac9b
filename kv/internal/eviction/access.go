package eviction

import (
	"math/rand/v2"

	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// frequency returns the counter of an item, less its decay since the last access.
func frequency(settings *command.Settings, it keyspace.Item, now int64) int64 {
	n := it.Accesses()
	if settings.LfuDecayMinutes > 0 {
		period := 60 * settings.LfuDecayMinutes
		n -= now/1000/period - (now/1000-it.Idle(now))/period
	}
	return max(n, 0)
}

// Access counts an access to it. The counter continues that of the item before. seed varies the chance that it rises.
func (e *Evictor) Access(c *command.Call, settings *command.Settings, it, before keyspace.Item, seed uint64) {
	n := int64(keyspace.NewFrequency + 1) // ranks it above the new keys of the same second
	if settings.Policy.LFU() {
		n = frequency(settings, before, c.Now)
		odds := max(n-keyspace.NewFrequency, 0)*settings.LfuLogFactor + 1
		if n < keyspace.MaxFrequency && rand.NewPCG(seed, uint64(c.Budget.Left)).Uint64()%uint64(odds) == 0 {
			n++
		}
	}
	if e.samples.wanted && !c.Logged {
		e.samples.add(c, it, n)
	}
	it.SetAccess(c.Now, n)
}

// Use returns the seconds since the last access to an item, and its counter.
func (e *Evictor) Use(c *command.Call, settings *command.Settings, it keyspace.Item) (idle, counter int64) {
	counter = frequency(settings, it, c.Now)
	if c.InScript && e.samples.shared { // nobody has asked the other members, and a key in use must not look idle
		return 0, counter
	}
	return it.Idle(c.Now), counter
}

// samples collects the reads of a member for the others, because each may lead and choose the victims of
// eviction. Each sample is
//
//	database u8 | counter of accesses u8 | key u32 + bytes
type samples struct {
	shared bool // other members answer reads too
	wanted bool
	list   []byte
}

// maxSamples bounds the bytes of samples between two calls of [Evictor.TakeSamples].
const maxSamples = 64 << 10

// add records a read that changes the second or the counter of an item's last access.
func (s *samples) add(c *command.Call, it keyspace.Item, counter int64) {
	if len(s.list) < maxSamples && (it.Idle(c.Now) > 0 || counter != it.Accesses()) {
		s.list = wire.AppendBytes(append(s.list, c.DB.Number, byte(counter)), it.Key())
	}
}

// TakeSamples returns the samples of reads since the last call. more decides whether the evictor
// collects further ones. It does so only under a policy that needs them.
func (e *Evictor) TakeSamples(more bool, policy command.Policy) []byte {
	list := e.samples.list
	e.samples = samples{shared: more, wanted: more && policy.ByAccess()}
	return list
}

// AddSamples counts the samples of another member as accesses at now, in ms. It ignores malformed ones.
func AddSamples(space *keyspace.Space, settings *command.Settings, list []byte, now int64) {
	for in := wire.NewReader(list); in.Len() > 0; {
		db, counter, key := in.Uint8(), in.Uint8(), in.Bytes(keyspace.MaxKey)
		if in.Err() != nil || db >= keyspace.MaxDatabases {
			return
		}
		if it, found := space.DBs[db].Get(shard.Of(key), key); found {
			it.SetAccess(now, max(int64(counter), frequency(settings, it, now)))
		}
	}
}
