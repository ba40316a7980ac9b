package survivor

import (
	"cmp"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"diskv/datadir/inspect"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// Log describes the end of a member's log. It has no keys or values, and travels between machines as JSON.
type Log struct {
	Cluster  string `json:"cluster"`
	Group    uint64 `json:"group"`
	Unfit    string `json:"unfit,omitempty"`    // why the directory cannot begin a new group
	Restored bool   `json:"restored,omitempty"` // it has the initial snapshot of Cluster, and has not run with it
	Suspect  string `json:"suspect,omitempty"`  // why acknowledged writes may be missing at the end
	Voters   int    `json:"voters,omitempty"`

	Damaged     bool   `json:"damaged,omitempty"`      // it is unfit, although it may have the newest writes
	LacksValues string `json:"lacks_values,omitempty"` // the fault of a value file
	Quarantined string `json:"quarantined,omitempty"`  // the directory with this log, if the member has given it up

	Commit   paxos.Slot           `json:"commit"`
	Promised paxos.Ballot         `json:"promised"`
	Tail     map[paxos.Slot]Entry `json:"tail"` // all slots above Commit, and the last ones up to it

	recovering bool // its member has lost its data, and does not vote yet
	missing    bool // the directory has no log
}

// Sound reports whether the member can vote with this log.
func (l *Log) Sound() bool { return l.Unfit == "" && l.Suspect == "" && l.LacksValues == "" }

// Entry is an accepted value.
type Entry struct {
	Ballot paxos.Ballot `json:"ballot"`
	Sum    int64        `json:"sum"` // a checksum of the value, never negative
}

// chosenSlots is the number of chosen slots in a tail. They tell whether the undecided slots of another log are stale.
const chosenSlots = 1024

// Read describes a data directory. It takes no lock, so the member may run.
func Read(dir string) (Log, error) {
	d, err := inspect.Open(dir)
	if errors.As(err, new(*inspect.Fault)) {
		return Log{Unfit: "it has no sound IDENTITY file", Damaged: hasData(dir) || len(lostData(dir)) > 0}, nil
	}
	if err != nil {
		return Log{}, err
	}
	l, err := describe(d)
	if err != nil || !l.recovering {
		return l, err
	}
	return newestQuarantined(d, l), nil
}

// hasData reports whether a directory has files of a log or of a snapshot. One that is unreadable may have them.
func hasData(dir string) bool {
	return slices.ContainsFunc([]string{"wal", "snapshot"}, func(name string) bool {
		files, err := os.ReadDir(filepath.Join(dir, name))
		return len(files) > 0 || err != nil && !errors.Is(err, os.ErrNotExist)
	})
}

// lostData lists the data of its present cluster that a member has given up, from the oldest.
func lostData(dir string) []quarantine.Remains {
	all := quarantine.OfPresentCluster(vfs.OS, filepath.Join(dir, "quarantine"))
	return slices.DeleteFunc(all, func(r quarantine.Remains) bool { return r.Kind != quarantine.Lost || !hasData(r.Path) })
}

// newestQuarantined returns the last log with which a recovering member has voted, or else present. A start puts a suspect
// log aside, and members restart by themselves. So after a power cut the newest writes of a group may be only there.
func newestQuarantined(d *inspect.Directory, present Log) Log {
	before := d.Identity
	before.Phase = replica.PhaseMember
	for _, r := range slices.Backward(lostData(d.Path)) {
		moved := "the member has moved it to " + r.Path + ": " + r.Why
		present.noteDamage("its data is incomplete, and " + moved)
		newest, _, _ := snapshot.Newest(vfs.OS, filepath.Join(r.Path, "snapshot"))
		before.Cluster = cmp.Or(d.Identity.Cluster, paxos.ClusterID(newest.Header.Cluster))
		if before.Cluster == 0 { // the member has lost its IDENTITY and has no snapshot, so nothing tells whose log this is
			break
		}
		l, err := describe(&inspect.Directory{Path: r.Path, Identity: before})
		if err != nil { // a bad sector may be the reason for the quarantine
			l.noteDamage("its quarantined data is unreadable: " + err.Error())
		}
		if !l.recovering && !l.missing {
			l.Quarantined = r.Path
			l.Suspect = moved
			return l
		}
	}
	return present
}

// describe reads the log and the snapshots of a directory.
func describe(d *inspect.Directory) (Log, error) {
	id := d.Identity
	l := Log{Cluster: id.Cluster.String(), Group: uint64(id.Group), Restored: id.Phase == replica.PhaseRestored}
	if id.Phase != replica.PhaseMember {
		l.recovering = id.Phase == replica.PhaseRecovering
		l.Unfit = "its member is " + id.Phase.String()
		if l.Restored {
			first, _, _ := snapshot.Newest(vfs.OS, filepath.Join(d.Path, "snapshot")) // its load reports any damage
			l.Commit = paxos.Slot(first.Header.Slot)
		}
		return l, nil
	}
	info, err := d.Info(nil)
	if err != nil {
		return l, err
	}
	l.judgeState(info)
	if l.Unfit != "" {
		return l, nil
	}
	l.Voters = info.Members
	if info.Log.Suspect {
		l.Suspect = cmp.Or(info.Log.Cut, "diskvd has truncated it")
	}
	l.Commit = paxos.Slot(info.Log.Commit)
	covered := l.judgeSnapshot(info)
	l.judgeValues(d.Path, covered)
	// A snapshot from the leader may have replaced stale entries, which the log still has.
	after := max(l.Commit-min(l.Commit, chosenSlots), covered)
	report, err := l.readTail(d.Path, after)
	if report.Unlisted {
		l.Suspect = err.Error()
		return l, nil
	}
	err = l.judgeScan(err, info.Problem != "")
	return l, err
}

// judgeScan notes the error of a scan if it shows damage, and returns any other. One scan beside a running member proves
// no corruption, so an earlier one must have failed too.
func (l *Log) judgeScan(err error, failedBefore bool) error {
	switch {
	case errors.As(err, new(*wal.CorruptionError)) && failedBefore:
		l.noteDamage("its log is damaged: " + err.Error())
	case vfs.Unreadable(err) != "":
		l.noteDamage("its log is unreadable: " + err.Error())
	default:
		return err
	}
	return nil
}

// judgeSnapshot notes the faults of the newest snapshot, and returns its slot. It does not read the values in value files.
func (l *Log) judgeSnapshot(info *inspect.Info) paxos.Slot {
	newest := inspect.Snapshot{Cluster: l.Cluster}
	var err error
	if n := len(info.Snapshots); n > 0 {
		newest = info.Snapshots[n-1]
		_, err = snapshot.Verify(vfs.OS, newest.File)
	}
	switch {
	case errors.As(err, new(*snapshot.CorruptionError)), vfs.Unreadable(err) != "":
		l.noteDamage("its snapshot is damaged: " + err.Error())
	case newest.Problem != "":
		l.noteDamage("its snapshot is unreadable: " + newest.Problem)
	case newest.Cluster != l.Cluster:
		l.Unfit = "its snapshot is of another cluster, " + newest.Cluster
	case info.Log.Commit > newest.Slot && (info.Log.FirstSlot == 0 || info.Log.FirstSlot > newest.Slot+1):
		l.noteDamage("the snapshot before its log is missing")
	}
	for _, f := range newest.ValueFiles.All() {
		l.LacksValues = cmp.Or(l.LacksValues, f.Problem)
	}
	return paxos.Slot(newest.Slot)
}

// judgeValues notes if the member has given up the value files of its newest snapshot. A group that began there would lack nearly all data.
func (l *Log) judgeValues(dir string, newest paxos.Slot) {
	if _, err := os.Stat(filepath.Join(dir, "snapshot", quarantine.NoValuesName(uint64(newest)))); err == nil {
		l.noteDamage("it has deleted all its value files, to make room for a copy; diskvlog dump shows its last writes")
	}
}

func (l *Log) noteDamage(why string) {
	l.Unfit = why
	l.Damaged = true
}

// judgeState notes why a member's directory cannot begin a new group, whatever its records are.
func (l *Log) judgeState(info *inspect.Info) {
	switch {
	case info.Log == nil:
		l.missing = true
		l.Damaged = len(info.Snapshots) > 0
		l.Unfit = "it has no log"
	case info.Log.State != nil && info.Log.State.Recovering:
		l.recovering = true
		l.Unfit = "its member is recovering"
	default:
		l.Unfit = cmp.Or(info.Retired, info.Forked)
	}
}

// readTail reads the promise, and the entries after a slot. A later record of a slot replaces the earlier one.
func (l *Log) readTail(dir string, after paxos.Slot) (wal.Report, error) {
	l.Tail = make(map[paxos.Slot]Entry)
	return wal.Scan(vfs.OS, filepath.Join(dir, "wal"), func(_ uint64, r wal.Record, _ int64) error {
		if r.Type == wal.TypeMark {
			return nil
		}
		if r.Type != wal.TypeData {
			state, err := paxos.DecodeHardState(r.Payload)
			l.promise(state.Promised)
			return err
		}
		e, err := replica.ReadEntry(replica.Record{Kind: replica.RecordEntry, Slot: paxos.Slot(r.Tag), Payload: r.Payload})
		if err != nil {
			return err
		}
		l.promise(e.Ballot)
		if e.Slot > after {
			l.Tail[e.Slot] = Entry{Ballot: e.Ballot, Sum: int64(crc32.Update(uint32(e.Kind), crc32.IEEETable, e.Value))}
		}
		return nil
	})
}

func (l *Log) promise(b paxos.Ballot) {
	if l.Promised.Less(b) {
		l.Promised = b
	}
}
