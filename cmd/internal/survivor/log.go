package survivor

import (
	"cmp"
	"errors"
	"hash/crc32"
	"path/filepath"

	"diskv/datadir/inspect"
	"diskv/internal/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// Log describes the end of a member's log. It has no keys or values, and travels between machines as JSON.
type Log struct {
	Cluster  string `json:"cluster"`
	Group    uint64 `json:"group"`
	Unfit    string `json:"unfit,omitempty"`    // why the directory cannot begin a new group
	Restored bool   `json:"restored,omitempty"` // it has the initial snapshot of Cluster, and has not run with it
	Suspect  string `json:"suspect,omitempty"`  // why acknowledged writes may be missing at the end

	Commit   paxos.Slot           `json:"commit"`
	Promised paxos.Ballot         `json:"promised"`
	Tail     map[paxos.Slot]Entry `json:"tail"` // all slots above Commit, and the last ones up to it
}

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
		return Log{Unfit: "it has no sound IDENTITY file"}, nil
	}
	if err != nil {
		return Log{}, err
	}
	id := d.Identity
	l := Log{Cluster: id.Cluster.String(), Group: uint64(id.Group), Restored: id.Phase == replica.PhaseRestored}
	if id.Phase != replica.PhaseMember {
		l.Unfit = "its member is " + id.Phase.String()
		return l, nil
	}
	info, err := d.Info(nil)
	if err != nil {
		return l, err
	}
	l.Unfit = unfit(info)
	if l.Unfit != "" {
		return l, nil
	}
	l.Suspect = info.Problem
	if info.Log.Suspect {
		l.Suspect = cmp.Or(info.Log.Cut, "diskvd has truncated it")
	}
	l.Commit = paxos.Slot(info.Log.Commit)
	after := l.Commit - min(l.Commit, chosenSlots)
	for _, s := range info.Snapshots { // one from the leader may have replaced stale entries, which the log still has
		after = max(after, paxos.Slot(s.Slot))
	}
	if err := l.readTail(dir, after); err != nil && l.Suspect == "" {
		return l, err
	}
	return l, nil
}

func unfit(info *inspect.Info) string {
	switch {
	case info.Log == nil:
		return "it has no log"
	case info.Log.State != nil && info.Log.State.Recovering:
		return "its member is recovering"
	}
	return cmp.Or(info.Retired, info.Forked)
}

// readTail reads the promise, and the entries after a slot. A later record of a slot replaces the earlier one.
func (l *Log) readTail(dir string, after paxos.Slot) error {
	l.Tail = make(map[paxos.Slot]Entry)
	_, err := wal.Scan(vfs.OS, filepath.Join(dir, "wal"), func(_ uint64, r wal.Record, _ int64) error {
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
	return err
}

func (l *Log) promise(b paxos.Ballot) {
	if l.Promised.Less(b) {
		l.Promised = b
	}
}
