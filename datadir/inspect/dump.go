package inspect

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"diskv/kv"
	"diskv/wal"
)

// Filter selects the records for Dump. The zero Filter selects all of them.
type Filter struct {
	// FirstSlot and LastSlot bound the slots of entries. 0 means no bound. A bound excludes
	// all records except accepted entries.
	FirstSlot, LastSlot uint64
	// Kinds are the selected kinds. Empty means all.
	Kinds []string
	// Key selects commands on this key, those that may remove it without naming it, and the key itself in a snapshot. Nil means all.
	Key []byte
	// OnHiddenScript, if not nil, is called for each script that only Key excludes. It may have changed the key all the same.
	OnHiddenScript func()
	// Session selects operations of this session, and the session itself in a snapshot.
	Session kv.SessionID
	// Since and Until bound the time that the leader gave to a batch. A record without a
	// time has the time of the previous batch. Zero means no bound.
	Since, Until time.Time
	// ValueBytes is the visible length of an argument. A negative number means no limit.
	ValueBytes int
}

// Dump calls visit for each selected record. The path is a data directory, its wal/, one
// segment in it, or a snapshot file. For a data directory, Dump reads its log.
//
// Damage causes a *Fault after all readable records before it. An error of visit ends Dump.
func Dump(path string, filter Filter, progress Progress, visit func(*Record) error) error {
	s := newDumper(filter, visit)
	src, err := classify(path)
	switch {
	case err != nil:
		return err
	case src.log != "":
		err = s.log(src.log, progress)
	case src.segment != "":
		err = s.segment(src.segment)
	default:
		err = s.dumpSnapshot(src.snapshot, progress, s.pass)
	}
	dir, _ := Open(path) // only to choose a remedy; a dump needs no IDENTITY
	return cmp.Or(dir, &Directory{}).explainError(err)
}

// dumper passes the selected records to visit.
type dumper struct {
	Filter
	describer
	visit func(*Record) error
	now   time.Time // time of the last batch
}

func newDumper(filter Filter, visit func(*Record) error) *dumper {
	return &dumper{Filter: filter, describer: describer{show: filter.ValueBytes}, visit: visit}
}

func (s *dumper) frame(f frame) error { return s.pass(s.record(&f)) }

func (s *dumper) log(dir string, progress Progress) error {
	report, _, err := scanLog(dir, progress, s.frame)
	if isNoLog(err) {
		return &Fault{File: dir, Reason: "the directory has no log", Remedy: "this is normal for a new member, or just after a disk loss"}
	}
	if err == nil && report.Suspect && report.Cut != nil {
		c := report.Cut
		return &Fault{File: c.File, Index: c.Index, Offset: c.Offset, Reason: c.Reason, Remedy: "run diskvlog verify for the next step"}
	}
	return err
}

func (s *dumper) segment(path string) error {
	number, _ := strconv.ParseUint(filepath.Base(filepath.Dir(path)), 10, 64) // 0 for a copy outside its log
	report, err := wal.ScanSegment(path, func(r wal.Record, off int64) error {
		return s.frame(frame{Record: r, segment: number, offset: off})
	})
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%s is empty: it is a preallocated segment", path)
	}
	if err == nil && report.Problem != "" {
		return &Fault{
			File: path, Index: report.LastIndex + 1, Offset: report.Bytes, Reason: report.Problem,
			Remedy: "run diskvlog verify on the data directory to tell a torn tail from damage",
		}
	}
	return err
}

// pass calls visit for a selected record.
func (s *dumper) pass(r *Record) error {
	if r.Time != nil {
		s.now = *r.Time
	}
	if !s.matches(r) {
		return nil
	}
	return s.visit(r)
}

func (s *dumper) matches(r *Record) bool {
	switch {
	case len(s.Kinds) > 0 && !slices.Contains(s.Kinds, r.Kind),
		s.FirstSlot != 0 && (r.Ballot == "" || r.Slot < s.FirstSlot),
		s.LastSlot != 0 && (r.Ballot == "" || r.Slot > s.LastSlot),
		!s.Since.IsZero() && s.now.Before(s.Since),
		!s.Until.IsZero() && s.now.After(s.Until):
		return false
	}
	if s.Key == nil && !s.Session.IsValid() {
		return true
	}
	all := len(r.Commands)
	r.Commands = slices.DeleteFunc(r.Commands, func(c Command) bool {
		if s.Session.IsValid() && c.session != s.Session {
			return true
		}
		hidden := s.Key != nil && !c.sweeps && !slices.ContainsFunc(c.keys, func(k []byte) bool { return bytes.Equal(k, s.Key) })
		if hidden && c.scripted && s.OnHiddenScript != nil {
			s.OnHiddenScript()
		}
		return hidden
	})
	r.Others = all - len(r.Commands)
	return len(r.Commands) > 0 || s.Key != nil && r.key != nil && bytes.Equal(r.key, s.Key) ||
		s.Session.IsValid() && r.session == s.Session
}

// followPause is the polling interval of Follow.
const followPause = 100 * time.Millisecond

// Follow dumps the log of a data directory, or a wal/, and then each new record. It returns
// nil when the context ends.
func Follow(ctx context.Context, path string, filter Filter, visit func(*Record) error) error {
	src, err := classify(path)
	if src.log == "" {
		return cmp.Or(err, fmt.Errorf("%s does not grow: --follow needs a data directory", path))
	}
	f := follower{dir: src.log, visit: newDumper(filter, visit).frame}
	_, _, err = scanLog(f.dir, nil, func(fr frame) error {
		if ctx.Err() != nil {
			return errStopScan
		}
		f.segment, f.offset = fr.segment, fr.offset
		return f.visit(fr)
	})
	if errors.Is(err, errStopScan) {
		return nil
	}
	for err == nil {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(followPause):
		}
		err = f.more()
	}
	return (&Directory{}).explainError(err)
}

// follower reads new records of a log.
type follower struct {
	dir     string
	segment uint64 // position of the last visited frame
	offset  int64
	read    time.Time // modification time of the segment file before the last read
	visit   func(frame) error
}

// more visits the new frames.
func (f *follower) more() error {
	next, found, err := f.nextSegment()
	if err != nil {
		return err
	}
	// A new segment begins only after the last frame of the previous one is in its file. So
	// read the previous one first.
	if err := f.poll(f.segment); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !found {
		return nil
	}
	f.segment = next
	f.offset = -1
	f.read = time.Time{}
	return f.poll(next)
}

// poll visits the new frames of a segment. It skips the segment if its file has not changed
// for a second. A shorter time proves nothing, because two quick writes may have the same
// modification time.
func (f *follower) poll(number uint64) error {
	path := segmentFile(f.dir, number)
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.ModTime().Equal(f.read) && time.Since(f.read) > time.Second {
		return nil
	}
	_, err = wal.ScanSegment(path, func(r wal.Record, off int64) error {
		if off <= f.offset {
			return nil
		}
		f.offset = off
		return f.visit(frame{Record: r, segment: number, offset: off})
	})
	if errors.Is(err, io.EOF) {
		return nil
	}
	f.read = info.ModTime()
	return err
}

// nextSegment returns the lowest segment above the current one, and whether it has frames.
func (f *follower) nextSegment() (uint64, bool, error) {
	entries, err := os.ReadDir(f.dir)
	if err != nil {
		return 0, false, err
	}
	for _, e := range entries { // in the order of their names, and so of their numbers
		n, err := strconv.ParseUint(e.Name(), 10, 64)
		if err != nil || len(e.Name()) != 20 || n <= f.segment {
			continue
		}
		first, _ := readAt(segmentFile(f.dir, n), 0, 1) // the length of a frame, or a preallocated zero
		return n, len(first) == 1 && first[0] != 0, nil
	}
	return 0, false, nil
}
