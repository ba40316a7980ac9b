// Package paxos is the consensus core of a replica. It implements Multi-Paxos
// as a pure state machine that chooses one value for each slot of the log.
//
// The package guarantees three properties. No slot ever has two chosen values.
// A slot counts as chosen only when a quorum holds its value durably under one
// ballot. Only a leader that still led after a read arrived confirms the read.
// The caller provides the network, the disk and the clock, and interprets
// values and snapshots.
//
// A [Core] is not safe for concurrent use and starts no goroutine. Its inputs
// are messages, the time, completed syncs, proposals and reads. It returns the
// resulting actions in a [Ready]:
//
//	c.Step(envelope)             // or Tick, Propose, Read, Durable, ...
//	apply(c.TakeCommitted())     // or some of them: NextCommitted, MarkApplied
//	rd := c.Ready()
//	log.Append(rd.Entries, rd.HardState)   // one batch; asks for sync number rd.Sync
//	send(rd.Messages)                      // may leave now
//	pending.Add(rd.Sync, rd.AfterSync)     // may leave once sync rd.Sync has ended
//	answer(rd.Reads)
//	...
//	c.Durable(rd.Sync)                     // later, when the sync has ended
//
// The caller does not acknowledge a Ready, because Durable reports completed
// syncs. Decisions take effect in memory at once; only outgoing messages wait
// for a sync. The example runs three cores in this way, and fails their leader.
//
// docs/dev/protocol.md describes the protocol and argues for its safety. Its sources
// are:
//
//   - Lamport, Paxos Made Simple (2001): the two phases.
//   - Chandra, Griesemer and Redstone, Paxos Made Live (2007): a leader that runs
//     phase 1 only once.
//   - Ongaro, Consensus: Bridging Theory and Practice (2014): the pre-vote (9.6),
//     the leadership transfer (3.10) and the read index (6.4).
//   - Moraru, Andersen and Kaminsky, Paxos Quorum Leases (2014): reads at followers.
package paxos
