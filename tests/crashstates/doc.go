// Package crashstates restarts real nodes from every state that a power cut may leave on
// their disks. It checks that each node has all acknowledged data and nothing else.
//
// A workload runs once, on nodes in this process with their data directory on a vfs.Mem,
// which records every file operation. The workload notes the position in this recording for
// each reply to a client, each message to a peer and each command.
//
// Then package vfs computes the possible states after a power cut, for every prefix
// of the recording. Unsynced data may be lost, kept or torn by sectors, in order or out of
// order. Each new state is opened with server.Open, as in diskvd.
// A single node then also runs and returns all keys. The result is compared with
// the acknowledgements at every prefix that can leave this state. So each state is
// recovered once, but checked for each of its prefixes.
//
//	report, err := crashstates.Run(ctx, crashstates.Options{Seed: 1}, nil)
//
// There are four workloads:
//
//   - single: a node without a group. It appends in sessions, overwrites and deletes
//     values of several sectors, takes snapshots, begins and drops segments, stops
//     cleanly and restarts.
//   - member: a member of a group of three, with the same load. It leads and follows,
//     takes part in elections, stops and restarts. Then it loses its disk, rejoins with
//     an empty one, and restarts again.
//   - healing: each kind of file is deleted or shortened under a single node and under a member. Until
//     the repair has ended, a power cut may also leave a loss that the start detects.
//   - values: single and member with values-on-disk and a sealed list, and a value file that is deleted under a single node.
//
// The checks are in single.go and member.go. A single node must serve each key in a version between
// the last acknowledged and the last sent one, and repeat the last reply of each session. A member
// must still have its votes, its epoch and its nonce: no power cut may make its disk a lost one.
//
// A seed does not reproduce a run under load, so a failure keeps the recording:
//
//	crashreplay enumerate --rebuild DIR/recording --prefix 1041 --variant torn-77 --out again
//	diskvlog verify again/data
//
// tidwall/wal opens only real files, so on a vfs.Mem package wal writes the same bytes itself, and
// one of its tests compares both. The search covers no disks that lie about syncs, no flipped bits,
// and no power cuts of several members at once. The tests of wal and snapshot flip bits, and
// crashreplay's scenario power cuts several members.
package crashstates
