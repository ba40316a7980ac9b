package inspect

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"diskv/internal/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// frame is one frame of the log with its position.
type frame struct {
	wal.Record
	segment uint64
	offset  int64
}

// Progress receives the number of bytes read so far and in total. It may be nil.
type Progress func(done, total int64)

func (p Progress) tell(done, total int64) {
	if p != nil {
		p(min(done, total), total)
	}
}

// A changing log may look damaged. scanLog therefore reads it up to rereads times more,
// with pauses, before it reports the damage.
const (
	rereads     = 5
	rereadPause = 50 * time.Millisecond
)

// scanLog reads the log in dir and visits each frame once. If a process is writing to the
// log, scanLog reads a fault again after a pause. It reports only a fault that remains at
// the same place. live reports whether the log changed meanwhile.
func scanLog(dir string, visit func(frame) error) (report wal.Report, live bool, err error) {
	var segment uint64 // position of the last visited frame
	offset := int64(-1)
	before := fingerprint(dir)
	for try := 0; ; try++ {
		var own error
		last := err
		lastCut := report.Cut
		report, err = wal.Scan(vfs.OS, dir, func(n uint64, r wal.Record, off int64) error {
			if n < segment || n == segment && off <= offset {
				return nil
			}
			segment, offset = n, off
			own = visit(frame{Record: r, segment: n, offset: off})
			return own
		})
		if own != nil || err == nil && report.Cut == nil {
			return report, live || fingerprint(dir) != before, err
		}
		again := err != nil && last != nil && err.Error() == last.Error() ||
			err == nil && lastCut != nil && *report.Cut == *lastCut
		now := settled(dir, before)
		if now == before || again || try == rereads {
			return report, live || now != before, err
		}
		before, live = now, true
	}
}

// settled returns the fingerprint of a log after a fault. It pauses first if a process may
// be writing to the log.
func settled(dir, before string) string {
	if now := fingerprint(dir); now == before && !locked(filepath.Join(filepath.Dir(dir), "LOCK")) {
		return now
	}
	time.Sleep(rereadPause)
	return fingerprint(dir)
}

// fingerprint returns a string that changes when a process writes to the log.
func fingerprint(dir string) string {
	manifest, err := readSmall(filepath.Join(dir, "MANIFEST"))
	out := fmt.Sprintf("%x %v", manifest, err != nil)
	names, err := os.ReadDir(dir)
	if err != nil {
		return out
	}
	for _, e := range names[max(len(names)-3, 0):] {
		info, err := os.Stat(filepath.Join(dir, e.Name(), "00000000000000000001"))
		if err == nil {
			out += fmt.Sprintf(" %s %d %d", e.Name(), info.Size(), info.ModTime().UnixNano())
		}
	}
	return out
}

// sizeOf returns the number and the total size of all regular files below a directory.
func sizeOf(dir string) (bytes int64, files int) {
	_ = filepath.WalkDir(dir, func(_ string, e os.DirEntry, err error) error {
		if err != nil {
			return nil // ignore files that disappear meanwhile
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() {
			bytes += info.Size()
			files++
		}
		return nil
	})
	return bytes, files
}

// size returns the approximate size of a frame in its file.
func (f *frame) size() int64 { return int64(len(f.Payload)) + 48 }

// toReplica converts the frame to a record of the replica. A header becomes the state that
// it repeats.
func (f *frame) toReplica() replica.Record {
	out := replica.Record{Kind: replica.RecordState, Slot: paxos.Slot(f.Tag), Payload: f.Payload}
	if f.Type == wal.TypeData {
		out.Kind = replica.RecordEntry
	}
	return out
}

// isNoLog reports whether err means that a directory has no log.
func isNoLog(err error) bool { return errors.Is(err, wal.ErrNoLog) }
