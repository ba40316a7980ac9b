package main

import (
	"cmp"
	"context"
	"fmt"

	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/internal/bytesize"
	"diskv/paxos"
)

// checkedRestore is the JSON output of restore --check.
type checkedRestore struct {
	Location string `json:"location"`
	archive.Point
	Mark        archive.MarkNumber `json:"mark,omitempty"`
	UsersSlot   paxos.Slot         `json:"users_slot"`
	NeededBytes int64              `json:"needed_bytes"` // an estimate
	FreeBytes   int64              `json:"free_bytes"`
	Warnings    []string           `json:"warnings,omitempty"`
}

// checkSpace estimates the disk space of a restore, and adds a warning if it may get short. Only a replay could tell how
// much of the log stays alive, so needed counts the log up to the size that an archive may have without any snapshot.
func checkSpace(p *archive.Preview, dir string, free int64) (needed int64, _ error) {
	const leastLog, minFree = 256 << 20, 256 << 20 // the second is the default of --min-free-bytes
	needed = p.SnapshotBytes + min(p.LogBytes, leastLog)
	if free < needed {
		return 0, fmt.Errorf("the restore needs about %s of disk space, but %s has only %s free: free some space, because the old data stays in its quarantine",
			bytesize.AtLeast(needed), dir, bytesize.Format(free))
	}
	if most := 2*(p.SnapshotBytes+p.LogBytes) + minFree; free < most { // a tool that spills has the values twice
		p.Warnings = append(p.Warnings, fmt.Sprintf("disk space may get short: the restore and the start can take up to %s, and %s has %s free", bytesize.Format(most), dir, bytesize.Format(free)))
	}
	return needed, nil
}

// checkRestore finds the faults that would end a restore after the group has stopped. It changes nothing.
func (a *app) checkRestore(ctx context.Context, r *restoreFlags, source *restoreSource) error {
	free, err := datadir.CheckClaim(r.dir)
	if err != nil {
		return err
	}
	draw, remove := a.Progress()
	p, err := source.history.Preview(ctx, source.moment, paxos.Slot(r.usersAt), draw)
	remove()
	if err != nil {
		return err
	}
	if members := cmp.Or(r.members, source.members, p.Members); r.index < 0 || r.index >= members {
		return fmt.Errorf("--index %d: the restored group has members 0 to %d; --members changes their number", r.index, members-1)
	}
	if err := r.checkUsers(source, p); err != nil {
		return err
	}
	needed, err := checkSpace(p, r.dir, free)
	if err != nil {
		return err
	}
	done := checkedRestore{source.history.Location(), p.Point, source.mark, p.UsersSlot, needed, free, append(source.notes, p.Warnings...)}
	for _, warning := range done.Warnings {
		a.Warnf("%s", warning)
	}
	return a.Result(done, func() {
		a.Printf("%v can be restored, with the users of slot %d: all its objects are readable\n", done.Point, done.UsersSlot)
		a.Printf("it needs about %s of disk space, and %s has %s free; nothing was changed\n", bytesize.Format(needed), r.dir, bytesize.Format(free))
	})
}
