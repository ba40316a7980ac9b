// Package process runs groups and clusters of real diskvd processes on this machine.
//
//	g := process.StartGroup(t, process.Options{})
//	load := workload.StartTest(t, process.Client(t, g.Public), 8)
//	load.AwaitWrites(100)
//	g.Members[0].Kill()
//	load.AwaitWrites(100)
//	load.Verify()
//
// Programs call [Start]. Tests call [StartGroup] or [StartCluster], which also clean up.
// A member keeps its addresses, its directory and its command line over restarts, also after
// [Group.Add], [Group.Replace] and [Group.Remove]. No process outlives the program that started it,
// even after SIGKILL.
//
// Three packages build on this one:
//
//   - workload: clients, and the checker of their histories
//   - replay: seeded schedules of random faults, for the program crashreplay
//   - scenarios: a test for each scripted failure
package process
