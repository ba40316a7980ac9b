package kv

import (
	"slices"

	"diskv/kv/internal/sharding"
	"diskv/shard"
)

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

// AppendTakeConfig appends the command that makes a group take the next config. previous is the config
// before it. It may be nil, unless the group has no config or has missed some.
func AppendTakeConfig(dst []byte, config, previous *shard.Config) []byte {
	return sharding.AppendTakeConfig(dst, config, previous)
}

// AppendFreeze appends the command that freezes the next batch of shards for another group, of about a
// number of bytes. Batch numbers start at 0.
func AppendFreeze(dst []byte, config uint64, to shard.GroupID, batch uint32, bytes int64) []byte {
	return sharding.AppendFreeze(dst, config, to, batch, bytes)
}

// AppendInstall appends the command that installs the next chunk of the stream from a group.
func AppendInstall(dst []byte, config uint64, from shard.GroupID, chunk []byte) []byte {
	return sharding.AppendInstall(dst, config, from, chunk)
}

// AppendRelease appends the command that drops the shards kept for a group. It may be proposed only after
// that group has installed all of them.
func AppendRelease(dst []byte, config uint64, to shard.GroupID) []byte {
	return sharding.AppendRelease(dst, config, to)
}

// AppendRedirect appends the command that gives the shards of an incoming stream other sources. The group
// serves those without a source at once, empty.
func AppendRedirect(dst []byte, config uint64, from, to shard.GroupID, sources []Source) []byte {
	return sharding.AppendRedirect(dst, config, from, to, sources)
}

// AppendDetach appends the command that ends the service of a group whose place another one has taken.
func AppendDetach(dst []byte) []byte {
	return sharding.AppendDetach(dst)
}

// AppendAttach appends the command that lets a detached group serve the shards of its config, which the
// shardmasters have confirmed as the newest one.
func AppendAttach(dst []byte, config uint64) []byte {
	return sharding.AppendAttach(dst, config)
}

// AppendJump appends the command that takes a detached group to a later config.
func AppendJump(dst []byte, config *shard.Config) []byte {
	return sharding.AppendJump(dst, config)
}

// AppendConvert appends the command that turns a plain group into the first group of a sharded cluster.
// first is config 1, which gives it every shard. It fails with the first of [Store.Obstacles].
func AppendConvert(dst []byte, first *shard.Config, shardmasters []string) []byte {
	return sharding.AppendConvert(dst, first, shardmasters)
}

// AppendShardmasters appends the command that gives a converted group new addresses of its shardmasters.
func AppendShardmasters(dst []byte, addresses []string) []byte {
	return sharding.AppendShardmasters(dst, addresses)
}

// IsMigration reports whether a command in the log belongs to shard migration, and not to a client.
func IsMigration(command []byte) bool {
	return sharding.IsCommand(command)
}

// ReadMigration decodes a command of shard migration.
func ReadMigration(command []byte) (MigrationCommand, error) {
	return sharding.Describe(command)
}

// BatchIndex returns the index of a batch for its config and target group, starting at 0.
func BatchIndex(batch uint32) int {
	return sharding.BatchIndex(batch)
}

// CursorBatch returns the number of the batch of a cursor.
func CursorBatch(cursor []byte) (uint32, error) {
	return sharding.CursorBatch(cursor)
}

// StartsBatch reports whether a cursor is at the start of a batch.
func StartsBatch(cursor []byte) bool {
	return sharding.StartsBatch(cursor)
}

// ReadChunkHead verifies a chunk and returns its head.
func ReadChunkHead(chunk []byte) (ChunkHead, error) {
	h, _, err := sharding.ReadChunk(chunk)
	return h, err
}

// RedateChunk gives a chunk, which [ReadChunkHead] has verified, a later log time of its source, in ns. Its keys have aged until then.
func RedateChunk(chunk []byte, logTime int64) { sharding.Redate(chunk, logTime) }

// Shards returns the state of shard migration. Only the log and a restore may change it.
func (s *Store) Shards() *sharding.State { return s.shards }

// Sharded reports whether the group belongs to a sharded cluster.
func (s *Store) Sharded() bool { return s.shards.Group() != 0 }

// Converted reports whether the group formed as a plain one, and is sharded now.
func (s *Store) Converted() bool { return s.shards.Shardmasters() != nil }

// Shardmasters returns the addresses that a converted group has got with [AppendConvert], or nil.
func (s *Store) Shardmasters() []string { return slices.Clone(s.shards.Shardmasters()) }

// Migration returns the progress of the group's shard migrations. A plain group has the zero Migration.
func (s *Store) Migration() Migration { return s.shards.Migration() }

// Untouched returns a function that reports whether it is certain that no command in this group has ever changed a key. It is
// for tools that lack the first log of a young group, and is valid until the next command.
func (s *Store) Untouched() func(key []byte) bool {
	return s.space.Untouched(func(id shard.ID) bool { return s.shards.ShardState(id) >= Held })
}

// NextBatch returns the first shard and the size of the batch that [AppendFreeze] would freeze now, for some bytes.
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

// AppendCallOff appends the command that makes a group skip the batches below floor in the stream from another group.
func AppendCallOff(dst []byte, config uint64, from shard.GroupID, floor uint32) []byte {
	return sharding.AppendCallOff(dst, config, from, floor)
}

// AppendThaw appends the command that returns the shards to service that a target has skipped. The arrival must come
// from an applied state of that group.
func AppendThaw(dst []byte, config uint64, to shard.GroupID, a Arrival) []byte {
	return sharding.AppendThaw(dst, config, to, a)
}

// AppendSeal appends the command after which the present batches for a group never thaw.
func AppendSeal(dst []byte, config uint64, to shard.GroupID) []byte {
	return sharding.AppendSeal(dst, config, to)
}
