package kv

import (
	"diskv/internal/data/hll"
	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/cursor"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/scripting"
	"diskv/kv/internal/search"
	"diskv/kv/internal/session"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/shortage"
	"diskv/kv/internal/spill"
	"diskv/shard"
)

// nanosPerMilli converts log time, in ns, to the times of keys and sessions, in
// ms.
const nanosPerMilli = 1_000_000

// Store holds the keys, sessions and scripts of a group. It admits, executes and commits commands. Each part
// of the state is a type of its own, which the store calls with the facts of the present slot.
//
// Invariants:
//
//  1. A shard's deadlines has exactly one entry for each item with an expiry, and one
//     for each hash with dates. A database's deadlines has exactly one entry for each
//     shard with deadlines: the first of them.
//  2. A shard's bytes is the total size of its items. The bytes of the space is the total
//     size of all items, sessions and removals, including leaving and arriving
//     ones. Its keys and expires cover only the live state.
//  3. No deadline and no end of a session is before the due time of the space.
//  4. Log time never goes back.
//  5. The store never changes data that an image may read. No image has a shard of
//     the present generation.
//  6. A key that has changed since a slot, or was not here then, has a later slot in
//     changed, or its database in swapped. If the key is absent, its shard has a later
//     slot in removed, and from [release.Tombstones] on the tombstones do not clear it.
type Store struct {
	// The replicated state. An image copies the first part, and takes a snapshot of each other one.
	state
	space     keyspace.Space
	sessions  session.Table
	shards    *sharding.State
	replicaOf replication.Link
	feed      replication.Feed
	indexes   search.Set

	// Of the present batch. The log carries its limits.
	memoryLimit   int64 // 0: none
	workingMemory int64 // of each command; 0: no bound
	indexLimits   indexLimits
	pipeline      pipelineOrder

	// Fields of this process only, no part of the state.
	values    *spill.Values
	observers observers
	tracer    audit.Tracer
	stats     stats
	caches    caches
	scripting scripting.Scripts
	plan      plan
	lowDisk   shortage.Disk

	droppedLibraries []DroppedLibrary // by rises of the level, until somebody takes them
	appliedInBatch   int              // the commands of the present batch so far

	// Scratch memory, so that a command allocates only the data that it stores.
	work        int64 // of all commands so far
	exec        exec.Executor
	accesses    int // to keys by the present read, which its view must not count again
	decoded     Command
	footprinted Command // because the decoded one may belong to a paused command
	admitted    exec.Request
	discarded   [64]byte // takes the replies to a source
}

// caches has the knowledge of this process that makes it faster or wiser than the state alone. No logged
// command depends on it, so a restored store begins without it.
type caches struct {
	decoder   rdb.Decoder // of RESTORE
	estimates hll.Recent
	nodes     stream.Recent
	prefetch  prefetch
	reads     readTemplates
	scans     cursor.Scans
	eviction  eviction.Evictor
	pins      pins
}

// New returns an empty store of a plain group, which serves every shard. It has the first
// feature level.
func New() *Store { return newStore(0) }

// NewSharded returns an empty store for one of several groups. It serves no
// shard until it takes a config.
func NewSharded(group shard.GroupID) *Store {
	if group == 0 {
		panic("kv: group 0 is reserved")
	}
	return newStore(group)
}

func newStore(group shard.GroupID) *Store {
	s := &Store{
		state:    state{level: release.Initial, setup: setup.NewGroup(), programs: program.NewSet()},
		space:    keyspace.NewSpace(),
		sessions: session.NewTable(),
	}
	s.space.Budget = &s.exec.Budget
	s.feed = replication.NewFeed(&s.space)
	s.exec.Connect(storeEnv{s})
	s.connect(&s.exec.Plan.Call, 0)
	s.exec.Plan.Call.Budget = &s.exec.Budget
	s.install(rareStates{})
	s.useValues(spill.New(&valuesHost{store: s}))
	s.shards = sharding.New(group, &s.space, &s.sessions, shardHost{&s.observers, &s.feed, &s.tracer})
	s.indexes = search.NewSet(storeEnv{s})
	s.caches.scans = cursor.NewScans(&s.scripts.Cursors)
	s.connectScripts()
	return s
}

func (s *Store) useValues(v *spill.Values) {
	s.values = v
	s.space.UseValues(v)
}

// now returns the log time in ms.
func (s *Store) now() int64 { return s.logTime / nanosPerMilli }

// Slot returns the slot of the last [Store.Begin].
func (s *Store) Slot() uint64 { return s.space.Slot }

// LogTime returns the log time, in ns.
func (s *Store) LogTime() int64 { return s.logTime }

// Effects returns a digest of all changes since the last Begin. Members
// that execute the same batch on the same state get the same digest.
func (s *Store) Effects() uint64 { return s.space.Effects }

// SetWallOffset sets wall time minus log time, in ns, for the following
// commands and queries. The store keeps every deadline in log time. Commands
// that take or return a date convert it.
func (s *Store) SetWallOffset(ns int64) { s.wallOffset = ns / nanosPerMilli }
