// Package replay runs a workload on diskvd processes under a seeded schedule of faults. It
// is the library of the program crashreplay; docs/crashreplay.md lists its checks.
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
// A new kind of fault needs a function in faults_*.go and a line in [Kinds].
package replay
