package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"diskv/datadir"
	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// Verdict is the result of Verify.
type Verdict string

// The verdicts, from good to bad.
const (
	// OK: the directory has no fault.
	OK Verdict = "ok"
	// Torn: the log ends as after a power cut or a crash. diskvd truncates the end at its
	// next start, and no acknowledged record is lost. A directory in use never gets this
	// verdict.
	Torn Verdict = "torn"
	// Suspect: the end of the log has damage that a power cut cannot cause, and
	// acknowledged records may be missing. diskvd truncates the end at its next start, and
	// does not vote on the rest.
	Suspect Verdict = "suspect"
	// Damaged: durable data has changed, or the log violates the protocol.
	Damaged Verdict = "damaged"
)

// Check is the detailed result of Verify.
type Check struct {
	Dir     string  `json:"dir"`
	Verdict Verdict `json:"verdict"`
	// Fault is the first fault, or nil.
	Fault *Fault `json:"fault,omitempty"`
	// Notes are remarks that are not faults.
	Notes []string `json:"notes"`
	InUse bool     `json:"in_use"`
	// Records and Snapshots count the items read, up to the fault.
	Records   uint64 `json:"records"`
	Snapshots int    `json:"snapshots"`
	// ValueFiles counts the sound value files of the newest snapshot.
	ValueFiles int `json:"value_files,omitempty"`
	// SnapshotSlot is the slot of the newest snapshot. LastSlot is the last slot in the
	// log. Everything up to Commit is known as chosen.
	SnapshotSlot uint64 `json:"snapshot_slot"`
	LastSlot     uint64 `json:"last_slot"`
	Commit       uint64 `json:"commit"`

	dir       *Directory
	firstSlot uint64                // in the log; 0: none
	verified  map[cold.FileID]error // the results for the value files
	newest    datadir.Machine       // the state in the newest snapshot
}

// Verify reads and checks everything in a data directory. It reports faults in the Check.
// The error is an I/O error, or says that a newer release wrote the directory.
func Verify(path string, progress Progress) (*Check, error) {
	var last *Check
	verified := map[cold.FileID]error{}
	dir := filepath.Join(path, "wal")
	for try := 0; ; try++ {
		before := fingerprint(dir)
		c := &Check{Dir: path, Verdict: OK, Notes: []string{}, verified: verified}
		err := c.run(progress)
		if err == nil {
			err = c.checkCollections()
		}
		c.newest = nil
		if f, ok := faultOf(err); ok {
			c.fail(Damaged, f)
			err = nil
		}
		if errors.Is(err, release.ErrOther) {
			err = fmt.Errorf("%w: read it with the diskvlog of that release", err)
		}
		if err != nil {
			return nil, err
		}
		// A process may be writing to the directory, so read a fault again.
		if c.Fault == nil || try == rereads || last != nil && last.Fault.Error() == c.Fault.Error() || fingerprintAfterFault(dir, before) == before {
			return c, nil
		}
		last = c
	}
}

// fail records the first fault.
func (c *Check) fail(v Verdict, f *Fault) {
	if c.Fault == nil {
		c.Verdict, c.Fault = v, c.dir.explain(f)
	}
}

func (c *Check) note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

// run checks the directory. It returns damage as an error, or records it with fail.
func (c *Check) run(progress Progress) error {
	d, err := Open(c.Dir)
	c.dir = d
	if d == nil {
		return err
	}
	c.InUse = d.InUse()
	if err != nil {
		return err
	}
	if b, err := readSmall(d.file("PEERS")); err == nil {
		if err := replica.CheckPeers(b); err != nil {
			c.note("%s: %v; diskvd starts without this file, but may miss a stale copy of a peer's disk until it hears from that peer", d.file("PEERS"), err)
		}
	}
	if !d.Identity.HasData() {
		c.note("no log: the member is %v and has no data yet", d.Identity.Phase)
		return nil
	}
	c.readValuesEarly(progress)
	if err := c.checkSnapshots(progress); err != nil {
		return err
	}
	if d.Identity.HasLog() {
		return c.checkLog(progress)
	}
	if c.Snapshots == 0 {
		return fmt.Errorf("%s has lost its restored snapshot: empty the directory, and restore it again", d.Path)
	}
	c.note("no log: the member was restored, and has not met the others yet")
	return nil
}

// checkSnapshots reads every snapshot.
func (c *Check) checkSnapshots(progress Progress) error {
	slots, err := snapshot.List(vfs.OS, c.dir.snapshotPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for i, slot := range slots {
		path := snapshot.Path(c.dir.snapshotPath(), slot)
		err := c.checkSnapshot(path, slot, i == len(slots)-1, progress)
		if errors.Is(err, fs.ErrNotExist) {
			continue // dropped meanwhile
		}
		if err != nil {
			return err
		}
		c.Snapshots++
		c.SnapshotSlot = slot
	}
	c.Commit = c.SnapshotSlot
	return nil
}

// checkSnapshot reads one file. It also loads the newest one into a state machine, like a
// starting diskvd.
func (c *Check) checkSnapshot(path string, slot uint64, newest bool, progress Progress) error {
	r, err := openSnapshot(path)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	switch err := c.dir.checkHeader(r.Info()); {
	case err != nil:
		return err
	case r.Header().Slot != slot:
		return &Fault{File: path, Reason: fmt.Sprintf("the name has slot %d, the header has slot %d", slot, r.Header().Slot)}
	}
	if err := c.checkValues(path, newest, progress); err != nil {
		return err
	}
	if !newest {
		_, err := snapshot.Verify(vfs.OS, path)
		return err
	}
	c.newest, err = c.dir.load(r, progress, new(Target).interruption)
	return err
}

// checkCollections checks those of the newest snapshot. It comes last, because it reads the cold ones, and a running
// member would drop the log meanwhile.
func (c *Check) checkCollections() error {
	s, ok := c.newest.(datadir.Store)
	if !ok {
		return nil
	}
	err := s.CheckCollections()
	if err == nil {
		return nil
	}
	if c.Verdict != Damaged {
		c.Fault = nil // that of the log's end is the lesser one
	}
	return &Fault{
		File: snapshot.Path(c.dir.snapshotPath(), c.SnapshotSlot), Reason: err.Error(),
		Remedy: "diskvd does not notice this fault: keep the file for a bug report, and DEL the key or restore it with diskvlog replay",
	}
}

// checkLog reads the log, which continues the newest snapshot.
func (c *Check) checkLog(progress Progress) error {
	log, p := c.dir.walPath(), newProtocol(paxos.Slot(c.SnapshotSlot))
	report, live, err := scanLog(log, progress, func(f frame) error {
		slot := uint64(0)
		if f.Type == wal.TypeData {
			slot, c.firstSlot = f.Tag, cmp.Or(c.firstSlot, f.Tag)
		}
		switch err := p.take(&f); {
		case errors.Is(err, release.ErrOther):
			return fmt.Errorf("%s, record %d: %w", segmentFile(log, f.segment), f.Index, err)
		case err != nil:
			return &Fault{File: segmentFile(log, f.segment), Index: f.Index, Offset: f.offset, Slot: slot, Reason: err.Error()}
		case f.Type == wal.TypeState, f.Type == wal.TypeData:
			c.Records++
		}
		return nil
	})
	c.LastSlot, c.Commit = uint64(p.last), uint64(p.commit)
	switch {
	case isNoLog(err):
		return &Fault{File: log, Reason: "the log is missing, but IDENTITY refers to one"}
	case err != nil:
		return err
	case report.LogID != c.dir.Identity.LogID:
		return &Fault{
			File: filepath.Join(log, "MANIFEST"), Other: c.dir.file("IDENTITY"), Remedy: "restore this member's own wal/",
			Reason: fmt.Sprintf("the log is %016x, the directory belongs to log %016x", report.LogID, c.dir.Identity.LogID),
		}
	}
	c.checkTail(&report, live || c.InUse)
	c.checkIncarnation(p)
	return nil
}

// checkTail classifies the end of the log.
func (c *Check) checkTail(r *wal.Report, live bool) {
	cut := r.Cut
	switch {
	case r.Suspect && cut != nil:
		c.fail(Suspect, &Fault{
			File: cut.File, Index: cut.Index, Offset: cut.Offset,
			Reason: cut.Reason + fmt.Sprintf(": %d bytes that a power loss cannot explain; acknowledged records may be missing", cut.Bytes),
			Remedy: c.dir.suspectRemedy(),
		})
	case r.Suspect:
		c.fail(Suspect, &Fault{
			File:   filepath.Join(c.dir.walPath(), "MANIFEST"),
			Reason: "diskvd has moved a damaged log tail to quarantine/: acknowledged records may be missing",
			Remedy: c.dir.suspectRemedy(),
		})
	case cut != nil && live:
		c.note("the last %d bytes of the log are an incomplete record that the running process is still writing", cut.Bytes)
	case cut != nil:
		c.fail(Torn, &Fault{
			File: cut.File, Index: cut.Index, Offset: cut.Offset,
			Reason: cut.Reason + fmt.Sprintf(": %d bytes of an incomplete write, typical after a crash", cut.Bytes),
			Remedy: "no acknowledged write is lost: start diskvd, which moves these bytes to quarantine/",
		})
	}
}

// checkIncarnation checks that the member last voted with this disk.
func (c *Check) checkIncarnation(p *protocol) {
	id := c.dir.Identity
	if id.Phase != replica.PhaseMember {
		c.note("the member is %v: it lost its disk and does not vote until the others readmit it", id.Phase)
		return
	}
	if j, ok := p.successor(id.Index, id.Incarnation); ok {
		c.fail(Damaged, &Fault{
			File: c.dir.file("IDENTITY"), Other: c.dir.walPath(), Slot: uint64(j.slot),
			Reason: fmt.Sprintf("the group has readmitted member %d with another disk, %v: this one, %v, is an old copy", id.Index, j.Incarnation, id.Incarnation),
		})
		return
	}
	if p.state.Recovering {
		c.fail(Damaged, &Fault{
			File: c.dir.file("IDENTITY"), Other: c.dir.walPath(),
			Reason: "IDENTITY marks the member as a voter, but the log marks it as recovering: the files are from different times",
		})
	}
	if own := p.state.Vector[id.Index]; own.Epoch >= id.Incarnation.Epoch && own.Nonce != 0 && own.Nonce != id.Incarnation.Nonce {
		c.note("the log names incarnation %v of this member, but this disk is %v; the readmission is not known to be chosen", own, id.Incarnation)
	}
}
