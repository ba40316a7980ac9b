package replica

import (
	"time"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

// quarantinedState decides when a member that has lost its disk goes back to a snapshot in its quarantine.
//
// The others may all lack the old version of a value that their logs need, while that snapshot has only the new one. Nobody could
// then apply the log, and nobody could send a copy. But a snapshot has only chosen slots, and no votes. So the member takes it
// like a copy from a peer, and is readmitted like any other one. The others then get their copies from it.
//
// That is the last resort, because the member's old disk is the least trusted one:
//
//  1. A peer keeps asking for a value that this member cannot find.
//  2. The snapshot is ahead of the state of each member.
//  3. The leader knows its slot as chosen. A later one may come from another history.
//
// Package datadir checks the origin of the snapshot, and each of its bytes.
type quarantinedState struct {
	lookAt  time.Duration
	misses  int64 // [fetch.Fetcher.Misses] at the last look
	awaited bool  // they had risen then
}

// quarantineInterval is the time between two looks. The standings of all members arrive within it, and a peer repeats its question.
const quarantineInterval = 2 * memberReportInterval

// look returns the slots of the snapshots that would help the group now, if there are any. applied is the member's own slot,
// and chosen the commit index of its leader.
func (q *quarantinedState) look(now time.Duration, misses int64, applied, chosen paxos.Slot, peers *diskReports) *cold.Slots {
	if now < q.lookAt {
		return nil
	}
	q.lookAt = now + quarantineInterval
	earlier := q.awaited
	q.awaited = misses > q.misses
	q.misses = misses
	if !earlier || !q.awaited {
		return nil
	}
	for id := range paxos.ReplicaID(paxos.MaxReplicas) {
		applied = max(applied, peers.recent(now, id).Copies.Applied)
	}
	if applied >= chosen {
		return nil
	}
	return &cold.Slots{After: uint64(applied), Through: uint64(chosen)}
}
