package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"

	"diskv/internal/sys/iolock"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// Healing replaces the files of a running member after damage. Its steps have this order:
//
//  1. Seal: from now on a start detects each missing record of the old log.
//  2. Write: the small files, the removed value files, the snapshot, and last the log. The old log fits the new snapshot too.
//  3. Tidy: the damaged files go to quarantine, and the other old ones are removed.
//
// So a crash leaves a directory with every promise and every accepted entry, or one that a start refuses.
type Healing struct {
	dir        *Dir
	old        *wal.Log
	found      *Damage
	quarantine string

	sealing iolock.Mutex
	sealed  bool

	// The outcome of Write.
	next    *wal.Log
	slot    uint64
	keepOld bool
}

// Heal returns the healing of a directory with its open log. It touches no file yet.
func (d *Dir) Heal(old *wal.Log, found *Damage) *Healing {
	return &Healing{dir: d, old: old, found: found}
}

// UnsoundSnapshot returns the finding for [replica.Output.UnsoundSnapshot].
func (d *Dir) UnsoundSnapshot(slot paxos.Slot) *Damage {
	return &Damage{File: snapshot.Path(d.snapshotPath(), uint64(slot)), Reason: "it names a damaged value file, and other members need a copy"}
}

// Seal closes the old log; see [wal.Log.Seal]. It should follow the finding soon, and may run beside Write.
func (h *Healing) Seal() error {
	h.sealing.Lock()
	defer h.sealing.Unlock()
	if h.sealed {
		return nil
	}
	d := h.dir
	if h.quarantine == "" {
		h.quarantine = d.unusedQuarantine(quarantine.Damaged)
	}
	if h.found.File == filepath.Join(d.LogPath(), "MANIFEST") {
		keepCopy(d.fs, h.found.File, filepath.Join(h.quarantine, "wal", "MANIFEST"))
	}
	err := h.old.Seal()
	h.sealed = err == nil
	return err
}

// Write makes the new files durable, and returns the open log. It stops early when ended is closed. After an error
// it may be called again.
func (h *Healing) Write(task *replica.HealTask, ended <-chan struct{}) (info replica.SnapshotInfo, _ *wal.Log, err error) {
	if err := h.Seal(); err != nil {
		return info, nil, err
	}
	if err := h.dir.small.restore(h.dir.fs, h.quarantine); err != nil {
		return info, nil, err
	}
	if err := vfs.MkdirAll(h.dir.fs, h.dir.snapshotPath()); err != nil {
		return info, nil, err
	}
	if err := h.dir.values.Restore(h.quarantineSnapshot); err != nil {
		return info, nil, err
	}
	if task.Snapshot != nil {
		info, err = h.dir.saveSnapshot(vfs.Hook(h.spareNamesake).FS(h.dir.fs), task.Snapshot, ended)
		if err != nil {
			return info, nil, err
		}
	}
	var records []wal.Record
	for _, rec := range task.Records {
		records = append(records, ToLog(rec))
	}
	h.slot = uint64(info.Slot)
	h.keepOld = task.KeepOld
	h.next, err = h.old.Rewrite(task.State, records)
	return info, h.next, err
}

// spareNamesake quarantines a damaged snapshot at the last moment before a new one of the same slot takes its name.
// An unreadable one may be sound, so it keeps the name until the rename. A crash in between would leave no snapshot.
func (h *Healing) spareNamesake(op *vfs.Op) error {
	if op.Kind != vfs.OpRename {
		return nil
	}
	if _, err := snapshot.Verify(h.dir.fs, op.Path); err == nil || unreadable(err) {
		return nil
	}
	return h.quarantineSnapshot(op.Path)
}

// quarantineSnapshot moves a file of snapshot/ to quarantine, if it exists.
func (h *Healing) quarantineSnapshot(path string) error {
	return setAside(h.dir.fs, path, filepath.Join(h.quarantine, "snapshot", filepath.Base(path)))
}

// Tidy clears the old files away after Write, and returns the directory in quarantine. The member may already serve again.
func (h *Healing) Tidy() (quarantine string, _ error) {
	d := h.dir
	slots, err := snapshot.List(d.fs, d.snapshotPath())
	errs := []error{err}
	for _, slot := range slots {
		path := snapshot.Path(d.snapshotPath(), slot)
		if slot < h.slot && h.keepOld {
			errs = append(errs, d.values.setAside(path, filepath.Join(h.quarantine, "snapshot")))
		} else if slot < h.slot && !h.soundSnapshot(path) {
			errs = append(errs, h.quarantineSnapshot(path))
		}
	}
	errs = append(errs, d.StoreHolds(nil))
	errs = append(errs, snapshot.Clean(d.fs, d.snapshotPath(), h.slot))
	errs = append(errs, h.old.Discard(h.next, filepath.Join(h.quarantine, "wal"), h.keepOld))
	errs = append(errs, d.explainQuarantine(h.quarantine, h.found.Error()))
	if h.keepOld { // diskvlog then reads the quarantine like a member's directory
		errs = append(errs, vfs.WriteFile(d.fs, filepath.Join(h.quarantine, "IDENTITY"), replica.AppendIdentity(nil, d.Identity())))
	}
	return h.quarantine, errors.Join(errs...)
}

func (h *Healing) soundSnapshot(path string) bool {
	_, err := snapshot.Verify(h.dir.fs, path)
	return err == nil
}

// keepCopy tries to keep a damaged small file as evidence. The file keeps its name until a new one replaces it,
// because a read that has failed may succeed at the next start.
func keepCopy(fsys vfs.FS, from, to string) {
	const largest = 1 << 20
	if info, err := fsys.Stat(from); err == nil && (!info.Mode().IsRegular() || info.Size() > largest) {
		_ = setAside(fsys, from, to)
		return
	}
	content, err := vfs.ReadFile(fsys, from)
	if err == nil {
		err = vfs.MkdirAll(fsys, filepath.Dir(to))
	}
	if err == nil {
		_ = vfs.WriteFile(fsys, to, content)
	}
}

// setAside moves a file if it exists, and creates the directory for it.
func setAside(fsys vfs.FS, from, to string) error {
	if _, err := fsys.Stat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := vfs.MkdirAll(fsys, filepath.Dir(to)); err != nil {
		return err
	}
	return vfs.Move(fsys, from, to)
}
