package datadir

import (
	"path/filepath"
	"slices"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/state/cold"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
	"diskv/wal"
)

// savedFiles is the [cold.Snapshots] of a member's directory, or of its remains in quarantine.
type savedFiles struct {
	fs   vfs.FS
	path string
}

func (s savedFiles) snapshotPath() string { return filepath.Join(s.path, "snapshot") }

// Slots implements [cold.Snapshots].
func (s savedFiles) Slots() []uint64 {
	slots, _ := snapshot.List(s.fs, s.snapshotPath())
	return slots
}

// Records implements [cold.Snapshots].
func (s savedFiles) Records(slot uint64, see func(record []byte) (more bool)) {
	r, err := snapshot.Open(s.fs, snapshot.Path(s.snapshotPath(), slot))
	if err != nil {
		return
	}
	defer r.Close()
	for {
		record, err := r.Next()
		if err != nil || !see(record) {
			return
		}
	}
}

// Entries implements [cold.Snapshots].
func (s savedFiles) Entries(see func(slot uint64, payload []byte) (more bool)) {
	cursor := wal.Cursor{FS: s.fs, Dir: filepath.Join(s.path, "wal")}
	_ = cursor.Read(func(rec wal.Record) error {
		if rec.Type != wal.TypeData {
			return nil
		}
		if !see(rec.Tag, rec.Payload) {
			return errEnded
		}
		return nil
	})
}

// Peek implements [cold.Snapshots].
func (s savedFiles) Peek(file cold.FileInfo, b []byte, offset int64) bool {
	f, err := vfs.Open(s.fs, valuefile.Path(s.snapshotPath(), file.ID))
	if err != nil {
		return false
	}
	defer f.Close()
	n, _ := f.ReadAt(b, offset)
	return n == len(b)
}

// remains implements [cold.Config.Remains].
func (s savedFiles) remains() (all []cold.Snapshots) {
	for _, r := range slices.Backward(quarantine.OfPresentCluster(s.fs, filepath.Join(s.path, "quarantine"))) {
		if r.Kind == quarantine.Lost {
			all = append(all, savedFiles{s.fs, r.Path})
		}
	}
	return all
}

// ownFiles reads the values through the open files, which may have repairs that the disk lacks.
type ownFiles struct {
	savedFiles
	disk *valuefile.Disk
}

// Peek implements [cold.Snapshots].
func (o ownFiles) Peek(file cold.FileInfo, b []byte, offset int64) bool {
	return o.disk.Peek(file, b, offset)
}
