package command

import (
	"math"
	"math/rand/v2"

	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Reasons for [Env.CountClusterRefusal].
const (
	OtherDatabase   = "database other than 0"
	UntaggedPattern = "pattern without the tag of the sorted key"
	SlotOfOneLog    = "log slot, which can fall when the key moves"
)

// Env is the world of a command beyond its keys. The store has one for its own goroutine,
// and each reader of a view has another.
type Env interface {
	// Memory returns the size of the state in logical bytes.
	Memory() int64
	// Full reports whether the state exceeds its limit by more than a reserve, in bytes.
	Full(reserve int64) bool
	// Overfull reports whether the state has also used up the reserve for scripts.
	Overfull() bool
	// BeyondDrainReserve reports whether it has also used up the reserve for the workers of queues.
	BeyondDrainReserve() bool

	// Sharded reports whether the group is one of several.
	Sharded() bool
	// Served returns a bitmap of the shards that the group serves, in the order of GETBIT.
	Served() []byte
	// CountClusterRefusal counts an argument of a call in a plain group that a sharded one would refuse.
	CountClusterRefusal(c *Call, reason string, arg []byte)
	// WallOffset returns wall time minus log time, in ms.
	WallOffset() int64
	// Chance returns a new source of random numbers. For a logged command it follows from
	// the log alone.
	Chance(c *Call) *rand.Rand
	// Decoder returns a decoder of payloads, which the command may use until it ends.
	Decoder() *rdb.Decoder

	// Position returns the shard and the key at which a cursor of SCAN continues.
	Position(c *Call, cursor uint64) (shard.ID, []byte)
	// Cursor returns a cursor for a key, which it copies.
	Cursor(c *Call, id shard.ID, key []byte) uint64

	// Prefetch loads the memory of every step-th key into the processor's cache.
	Prefetch(db *keyspace.Database, keys [][]byte, step int)
	// Access counts an access to an item. Its counter starts from the counter of before.
	Access(c *Call, it, before keyspace.Item)
	// Use returns the seconds since the last access to an item, and its counter of accesses.
	Use(c *Call, it keyspace.Item) (idle, frequency int64)

	// Notify publishes an event of a key, once the command has succeeded.
	Notify(db uint8, class Events, event string, key []byte)
	// NotifyFields is Notify for at least one field of a hash.
	NotifyFields(db uint8, event string, key []byte, fields [][]byte)
	// Withholds reports whether waiters must get the elements of a key before a query sees it.
	Withholds(db uint8, key []byte) bool
	// Read reports a key that a script reads without naming it.
	Read(key []byte)
	// ChangedAll reports a flush that has found no key.
	ChangedAll()
}

// Has reports whether the command has the behaviour of a feature level.
func (c *Call) Has(l release.Level) bool { return c.Level >= l }

// Uses is Has for an option that a level has added to an older command. A check accepts the
// option and notes its level, so that a group below that level can name the remedy.
func (c *Call) Uses(l release.Level) bool {
	c.Needed = max(c.Needed, l)
	return c.Checking() || c.Has(l)
}

// Chance returns a new source of random numbers.
func (c *Call) Chance() *rand.Rand { return c.Env.Chance(c) }

// logOf converts a date in ms to ms of log time.
func (c *Call) logOf(date int64) int64 { return AddSaturated(date, -c.Env.WallOffset()) }

// DateOf converts ms of log time to a date in ms.
func (c *Call) DateOf(at int64) int64 { return AddSaturated(at, c.Env.WallOffset()) }

// AddSaturated returns a + b, or the nearest number in range.
func AddSaturated(a, b int64) int64 {
	switch {
	case b > 0 && a > math.MaxInt64-b:
		return math.MaxInt64
	case b < 0 && a < math.MinInt64-b:
		return math.MinInt64
	}
	return a + b
}

// offlinePause is the work between two questions of an offline call whether to go on.
const offlinePause = 1 << 20

// Offline returns a call without keys and without a limit on its work, with which a type can dump a value
// outside a command. wallOffset is wall time minus log time, in ms. The call reports its work to going,
// and stops after the first false. Its level is fixed, whatever that of the group.
func Offline(wallOffset int64, going func(work int) bool) *Call {
	budget := new(work.Of(math.MaxInt))
	budget.PauseEvery(offlinePause, func() bool { return going(offlinePause) })
	return &Call{Env: clockOnly{offset: wallOffset}, Level: release.Batches, Budget: budget}
}

// clockOnly is the world of an offline call, which needs nothing but dates.
type clockOnly struct {
	Env
	offset int64
}

func (c clockOnly) WallOffset() int64 { return c.offset }

// Prices returns the prices of the command's feature level.
func (c *Call) Prices() *work.Prices { return work.At(c.Level) }
