package datadir

import (
	"errors"
	"fmt"

	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
)

// Retired reports whether a directory belongs to a member that was removed or replaced. fsys may be nil.
func Retired(fsys vfs.FS, dir string) bool {
	p := ReadPlace(fsys, dir)
	return p != nil && p.Retired != ""
}

// RetakePlace is [TakePlace] for a [Retired] directory. Once ask has returned a place, it deletes the
// old data if the group has given that place after the removal. Otherwise the group is another one or
// an old copy, which may lack writes, and the data goes to quarantine. The directory stays retired
// until that is complete.
func RetakePlace(fsys vfs.FS, dir string, ask func() (*Place, error)) error {
	d := newDir(Options{Path: dir, FS: fsys})
	if err := d.makeAndLock(); err != nil {
		return d.explain(err)
	}
	defer func() { _ = d.Close() }()
	old := ReadPlace(fsys, dir)
	if old == nil || old.Retired == "" {
		return nil // another process was first
	}
	p, err := ask()
	if err != nil {
		return err
	}
	if p.Cluster != old.Cluster || p.Since <= max(old.Since, old.Number) {
		err = d.quarantineCluster(quarantine.JoinedOtherGroup + ": " + old.Retired)
	}
	if err == nil {
		err = d.forgetMember()
	}
	if err == nil {
		err = d.enterPlace(p)
	}
	if err != nil {
		return d.explain(err)
	}
	d.o.Index, d.o.Size = p.Index, p.Size
	return d.explain(d.store(d.emptyIdentity())) // without it, the next start would report a lost disk
}

// forgetMember durably removes the data and the identity of a retired member.
func (d *Dir) forgetMember() error {
	for _, path := range []string{d.LogPath(), d.snapshotPath()} {
		if err := d.removeContent(path); err != nil {
			return fmt.Errorf("remove the data of the retired member: %w", err)
		}
	}
	if err := errors.Join(d.remove(d.peersPath()), d.remove(d.shardmastersPath())); err != nil {
		return err
	}
	return d.remove(d.identityPath())
}
