// Package sim simulates whole replica groups on a virtual clock, with a simulated network,
// disks and clocks. It injects faults and checks the guarantees of the groups.
//
// The packages replica and server/loop implement a member as a pure function, so the simulation runs the
// same rounds as diskvd (round.go). A single number, the seed, decides everything: the size of the
// group, its options, every delay, every loss and every crash.
//
//	res := sim.Run(sim.Options{Seed: 42, Ops: 500}) // Groups: true for several groups
//	if res.Err != nil { ... }       // a violation; the same seed reproduces it
//
// A run has two phases. In the first phase clients work while faults happen:
//
//   - The network loses, duplicates, delays and reorders messages, and isolates members.
//   - Processes stop, freeze and crash at any point.
//   - Disks are slow, lose unsynced data, get lost, return as old copies, and lack room for a copy (cramped.go).
//     They also hang (hangs.go) and fill up (filling.go).
//   - Clocks are wrong.
//   - Commands take time, links have little bandwidth, and memory and disks run low.
//   - Members differ in their builds and options.
//
// In the second phase the faults stop, and the group must agree and serve within a bounded
// time. If a majority has lost its disks, the group must never answer again, and must
// report the reason.
//
// An observer sees every disk and every message and checks them during the run (check.go).
// Afterwards, history.go checks the results of the clients. Marks count the events of a
// run, so a test can prove that rare branches were taken.
//
// A run has one group that owns every shard, or shardmasters and two to four groups. In the
// second case an operator moves shards between the groups, and clients follow them.
// moves.go checks the rules that concern several groups. The first group may form as a plain one
// (conversion.go). One client sends pipelines across shards (pipelines.go).
//
// Clients connect to every member. In a group that owns every shard, plain clients send
// pipelines without sessions (plain.go), whose writes carry reads (riders.go), and workers wait for jobs (workers.go). A light run
// is short, and consists of ambushes on these clients (ambush_clients.go). In some light runs, archivists read and delete
// large values in one pipeline, at a member or behind the proxy, and must lose none (archives.go).
//
// In some runs a steward changes the members meanwhile (steward.go). Messages travel by address,
// and former members keep running (hosts.go).
//
// In half of the runs the members read under leases (leases.go). A run of any kind may keep values on disk (values.go),
// whose reads may fail at all members (outages.go), and the middles of long queues (backlogs.go). In runs about scripts, members try them as reads (trials.go).
// In runs about the proxy, applications reach the group through its decisions (proxy.go).
//
// In other runs a group follows a simulated Redis (source.go), or ends with a machine that is rolled
// back (rollback.go) or with a lost group (disaster.go), which may be restored (restore.go).
//
// The limits of a run are tiny, so that rare events become common: snapshots have a few KiB, queues
// are full, and small commands take the paths of long and large ones (long.go, pieces.go). Each run
// draws its kinds of faults and their rates (plan.go). Some interleavings need a dozen steps, which
// random faults almost never produce. An ambush produces one step by step, while all other faults
// continue (ambush*.go).
//
// The first comment of each check*.go lists its rules. TestChecksBite breaks the rules of a driver
// one at a time, and requires that the checks notice.
//
// To add a fault, add a faultKind and its case in faults.go, and call mark where it has its effect.
// The default test fails if a mark never occurred, so no change can silently remove a branch from the
// simulation. docs/dev/testing.md has the commands and the main limits. The smaller limits are:
//
//   - Workers wait only in a group that owns every shard, has several members, and numbers its commands.
//   - Disks are lost only while a majority, or one of two, remains for every order of the steward that
//     may still take effect, and for the earlier voters until a Change is settled.
//   - An old copy returns across a Change only if no machine has missed that Change.
//   - The shardmasters keep the first addresses of a group, and the address of a free place leads to
//     another member.
//   - A group of a cluster raises its feature level without waiting for the shardmasters.
//   - A blocking command always waits through the replica, so a wait that server gives directly to the dispatcher is not covered.
//     The simulation chooses the logged reads of a pipeline by itself.
//   - min-replicas-to-write and DEBUG SET-ACTIVE-EXPIRE are never set. Members measure their disks at each heartbeat.
//   - No client waits until the groups have copied a script or a user.
//   - No member defragments its heap, because no seed repeats its addresses.
//   - No command exhausts its working memory, and no long read loses its immutable view of the keys.
//   - In runs with leases, clock rates differ by a tenth at most, and a member always notices that it was suspended.
//   - Value files are damaged at all members but one, and at all of them only after the last client has ended. Neither that nor
//     a failed read happens at a single node, or while the members change. Long reads and shard moves do not see these faults.
//   - A member that cannot read its log at a start sends its questions without delay or loss, unless the link is cut.
//     Lasting bad blocks occur only in the tests of server, wal and datadir.
//   - Runs that change the members have no clock jumps, diverging states or lost majority.
//   - After a rollback to an old copy, the full checks apply only if the other members will recognise that copy.
//   - A group that accepts the chunks of a migration out of order may pass 40 seeds. A leader that counts a lost disk's request
//     for a read index is not caught at all. The tests of kv and paxos catch both.
//
// The same seed, number of operations and kind of run give the same run, event by event, on
// every machine. Result.Trace proves it.
package sim
