// Package sharding moves shards between the groups of a cluster, within the replicated state of one group.
//
// The shardmasters decide in numbered configs which group owns each shard. The groups act on that at
// different times, through logs of their own, and any leader may die halfway. Without care two groups
// would serve one shard, or none would have its keys. So every step is a command in a log. The old owner
// takes the config and freezes the shards in batches, whose keys never change. The new owner installs them chunk by
// chunk, and serves a shard once its last key is there. Only then does the old owner release them. A command
// that does not fit the state changes nothing, so a leader may propose each one twice, late or out of order.
//
// Package shard/migrate has the leader's part. docs/dev/protocol.md, Shard migration, has the argument.
package sharding

import (
	"fmt"
	"math/bits"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/session"
	"diskv/shard"
)

const nanosPerMilli = 1_000_000

// Host is the owner of a [State]. Shards come and go without the journal of the space, so the host must
// tell those who follow the keys.
type Host interface {
	// ShardLeft reports that the group no longer serves a shard. d has its keys, and may be nil.
	ShardLeft(id shard.ID, d *keyspace.ShardData)
	// ShardArrived reports that a shard is installed. d has its keys, and may be nil.
	ShardArrived(d *keyspace.ShardData)
	// ServiceChanged reports that the group has begun or ended to serve all its shards.
	ServiceChanged()
	// CheckPart applies the rules of its type to a part of a collection. entries has that part and the earlier ones.
	CheckPart(p *image.Part, entries *seq.Seq, level release.Level) error
}

// State is the place of one group in its cluster: its config, and the shards that are on their way.
//
// Invariants:
//
//  1. A shard that is elsewhere or awaited has no data in the space, and no slot of a removal.
//  2. The awaited shards are the shards in incoming, each in one stream. A stream awaits at least one.
//     The config gives the group exactly its installed and awaited shards. The leaving shards are the
//     shards in leaving, which the config gives to other groups. The exception is a shard that has thawed after a later
//     config gave it back: it is in both, and its state is leaving.
//  3. The group takes no config while it awaits a shard. So every stream belongs to config, unless it
//     was redirected.
//  4. The batches in outgoing for one config and group have consecutive numbers from firstBatch on. The
//     last one is final if and only if no shard is leaving for that group with that config.
//  5. The bytes of the space include the keys in incoming, and the keys and sessions in outgoing.
type State struct {
	space    *keyspace.Space
	sessions *session.Table
	host     Host

	placement
	headBytes int64  // size of the records in an image, without keys and sessions
	moving    int    // keys in incoming and outgoing
	version   uint64 // of the result of Migration
	shared    sharedBatch
	states    [shard.Count]ShardState
}

// placement is the part of a [State] that an image has.
type placement struct {
	group        shard.GroupID // 0: a plain group, which serves every shard
	incarnation  uint16        // how often the group began anew from the state of one member
	detached     bool          // the group serves nothing until the shardmasters confirm its shards
	config       *shard.Config // nil before the first
	shardmasters []string      // of a converted group; nil in all others
	incoming     []incoming    // by way
	leaving      []leaving     // not frozen yet, by config and group
	outgoing     []*Outgoing   // by config, group and batch; snapshots share the slice and its batches
}

// New returns the state of a group with an empty space. Group 0 is a plain group. Any other serves no
// shard until it takes a config.
func New(group shard.GroupID, space *keyspace.Space, sessions *session.Table, host Host) *State {
	s := &State{placement: placement{group: group}, space: space, sessions: sessions, host: host}
	for id := 0; id < shard.Count && group == 0; id++ {
		s.states[id] = Served
	}
	s.headBytes = s.countHeads()
	return s
}

// Group returns the id of the group, or 0 for a plain group.
func (s *State) Group() shard.GroupID { return s.group }

// Config returns the config of the group, or nil before the first.
func (p *placement) Config() *shard.Config { return p.config }

// ConfigNum returns the number of that config, or 0.
func (p *placement) ConfigNum() uint64 {
	if p.config == nil {
		return 0
	}
	return p.config.Num
}

// Detached reports whether the group serves nothing until the shardmasters confirm its shards.
func (s *State) Detached() bool { return s.detached }

// Shardmasters returns the addresses that a converted group has got, or nil. The caller must not change them.
func (s *State) Shardmasters() []string { return s.shardmasters }

// Serves reports whether the group serves a shard. A plain group need not load its state.
func (s *State) Serves(id shard.ID) bool { return s.group == 0 || s.states[id].Serves() }

// HoldsShards reports whether any shard is installed.
func (s *State) HoldsShards() bool {
	return slices.ContainsFunc(s.states[:], func(st ShardState) bool { return st >= Held })
}

// Alone reports whether the group is the only one of its cluster, and has all shards.
func (s *State) Alone() bool {
	return s.config != nil && len(s.config.Groups) == 1 && s.config.Groups[0].ID == s.group && len(s.incoming) == 0
}

// Moves reports whether the group awaits shards, has yet to give some away, or keeps some for another group.
func (s *State) Moves() bool { return len(s.incoming) > 0 || len(s.leaving) > 0 || len(s.outgoing) > 0 }

// WrongShard returns the refusal of a command whose shard this group does not serve.
func (s *State) WrongShard(id shard.ID) string {
	return fmt.Sprintf("%s %d %d", CodeWrongShard, id, s.ConfigNum())
}

// Bytes returns the size of the records in an image. The space counts their keys and sessions.
func (s *State) Bytes() int64 { return s.headBytes }

// MovingKeys returns the number of keys of arriving shards, and of shards kept for other groups.
func (s *State) MovingKeys() int { return s.moving }

// Facts describe the slot of a command.
type Facts struct {
	Level   release.Level
	LogTime int64 // ns
	Full    bool  // the group has no memory for arriving shards
}

func (f Facts) now() int64 { return f.LogTime / nanosPerMilli }

// Apply executes a command of a sharded group, except those of [AppendPayload] and [Format.AppendConvert]. It
// returns the error reply or nothing, and the work beyond one pass over all shards.
func (s *State) Apply(c *Command, f Facts) (refusal string, work int64) {
	switch c.Kind {
	case kindTake:
		config, previous, err := c.configs()
		if err != nil {
			return errMalformedConfig + err.Error(), 0
		}
		refusal = s.take(config, previous, f.LogTime)
	case kindInstall:
		return s.install(c.config, c.from, c.Payload, f)
	case kindRelease:
		refusal = s.release(c.config, c.to)
	case kindFreeze:
		refusal = s.freeze(c.config, c.to, c.batch, c.bytes, f)
	case kindRedirect:
		refusal = s.redirect(c.way, c.sources, f.LogTime)
	case kindCallOff:
		refusal = s.callOff(c.config, c.from, c.batch)
	case kindThaw:
		return "", s.thaw(c.config, c.to, Arrival{Floor: c.batch, Awaited: c.Payload}, f.LogTime)
	case kindSeal:
		s.seal(c.config, c.to)
	case kindDetach:
		s.detach(f.LogTime)
	case kindAttach:
		refusal = s.attach(c.config)
	case kindJump:
		refusal = s.jump(c.Payload)
	case kindShardmasters:
		refusal = s.setShardmasters(c.shardmasters)
	default:
		panic(fmt.Sprintf("sharding: a command of kind %d belongs to the host", c.Kind))
	}
	return refusal, 0
}

const errMalformedConfig = "ERR malformed config in the log: "

// changed follows each change of the result of [State.Migration].
func (s *State) changed() {
	s.version = max(s.version+1, s.space.Slot*changesPerSlot)
	s.headBytes = s.countHeads()
	s.moving, _ = s.Counts()
	s.shared = sharedBatch{}
}

// ShardState is the state of a shard in one group.
type ShardState uint8

// The states of a shard.
const (
	Elsewhere ShardState = iota // belongs to another group, or to none
	Awaited                     // belongs to this group by its config, but is not installed yet
	Held                        // belongs to this group and is installed, but not served while the group is detached
	Served                      // belongs to this group, which serves it
	Leaving                     // still served by this group, although its config gives it to another one
)

// Serves reports whether the group serves the shard.
func (st ShardState) Serves() bool { return st >= Served }

// String returns the state's name.
func (st ShardState) String() string {
	return [...]string{"elsewhere", "awaited", "held", "served", "leaving"}[st]
}

// ShardState returns the state of a shard in this group.
func (s *State) ShardState(id shard.ID) ShardState { return s.states[id] }

// Version returns a number that increases whenever [State.Migration] or
// a [State.ShardState] may have changed. It also increases when a state
// restored from a later image replaces this one. Other processes have other
// numbers.
func (s *State) Version() uint64 { return s.version }

// changesPerSlot is the range of version numbers for the changes within one
// slot.
const changesPerSlot = 1 << 20

// ServedBitmap returns the served shards in the order of GETBIT.
func (s *State) ServedBitmap() []byte {
	bits := make([]byte, shard.Count/8)
	for id, state := range &s.states {
		if state.Serves() {
			bits[id/8] |= 0x80 >> (id % 8)
		}
	}
	return bits
}

// Foreign reports whether a lineage belongs to another copy of this group's cluster.
func (s *State) Foreign(lineage uint64) bool { return s.config != nil && s.config.Lineage != lineage }

// shardSet is a set of shards.
type shardSet [shard.Count / 64]uint64

func (t *shardSet) has(id shard.ID) bool { return t[id/64]&(1<<(id%64)) != 0 }

func (t *shardSet) add(id shard.ID) { t[id/64] |= 1 << (id % 64) }

func (t *shardSet) remove(id shard.ID) { t[id/64] &^= 1 << (id % 64) }

func (t *shardSet) len() int {
	n := 0
	for _, word := range t {
		n += bits.OnesCount64(word)
	}
	return n
}

func (t *shardSet) overlaps(other *shardSet) bool {
	for i, word := range t {
		if word&other[i] != 0 {
			return true
		}
	}
	return false
}

// returning returns a shard of the set that a config assigns to a group. The
// set may be nil.
func (t *shardSet) returning(config *shard.Config, group shard.GroupID) (id shard.ID, found bool) {
	if t != nil {
		for id := range t.all {
			if config.Owner[id] == group {
				return id, true
			}
		}
	}
	return 0, false
}

// all yields the shards in ascending order.
func (t *shardSet) all(yield func(shard.ID) bool) {
	for i, word := range t {
		for ; word != 0; word &= word - 1 {
			if !yield(shard.ID(i*64 + bits.TrailingZeros64(word))) {
				return
			}
		}
	}
}
