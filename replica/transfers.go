package replica

import (
	"fmt"
	"time"

	"diskv/paxos"
	"diskv/replica/internal/transfer"
)

// This file connects package transfer to the core, the log and the snapshots.

const (
	// maxPinnedLog limits the log during a transfer to a member, as a multiple
	// of the size at which a snapshot is due.
	maxPinnedLog = 4
	// busyFor is the time after a request for which copies give way. A receiver learns of requests by heartbeats.
	busyFor = 150 * time.Millisecond
)

// forTransfers returns the part of the outbox that both ends of a transfer see.
func (o *outbox) forTransfers() transfer.Outbox {
	return transfer.Outbox{
		Send: o.send, Event: o.event, Warn: o.warn,
		Read: func(to paxos.ReplicaID, slot paxos.Slot, offset int64, limit int) {
			o.SnapshotReads = append(o.SnapshotReads, SnapshotReadTask{For: to, Slot: slot, Offset: offset, Limit: limit})
		},
		Write: func(s paxos.SnapshotID, offset int64, data []byte, paced bool) {
			o.SnapshotWrite = &SnapshotWriteTask{Snapshot: SnapshotInfo(s), Offset: offset, Data: data, Paced: paced}
		},
	}
}

func (r *Replica) transferFacts() *transfer.Facts {
	now := r.now.Mono
	return &transfer.Facts{
		Now: now, Self: r.id.Index, Others: r.others(), Silent: r.silentFollowers(), Ballot: r.core.Promised(), Leading: r.leading,
		Applied: r.core.Applied(), Limit: r.copyLimit, Busy: now < max(r.workedAt, r.applyLag.movedAt)+busyFor,
		Newest: paxos.SnapshotID(r.snapshots.newest), Sound: r.id.Phase == PhaseMember && r.sound() && r.disk.fault(now) == nil,
		MayPin: r.diskBudget.mayPin(), Written: r.snapshots.written, MaxLog: r.snapshots.pinnedLimit(r.leading),
		Window: transfer.Window(r.reports.resources.MemoryLimit),
	}
}

// silentFollowers returns [transfer.Facts.Silent], which is empty unless this member leads.
func (r *Replica) silentFollowers() paxos.Members {
	if !r.leading {
		return 0
	}
	return r.others().Where(func(id paxos.ReplicaID) bool {
		_, answeredAt := r.core.Match(id)
		return r.now.Mono >= answeredAt+transfer.AliveFor
	})
}

// SetCopyLimit caps the bytes per second with which this member sends snapshots, and receives them; 0: no cap.
func (r *Replica) SetCopyLimit(bytesPerSecond int64) { r.copyLimit = bytesPerSecond }

// startTransfer gets a snapshot to a member that needs slots which the log no longer holds.
func (r *Replica) startTransfer(to paxos.ReplicaID) {
	if newest := r.snapshots.newest.Slot; newest+1 < r.core.LogStart() {
		panic(fmt.Sprintf("replica %d: log starts at %d, newest snapshot is of slot %d", r.id.Index, r.core.LogStart(), newest))
	}
	if r.lowDisk.withhold(r.now.Mono, to, &r.diskReports.of[to], r.Members().Voters) {
		return
	}
	r.transfers.Supply(r.transferFacts(), to, r.core.LogStart()-1)
	r.reports.sendAt = r.now.Mono // the others need news about the copy
}

// SnapshotRead answers a SnapshotReadTask.
func (r *Replica) SnapshotRead(task SnapshotReadTask, data []byte, err error) {
	r.transfersEnded(r.transfers.OnRead(r.transferFacts(), task.For, task.Slot, task.Offset, data, err))
}

// transfersEnded lets the core send entries to some members again, and drops what was kept for them.
func (r *Replica) transfersEnded(to paxos.Members) {
	for id := range to.All() {
		r.core.SnapshotEnded(id)
		r.dropCovered()
	}
}

// onTransferMessage takes the messages of both ends.
func (r *Replica) onTransferMessage(e paxos.Envelope) {
	switch m := e.Message.(type) {
	case paxos.SnapshotAck:
		installed := r.transfers.OnAck(r.transferFacts(), e.From, m)
		if installed != 0 {
			r.core.SnapshotInstalled(e.From, m.Slot)
		}
		r.transfersEnded(installed)
	case paxos.SnapshotReferral:
		if r.others().Has(m.Source) {
			r.onOffer(e.From, transfer.Offer{Snapshot: m.Snapshot, Source: m.Source, Ballot: m.Ballot})
		}
	case paxos.SnapshotChunk:
		if len(m.Data) == 0 {
			r.onOffer(e.From, transfer.Offer{Snapshot: m.Snapshot(), Source: e.From, Ballot: m.Ballot})
		}
		if !r.healing.active {
			r.download.OnChunk(r.transferFacts(), e.From, m)
		}
	}
}

// onOffer begins a copy if the leader has sent the offer. A snapshot that is not needed counts as installed.
func (r *Replica) onOffer(from paxos.ReplicaID, o transfer.Offer) {
	leader, known := r.core.LeaderID()
	switch {
	case r.healing.active || !known || leader != from || o.Ballot.Less(r.core.Promised()):
	case r.needsSnapshot(o.Snapshot.Slot):
		r.download.OnOffer(r.transferFacts(), o)
	default:
		r.download.Installed(o, paxos.Only(from))
	}
}

// tickSnapshots runs the timers of the transfers, and ends old holds.
func (r *Replica) tickSnapshots() {
	if r.deletionHolds.expire(r.time()) {
		r.dropCovered()
	}
	if r.transfers.Receivers() != 0 {
		r.transfersEnded(r.transfers.Tick(r.transferFacts()))
	}
	if r.keptLog.active {
		drop := r.keptLog.lower(r.now.Mono, r.transfers.LowestSlot(r.snapshots.newest.Slot), r.core, r.others())
		if drop >= r.core.LogStart() {
			r.dropCovered()
		}
	}
	if r.digests.reload == nil { // a member with a wrong state applies the log, and still needs its copy
		r.download.ForgetFailure(r.core.Applied())
	}
	if r.Loading() && r.leading {
		r.core.TransferLeadership()
	}
	if r.download.Active() && !r.download.Busy() {
		r.tickDownload()
	}
}

// tickDownload ends a copy that late entries have made useless, or whose source has stopped with its leadership.
func (r *Replica) tickDownload() {
	f, o := r.transferFacts(), r.download.Offer()
	fromLeader := r.hasLeader && r.leader == o.Source
	if r.leading || !r.needsSnapshot(o.Snapshot.Slot) || f.Window == 0 && !fromLeader {
		r.download.End()
		return
	}
	r.download.Tick(f, fromLeader)
}

// needsSnapshot reports whether a snapshot of a slot is ahead of the state, or can replace a
// state that a majority contradicts. It cannot while a snapshot of that state is on its way to the disk.
func (r *Replica) needsSnapshot(s paxos.Slot) bool {
	l := r.digests.reload
	return s > r.core.Applied() || l != nil && s >= l.from && r.snapshots.taking == nil
}
