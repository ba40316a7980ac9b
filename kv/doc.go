// Package kv is the key/value state machine: the keys of each shard in a
// B-tree, the commands on them, scripts, exactly-once sessions, and expiry. The log
// alone decides every result.
//
// A caller drives a store in log order. Replies are RESP3:
//
//	p, refusal := kv.Prepare(args)          // any goroutine; refuses a malformed command
//	entry := p.Command.Append(nil)          // goes through the log
//	s.LimitMemory(bytes)                    // once per batch; 0: no limit
//	s.Begin(slot, logTime)                  // once per slot
//	reply = s.Apply(reply[:0], entry)       // once per command in it
//	reply, ok := s.Query(reply, now, query) // a read; writes no log
//
// The package guarantees:
//
//   - The same log gives the same state, the same replies and the same
//     [Store.Digest] on every replica, also after a restore from an [Image]. No
//     clock, disk, network, goroutine or random number influences them. A
//     malformed command causes an error reply and nothing worse.
//   - A key is absent from its expiry on, in log time, at the same moment on every
//     replica. Each batch and each command removes a bounded number of expired
//     keys. Commands do not see an expired key that is still in memory.
//   - The store executes an operation of a session once. See [SessionID].
//   - An [Image] does not change while the store goes on.
//
// A store from [New] serves every shard, forever, and takes any keys in one
// command. A store from [NewSharded]
// belongs to one group of several. Its log also carries configs, which assign
// the shards to groups. These commands of [MigrationFormat] migrate shards:
//
//	AppendTakeConfig   takes the next config: the group awaits the shards that it
//	                   gains, and still serves those that it loses
//	AppendFreeze       freezes a batch of lost shards, which an [Outgoing] keeps
//	AppendInstall      installs the next [Outgoing.Chunk] of another group; the
//	                   group serves a shard once its last key is there
//	AppendRelease      drops shards that another group has installed
//
// A leader may propose each of them twice, late or out of order. A command that
// does not fit the state changes nothing. [Store.Migration] lists the
// outstanding work. A command on a shard that the group does not serve gets
// [CodeWrongShard] and is not executed. docs/dev/protocol.md, Shard migration,
// explains why no key is lost, doubled or served twice.
//
// Other packages choose the slot of a command and the time, make reads
// linearizable, assign shards to groups and carry chunks between groups. The
// server also implements the connection commands (PING, HELLO, CLUSTER, ...)
// and adds their [Spec] to the [Table].
//
// Only one goroutine at a time may use a Store. Others may read an Image or an
// Outgoing, and run a [LongRead].
//
// The commands on keys are in internal/generic and below internal/types. They run on
// the keys of internal/keyspace, and cannot reach the Store. Neither can the other
// parts of the state: internal/session, internal/program, internal/sharding and
// internal/setup. Each has its rules and its records, in the format of internal/image.
// internal/scripting runs scripts. internal/audit follows the commits, and changes no state.
// To read this package, begin with apply.go, the path of a command, and state.go, the
// list of the parts.
//
// A command takes these stages: decode, admit, check, execute, commit or discard, report. A rare state, such as a replica or a
// search index, adds its guard or observer to the plan of the batch while it lasts (plan.go).
//
//   - internal/request decodes a command and checks its arguments.
//   - internal/shortage decides whether a valid write is refused for lack of memory, disk space or replicas.
//   - internal/exec runs a command within its budget: in the log, as a read, or dry. A dry run executes a write, reads its
//     journal, and rolls it back.
//   - internal/replication has the stream to replicas, and the link to a source with its full copy.
//   - internal/eviction chooses the victims of a cache.
//   - internal/spill moves values to disk, and internal/blocks packs the middle of a sealed list. docs/dev/values.md has their
//     rules.
//
// A plain read of one key reuses the checks of an earlier read with the same user and command, until the next slot or a change of
// users or settings (short_read.go).
//
// This package is not meant for embedding, and its exported names may change. Use [diskv/server] for that.
package kv
