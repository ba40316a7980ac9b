package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"diskv/internal/sys/vfs"
)

// Each segment names its log, its number and the record before it. So the records stay readable when MANIFEST is
// missing, damaged or an old copy. Only the end of the log has no proof then: the newest segments may be gone too.

// inferManifest returns a manifest for the newest used segments that have consecutive numbers. Segments before a
// gap are the remains of a drop or a Rewrite, or else the caller finds that the records do not fit its snapshot.
func inferManifest(fsys vfs.FS, dir string) (m manifest, found bool) {
	numbers, _ := listSegments(fsys, dir) // an error leaves nothing to find
	for _, n := range slices.Backward(numbers) {
		data, err := readFile(fsys, segmentPath(dir, n), maxSegmentFile)
		used := !errors.Is(err, fs.ErrNotExist) && (err != nil || !unwritten(data))
		if !used || m.first != 0 && n != m.first-1 {
			continue
		}
		m.first = n
		m.newest = max(m.newest, n)
		if id, _, ok := owner(data); ok {
			m.logID = id
			found = true
		}
	}
	old, err := readManifest(fsys, dir)
	return m, found && (err != nil || old.logID == m.logID)
}

// scanUnlisted is Scan for a log whose MANIFEST has the given damage.
func scanUnlisted(fsys vfs.FS, dir string, visit func(uint64, *frame, int64) error, damage error) (Report, error) {
	m, found := inferManifest(fsys, dir)
	if !found {
		return Report{}, damage
	}
	w := &walk{fsys: fsys, dir: dir, manifest: m, visit: visit}
	w.report.LogID = m.logID
	err := w.run()
	if err != nil && !errors.As(err, new(*CorruptionError)) {
		return w.report, err
	}
	w.report.Unlisted = err == nil
	return w.report, damage
}

// RebuildManifest gives a log that is [Report.Unlisted] a new MANIFEST. The caller accepts that durable records may be
// missing at the end.
func RebuildManifest(fsys vfs.FS, dir string) error {
	fsys = cmp.Or(fsys, vfs.OS)
	report, _ := Scan(fsys, dir, nil)
	m, found := inferManifest(&vfs.Rescue{FS: fsys}, dir)
	if !report.Unlisted || !found {
		return fmt.Errorf("log %s: %s is sound, or is not the only damage", dir, manifestName)
	}
	return m.replace(fsys, dir)
}
