package wal

import (
	"cmp"
	"errors"
	"fmt"

	"diskv/internal/sys/vfs"
)

// ErrSuspect reports that the end of a log is suspect, and that no operator has accepted
// it.
var ErrSuspect = errors.New("the end of the log is suspect: records that were acknowledged may be missing")

// Repair opens a log, which truncates a torn end, and closes it again. accept also
// truncates a suspect end and marks the log as trusted. Without it, Repair returns
// ErrSuspect for such a log and changes nothing.
//
// The log stays suspect until everything else is durable. An interrupted Repair therefore
// leaves either a suspect log or a completely repaired one.
func Repair(dir string, o Options, accept bool) (Report, error) {
	report, err := Scan(o.FS, dir, nil)
	if err != nil {
		return report, fmt.Errorf("repair log: %w", err)
	}
	if report.Suspect && !accept {
		return report, fmt.Errorf("repair log %s: %w", dir, ErrSuspect)
	}
	if report.Suspect { // a bad block may be the cause
		o.FS = &vfs.Rescue{FS: cmp.Or(o.FS, vfs.OS)}
	}
	l, report, err := Open(dir, o, func(Record) error { return nil })
	if err != nil {
		return report, fmt.Errorf("repair log: %w", err)
	}
	if report.Suspect {
		err = l.ClearSuspect()
	}
	if err := errors.Join(err, l.Close()); err != nil {
		return report, fmt.Errorf("repair log %s: %w", dir, err)
	}
	return report, nil
}
