package datadir

import (
	"errors"
	"path/filepath"
	"strings"

	"diskv/datadir/internal/transfer"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/snapshot"
)

// A member may give up its value files to make room for a copy; see [replica.Output.DiscardValues]. That is one durable step: an
// empty file marks its newest snapshot. While that snapshot is the newest one, no snapshot keeps a value file from a sweep, and
// each start leaves the replica without a state. A newer snapshot ends that, whether or not the mark is still there.

// DiscardValues makes the next start remove the value files, if its newest snapshot has this slot. The member must have stopped.
func (d *Dir) DiscardValues(newest paxos.Slot) error {
	d.values.Close() // or their space would outlast their names
	return vfs.WriteFile(d.fs, filepath.Join(d.snapshotPath(), quarantine.NoValuesName(uint64(newest))), nil)
}

// readDiscard looks for the mark of the newest snapshot, before a load.
func (v *valueFiles) readDiscard() error {
	slots, err := snapshot.List(v.FS, v.Dir)
	if err != nil {
		return err
	}
	var newest uint64
	if len(slots) > 0 {
		newest = slots[len(slots)-1]
	}
	entries, err := v.FS.ReadDir(v.Dir)
	for _, e := range entries {
		if e.Name() == quarantine.NoValuesName(newest) {
			v.discardedBelow = newest + 1
		}
	}
	return err
}

// discarded reports whether the snapshot of a slot has given up its value files.
func (v *valueFiles) discarded(slot uint64) bool { return slot < v.discardedBelow }

// removeMarks removes the marks of the snapshots below a durable one.
func (v *valueFiles) removeMarks(keep uint64) error {
	entries, err := v.FS.ReadDir(v.Dir)
	for _, e := range entries {
		if strings.Contains(e.Name(), quarantine.NoValuesSuffix) && e.Name() < quarantine.NoValuesName(keep) {
			err = errors.Join(err, vfs.RemoveAll(v.FS, filepath.Join(v.Dir, e.Name())))
		}
	}
	return err
}

// discardableBytes returns the size of the value files, without those of an unfinished copy.
func (v *valueFiles) discardableBytes() int64 {
	return v.BytesExcept(transfer.Awaited(v.Folder))
}
