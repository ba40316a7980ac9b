package inspect

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"diskv/internal/release"
	"diskv/internal/sys/host"
	"diskv/internal/sys/vfs"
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

func (p Progress) report(done, total int64) {
	if p != nil {
		p(min(done, total), total)
	}
}

// counter returns a function that adds bytes to the progress.
func (p Progress) counter(total int64) func(bytes int) {
	done := int64(0)
	return func(bytes int) {
		done += int64(bytes)
		p.report(done, total)
	}
}

// frameOverhead approximates the size of a frame without its payload.
const frameOverhead = 48

// segmentData is the name of the only file in the directory of a segment.
const segmentData = "00000000000000000001"

func segmentFile(log string, number uint64) string {
	return filepath.Join(log, fmt.Sprintf("%020d", number), segmentData)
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
func scanLog(dir string, progress Progress, visit func(frame) error) (report wal.Report, live bool, err error) {
	var segment uint64 // position of the last visited frame
	offset := int64(-1)
	before := fingerprint(dir)
	total, _ := sizeOf(dir)
	advance := progress.counter(total)
	for try := 0; ; try++ {
		var visitErr error
		last := err
		lastCut := report.Cut
		report, err = wal.Scan(vfs.OS, dir, func(n uint64, r wal.Record, off int64) error {
			if n < segment || n == segment && off <= offset {
				return nil
			}
			segment, offset = n, off
			advance(len(r.Payload) + frameOverhead)
			visitErr = visit(frame{Record: r, segment: n, offset: off})
			return visitErr
		})
		if visitErr != nil || err == nil && report.Cut == nil {
			return report, live || fingerprint(dir) != before, err
		}
		again := err != nil && last != nil && err.Error() == last.Error() ||
			err == nil && lastCut != nil && *report.Cut == *lastCut
		now := fingerprintAfterFault(dir, before)
		if now == before || again || try == rereads {
			return report, live || now != before, err
		}
		before, live = now, true
	}
}

// fingerprintAfterFault returns the fingerprint of a log after a fault. It pauses first if a process may
// be writing to the log.
func fingerprintAfterFault(dir, before string) string {
	if now := fingerprint(dir); now == before && !host.Locked(filepath.Join(filepath.Dir(dir), "LOCK")) {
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
		info, err := os.Stat(filepath.Join(dir, e.Name(), segmentData))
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

// content is the decoded payload of a frame. A mark has none.
type content struct {
	state  *paxos.HardState       // of a header or a state
	entry  *replica.AcceptedEntry // its kind selects one of the following fields
	batch  replica.Batch
	rejoin paxos.Rejoin
	permit paxos.Permit
	level  release.Level
	change paxos.Change
}

// decode decodes a frame. If only the value of an entry is invalid, it returns the entry with
// the error.
func (f *frame) decode() (c content, err error) {
	if f.Type == wal.TypeMark {
		return c, nil
	}
	if f.Type != wal.TypeData {
		h, err := paxos.DecodeHardState(f.Payload)
		if err == nil {
			c.state = &h
		}
		return c, err
	}
	e, err := replica.ReadEntry(f.toReplica())
	if err != nil {
		return c, err
	}
	c.entry = &e
	switch e.Kind {
	case paxos.KindBatch:
		c.batch, err = replica.ReadBatch(e.Value)
	case paxos.KindRejoin:
		c.rejoin, err = paxos.DecodeRejoin(e.Value)
	case paxos.KindChange:
		c.change, err = paxos.DecodeChange(e.Value)
	case paxos.KindPermit:
		c.permit, err = paxos.DecodePermit(e.Value)
	case paxos.KindLevel:
		c.level, err = replica.ReadLevel(e.Value)
	}
	return c, err
}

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

// errStopScan ends a scan early.
var errStopScan = errors.New("scan stopped")
