package replica

import (
	"errors"
	"fmt"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica/internal/transfer"
)

// The data may take most of a member's memory, so a received snapshot does not fit beside the state that it
// replaces. The member therefore verifies the file, drops its state, and only then loads. That loses nothing: the file is
// durable by then, and a restart would begin with it too.
//
// Meanwhile the machine is vacant. It executes nothing and gives no image, so the applied slot stands still, and the
// snapshot stays as necessary as it was. The member keeps its log and its vote, and forwards its clients' commands.

// SnapshotVerified answers a SnapshotWrite that has completed its file. The file is durable, and has this header.
func (r *Replica) SnapshotVerified(h SnapshotHeader) {
	in := r.download.Offer()
	r.download.Verified()
	info := SnapshotInfo(in.Snapshot)
	state, ok := r.admitSnapshot(info, h)
	switch {
	case !ok:
		r.download.End()
	case !r.needsSnapshot(info.Slot): // late entries have overtaken it
		r.download.End()
		r.install(in, &LoadedSnapshot{Header: h}, state)
		r.values.countUnused(info)
	default:
		r.dropState()
		r.exec.abandoned = false
		r.out.SnapshotLoad = &info
	}
}

// dropState makes the machine vacant.
func (r *Replica) dropState() {
	if r.exec.vacant {
		return
	}
	r.Close()
	r.exec.vacant = true
	r.values.use(nil)
	if m := r.machine.dropping; m != nil {
		m.DropKeys()
	}
}

// Receiving reports whether a copy of a snapshot is under way. When it ends without a load, the driver may free its memory.
func (r *Replica) Receiving() bool { return r.download.Active() }

// Loading reports whether the replica has dropped its state, and waits for a SnapshotLoad.
func (r *Replica) Loading() bool { return r.exec.vacant && !r.exec.abandoned }

// suspect reports whether the state is incomplete or about to be replaced, and must serve nobody.
func (r *Replica) suspect() bool {
	return r.digests.reload != nil || r.exec.vacant || r.values.incomplete()
}

// SnapshotWritten answers a SnapshotWrite or a SnapshotLoad. The file now has offset bytes. If it
// is complete, loaded is its content. After an error of a write the transfer restarts at
// the offset that the next task reports. After an error of a load the process must end.
func (r *Replica) SnapshotWritten(offset int64, loaded *LoadedSnapshot, err error) {
	if errors.Is(err, release.ErrOther) {
		r.outdated = err
	} else if err != nil && r.Loading() {
		r.outdated = fmt.Errorf("%w; this member has dropped its state for that snapshot: start it again", err)
	}
	in := r.download.Offer()
	switch {
	case errors.Is(err, release.ErrOther): // the process ends
	case err != nil:
		r.download.Fail(r.transferFacts(), r.lowDisk.withoutFutileDiscard(r.now.Mono, err, r.Members().Voters))
	case loaded == nil:
		begun := r.download.Written(r.transferFacts(), offset)
		if begun {
			r.reports.sendAt = r.now.Mono // the others need news about the copy
		}
	default:
		r.download.End()
		if state, ok := r.admitSnapshot(SnapshotInfo(in.Snapshot), loaded.Header); ok {
			r.install(in, loaded, state)
		}
	}
}

// admitSnapshot checks the header of a received snapshot, and takes its feature level.
func (r *Replica) admitSnapshot(offered SnapshotInfo, h SnapshotHeader) (state paxos.HardState, ok bool) {
	state, err := paxos.DecodeHardState(h.State)
	switch {
	case errors.Is(err, release.ErrOther):
		r.outdated = err
	case err != nil:
		r.out.warn("received snapshot has no valid state", "slot", offered.Slot, "error", err.Error())
	case h.Slot != offered.Slot:
		r.out.warn("received snapshot is not the one that was offered", "slot", offered.Slot, "got", h.Slot)
	default:
		err = r.levels.set(h.Level)
		if err == nil {
			return state, true
		}
		r.outdated = err
	}
	return state, false
}

// install replaces the state by a received snapshot, unless that is needless by now. h is the hard state in its header.
func (r *Replica) install(in transfer.Offer, loaded *LoadedSnapshot, h paxos.HardState) {
	info := SnapshotInfo(in.Snapshot)
	r.transfersEnded(r.transfers.End(r.transfers.Sending())) // the log after their snapshots gets a gap
	r.deletionHolds.consider(r.time(), r.snapshots.newest.Slot)
	// A replay from a hold would reach entries that the snapshot overrules, or start from a wrong state.
	misleading := r.core.Last() >= info.Slot || r.digests.reload != nil
	if info.Slot <= r.core.Applied() && r.needsSnapshot(info.Slot) {
		r.replaceState(loaded)
		r.snapshots.work = 0
		r.deletionHolds.interrupt(info.Slot, misleading)
		r.out.event("the state was replaced by the leader's", "slot", info.Slot)
		r.snapshots.newest = SnapshotInfo{} // the newest snapshot has the old state
	} else if r.core.InstallState(info.Slot, in.Ballot, h) {
		retryAt := r.digests.retryAt
		if r.digests.reload != nil {
			retryAt = r.now.Mono + reloadPause
		}
		r.replaceMachine(loaded.Machine)
		r.digests = digests{chain: loaded.Header.Digest, retryAt: retryAt}
		times := loaded.Header
		times.LogTime = max(times.LogTime, r.clock.Applied())
		r.restoreClock(times)
		r.exec, r.receipts = execution{}, receipts{}
		r.out.event("snapshot installed", "slot", info.Slot, "bytes", info.Size)
		r.snapshots.applied(info.Slot)
		r.snapshots.covered(r.machine.snapshotBytes())
		r.deletionHolds.interrupt(info.Slot, misleading)
		r.out.Roll = true
	}
	r.sender.Installed(new(r.senderFacts()))
	if r.snapshots.newest.Slot < info.Slot {
		r.snapshots.newest = info
		r.dropCovered()
	}
	told := paxos.Only(in.Source)
	if r.hasLeader && r.leader != r.id.Index {
		told = told.With(r.leader)
	}
	r.download.Installed(in, told)
	r.updateRole()
}
