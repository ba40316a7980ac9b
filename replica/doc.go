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
// # The ways to lose a disk
//
// A member that loses its disk moves its files into quarantine, and votes again only as a new incarnation. So a loss never
// overrules a chosen slot, but too many losses stop the group. Data that may be sound therefore goes only with the group's
// permit. A damaged value is no lost disk, and neither are damaged files that a running member can write again.
// If it has no sound state to write them from, it starts again, and one of these rows applies.
//
//	cause                              decided in            why that is safe
//	---------------------------------  --------------------  ----------------------------------------------------------------
//	the directory is empty             forming.go            nothing is left to give up; only a member with a leader says so
//	IDENTITY, the log or the snapshot  package datadir       the member cannot know its votes, so it has no choice
//	  is missing or has wrong bytes
//	an old copy of the disk            rollback_detector.go  a peer or a chosen Rejoin proves that it has forgotten votes
//	an old copy of a single node       old_copy.go           its log ends before the group grew; otherwise it keeps its files
//	restored again after a start       forming.go            its group has run with another disk, and the backup still exists
//	no space for a copy, even without  discard_permit.go     the permit: a quorum of other holders has each slot with its vote
//	  the value files
//	the disk cannot read IDENTITY,     unreadable.go         the permit, which begins after the member's last vote
//	  the log or the snapshot
//	the same, with two voters          unreadable.go         the partner was in every quorum, and neither lags nor copies
//
// A member that needs space for a copy gives up only its value files, if that is enough. This is no lost disk, and
// needs no permit: it keeps its log and its vote, and the source of the copy has verified a newer snapshot (discard_values.go).
//
// A member deletes its quarantine only with a permit too. In each of the last three rows, the others first verify their
// files (verification.go), so that the member does not give up the last intact copy of a value. holders.go says who counts for a permit.
// If the others cannot apply the log without it, a member goes back to a snapshot in its quarantine, but never to its votes (quarantined.go).
//
// A member that was away fetches the log that the others have kept for it (kept_log.go), or else a copy. A follower with a low
// disk asks for a copy when the data has shrunk (low_disk.go). One budget divides the free disk space among all jobs
// (disk_budget.go). A member that was restored from a backup votes only after all members have met (restored.go).
//
// # Use
//
// A Replica is not safe for concurrent use. It starts no goroutine, except for the coroutine
// of [Options.PauseWork].
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package replica
