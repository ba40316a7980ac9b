// Package replay tests real diskvd processes under faults. It starts a group, or a
// cluster of groups, and loads it with clients. It injects faults by a seeded schedule,
// records the operations of every client, and checks the history.
//
// Guarantees:
//
//   - At most a minority of a group is faulty at once. The exceptions are faults that
//     stop all members together and lose no synced data.
//   - An operation without a reply may take effect at any later time or never.
//   - A run ends at the first violation. Its directory then has the history, the log
//     output and data of every process, the schedule and a picture.
//   - The seed alone determines the schedule. A second run with the same seed has the
//     same faults, but another history, because the processes behave differently.
//
// The checks:
//
//   - The history of every key is linearizable (porcupine).
//   - Every acknowledged append is in the value once, and no refused one is.
//   - The value of a closed key never changes.
//   - Members recover after every fault.
//   - The group serves while a minority is faulty.
//   - No process ends on its own or reports a broken invariant.
//
// Example:
//
//	s, err := replay.Find("mixed")
//	result, err := replay.Run(ctx, replay.Options{
//		Binary: bin, Dir: dir, Scenario: s, Members: 5, Duration: time.Minute, Seed: 1,
//	})
//	result.WriteText(os.Stdout)
//
// The files:
//
//   - schedule.go, budget.go: the selection of faults and members
//   - faults_*.go: the faults
//   - network.go, namespace.go: the network between members
//   - parts.go: the groups
//   - load.go, book.go: the clients
//   - history.go, check.go: the history and its checks
//   - run.go: the control of a run
//   - report.go, page.go, failure.go: the results
package replay
