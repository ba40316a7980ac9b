package replica

import (
	"errors"
	"fmt"

	"diskv/internal/release"
	"diskv/paxos"
)

// The data may take most of a member's memory, so a received snapshot does not fit beside the state that it
// replaces. The member therefore verifies the file, drops its state, and only then loads. That loses nothing: the file is
// durable by then, and a restart would begin with it too.
//
// Meanwhile the machine is vacant. It executes nothing and gives no image, so the applied slot stands still, and the
// snapshot stays as necessary as it was. The member keeps its log and its vote, and forwards its clients' commands.

// SnapshotVerified answers a SnapshotWrite that has completed its file. The file is durable, and has this header.
func (r *Replica) SnapshotVerified(h SnapshotHeader) {
	in := r.download.incoming
	r.download.failure = copyFailure{}
	state, ok := r.admitSnapshot(in.info, h)
	switch {
	case !ok:
		r.download.incoming = nil
	case !r.needsSnapshot(in.info.Slot): // late entries have overtaken it
		r.download.incoming = nil
		r.install(in, &LoadedSnapshot{Header: h}, state)
		r.values.countUnused(in.info)
	default:
		r.dropState()
		r.exec.abandoned = false
		r.out.SnapshotLoad = new(in.info)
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

// Loading reports whether the replica has dropped its state, and waits for a SnapshotLoad.
func (r *Replica) Loading() bool { return r.exec.vacant && !r.exec.abandoned }

// suspect reports whether the state is about to be replaced, and must serve nobody.
func (r *Replica) suspect() bool { return r.digests.reload != nil || r.exec.vacant }

// SnapshotWritten answers a SnapshotWrite or a SnapshotLoad. The file now has offset bytes. If it
// is complete, loaded is its content. After an error of a write the transfer restarts at
// the offset that the next task reports. After an error of a load the process must end.
func (r *Replica) SnapshotWritten(offset int64, loaded *LoadedSnapshot, err error) {
	if errors.Is(err, release.ErrOther) {
		r.outdated = err
	} else if err != nil && r.Loading() {
		r.outdated = fmt.Errorf("%w; this member has dropped its state for that snapshot: start it again", err)
	}
	if in := r.download.written(r.now.Mono, r.core.Applied(), offset, loaded != nil, err); in != nil {
		if state, ok := r.admitSnapshot(in.info, loaded.Header); ok {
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
func (r *Replica) install(in *incoming, loaded *LoadedSnapshot, h paxos.HardState) {
	r.undo.consider(r.time(), r.snapshots.newest.Slot)
	// A replay from a hold would reach entries that the snapshot overrules, or start from a wrong state.
	misleading := r.core.Last() >= in.info.Slot || r.digests.reload != nil
	if in.info.Slot <= r.core.Applied() && r.needsSnapshot(in.info.Slot) {
		r.replaceState(loaded)
		r.snapshots.work = 0
		r.undo.interrupt(in.info.Slot, misleading)
		r.out.event("the state was replaced by the leader's", "slot", in.info.Slot)
		r.snapshots.newest = SnapshotInfo{} // the newest snapshot has the old state
	} else if r.core.InstallState(in.info.Slot, in.ballot, h) {
		retryAt := r.digests.retryAt
		if r.digests.reload != nil {
			retryAt = r.now.Mono + reloadPause
		}
		r.replaceMachine(loaded.Machine)
		r.digests = digests{chain: loaded.Header.Digest, retryAt: retryAt}
		r.clock.Restore(max(r.clock.Applied(), loaded.Header.LogTime), loaded.Header.WallOffset)
		r.machine.SetWallOffset(r.clock.Offset())
		r.exec, r.receipts = execution{}, receipts{}
		r.out.event("snapshot installed", "slot", in.info.Slot, "bytes", in.info.Size)
		r.snapshots.applied(in.info.Slot)
		r.snapshots.covered(r.machine.snapshotBytes())
		r.undo.interrupt(in.info.Slot, misleading)
		r.out.Roll = true
	}
	r.sender.Installed(new(r.senderFacts()))
	if r.snapshots.newest.Slot < in.info.Slot {
		r.snapshots.newest = in.info
		r.dropCovered()
	}
	r.download.ack(in, in.info.Size, true)
	r.updateRole()
}
