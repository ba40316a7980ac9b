package datadir

import (
	"errors"
	"path/filepath"
	"strings"

	"diskv/datadir/internal/transfer"
	"diskv/datadir/internal/valuefile"
	"diskv/internal/state/diskspace"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
)

// This file measures and removes the data that a member may give up with the permission of its group.

// discardable returns the directories in quarantine for which this group can speak.
func (d *Dir) discardable() (paths []string) {
	for _, r := range quarantine.OfPresentCluster(d.fs, d.quarantinePath()) {
		if d.belongsToGroup(r) {
			paths = append(paths, r.Path)
		}
	}
	return paths
}

// belongsToGroup reports whether some remains are certainly those of this member's group. A member without an IDENTITY
// joins whichever group its peers have formed, and its remains may then be the last copy of another one.
func (d *Dir) belongsToGroup(r quarantine.Remains) bool {
	newest, readable, _ := snapshot.Newest(d.fs, filepath.Join(r.Path, "snapshot"))
	if !readable {
		return !strings.HasSuffix(r.Why, quarantine.OfUnknownCluster)
	}
	id := d.Identity()
	return newest.Header.Cluster == uint64(id.Cluster) && newest.Header.Group == uint64(id.Group)
}

// Quarantined reports whether [Dir.DiscardQuarantine] would remove something.
func (d *Dir) Quarantined() bool { return len(d.discardable()) > 0 }

// DiscardQuarantine removes the remains of lost disks and of damaged files. See [replica.Output.DiscardQuarantine].
func (d *Dir) DiscardQuarantine() (err error) {
	for _, path := range d.discardable() {
		d.o.Logger.Warn("the disk needs space, and the group has all data: removing old files from quarantine", "dir", path, "bytes", d.bytesBelow(path))
		err = errors.Join(err, d.discard(path))
	}
	return err
}

// discard removes the note of the reason last, so that a crash leaves the rest discardable.
func (d *Dir) discard(dir string) error {
	entries, err := d.fs.ReadDir(dir)
	for _, e := range entries {
		if e.Name() != quarantine.WhyFile {
			err = errors.Join(err, vfs.RemoveAll(d.fs, filepath.Join(dir, e.Name())))
		}
	}
	if err != nil {
		return err
	}
	return vfs.RemoveAll(d.fs, dir)
}

// Replaceable returns the size of all files that a copy from the group can replace, with those of an unfinished copy.
func (d *Dir) Replaceable() int64 {
	bytes := d.ownBytes()
	for _, path := range d.discardable() {
		bytes += d.bytesBelow(path)
	}
	return bytes
}

// ownBytes returns the space that the member can free outside its quarantine.
func (d *Dir) ownBytes() int64 {
	return d.bytesBelow(d.LogPath()) + d.bytesBelow(d.snapshotPath()) + d.cushionBytes()
}

// checkRoomForCopy returns a [*diskspace.Shortage] if a copy from the leader needs more bytes than are free, or than it can free
// by borrowing the reserve.
func (d *Dir) checkRoomForCopy(needed int64) error {
	free, err := d.Free()
	lacking := needed + d.values.Spare - free
	if err != nil || lacking <= 0 {
		return nil //nolint:nilerr // the writes will tell
	}
	if lent := d.lendReserve(lacking); lent {
		return nil
	}
	short := &diskspace.Shortage{Lacking: lacking, Own: d.ownBytes(), Values: d.values.discardableBytes()}
	for _, f := range transfer.Awaited(d.values.Folder) { // the copy would need these again
		if valuefile.CheckPresent(d.fs, d.snapshotPath(), f) == nil {
			short.Own -= f.Size
		}
	}
	for _, path := range d.discardable() {
		short.Quarantined += d.bytesBelow(path)
	}
	return short
}

// bytesBelow returns the size of the files below a directory, as far as it can read them.
func (d *Dir) bytesBelow(dir string) (bytes int64) {
	entries, _ := d.fs.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			bytes += d.bytesBelow(filepath.Join(dir, e.Name()))
		} else if info, err := e.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}
