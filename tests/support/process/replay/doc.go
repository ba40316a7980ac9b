// Package replay runs a workload on diskvd processes under a seeded schedule of faults. It
// is the library of the program crashreplay.
//
// Guarantees:
//
//   - At most a minority of a group is faulty at once. The exceptions are faults that
//     stop all members together and lose no synced data.
//   - A run ends at the first violation. Its directory then has the history, the schedule,
//     and the log and data of every process.
//   - The seed alone determines the schedule. A second run with the same seed has the
//     same faults, but another history, because the processes behave differently.
//
// A member counts as faulty until it votes again and follows a leader. Proxies between the members
// inject the faults of the network, so clients reach both sides of a partition. The faults of a
// device need a FUSE mount for each member; without FUSE the run omits them, and its report says so.
//
// Package workload checks the histories of the clients. This package adds:
//
//   - Each member recovers within 90 s after a fault, and the group never stays that long without
//     a successful write. In the end all members of a group have applied the same slots, and
//     each group has the shards of its config.
//   - A disk counts as lost only after a fault that destroys data.
//   - A removed or replaced member ends with status 3, also if it was down during the change.
//   - A process ends on its own only after an error of its disk, or without a place in the group.
//     None prints a panic, a broken invariant or a data race.
//
// The directory of a run has these files:
//
//	violation.txt   the violation, and all operations on its key
//	picture.html    porcupine's picture of the history, except for queues and pipelines
//	history.jsonl   each operation: key, client, start, end, outcome
//	schedule.jsonl  each injected fault: members, times, details
//	members/        the data directory and the output of each process
//	report.*        the report, as text and as a page
//	run.json        scenario, size, duration, seed
//
// A new kind of fault needs a function in faults_*.go and a line in [Kinds].
package replay
