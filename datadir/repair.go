package datadir

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"diskv/datadir/internal/legacy"
	"diskv/datadir/internal/valuefile"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// Repair examines a data directory offline, as a start would, and can repair it for the
// next start.
//
//	r, err := datadir.OpenRepair(dir, read)
//	defer r.Close()
//	switch r.Found { ... } // nothing has been changed so far
//	kept, err := r.Cut(accepted) // as a start would, or as an operator accepted
//
// An interrupted repair can be repeated from the beginning.
type Repair struct {
	Identity replica.Identity
	Found    Finding
	// Why describes the fault, or is nil.
	Why error
	// End is the place where Cut cuts the log. It is nil if no cut is needed, or the
	// log was cut before.
	End *wal.Cut
	// Slot is the last slot before End. Everything up to Commit was applied, and Holds
	// summarises the state in numbers. These fields are not set for a damaged
	// directory.
	Slot, Commit paxos.Slot
	Holds        string
	// Voters are the members that count at Commit.
	Voters paxos.Members
	// Last means that the member is the only voter of a changed group.
	Last bool
	// Unlisted means that the only damage is that of MANIFEST. Slot, Commit and Holds are then set too.
	Unlisted bool
	// Values means that the damage is that of a value file; see [OpenSalvage]. With Starts, only reads of some keys fail.
	Values, Starts bool

	dir   *Dir
	state replica.StateMachine // after a replay; nil for the release before 0.1
}

// Finding is the result of examining a directory.
type Finding uint8

// The findings. Zero is invalid.
const (
	FoundOK      Finding = iota + 1 // a start continues with it
	FoundNothing                    // no log yet: the group has not formed, or the disk was lost
	FoundTorn                       // a start cuts the end of the log, without losing acknowledged writes
	FoundSuspect                    // acknowledged writes may be missing at the end of the log
	FoundDamaged                    // durable data is damaged or missing
)

func (f Finding) String() string {
	return [...]string{FoundOK: "ok", FoundNothing: "empty", FoundTorn: "torn", FoundSuspect: "suspect", FoundDamaged: "damaged"}[f]
}

// OpenRepair locks a directory and reads everything in it, without changing it. It
// needs as much memory as a start. It calls read, if not nil, with the size of each log
// record in bytes. An error comes from the system, or means that the directory cannot
// be repaired.
func OpenRepair(dir string, read func(bytes int)) (*Repair, error) {
	lock := lockExisting
	// An old single node may need a repair before its conversion.
	if id, old := legacy.Identify(vfs.OS, dir); old && id.Size == 1 {
		lock = lockOld
	}
	d, err := lock(dir)
	if err != nil {
		return nil, err
	}
	d.place = ReadPlace(d.fs, dir)
	r := &Repair{Identity: d.id, Last: d.place.Last(), dir: d}
	if err := r.look(read); err != nil {
		_ = d.Close()
		return nil, err
	}
	return r, nil
}

func (r *Repair) look(read func(bytes int)) error {
	if !r.dir.id.HasLog() {
		r.Found = FoundNothing
		return nil
	}
	report, err := r.replay(read)
	switch {
	case errors.As(err, new(damage)):
		r.Found, r.Why = FoundDamaged, err
		r.Values = lacksValues(err)
		r.Unlisted = !r.Values && report.Unlisted && report.LogID == r.dir.id.LogID
		return nil
	case err != nil:
		return r.dir.explain(err)
	case report.LogID != r.dir.id.LogID:
		return r.dir.otherLog()
	}
	r.Found, r.End = FoundOK, report.Cut
	switch {
	case report.Suspect:
		r.Found, r.Why = FoundSuspect, r.dir.suspect(&report, r.state)
	case report.Torn:
		r.Found, r.Why = FoundTorn, fmt.Errorf("the log ends as a crash leaves it: %s", report.Cut)
	}
	if report.Suspect || r.Identity.Release == 0 {
		return nil
	}
	return r.lookAtValues()
}

// lookAtValues verifies the value files, which a start does not read.
func (r *Repair) lookAtValues() error {
	err := r.dir.verifyValues(r.dir.toolWorkspace())
	if !valuefile.IsDamage(err) {
		return err
	}
	r.Found = FoundDamaged
	r.Why = err
	r.End = nil
	r.Values = true
	r.Starts = true
	return nil
}

// replay reads the directory, and notes its slots and its contents.
func (r *Repair) replay(read func(bytes int)) (wal.Report, error) {
	if r.Identity.Release == 0 {
		member, state, err := r.dir.replayOld()
		if err != nil {
			return wal.Report{}, err
		}
		r.Slot, r.Commit, r.Holds = state.Slot, state.Slot, state.Holds
		return member.Log, nil
	}
	rep, report, err := r.dir.replay(r.dir.toolWorkspace(), read)
	if rep != nil {
		r.state = rep.Machine()
	}
	if err != nil && !report.Unlisted {
		return report, err
	}
	if r.Identity.Alone() { // a single node has chosen everything in its log
		if _, err := rep.AcceptAll(); err != nil {
			return report, asDamage(err)
		}
		if err := Relieve(r.state); err != nil {
			return report, asDamage(err)
		}
	}
	st := rep.Status()
	r.Slot, r.Commit, r.Holds = st.Last, st.Commit, rep.Machine().(Machine).Summary()
	r.Voters = rep.Members().Voters
	return report, err
}

// Acceptable reports whether an operator may accept a suspect end of the log. Nobody
// else may have acted on the missing records. A member of a larger group has promised
// them to the others, and must not vote until it is readmitted. A group of a cluster
// may have moved shards to other groups.
func (r *Repair) Acceptable() bool { return answersToNobody(r.Identity, r.state) }

func answersToNobody(id replica.Identity, state replica.StateMachine) bool {
	return id.Alone() && id.Service == paxos.ServicePlain && !converted(state)
}

// Cut cuts a torn end of the log, as a start does, or a suspect end after an operator
// has accepted the loss. It keeps the cut bytes in a file in quarantine/ and returns
// the file's name. The name is empty if the log was cut before.
func (r *Repair) Cut(accepted bool) (kept string, err error) {
	switch {
	case r.Found != FoundTorn && r.Found != FoundSuspect:
		return "", fmt.Errorf("data directory %s: there is no end to be cut", r.dir.o.Path)
	case r.Found == FoundSuspect && (!accepted || !r.Acceptable()):
		return "", r.Why
	}
	if err := r.dir.own(); err != nil {
		return "", err
	}
	report, err := wal.Repair(r.dir.LogPath(), r.dir.logOptions(), accepted)
	if err != nil {
		return "", fmt.Errorf("data directory %s: %w", r.dir.o.Path, err)
	}
	if report.Cut == nil {
		return "", nil
	}
	return report.Cut.Kept, nil
}

// RebuildManifest writes a new MANIFEST for a directory that is Unlisted and [Repair.Acceptable]. The operator accepts
// that segments may be missing at the end. It then examines the directory again.
func (r *Repair) RebuildManifest() error {
	if !r.Unlisted || !r.Acceptable() {
		return fmt.Errorf("data directory %s: only a single node with no other damage may rebuild its MANIFEST", r.dir.o.Path)
	}
	if err := r.dir.own(); err != nil {
		return err
	}
	if err := wal.RebuildManifest(r.dir.fs, r.dir.LogPath()); err != nil {
		return err
	}
	r.Unlisted = false
	r.Why = nil
	r.state = nil
	return r.look(nil)
}

// own refuses to write into another user's directory, because that user could not read
// the files.
func (d *Dir) own() error {
	info, err := d.fs.Stat(d.identityPath())
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && int(st.Uid) != os.Geteuid() {
		return fmt.Errorf("data directory %s belongs to user %d, and diskvd could not read the files of user %d: run this as that user",
			d.o.Path, st.Uid, os.Geteuid())
	}
	return nil
}

// Close unlocks the directory.
func (r *Repair) Close() {
	_ = r.dir.Close()
	r.state = nil
}
