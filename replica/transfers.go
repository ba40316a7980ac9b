package replica

import (
	"fmt"
	"time"

	"diskv/paxos"
)

// A member that has been away may need slots that the leader's log no longer holds. It could never catch
// up, so the leader sends it the newest snapshot, one chunk at a time. Each acknowledgement names the
// receiver's offset, so a lost chunk or a restart costs only the missing part. The leader keeps the
// file, and the log after it, until the transfer ends.

const (
	// chunkBytes is the size of the piece of a snapshot in one message.
	chunkBytes = 1 << 20
	// resendAfter is the time after which an unanswered chunk is sent again.
	resendAfter = time.Second
	// transferTimeout is the time after which an unanswered transfer ends.
	transferTimeout = 30 * time.Second
	// maxPinnedLog limits the log during a transfer to a member, as a multiple
	// of the size at which a snapshot is due.
	maxPinnedLog = 4
	// verifiedPerSecond is the least speed, in bytes, at which a member checks a received snapshot.
	verifiedPerSecond = 32 << 20
)

// transfers holds the snapshots that a leader sends.
type transfers struct {
	out *outbox
	to  [paxos.MaxReplicas]*transfer
	// The transfers to each member that have failed since its last success.
	failures [paxos.MaxReplicas]struct {
		count  int
		reason string // of the last one
	}
}

// fail records the reason for the end of a transfer.
func (ts *transfers) fail(to paxos.ReplicaID, reason string) {
	ts.failures[to].count++
	ts.failures[to].reason = reason
}

// problem returns the reason for which transfers to a member keep failing, or nothing.
func (ts *transfers) problem(to paxos.ReplicaID) string {
	if ts.failures[to].count < 2 {
		return ""
	}
	return ts.failures[to].reason
}

// transfer is a snapshot that is being sent to a member.
type transfer struct {
	info    SnapshotInfo
	acked   int64 // bytes that the member has
	reached int64 // the highest offset that it has named; -1: none
	reading bool
	sentAt  time.Duration
	heardAt time.Duration // of the last progress
	written int64         // snapshots.written at the start of the transfer
}

// patience returns the time for which the member may be silent. After the last chunk it checks all that it has received.
func (t *transfer) patience() time.Duration {
	if t.acked+chunkBytes < t.info.Size {
		return transferTimeout
	}
	return transferTimeout + time.Duration(t.info.Size/verifiedPerSecond)*time.Second
}

const silentReceiver = "the member takes no further data"

// obstacle returns the reason why the transfer must end, or nothing; see [transfers.tick].
func (t *transfer) obstacle(now time.Duration, pinnedFrom int64, affordable paxos.Slot) string {
	switch {
	case now >= t.heardAt+t.patience():
		return silentReceiver
	case t.written < pinnedFrom:
		return "the writes are faster than the copy"
	case t.info.Slot < affordable:
		return "the disk of the leader has no space for the writes during a copy"
	}
	return ""
}

// receivers returns the members with a transfer.
func (ts *transfers) receivers() paxos.Members {
	return paxos.FirstMembers(paxos.MaxReplicas).Where(func(id paxos.ReplicaID) bool { return ts.to[id] != nil })
}

// lowestSlot returns the lowest slot among the newest snapshot and those that are being sent.
func (ts *transfers) lowestSlot(newest paxos.Slot) paxos.Slot {
	for id := range ts.receivers().All() {
		newest = min(newest, ts.to[id].info.Slot)
	}
	return newest
}

// start offers a snapshot. written counts the bytes that the log has got so far.
func (ts *transfers) start(now time.Duration, b paxos.Ballot, to paxos.ReplicaID, info SnapshotInfo, written int64) {
	ts.to[to] = &transfer{info: info, reached: -1, heardAt: now, written: written}
	ts.out.event("sending a snapshot", "peer", to, "slot", info.Slot, "bytes", info.Size)
	ts.sendChunk(now, b, to, nil)
}

func (ts *transfers) sendChunk(now time.Duration, b paxos.Ballot, to paxos.ReplicaID, data []byte) {
	t := ts.to[to]
	t.sentAt = now
	ts.out.send(to, paxos.SnapshotChunk{
		Ballot: b, Slot: t.info.Slot, Digest: t.info.Digest, Size: uint64(t.info.Size), Offset: uint64(t.acked), Data: data,
	})
}

// onAck requests the read of the next piece. It reports whether the member has installed the snapshot.
func (ts *transfers) onAck(now time.Duration, from paxos.ReplicaID, m paxos.SnapshotAck) (installed bool) {
	t := ts.to[from]
	if t == nil || m.Slot != t.info.Slot || m.Digest != t.info.Digest || m.Offset > uint64(t.info.Size) {
		return false
	}
	if int64(m.Offset) > t.reached { // a member that begins again and again must not keep the files for ever
		t.reached = int64(m.Offset)
		t.heardAt = now
	}
	if ts.failures[from].reason == silentReceiver { // it was down, or has made room
		ts.failures[from].count = 0
	}
	switch {
	case m.Installed:
		ts.failures[from].count = 0
		ts.out.event("snapshot sent", "peer", from, "slot", t.info.Slot)
	case t.reading || int64(m.Offset) == t.info.Size: // the piece is being read, or the member is loading the snapshot
	default:
		t.acked, t.reading = int64(m.Offset), true
		ts.out.SnapshotReads = append(ts.out.SnapshotReads, SnapshotReadTask{For: from, Slot: t.info.Slot, Offset: t.acked, Limit: chunkBytes})
	}
	return m.Installed
}

// endRead reports whether a transfer has waited for this read.
func (ts *transfers) endRead(task SnapshotReadTask) bool {
	t := ts.to[task.For]
	if t == nil || t.info.Slot != task.Slot || t.acked != task.Offset || !t.reading {
		return false
	}
	t.reading = false
	return true
}

// tick repeats lost chunks. It returns the members whose transfers must end, because they make no progress,
// began before the log had got pinnedFrom bytes, or keep a snapshot below the slot affordable.
func (ts *transfers) tick(now time.Duration, b paxos.Ballot, pinnedFrom int64, affordable paxos.Slot) (dead paxos.Members) {
	for id := range ts.receivers().All() {
		t := ts.to[id]
		switch reason := t.obstacle(now, pinnedFrom, affordable); {
		case reason != "":
			ts.out.event("transfer of a snapshot given up", "peer", int(id), "slot", t.info.Slot, "because", reason)
			ts.fail(id, reason)
			dead = dead.With(id)
		case !t.reading && now >= t.sentAt+resendAfter:
			ts.sendChunk(now, b, id, nil)
		}
	}
	return dead
}

// startTransfer offers the newest snapshot to a member that needs slots which
// the log no longer holds.
func (r *Replica) startTransfer(to paxos.ReplicaID) {
	s := &r.snapshots
	if s.newest.Slot+1 < r.core.LogStart() {
		panic(fmt.Sprintf("replica %d: log starts at %d, newest snapshot is of slot %d", r.id.Index, r.core.LogStart(), s.newest.Slot))
	}
	r.transfers.start(r.now.Mono, r.core.Promised(), to, s.newest, s.written)
}

// SnapshotRead answers a SnapshotReadTask.
func (r *Replica) SnapshotRead(task SnapshotReadTask, data []byte, err error) {
	switch {
	case !r.transfers.endRead(task):
	case err != nil:
		r.out.warn("snapshot could not be read", "slot", task.Slot, "error", err.Error())
		r.transfers.fail(task.For, "the leader cannot read its snapshot")
		r.endTransfers(paxos.Only(task.For))
	default:
		r.transfers.sendChunk(r.now.Mono, r.core.Promised(), task.For, data)
	}
}

// endTransfers ends the transfers to some members, complete or not.
func (r *Replica) endTransfers(to paxos.Members) {
	for id := range (to & r.transfers.receivers()).All() {
		r.transfers.to[id] = nil
		r.core.SnapshotEnded(id)
		r.dropCovered()
	}
}

// tickSnapshots repeats lost chunks, and ends dead transfers and old holds.
func (r *Replica) tickSnapshots() {
	if r.undo.expire(r.time()) {
		r.dropCovered()
	}
	if s := &r.snapshots; r.transfers.receivers() != 0 {
		var affordable paxos.Slot
		if !r.account.mayPin() { // the member keeps the value files that it has, and gets the newest snapshot
			affordable = s.newest.Slot
		}
		r.endTransfers(r.transfers.tick(r.now.Mono, r.core.Promised(), s.written-s.pinnedLimit(r.leading), affordable))
	}
	if r.keptLog.active {
		drop := r.keptLog.lower(r.now.Mono, r.transfers.lowestSlot(r.snapshots.newest.Slot), r.core, r.others(), r.standings.inUse(r.levels.group))
		if drop >= r.core.LogStart() {
			r.dropCovered()
		}
	}
	r.download.forgetFailure(r.core.Applied())
	if r.Loading() && r.leading {
		r.core.TransferLeadership()
	}
	if in := r.download.incoming; in != nil && !in.busy {
		// The next leader offers another snapshot, or the same one again. An
		// abandoned transfer must not keep this replica from taking its own
		// snapshots, or from serving. Late entries may also have made it useless.
		id, ok := r.core.LeaderID()
		if !ok || id != in.from || !r.needsSnapshot(in.info.Slot) || r.now.Mono >= in.fedAt+transferTimeout {
			r.download.incoming = nil
		}
	}
}

// needsSnapshot reports whether the leader's snapshot of a slot is ahead of the state, or can replace a
// state that a majority contradicts. It cannot while a snapshot of that state is on its way to the disk.
func (r *Replica) needsSnapshot(s paxos.Slot) bool {
	l := r.digests.reload
	return s > r.core.Applied() || l != nil && s >= l.from && r.snapshots.taking == nil
}
