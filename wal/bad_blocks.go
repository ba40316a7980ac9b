package wal

import (
	"errors"
	"fmt"

	"diskv/internal/sys/vfs"
)

// Open returns the error of a read as it is, because that may pass. Scan reads around a bad block, so that tools get
// the records before it, and the frames after it still prove what was durable.

// blameBadBlocks adds the bad blocks to the outcome of a scan. An end with one is never merely torn, because the
// block may hide the proof that its records were durable.
func blameBadBlocks(rescue *vfs.Rescue, report *Report, err error) {
	const reason = "; the disk cannot read the block at offset %d"
	if damage, ok := errors.AsType[*CorruptionError](err); ok {
		if offset, found := rescue.BadBlock(damage.File); found {
			damage.Reason += fmt.Sprintf(reason, offset)
		}
	}
	if report.Cut == nil {
		return
	}
	if offset, found := rescue.BadBlock(report.Cut.File); found {
		report.Cut.Reason += fmt.Sprintf(reason, offset)
		report.Torn = false
		report.Suspect = true
	}
}
