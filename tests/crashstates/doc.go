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
// There are two workloads:
//
//   - single: a node without a group. It appends in sessions, overwrites and deletes
//     values of several sectors, takes snapshots, begins and drops segments, stops
//     cleanly and restarts.
//   - member: a member of a group of three, with the same load. It leads and follows,
//     takes part in elections, stops and restarts. Then it loses its disk, rejoins with
//     an empty one, and restarts again.
//
// The checks are in single.go and member.go.
package crashstates
