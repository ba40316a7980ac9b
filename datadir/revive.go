package datadir

import (
	"fmt"
	"path/filepath"
	"slices"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/state/cold"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
)

// A member that has lost its disk may go back to a snapshot in its quarantine; see [replica.Output.QuarantinedSnapshot].
// The directory then looks as after a received snapshot and a crash. IDENTITY and the log stay, so the member gains no vote.

// QuarantinedSnapshot returns the path of the newest snapshot in quarantine that has one of some slots, belongs to this
// group, and is intact. It returns an empty string if there is none. It changes no file.
func (d *Dir) QuarantinedSnapshot(wanted cold.Slots) (path string) {
	for _, r := range quarantine.OfPresentCluster(d.fs, d.quarantinePath()) {
		if r.Kind != quarantine.Lost {
			continue
		}
		dir := filepath.Join(r.Path, "snapshot")
		slots, _ := snapshot.List(d.fs, dir)
		for _, slot := range slices.Backward(slots) {
			if wanted.Has(slot) && d.isOwnSnapshot(snapshot.Path(dir, slot), slot) {
				path = snapshot.Path(dir, slot)
				wanted.After = slot
			}
		}
	}
	return path
}

// isOwnSnapshot reports whether a file is an intact snapshot of a slot of this group.
func (d *Dir) isOwnSnapshot(path string, slot uint64) bool {
	info, err := snapshot.Verify(d.fs, path)
	if err != nil {
		return false
	}
	id, h := d.Identity(), info.Header
	return h.Cluster == uint64(id.Cluster) && h.Group == uint64(id.Group) && h.Slot == slot
}

// Revive gives the next start a snapshot that [Dir.QuarantinedSnapshot] has found. The member must have stopped. The files
// get second names, so they need no space, and the quarantine stays whole. The peers repair damaged values as usual.
func (d *Dir) Revive(path string) error {
	files, err := valuefile.NamedBy(d.fs, path)
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	for _, f := range files {
		from := valuefile.Path(filepath.Dir(path), f.ID)
		_, missing := d.fs.Stat(from)
		if missing != nil || valuefile.CheckPresent(d.fs, d.snapshotPath(), f) == nil {
			continue
		}
		if err := vfs.Link(d.fs, from, valuefile.Path(d.snapshotPath(), f.ID)); err != nil {
			return err
		}
	}
	return vfs.Link(d.fs, path, filepath.Join(d.snapshotPath(), filepath.Base(path)))
}
