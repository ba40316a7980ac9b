package datadir

import (
	"errors"
	"fmt"
	"io/fs"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/sys/throttle"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
)

// image is a view of a [Machine] for a snapshot.
type image interface {
	replica.Image
	// Config returns the number of the current config, or 0 without one.
	Config() uint64
}

// Activity returns the count of the member's foreground work, to which snapshots give way.
func (d *Dir) Activity() *throttle.Activity { return &d.activity }

// SaveSnapshot writes a snapshot file. It stops early when ended is closed, so that a
// shutdown does not wait for a large snapshot.
func (d *Dir) SaveSnapshot(task *replica.SnapshotTask, ended <-chan struct{}) (replica.SnapshotInfo, error) {
	info, err := d.saveSnapshot(d.activity.FS(d.fs), task, ended)
	if err != nil { // no DropSnapshots follows, and the disk may be full of garbage
		_ = d.dropValues(0)
	}
	return info, err
}

func (d *Dir) saveSnapshot(fsys vfs.FS, task *replica.SnapshotTask, ended <-chan struct{}) (replica.SnapshotInfo, error) {
	defer d.values.Settle() // the replica takes no other image for a snapshot before this one has ended
	if err := d.SaveLibraries(nil); err != nil {
		return replica.SnapshotInfo{}, err
	}
	if err := d.roomFor(task.Image); err != nil {
		return replica.SnapshotInfo{}, err
	}
	d.newest.saving.Store(true)
	defer d.newest.saving.Store(false)
	var list valuefile.Lister
	info, err := snapshot.Create(fsys, d.snapshotPath(), FileHeader(d.Identity(), task), func(add func([]byte) error) error {
		return task.Image.Records(func(record []byte) error {
			select {
			case <-ended:
				return errEnded
			default:
				list.See(record)
				return add(record)
			}
		})
	})
	if err != nil {
		return replica.SnapshotInfo{}, err
	}
	return d.noteSnapshot(info, list.Files), nil
}

var errEnded = errors.New("the member has stopped")

// roomFor returns an error if a snapshot would fill the disk, because the log needs the
// last bytes. A small one may take them, because only it frees the disk after a flush.
func (d *Dir) roomFor(image replica.Image) error {
	sized, ok := image.(interface{ Bytes() int64 })
	if !ok {
		return nil
	}
	free, err := d.Free()
	const leastSpare = 64 << 10
	if need := sized.Bytes() + min(d.logSpare(), max(sized.Bytes(), leastSpare)); err == nil && free < need {
		return fmt.Errorf("the disk has %d bytes free and the snapshot needs %d", free, need)
	}
	return nil
}

// ReadSnapshotInto returns a chunk of a snapshot or of its value files for a peer. The result lies somewhere in buffer,
// if that has 128 KiB more than the chunk.
func (d *Dir) ReadSnapshotInto(buffer []byte, task replica.SnapshotReadTask) ([]byte, error) {
	return d.values.manifest(uint64(task.Slot)).ReadChunk(buffer, d.values.Disk, task.Offset, task.Limit)
}

// StatSnapshot describes the snapshot file of a slot.
func (d *Dir) StatSnapshot(slot paxos.Slot) (fs.FileInfo, error) {
	return d.fs.Stat(snapshot.Path(d.snapshotPath(), uint64(slot)))
}

// StoreHolds durably replaces the holds on old snapshots.
func (d *Dir) StoreHolds(holds []replica.Hold) error {
	var files []snapshot.Hold
	for _, h := range holds {
		files = append(files, snapshot.Hold{Slot: uint64(h.Slot), Deletion: uint64(h.Deletion), Until: h.Until})
	}
	return snapshot.SetHolds(d.fs, d.snapshotPath(), files)
}

// Holds returns the stored holds, lowest slot first.
func (d *Dir) Holds() ([]replica.Hold, error) {
	files, err := snapshot.Holds(d.fs, d.snapshotPath())
	var holds []replica.Hold
	for _, h := range files {
		holds = append(holds, replica.Hold{Slot: paxos.Slot(h.Slot), Deletion: paxos.Slot(h.Deletion), Until: h.Until})
	}
	return holds, err
}

// DropSnapshots removes the snapshots below a slot, except for those with a hold, and the value files that only they name.
func (d *Dir) DropSnapshots(keep paxos.Slot) error {
	if err := snapshot.Clean(d.fs, d.snapshotPath(), uint64(keep)); err != nil {
		return err
	}
	return d.dropValues(uint64(keep))
}

// FreeUnread frees the space of the value files that only backups or long reads had kept. A member calls it each second.
// It leaves the sweep to a later call while a transfer is busy, because the last chunk waits for the whole load.
func (d *Dir) FreeUnread() error {
	rc := &d.receiving
	if due := d.values.CloseUnread(); due {
		rc.sweepDue.Store(true)
	}
	if !rc.sweepDue.Load() {
		return nil
	}
	locked := rc.mu.TryLock()
	if !locked {
		return nil
	}
	defer rc.mu.Unlock()
	rc.sweepDue.Store(false)
	return d.values.drop(0)
}

// dropValues removes the value files that nothing needs beside the snapshots. The replica gives a transfer up in silence,
// so one ends here if the snapshot of keep has overtaken it.
func (d *Dir) dropValues(keep uint64) error {
	rc := &d.receiving
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if rc.file != nil && rc.file.Offer().Slot <= keep {
		rc.close()
	}
	return d.values.drop(keep)
}

// FileHeader returns the header of the snapshot file for a member's state.
func FileHeader(member replica.Identity, state *replica.SnapshotTask) snapshot.Header {
	h := state.Header
	return snapshot.Header{
		Cluster: uint64(member.Cluster), Group: uint64(member.Group), Slot: uint64(h.Slot), Config: state.Image.(image).Config(),
		LogTime: h.LogTime, WallOffset: h.WallOffset, State: h.State, Level: uint16(h.Level), StateDigest: h.Digest,
		PeakDate: h.PeakDate, PeakOffset: h.PeakOffset,
	}
}

// ReplicaHeader converts the header of a snapshot file.
func ReplicaHeader(h snapshot.Header) replica.SnapshotHeader {
	return replica.SnapshotHeader{
		Slot: paxos.Slot(h.Slot), LogTime: h.LogTime, WallOffset: h.WallOffset, State: h.State, Level: release.Level(h.Level), Digest: h.StateDigest,
		PeakDate: h.PeakDate, PeakOffset: h.PeakOffset,
	}
}

// noteSnapshot records a durable snapshot with its value files. The size in the result is that of their transfer.
func (d *Dir) noteSnapshot(info snapshot.Info, files []cold.FileInfo) replica.SnapshotInfo {
	d.newest.note(d.fs, info)
	size := d.values.note(info, files)
	return replica.SnapshotInfo{Slot: paxos.Slot(info.Header.Slot), Digest: info.Digest, Size: size}
}
