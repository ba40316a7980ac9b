package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"diskv/datadir/internal/legacy"
	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// A single node converts a directory of the release before 0.1 in three steps:
//
//  1. It writes a snapshot and an empty log beside the old ones, under names with the id of
//     the new log. After a crash, the next start begins again, because the old release may
//     have run meanwhile.
//  2. It replaces IDENTITY, which now names the new log. The old release refuses that file.
//  3. It moves the old files to quarantine/, and gives the new ones their names. After a
//     crash, the next start continues here.
const stagedInfix = ".converted-"

// staged returns the name of the new wal/ or snapshot/ until step 3.
func staged(path string, logID uint64) string {
	return fmt.Sprintf("%s%s%016x", path, stagedInfix, logID)
}

// keptPath returns the place of the old files after the conversion.
func (d *Dir) keptPath() string {
	return filepath.Join(d.quarantinePath(), fmt.Sprintf("before-0.1-boot-%d", d.id.Boot))
}

// convert takes a directory of the release before 0.1 through steps 1 and 2. content is its
// IDENTITY, and d.id the decoded form.
func (d *Dir) convert(content []byte) error {
	if d.id.Size > 1 {
		return legacy.Refusal(d.o.Path, d.id)
	}
	if err := d.checkOwner(); err != nil {
		return err
	}
	if !d.id.HasLog() {
		d.id.Made = true
		return d.store(d.id)
	}
	d.o.Logger.Info("converting the data of the release before 0.1", "dir", d.o.Path)
	member, state, err := d.replayOld()
	if err != nil {
		return err
	}
	if member.Log.Suspect {
		return d.suspect(&member.Log, nil)
	}
	id := d.id
	id.LogID = randomUint64()
	if err := d.stage(state, id.LogID); err != nil {
		return errors.Join(fmt.Errorf("convert data directory %s: %w", d.o.Path, err), d.dropStaged())
	}
	if err := vfs.MkdirAll(d.fs, d.keptPath()); err != nil {
		return err
	}
	if err := vfs.WriteFile(d.fs, filepath.Join(d.keptPath(), "IDENTITY"), content); err != nil {
		return err
	}
	return d.store(id)
}

// replayOld reads a directory of the release before 0.1, with all entries of its log.
func (d *Dir) replayOld() (*legacy.Member, *legacy.State, error) {
	member, err := legacy.Read(d.fs, d.o.Path, d.id)
	if err == nil && member.Log.LogID != d.id.LogID {
		err = d.otherLog()
	}
	var state *legacy.State
	if err == nil {
		state, err = legacy.Replay([]*legacy.Member{member})
	}
	if errors.Is(err, legacy.ErrDamaged) {
		err = damage{fmt.Errorf("data directory %s has the formats of the release before 0.1, and was not changed: %w", d.o.Path, err)}
	}
	return member, state, err
}

// hasOldFormats reports whether the files replay in the formats of the release before 0.1.
func (d *Dir) hasOldFormats() bool {
	member, err := legacy.Read(d.fs, d.o.Path, d.id)
	if err == nil {
		_, err = legacy.Replay([]*legacy.Member{member})
	}
	return err == nil
}

// convertedMachine returns the present state machine for an old state, which it consumes.
func convertedMachine(id replica.Identity, state *legacy.State) (Machine, error) {
	next, stop := state.Records()
	defer stop()
	return RestoreMachine(id.Service, uint64(id.Group), next)
}

// stage is step 1.
func (d *Dir) stage(state *legacy.State, logID uint64) error {
	machine, err := convertedMachine(d.id, state)
	if err != nil {
		return err
	}
	if keys, ok := machine.(Store); ok {
		keys.BeginAnew() // old shardmasters know no incarnations, and adopt that of a group that begins anew
	}
	if err := d.dropStaged(); err != nil {
		return err
	}
	dir, hard := staged(d.snapshotPath(), logID), paxos.AppendHardState(nil, state.Hard)
	if err := vfs.MkdirAll(d.fs, dir); err != nil {
		return err
	}
	if state.Slot > 0 {
		task := &replica.SnapshotTask{
			Header: replica.SnapshotHeader{Slot: state.Slot, LogTime: state.LogTime, State: hard, Level: release.First, Digest: 1},
			Image:  machine.Image(),
		}
		if _, err := snapshot.Create(d.fs, dir, FileHeader(d.id, task), task.Image.Records); err != nil {
			return err
		}
	}
	log, err := wal.Create(staged(d.LogPath(), logID), logID, hard, d.logOptions())
	if err != nil {
		return err
	}
	return log.Close()
}

// dropStaged removes the files of attempts that ended before step 2.
func (d *Dir) dropStaged() error {
	entries, err := d.fs.ReadDir(d.o.Path)
	for _, e := range entries {
		if name, _, ok := strings.Cut(e.Name(), stagedInfix); ok && (name == "wal" || name == "snapshot") {
			err = errors.Join(err, vfs.RemoveAll(d.fs, filepath.Join(d.o.Path, e.Name())))
		}
	}
	return err
}

// exists reports whether a path exists.
func (d *Dir) exists(path string) (bool, error) {
	_, err := d.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// finishConversion is step 3. It does nothing in any other directory.
func (d *Dir) finishConversion() error {
	if pending, err := d.exists(staged(d.LogPath(), d.id.LogID)); !pending {
		return err
	}
	// A killed process may have replaced IDENTITY without a sync.
	if err := d.fs.SyncDir(d.o.Path); err != nil {
		return err
	}
	for _, path := range []string{d.snapshotPath(), d.LogPath()} { // the log last, because it marks the step
		if err := d.swapIn(path); err != nil {
			return fmt.Errorf("convert data directory %s: %w", d.o.Path, err)
		}
	}
	d.o.Logger.Info("converted the data of the release before 0.1; remove the old files when you no longer need them", "old files", d.keptPath())
	return nil
}

// swapIn replaces the old wal/ or snapshot/ by the staged one, unless that is done.
func (d *Dir) swapIn(path string) error {
	from := staged(path, d.id.LogID)
	if pending, err := d.exists(from); !pending {
		return err
	}
	old, err := d.exists(path)
	// A power cut may have left both names of an earlier move.
	to := filepath.Join(d.keptPath(), filepath.Base(path))
	for taken := old; taken; {
		taken, err = d.exists(to)
		if taken {
			to += ".again"
		}
	}
	if old && err == nil {
		err = vfs.Move(d.fs, path, to)
	}
	if err != nil {
		return err
	}
	return vfs.Move(d.fs, from, path)
}

// CheckConverted returns an error for a directory that only a start of diskvd or
// [OpenOldGroup] can read: one of the release before 0.1, or one with an interrupted
// conversion.
func CheckConverted(dir string) error {
	if id, old := legacy.Identify(vfs.OS, dir); old {
		return legacy.Refusal(dir, id)
	}
	d := newDir(Options{Path: dir})
	entries, _ := d.fs.ReadDir(d.o.Path) // the caller reports unreadable files
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), "wal"+stagedInfix) {
			continue
		}
		b, _ := vfs.ReadFile(d.fs, d.identityPath())
		if id, err := replica.DecodeIdentity(b); err == nil && e.Name() == staged("wal", id.LogID) {
			return fmt.Errorf("the conversion of data directory %s was interrupted: start diskvd on it, which completes it", dir)
		}
	}
	return nil
}

// OpenOldGroup reads the directories of stopped members of one group of the release before
// 0.1, and changes nothing. The result has every acknowledged write if they are a majority.
// Otherwise its Suspect explains why. A directory may also be the quarantine/lost-*
// to which release 0.1 has moved such data.
func OpenOldGroup(dirs []string) (*Survivor, error) {
	var members []*legacy.Member
	for _, dir := range dirs {
		d, err := lockOld(dir)
		if err != nil {
			return nil, err
		}
		defer func() { _ = d.Close() }()
		if !d.id.HasLog() {
			continue // a member without a log has no vote
		}
		m, err := legacy.Read(d.fs, dir, d.id)
		if err == nil && d.id.Release == 0 && m.Log.LogID != d.id.LogID { // release 0.1 kept no id of a quarantined log
			err = d.otherLog()
		}
		if err != nil {
			return nil, leaveOut(err)
		}
		members = append(members, m)
	}
	if len(members) == 0 {
		return nil, errors.New("none of these directories has a log: give those of other members, or start a group that never formed on empty directories")
	}
	if err := legacy.CheckGroup(members); err != nil {
		return nil, err
	}
	state, err := legacy.Replay(members)
	if err != nil {
		return nil, leaveOut(err)
	}
	s := &Survivor{
		Identity: members[0].Identity, Slot: state.Slot, Undecided: state.Undecided, Time: time.Unix(0, state.LogTime).UTC(), Holds: state.Holds,
		level: uint16(release.First), logTime: state.LogTime,
	}
	if obstacle := legacy.CheckMajority(members); obstacle != nil {
		s.Suspect = obstacle.Error()
	}
	s.machine, err = convertedMachine(s.Identity, state)
	return s, err
}

func leaveOut(err error) error {
	if errors.Is(err, legacy.ErrDamaged) {
		return fmt.Errorf("%w; give the directories of other members", err)
	}
	return err
}

// lockOld locks the data directory with the old files at a path. The directory gets their
// identity.
func lockOld(path string) (*Dir, error) {
	d := newDir(Options{Path: path})
	id, ok := legacy.Identify(d.fs, path)
	if abs, err := filepath.Abs(path); !ok && err == nil && filepath.Base(filepath.Dir(abs)) == "quarantine" {
		d = newDir(Options{Path: filepath.Dir(filepath.Dir(abs))})
		b, _ := vfs.ReadFile(d.fs, d.identityPath())
		id, err = replica.DecodeIdentity(b)
		// A member with a new log may have voted since.
		ok = err == nil && id.Release != 0 && id.Phase == replica.PhaseRecovering && !id.HasLog()
		id.Phase, id.LogID = replica.PhaseMember, 1
	}
	if _, err := d.fs.Stat(path); err != nil {
		return nil, err
	}
	if !ok {
		return nil, fmt.Errorf("%s is not a data directory of the release before 0.1: give the --dir of such a member,"+
			" or DIR/quarantine/lost-... if release 0.1 has moved its data there", path)
	}
	d.id = id
	err := d.acquire()
	if errors.Is(err, errInUse) {
		err = fmt.Errorf("data directory %s %w, or is given twice: stop all members, and give each one once", d.o.Path, errInUse)
	}
	return d, err
}
