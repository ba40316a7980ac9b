package kv

import (
	"fmt"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/quoted"
	"diskv/internal/release"
	"diskv/kv/internal/audit"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/program"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/sharding"
	"diskv/kv/internal/types"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Package sharding has the state and the rules of shard migration. This file has its public names, and runs its commands on the store,
// together with those that carry programs, users and settings between groups.

// The types of shard migration. Package internal/sharding describes them, and the mechanism.
type (
	// ShardState is the state of a shard in one group.
	ShardState = sharding.ShardState
	// Migration is the progress of a group's shard migrations.
	Migration = sharding.Migration
	// Incoming is a stream of shards from another group.
	Incoming = sharding.Incoming
	// Departure describes the shards that a config moves to another group, until that group has them.
	Departure = sharding.Departure
	// ShardSize is the memory that some shards take in a group, or that a group has free for shards.
	ShardSize = sharding.Size
	// Outgoing is a frozen batch of shards. It never changes, and any goroutine may read its chunks.
	Outgoing = sharding.Outgoing
	// ChunkHead identifies a chunk and its place in the stream.
	ChunkHead = sharding.ChunkHead
	// Source is a group that keeps shards for another group, which is gone.
	Source = sharding.Source
	// Arrival is what the log of a target says about the call-offs of a stream.
	Arrival = sharding.Arrival
	// MigrationCommand is a decoded command of shard migration, for tools that read a log.
	MigrationCommand = sharding.MigrationCommand
)

// The states of a shard.
const (
	Elsewhere = sharding.Elsewhere // belongs to another group, or to none
	Awaited   = sharding.Awaited   // belongs to this group by its config, but is not installed yet
	Held      = sharding.Held      // is installed, but not served while the group is detached
	Served    = sharding.Served    // belongs to this group, which serves it
	Leaving   = sharding.Leaving   // still served by this group, although its config gives it to another one
)

// Error codes of shard migration: the first word of the reply.
const (
	CodeWrongShard = sharding.CodeWrongShard // not executed; the shard and the number of the group's config follow
	CodeBadChunk   = sharding.CodeBadChunk   // the chunk was damaged on its way
)

// Limits of shard migration, in bytes.
const (
	MaxChunk      = sharding.MaxChunk      // of a chunk, unless a single key and value are larger
	MaxChunkBytes = sharding.MaxChunkBytes // of a chunk with one value of the largest size
	MaxSetupBytes = sharding.MaxSetupBytes // of the result of [Store.Setup]
)

// MigrationFormat encodes and decodes the commands, chunks and cursors of shard migration.
var MigrationFormat sharding.Format

// IsMigration reports whether a command in the log belongs to shard migration, and not to a client.
func IsMigration(command []byte) bool {
	return sharding.IsCommand(command)
}

// BatchIndex returns the index of a batch for its config and target group, starting at 0.
func BatchIndex(batch uint32) int {
	return sharding.BatchIndex(batch)
}

// Shards returns the state of shard migration. Only the log and a restore may change it.
func (s *Store) Shards() *sharding.State { return s.shards }

// Sharded reports whether the group belongs to a sharded cluster.
func (s *Store) Sharded() bool { return s.shards.Group() != 0 }

// Converted reports whether the group formed as a plain one, and is sharded now.
func (s *Store) Converted() bool { return s.shards.Shardmasters() != nil }

// Shardmasters returns the addresses that a converted group has got with its conversion, or nil.
func (s *Store) Shardmasters() []string { return slices.Clone(s.shards.Shardmasters()) }

// Migration returns the progress of the group's shard migrations. A plain group has the zero Migration.
func (s *Store) Migration() Migration { return s.shards.Migration() }

// Untouched returns a function that reports whether it is certain that no command in this group has ever changed a key. It is
// for tools that lack the first log of a young group, and is valid until the next command.
func (s *Store) Untouched() func(key []byte) bool {
	return s.space.Untouched(func(id shard.ID) bool { return s.shards.ShardState(id) >= Held })
}

// NextBatch returns the first shard and the size of the batch that a freeze would take now, for some bytes.
func (s *Store) NextBatch(of Departure, bytes int64) (first shard.ID, size ShardSize) {
	return s.shards.NextBatch(of, bytes, s.level)
}

// ErrUnreadableShards is the error of a chunk that this member cannot read now, although it has the batch.
var ErrUnreadableShards = sharding.ErrUnreadable

// BeginAnew turns the store of a survivor into the first state of a new group. The old group may have
// exchanged shards with others since. So the new one starts detached.
func (s *Store) BeginAnew() {
	s.ForgetOrigins()
	s.caches.reads.forget()
	s.shards.BeginAnew(s.logTime)
}

// shardHost is the [sharding.Host] of a store.
type shardHost struct {
	observers *observers
	feed      *replication.Feed
	tracer    *audit.Tracer
}

func (h shardHost) ShardLeft(id shard.ID, d *keyspace.ShardData) {
	h.observers.shardLeft(id, d)
	h.tracer.ShardLeft(d)
	h.feed.End()
}

func (h shardHost) ShardArrived(d *keyspace.ShardData) {
	h.tracer.ShardArrived(d)
	h.observers.waiters.reviewAll()
	h.feed.End()
}

func (h shardHost) ServiceChanged() {
	h.observers.changedAll(Observer.ChangedAll)
	h.feed.End()
}

func (shardHost) CheckPart(p *image.Part, entries *seq.Seq, level release.Level) error {
	return types.Of(p.Type).Check(value.Part{Entries: entries, First: p.First, Last: p.Next == 0, Level: level})
}

// arrivalReserve is the divisor of the memory limit that gives the reserve above it. Only shards from other
// groups may fill the reserve: no group serves a moving shard until it has arrived.
const arrivalReserve = 4

// applyMigration executes a command of package sharding, and returns its refusal or nothing.
func (s *Store) applyMigration(encoded []byte) (refusal string) {
	s.work += work.Shard * shard.Count
	defer s.commitFeed() // it may have merged libraries
	s.updateTracer()     // for the shards that leave or arrive
	defer s.updateTracer()
	c, err := sharding.Decode(encoded, s.level)
	before := s.shards.ConfigNum()
	switch {
	case err != nil:
		return "ERR malformed migration command in the log: " + err.Error()
	case c.Kind == sharding.KindConvert:
		refusal = s.convert(c)
	case !s.Sharded():
		return "ERR this group has no configs: it serves every shard"
	case c.Kind == sharding.KindPrograms:
		return s.mergePrograms(c.Payload)
	case c.Kind == sharding.KindSetup:
		return s.copySetup(c.Payload)
	case c.Kind == sharding.KindSetupChanges:
		return s.mergeSetup(c.Payload)
	default:
		var cost int64
		refusal, cost = s.shards.Apply(c, sharding.Facts{Level: s.level, LogTime: s.logTime, Full: s.memory().Full(s.limit() / arrivalReserve)})
		s.work += cost
	}
	if before == 0 && c.Founds() && s.shards.ConfigNum() == 1 && s.shards.Config().Held(s.shards.Group()) > 0 {
		s.work += s.setup.FoundCluster(s.setupFacts())
	}
	s.sharePrograms() // at the first config
	s.shareForward()
	return refusal
}

// convert makes a plain group the first one of a sharded cluster.
func (s *Store) convert(c *sharding.Command) (refusal string) {
	converted, refusal := s.shards.Convert(c, s.Obstacles())
	if converted {
		s.stats.clusterCheck = audit.ClusterCheck{}
		if s.has(release.KeyspaceScope) && !s.has(release.ClusterForward) {
			s.setup.Settings.KeyspaceScope = setup.ScopeCluster // its clients know of no groups
		}
		s.observers.waiters.reviewAll() // some are refused now
	}
	return refusal
}

// Obstacles returns the reasons why a plain group cannot become a sharded one, with their remedies.
func (s *Store) Obstacles() (obstacles []string) {
	if s.Sharded() {
		return nil
	}
	if obstacle := s.replicaOf.Obstacle(); obstacle != "" {
		obstacles = append(obstacles, obstacle)
	}
	for _, db := range s.Databases() {
		if db.Number != 0 {
			obstacles = append(obstacles, fmt.Sprintf("database %d holds keys (%d), and a sharded cluster has only database 0: MOVE them there, or run FLUSHDB in it", db.Number, db.Keys))
		}
	}
	for l := range s.programs.Libraries {
		if !program.Sharable(l.Source, l.Weight) {
			obstacles = append(obstacles, "library "+l.Name+" is too large to copy to other groups: split it up, or remove it with FUNCTION DELETE")
		}
	}
	for k, kind := range s.programs.Scripts {
		if kind == program.Loaded && !program.Sharable(k.Source, k.Weight) {
			obstacles = append(obstacles, "script "+k.SHA+" is too large to copy to other groups: run SCRIPT FLUSH, and send it with EVAL")
		}
	}
	for _, index := range s.Indexes() {
		obstacles = append(obstacles, quoted.At(s.level, quoted.Errorf("database %d has the index %.200q, and a sharded cluster has no search: remove it with FT.DROPINDEX", index.Database, index.Name)))
	}
	if s.indexes.Dropping() {
		obstacles = append(obstacles, "FT.DROPINDEX is still deleting the keys of an index: wait for its reply")
	}
	return obstacles
}

// OnAllKeys reports whether the command, or a part of the transaction, covers all keys of a group.
func (p *Prepared) OnAllKeys() bool {
	return p.hasPart(func(s *Spec, _ [][]byte) bool { return s.Flags&command.AllKeys != 0 })
}
