package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"diskv/datadir/internal/transfer"
	"diskv/datadir/internal/valuefile"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
)

// valueFiles connects the value files of a member with the snapshots that name them.
type valueFiles struct {
	*valuefile.Disk
	workspace *Workspace // of the member's machines

	mu        sync.Mutex
	manifests map[uint64]transfer.Manifest // of the snapshots that the member may send, by slot
	newest    uint64

	replaying      atomic.Bool // a start replays the log
	discardedBelow uint64      // set by a start; see discard_values.go
}

// leastFileBytes keeps the number of files low under a tiny SnapshotMinBytes.
const leastFileBytes = 16 << 10

// A disk that has just become low has space to clean so many files at once, unless these would get tiny.
const cleanedFiles, leastUsualFileBytes = 4, 8 << 20

func newValueFiles(folder valuefile.Folder, o *Options) *valueFiles {
	v := &valueFiles{Disk: valuefile.NewDisk(folder), manifests: map[uint64]transfer.Manifest{}}
	v.MaxOpen = o.OpenValueFiles
	saved := savedFiles{folder.FS, o.Path}
	c := cold.Config{Disk: v, Snapshots: ownFiles{saved, v.Disk}, Remains: saved.remains, Memory: o.DataLimit, MinData: cold.DefaultMinData, FileBytes: cold.DefaultFileBytes, Starts: true}
	c.FileBytes = min(c.FileBytes, max(o.MinFreeBytes/cleanedFiles, leastUsualFileBytes))
	if least := o.Replica.SnapshotMinBytes; 0 < least && least < c.MinData { // the operator wants small files
		c.MinData = least
		c.FileBytes = max(2*least, leastFileBytes)
	}
	v.workspace = &Workspace{config: c}
	return v
}

// Create implements [cold.Disk]. A replay repeats the spills since the snapshot, beside their files from before the restart.
// If space is short, Create removes those first. Otherwise the values would stay in memory, and each start could run out of it.
func (v *valueFiles) Create() (cold.Writer, error) {
	if v.replaying.Load() && v.CheckSpace(2*v.workspace.config.FileBytes+cold.MaxValue) != nil {
		v.Settle()
		_ = v.sweep() // the file may still fit, and the end of the start sweeps again
	}
	return v.Disk.Create()
}

// note records the files of a durable snapshot, and returns the size of its transfer.
func (v *valueFiles) note(info snapshot.Info, files []cold.FileInfo) int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	m := transfer.Manifest{Slot: info.Header.Slot, SnapshotBytes: info.Size, Files: files}
	v.manifests[m.Slot] = m
	if v.discarded(m.Slot) {
		files = nil // the manifest still names them, so that no member gets the snapshot without them
	}
	if m.Slot >= v.newest {
		v.newest = m.Slot
		v.SetNewest(files)
	}
	return m.Size()
}

// newestBytes returns the size of the newest snapshot with its files.
func (v *valueFiles) newestBytes() int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.manifests[v.newest].Size()
}

// manifest returns the parts of the transfer of a snapshot.
func (v *valueFiles) manifest(slot uint64) transfer.Manifest {
	v.mu.Lock()
	defer v.mu.Unlock()
	m := v.manifests[slot]
	m.Slot = slot
	return m
}

// drop forgets the snapshots and the transfers that the snapshot of a slot has made needless, and sweeps.
func (v *valueFiles) drop(keep uint64) error {
	v.mu.Lock()
	maps.DeleteFunc(v.manifests, func(slot uint64, _ transfer.Manifest) bool { return slot < keep })
	v.mu.Unlock()
	if err := transfer.Forget(v.Folder, keep); err != nil {
		return err
	}
	if err := v.removeMarks(keep); err != nil {
		return err
	}
	return v.sweep()
}

// sweep removes the files that no machine, snapshot or transfer needs. It must not run beside the write of a received chunk.
func (v *valueFiles) sweep() error { return v.Sweep(v.named) }

// named returns the files of all snapshots in the directory, and of an unfinished transfer.
func (v *valueFiles) named() ([]cold.FileInfo, error) {
	slots, err := snapshot.List(v.FS, v.Dir)
	if err != nil {
		return nil, err
	}
	all := transfer.Awaited(v.Folder)
	for _, slot := range slices.DeleteFunc(slots, v.discarded) {
		files, err := valuefile.NamedBy(v.FS, snapshot.Path(v.Dir, slot))
		useless := errors.As(err, new(*snapshot.CorruptionError)) || errors.Is(err, fs.ErrNotExist)
		if err != nil && !useless {
			return nil, err
		}
		all = append(all, files...)
	}
	return all, nil
}

// setAside moves a snapshot to another directory, where it finds its value files too.
func (v *valueFiles) setAside(path, dir string) error {
	if files, _ := valuefile.NamedBy(v.FS, path); len(files) > 0 { // a damaged snapshot needs none
		if err := vfs.MkdirAll(v.FS, dir); err != nil {
			return err
		}
		if err := v.Share(files, valuefile.Folder{FS: v.FS, Dir: dir, Spare: v.Spare}); err != nil {
			return err
		}
	}
	return setAside(v.FS, path, filepath.Join(dir, filepath.Base(path)))
}

// HasValueFiles reports whether the member needs some. It does not wait for the disk.
func (d *Dir) HasValueFiles() bool { return d.values.Status().Bytes > 0 }

// lacksValues reports whether an error comes from a damaged or missing value file.
func lacksValues(err error) bool {
	return errors.As(err, new(*cold.DamageError)) || errors.As(err, new(*valuefile.CorruptionError))
}

// withValueRemedy adds the next step to such an error, if no other member has the values.
func withValueRemedy(err error, dir string) error {
	if !lacksValues(err) {
		return err
	}
	return fmt.Errorf("%w; nothing was changed: put the file back, restore a backup, or see which keys are lost: diskvlog repair %s", err, dir)
}
