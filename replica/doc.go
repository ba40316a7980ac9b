// Package replica implements one member of a group as a pure function of its
// inputs. It contains the consensus core, the state machine, the log positions,
// the formation of the group and the snapshots.
//
// It guarantees:
//
//   - A driver can safely do the work in an [Output] in the order of its fields,
//     whatever is lost, repeated or late.
//   - A command is answered as done only after a member has applied it from its
//     own durable log.
//   - The same inputs always give the same outputs.
//
// The driver provides the sockets, the files and the clock. diskvd and the
// simulation have different drivers around the same code:
//
//	r := replica.New(config)            // after a start: with the state of the snapshot
//	for record in log { r.Replay(record) }
//	r.Start(now)
//	for {
//		inputs := take()            // first; an earlier reading of the clock would be too old
//		r.Tick(now)
//		r.Receive(envelope)         // for each: Propose, Read, LogDurable, SnapshotSaved, ...
//		out := r.Output()
//		log.Append(out.Records)     // ends with an input LogDurable(out.Sync)
//		send(out.Messages)
//		hold(out.Sync, out.AfterSync)
//		answer(out.Replies)
//		...                         // the comments of the other fields describe their work
//	}
//
// Each mechanism is a part with its own fields, which gets facts as arguments and puts its effects into an
// outbox. No part sees the Replica. A write passes the sender (submit.go), the leader's intake, its
// proposals and the core, and every member applies it in turns (turn.go). A read passes the stages in reads.go.
//
// A Replica is not safe for concurrent use. It starts no goroutine, except for the coroutine
// of [Options.PauseWork].
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package replica
