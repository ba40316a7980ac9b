// Package master is the configuration state machine, which assigns shards
// to groups. It creates numbered configs ([shard.Config]). The groups adopt
// them in order and migrate their data themselves.
//
// The caller drives a machine in log order, like any other state machine:
//
//	p, refusal := master.Prepare(args)        // on any goroutine; refuses invalid commands
//	m.Begin(slot, logTime)                    // once per slot
//	reply = m.Apply(reply[:0], p.Encoded)     // a change
//	reply, ok := m.Query(reply, now, p.Encoded) // a read, without the log
//
// The package guarantees:
//
//   - Each config follows from its predecessor by one change, and each number
//     exists once. The same log produces the same configs on every replica.
//   - All changes can be repeated. A change without an effect returns the number
//     of the newest config.
//   - JOIN, LEAVE and BALANCE distribute the shards evenly with the fewest moves.
//     The groups' sizes then differ by at most one. MOVE lasts until the next of
//     these commands.
//   - The newest config and all configs that a group may still have to adopt are
//     kept.
//
// Package kv decides how a group adopts a config. Nothing here checks whether a
// group is up.
//
// All operations are subcommands of one RESP command:
//
//	DISKV.SHARDS JOIN gid addr... [IF num]       adds a group, or changes its addresses
//	DISKV.SHARDS LEAVE gid [IF num]              assigns its shards to the other groups
//	DISKV.SHARDS MOVE first[-last] gid [IF num]  assigns shards to a group
//	DISKV.SHARDS BALANCE [IF num]                distributes the shards evenly
//	DISKV.SHARDS FORFEIT gid [IF num]            gives up a lost group, with the data that only it has
//	DISKV.SHARDS PASSED gid num drained          records a group's progress
//	DISKV.SHARDS QUERY [num]                     returns an encoded config; default: the newest
//	DISKV.SHARDS GROUPS                          returns the progress of all groups
//	DISKV.SHARDS STANDING gid [incarnation]      returns the entry of one group
//
// A change returns the number of the newest config. With IF num, it fails
// unless num is the newest config. A change without an effect creates no config,
// so it can be repeated. Clients cannot send PASSED: the shardmasters ask the
// groups themselves, so that nobody can speak for a group.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package master
