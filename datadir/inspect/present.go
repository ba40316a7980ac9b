package inspect

import (
	"context"
	"runtime"
	"time"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
)

// A backup does not know the passwords that were revoked after it. The directory that a restore replaces often does.

// Witness is a data directory whose users are at least as new as those at the end of a history.
type Witness struct {
	dir *Directory
	// Ahead means that it has later slots than the history.
	Ahead bool
}

// FindWitness returns the directory at a path, if it has such users. It must belong to the history's group, or to
// one that has replaced that group there. Otherwise the result is nil.
func FindWitness(path string, h *archive.History) *Witness {
	d, err := Open(path)
	if err != nil || !d.Identity.HasData() {
		return nil
	}
	info, err := d.Info(nil)
	if err != nil {
		return nil
	}
	end := h.End()
	slot, date := info.newest()
	if d.Identity.Cluster == h.Cluster && slot >= end.Slot {
		return &Witness{dir: d, Ahead: slot > end.Slot}
	}
	// The slots of two groups tell nothing. A successor that has not run has the users that its own restore has kept.
	ahead := date.After(end.Time)
	if at, left := datadir.LeftAt(vfs.OS, path, h.Cluster); left && d.Identity.Cluster != h.Cluster && (ahead || at.After(end.Time)) {
		return &Witness{dir: d, Ahead: ahead}
	}
	return nil
}

// newest returns the last slot and the last date in a directory.
func (info *Info) newest() (slot paxos.Slot, date time.Time) {
	if info.Log != nil {
		slot = paxos.Slot(info.Log.LastSlot)
		if info.Log.LastTime != nil {
			date = *info.Log.LastTime
		}
	}
	for _, s := range info.Snapshots {
		slot = max(slot, paxos.Slot(s.Slot))
		if s.Time.After(date) {
			date = s.Time
		}
	}
	return slot, date
}

// Present reads the users and the backup key. It includes the accepted entries, because an acknowledged revocation may be among them.
func (w *Witness) Present(ctx context.Context, progress Progress) (*archive.Present, error) {
	defer runtime.GC() // closes the unnamed files of the state
	r, err := w.dir.Replay(Target{Accepted: true, interrupted: func() error { return context.Cause(ctx) }}, progress)
	if err != nil {
		return nil, err
	}
	if r.Damage != nil {
		return nil, r.Damage
	}
	return archive.PresentIn(w.dir.Path, paxos.Slot(r.Slot), r.machine), nil
}
