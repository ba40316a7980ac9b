package kv

import (
	"math/rand/v2"
	"strconv"

	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/victims"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// A cache at maxmemory must drop keys, and every member the same ones. But the best victims depend on reads,
// which are no part of the state. So only the leader chooses them, and it logs their names when the data
// reaches into a headroom below the limit. Writes above the limit wait at the leader meanwhile, so the state
// refuses them only at a hard limit, which protects the process.

var (
	policyNames = []string{"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl",
		"allkeys-lru", "allkeys-lfu", "allkeys-random", "noeviction", "volatile-lrm", "allkeys-lrm"}
	policySyntax = ChoiceSyntax(policyNames...)
)

// headroomShare is the divisor of the memory limit for the room that the leader keeps free. It belongs to
// the log format.
const headroomShare = 32

// freshSlots is the age up to which a new key counts as read. The read of its writer may be waiting for this eviction.
const freshSlots = 3

// evictor is the knowledge of one member about the use of keys, besides the access fields of the items.
type evictor struct {
	chooser victims.Chooser
	samples samples
}

// choose returns the least valuable keys of about a number of bytes, and their size. now is in ms.
func (e *evictor) choose(space *keyspace.Space, settings *command.Settings, excess, now int64) ([]victims.Victim, int64) {
	policy := settings.Policy
	asRead := func(it keyspace.Item, accesses int64) int64 {
		if it.Changed()+freshSlots > space.Slot {
			return max(accesses, keyspace.NewFrequency+1)
		}
		return accesses
	}
	return e.chooser.Choose(space, policy, excess, func(it keyspace.Item) int64 {
		switch {
		case policy == command.VolatileTTL:
			return it.Expiry()
		case policy.LRM():
			return int64(it.Changed())
		case policy.LFU():
			return asRead(it, frequency(settings, it, now))<<32 - it.Idle(now)
		}
		accesses := asRead(it, it.Accesses()) // within one second, a key that was never read goes first
		return accesses - it.Idle(now)<<8
	})
}

// Policy returns the name of the eviction policy.
func (s *Store) Policy() string { return policySyntax.Format(int64(s.setup.settings.Policy)) }

// CanEvict reports whether the policy allows the eviction of any key.
func (s *Store) CanEvict() bool {
	return s.setup.settings.Policy.Candidates(s.space.Keys, s.space.Expires) > 0 && !s.shards.Detached() && !s.replicaOf.ReadOnly()
}

// outrunsEviction reports whether a cache has used half of its reserve. The leader paces writes by their size, but a short
// command can add much. So the store sends the rest of a pipeline back, and that returns behind an eviction.
// The rule belongs to the log format.
func (s *Store) outrunsEviction() bool {
	return s.LeaderEvicts() && s.memory().OutrunsEviction()
}

// excess returns the bytes by which the state reaches into the headroom below a limit.
func (s *Store) excess(limit int64) int64 {
	if limit == 0 || !s.CanEvict() {
		return 0
	}
	return s.Memory() - (limit - limit/headroomShare)
}

// Eviction returns the command that a leader should propose to free memory, or nil. now is in ns.
func (s *Store) Eviction(limit, now int64) []byte {
	command, _ := s.SizedEviction(limit, now)
	return command
}

// SizedEviction is like [Store.Eviction], and also returns the bytes of the victims.
func (s *Store) SizedEviction(limit, now int64) (encoded []byte, freed int64) {
	excess := s.excess(limit)
	if excess <= 0 {
		return nil, 0
	}
	cmd := Command{Args: [][]byte{[]byte("DISKV.EVICT"), strconv.AppendUint(nil, s.space.Slot, 10)}, User: Member}
	victims, freed := s.caches.eviction.choose(&s.space, &s.setup.settings, excess, now/nanosPerMilli)
	for _, v := range victims {
		cmd.Args = append(cmd.Args, strconv.AppendUint(nil, uint64(v.DB), 10), v.Key())
	}
	return cmd.Append(nil), freed
}

const evictCommand = "diskv.evict"

// firstVictim is the position of the first victim's database in DISKV.EVICT.
const firstVictim = 2

// evictChosen implements DISKV.EVICT slot database key ... It spares keys that have changed
// after the slot, and stops when the headroom is free or the indexes have had much work.
func evictChosen(c *command.Call) {
	slot, ok := c.AtLeast(1, 0, command.ErrNotInteger)
	if !ok || c.Checking() {
		return
	}
	s, n := storeOf(c), 0
	s.indexes.Evicting(true)
	defer s.indexes.Evicting(false)
	for i := firstVictim; i+1 < len(c.Args) && !s.indexes.OverBudget() && s.excess(s.capacity()) > 0; i += 2 {
		number, refusal := ParseDatabase(c.Args[i], MaxDatabases, false)
		db, key := &s.space.DBs[number], c.Args[i+1]
		if refusal != "" || !c.Spend(2*(work.Key+work.Publish+work.Hash*len(key))) {
			break
		}
		it, found := db.Get(shard.Of(key), key)
		if found && db.LastChange(it) <= uint64(slot) && (it.Expiry() != 0 || !s.setup.settings.Policy.Volatile()) {
			s.evict(db, key)
			n++
		}
	}
	c.Number(n)
}

func (s *Store) evict(db *keyspace.Database, key []byte) {
	if _, existed := s.space.Remove(db, shard.Of(key), key); existed {
		s.space.LastChange().Loss = keyspace.Loss{}
	}
	s.publisher.notify(s.setup.settings.Events, db.Number, command.EvictedEvents, "evicted", key)
	s.stats.evicted++
}

// frequency returns the counter of an item, less its decay since the last access.
func frequency(settings *command.Settings, it keyspace.Item, now int64) int64 {
	n := it.Accesses()
	if settings.LfuDecayMinutes > 0 {
		period := 60 * settings.LfuDecayMinutes
		n -= now/1000/period - (now/1000-it.Idle(now))/period
	}
	return max(n, 0)
}

// access counts an access to it. The counter continues that of the item before.
func (s *Store) access(c *command.Call, it, before keyspace.Item) {
	s.attempt.accesses++
	n := int64(keyspace.NewFrequency + 1) // ranks it above the new keys of the same second
	if s.setup.settings.Policy.LFU() {
		n = frequency(&s.setup.settings, before, c.Now)
		odds := max(n-keyspace.NewFrequency, 0)*s.setup.settings.LfuLogFactor + 1
		if n < keyspace.MaxFrequency && rand.NewPCG(uint64(s.work), uint64(c.Budget.Left)).Uint64()%uint64(odds) == 0 {
			n++
		}
	}
	if s.caches.eviction.samples.wanted && !c.Logged {
		s.caches.eviction.samples.add(c, it, n)
	}
	it.SetAccess(c.Now, n)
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

// maxSamples bounds the bytes of samples between two calls of [Store.TakeSamples].
const maxSamples = 64 << 10

// TakeSamples returns the samples of reads since the last call. more decides whether the store
// collects further ones. It does so only under a policy that needs them.
func (s *Store) TakeSamples(more bool) []byte {
	list := s.caches.eviction.samples.list
	s.caches.eviction.samples = samples{shared: more, wanted: more && s.setup.settings.Policy.ByAccess()}
	return list
}

// add records a read that changes the second or the counter of an item's last access.
func (s *samples) add(c *command.Call, it keyspace.Item, counter int64) {
	if len(s.list) < maxSamples && (it.Idle(c.Now) > 0 || counter != it.Accesses()) {
		s.list = wire.AppendBytes(append(s.list, c.DB.Number, byte(counter)), it.Key())
	}
}

// NoteSamples counts the samples of another member as accesses at now, in ns. It ignores
// malformed ones.
func (s *Store) NoteSamples(list []byte, now int64) {
	now /= nanosPerMilli
	for in := wire.NewReader(list); in.Len() > 0; {
		db, counter, key := in.Uint8(), in.Uint8(), in.Bytes(MaxKey)
		if in.Err() != nil || db >= MaxDatabases {
			return
		}
		if it, found := s.space.DBs[db].Get(shard.Of(key), key); found {
			it.SetAccess(now, max(int64(counter), frequency(&s.setup.settings, it, now)))
		}
	}
}
