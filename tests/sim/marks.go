package sim

import (
	"fmt"
	"strings"
)

// Mark identifies an event in a run that a test may require.
type Mark int

// The events that a run counts.
const (
	MarkFormed               Mark = iota // a member stored the genesis
	MarkCrash                            // a process crashed
	MarkCrashForming                     // ... before it was a member
	MarkCrashInOutput                    // ... between two fields of an output
	MarkCrashAll                         // every process died at once
	MarkUnsyncedLost                     // a crash took records that were not synced
	MarkUnsyncedKept                     // unsynced records survived a crash
	MarkTornBatch                        // ... but only the first part of a batch
	MarkCleanStop                        // a leader transferred its leadership and stopped
	MarkPause                            // a process paused
	MarkPartition                        // the network split into two parts
	MarkOneWay                           // a link failed in one direction
	MarkIsolated                         // a member was isolated from all others
	MarkDiskStall                        // a disk stalled
	MarkMessageLost                      // a message was lost
	MarkMessageDoubled                   // a message arrived twice
	MarkMessageLate                      // a message arrived much later
	MarkElected                          // a member became leader
	MarkStoodDown                        // a candidate lacked slots that its voter had dropped
	MarkPreVoteRefused                   // a pre-vote was refused
	MarkNack                             // a ballot was refused
	MarkPromisePaged                     // a promise took more than one page
	MarkReproposed                       // a value was accepted under a second ballot
	MarkOverwritten                      // another value replaced an accepted one
	MarkGap                              // an Accept began after a gap in the member's log
	MarkTakeover                         // a leader asked another member to take over
	MarkLogRead                          // a leader read entries for a member from its disk
	MarkLogReadEmpty                     // ... but the disk no longer held them
	MarkSnapshotTaken                    // a snapshot was written
	MarkSnapshotFailed                   // a snapshot could not be written
	MarkLogDropped                       // a segment of the log was dropped
	MarkTransfer                         // a snapshot was offered to a member
	MarkTransferPieces                   // a part of a snapshot was written
	MarkTransferResumed                  // a transfer resumed an earlier one
	MarkTransferFailed                   // a part could not be read or written
	MarkTransferEnded                    // a transfer was abandoned
	MarkSnapshotInstalled                // a snapshot replaced the state
	MarkReplay                           // a member replayed its log
	MarkReplayFromSnapshot               // ... after loading a snapshot
	MarkWriteDone                        // a command was executed
	MarkReadDone                         // a read was confirmed
	MarkTimeEntry                        // a read advanced log time
	MarkExpired                          // a client saw that a key had expired
	MarkNotLeader                        // a follower refused a request
	MarkOverloaded                       // a leader refused a request
	MarkUnknown                          // a request had an unknown outcome
	MarkClientTimeout                    // a client stopped waiting for an answer
	MarkTransactionDone                  // a transaction was executed
	MarkTransactionFailed                // ... failed, because its key had changed
	MarkRetryAnswered                    // a retry of a session operation was answered
	MarkFrozen                           // a process froze together with its clock
	MarkDiskLost                         // a member lost its disk
	MarkDiskDamaged                      // ... because its start found damage
	MarkLostAgain                        // ... during its recovery
	MarkSecondLost                       // ... during the recovery of another member
	MarkLostBootstrap                    // ... and started as a member of a new group
	MarkOldCopy                          // an old copy of a disk was restored
	MarkOldCopyFound                     // ... and recognised
	MarkFork                             // an old copy of the current incarnation was restored
	MarkForkFound                        // ... and recognised, because the others remembered the disk
	MarkRejoinChosen                     // a Rejoin was chosen
	MarkReadmittedByLog                  // a recovering member was readmitted by its log
	MarkReadmittedBySnapshot             // ... by a snapshot
	MarkHeldBack                         // a message was delayed while its sender may lose its disk
	MarkDeadPromise                      // a promise from a lost disk reached its candidate
	MarkDeadVote                         // another vote from a lost disk reached its leader
	MarkLateRequest                      // a request for readmission arrived too late
	MarkAmbush                           // an ambush was completed
	MarkMajorityLost                     // a majority lost its disks at once
	MarkClockJump                        // a wall clock jumped by minutes to years
	MarkTimeLeap                         // ... and advanced log time, as all voters had been down
	MarkTimeLeft                         // a client saw the right time to live
	MarkDateKept                         // ... of a key that ends at a date
	MarkLocked                           // a client got a lock
	MarkTolerated                        // the other members served after some had died at the end

	// In runs with several groups.

	MarkConfigMade           // the shardmasters created a config
	MarkConfigured           // the operator received an answer
	MarkConfigChanged        // ... that another config is newer
	MarkConfigureAgain       // the operator repeated a command with an unknown outcome
	MarkFirstConfig          // a group took its first config
	MarkConfigTaken          // a group took a config
	MarkConfigsSkipped       // ... and skipped some that gave it no shards
	MarkConfigFromFollower   // a shardmaster answered with a config as a follower
	MarkChunk                // a chunk of a stream was installed
	MarkStreamEnded          // ... the last one
	MarkStreamInPieces       // ... of several
	MarkStaleChunk           // a chunk was refused as a duplicate or out of order
	MarkStaleConfig          // a config was refused as a duplicate
	MarkServedLeaving        // a command was executed on a leaving shard before its freeze
	MarkBatchWanted          // a leader was asked for a batch before its freeze
	MarkFurtherBatch         // another batch of the same stream was frozen
	MarkFrozenLater          // ... after the group had taken the next config
	MarkStaleFreeze          // a freeze was refused as a duplicate or out of order
	MarkDiedBetweenBatches   // a leader died after its group had frozen some of its batches
	MarkStray                // a leader repeated a proposal for a migration, or made it too early
	MarkReleased             // a group released the shards kept for another one
	MarkReleasedAfterRestart // ... by a leader that started after their freeze
	MarkMovedBack            // a shard returned while its old copy was still kept
	MarkGiverCrashed         // a leader died in the middle of an outgoing stream
	MarkTakerCrashed         // a leader died in the middle of an incoming stream
	MarkDiskLostInMove       // a member lost its disk while its group moved shards
	MarkPulledFromFollower   // a follower provided a chunk
	MarkPulledTooEarly       // a member was asked for a chunk before it had the config
	MarkPulledTooLate        // ... after it had released the shards
	MarkTransactionMoved     // a transaction reached another group than its watch
	MarkCallLost             // a message between groups was lost
	MarkCallDoubled          // a request between groups arrived twice
	MarkApart                // a group was isolated from all others
	MarkHalted               // all members of a group were down for a while
	MarkServedElsewhere      // another group served a shard
	MarkRedirected           // a client was redirected to another group
	MarkAwaited              // a client asked for a shard in transit
	MarkRefusedInLog         // a command was refused at its execution, because its shard had moved
	MarkRetryElsewhere       // another group than the first answered a retry of a session operation
	MarkSessionAhead         // a group refused a session from the log time of a group far ahead
	MarkLateRefused          // a late copy of a session operation was refused
	MarkLateRefusedElsewhere // ... by another group than the first
	markCount
)

// oneGroup is the first mark that only runs with several groups set.
const oneGroup = MarkConfigMade

var markNames = [markCount]string{
	MarkFormed: "formed", MarkCrash: "crash", MarkCrashForming: "crash while forming",
	MarkCrashInOutput: "crash inside an output", MarkCrashAll: "crash of all",
	MarkUnsyncedLost: "unsynced lost", MarkUnsyncedKept: "unsynced kept", MarkTornBatch: "batch torn",
	MarkCleanStop: "clean stop", MarkPause: "pause", MarkPartition: "partition", MarkOneWay: "one-way cut",
	MarkIsolated: "isolated", MarkDiskStall: "disk stall", MarkMessageLost: "message lost",
	MarkMessageDoubled: "message doubled", MarkMessageLate: "message late", MarkElected: "elected",
	MarkStoodDown: "candidate stood down", MarkPreVoteRefused: "pre-vote refused", MarkNack: "nack",
	MarkPromisePaged: "promise paged", MarkReproposed: "re-proposed", MarkOverwritten: "overwritten",
	MarkGap: "gap", MarkTakeover: "takeover", MarkLogRead: "log read", MarkLogReadEmpty: "log read empty",
	MarkSnapshotTaken: "snapshot taken", MarkSnapshotFailed: "snapshot failed", MarkLogDropped: "log dropped",
	MarkTransfer: "transfer", MarkTransferPieces: "transfer in pieces", MarkTransferResumed: "transfer resumed",
	MarkTransferFailed: "transfer failed", MarkTransferEnded: "transfer given up",
	MarkSnapshotInstalled: "snapshot installed", MarkReplay: "replay", MarkReplayFromSnapshot: "replay from snapshot",
	MarkWriteDone: "write done", MarkReadDone: "read done",
	MarkTimeEntry: "time entry", MarkExpired: "expiry seen", MarkNotLeader: "not leader",
	MarkOverloaded: "overloaded", MarkUnknown: "unknown", MarkClientTimeout: "client timeout",
	MarkRetryAnswered: "retry answered", MarkTransactionDone: "transaction done", MarkTransactionFailed: "transaction failed",
	MarkFrozen: "frozen", MarkDiskLost: "disk lost", MarkDiskDamaged: "disk damaged",
	MarkLostAgain: "lost while recovering", MarkSecondLost: "second disk lost",
	MarkLostBootstrap: "lost with bootstrap", MarkOldCopy: "old copy put back", MarkOldCopyFound: "old copy found out",
	MarkFork: "forked copy put back", MarkForkFound: "forked copy found out",
	MarkRejoinChosen: "rejoin chosen", MarkReadmittedByLog: "readmitted by log", MarkReadmittedBySnapshot: "readmitted by snapshot",
	MarkHeldBack: "message held back", MarkDeadPromise: "dead promise", MarkDeadVote: "dead vote",
	MarkLateRequest: "late request", MarkAmbush: "ambush", MarkMajorityLost: "majority lost", MarkClockJump: "clock jump", MarkTimeLeap: "log time leapt", MarkTimeLeft: "time left", MarkDateKept: "date kept", MarkLocked: "locked",
	MarkTolerated:  "tolerated",
	MarkConfigMade: "config made", MarkConfigured: "configured", MarkConfigChanged: "config changed meanwhile",
	MarkConfigureAgain: "configured again", MarkFirstConfig: "first config", MarkConfigTaken: "config taken",
	MarkConfigsSkipped: "configs skipped", MarkConfigFromFollower: "config from a follower", MarkChunk: "chunk",
	MarkStreamEnded: "stream ended", MarkStreamInPieces: "stream in pieces", MarkStaleChunk: "stale chunk",
	MarkStaleConfig: "stale config", MarkServedLeaving: "served while leaving", MarkBatchWanted: "batch wanted",
	MarkFurtherBatch: "further batch", MarkFrozenLater: "frozen after the next config", MarkStaleFreeze: "stale freeze",
	MarkDiedBetweenBatches: "died between batches", MarkStray: "stray proposal", MarkReleased: "released", MarkReleasedAfterRestart: "released after a restart",
	MarkMovedBack: "moved back", MarkGiverCrashed: "giver crashed", MarkTakerCrashed: "taker crashed",
	MarkDiskLostInMove: "disk lost in a move", MarkPulledFromFollower: "pulled from a follower",
	MarkPulledTooEarly: "pulled too early", MarkPulledTooLate: "pulled too late", MarkTransactionMoved: "transaction moved", MarkCallLost: "call lost",
	MarkCallDoubled: "call doubled", MarkApart: "group cut off", MarkHalted: "group halted", MarkServedElsewhere: "served elsewhere",
	MarkRedirected: "redirected", MarkAwaited: "awaited", MarkRefusedInLog: "refused in the log",
	MarkRetryElsewhere: "retry answered elsewhere", MarkSessionAhead: "session ahead", MarkLateRefused: "late copy refused",
	MarkLateRefusedElsewhere: "late copy refused elsewhere",
}

func (m Mark) String() string { return markNames[m] }

// Marks counts the events of a run.
type Marks [markCount]int

// Add adds the counts of o.
func (m *Marks) Add(o *Marks) {
	for i, n := range o {
		m[i] += n
	}
}

// rare reports whether a mark is optional in a test with several groups. No such run loses
// a majority, and only one or two in a thousand skip configs.
func (m Mark) rare() bool { return m == MarkMajorityLost || m == MarkConfigsSkipped }

// Missing returns the marks with a count of 0. groups selects the marks of runs with
// several groups.
func (m *Marks) Missing(groups bool) []Mark {
	var out []Mark
	for i, n := range m {
		if n == 0 && (groups && !Mark(i).rare() || !groups && Mark(i) < oneGroup) {
			out = append(out, Mark(i))
		}
	}
	return out
}

func (m *Marks) String() string {
	var b strings.Builder
	for i, n := range m {
		fmt.Fprintf(&b, "%24s %d\n", Mark(i), n)
	}
	return b.String()
}
