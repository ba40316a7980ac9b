package inspect

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"diskv/datadir"
	"diskv/paxos"
)

// Info is the summary of a data directory.
type Info struct {
	Dir     string `json:"dir"`
	InUse   bool   `json:"in_use"`
	Service string `json:"service"`
	Cluster string `json:"cluster"`
	Group   uint64 `json:"group"`
	Member  uint8  `json:"member"`
	Members int    `json:"members"` // the voters
	Phase   string `json:"phase"`
	Epoch   uint64 `json:"epoch"`
	Nonce   string `json:"nonce"`
	Boot    uint64 `json:"boot"`
	BootID  string `json:"boot_id"`

	// Membership is that of the commit index. It is nil for a group that has never changed.
	Membership *Membership `json:"membership,omitempty"`
	Retired    string      `json:"retired,omitempty"` // how the member has lost its place
	Forked     string      `json:"forked,omitempty"`  // why the directory is an old copy that may not serve

	Log *LogInfo `json:"log,omitempty"` // nil if the directory has no log

	Snapshots  []Snapshot `json:"snapshots"`
	Unfinished int        `json:"unfinished_snapshots"`

	LogBytes        int64 `json:"log_bytes"`
	SnapshotBytes   int64 `json:"snapshot_bytes"`
	QuarantineBytes int64 `json:"quarantine_bytes"`
	QuarantineFiles int   `json:"quarantine_files"`

	// Problem is the first fault that Info met. Verify checks more.
	Problem string `json:"problem,omitempty"`
}

// LogInfo is the summary of a log.
type LogInfo struct {
	ID           string `json:"id"`
	FirstSegment uint64 `json:"first_segment"`
	LastSegment  uint64 `json:"last_segment"`
	FirstIndex   uint64 `json:"first_index"`
	LastIndex    uint64 `json:"last_index"`
	FirstSlot    uint64 `json:"first_slot"` // 0 if the log has no slots
	LastSlot     uint64 `json:"last_slot"`
	Commit       uint64 `json:"commit"` // the highest commit index in the log and the newest snapshot
	Promised     string `json:"promised"`
	Bytes        int64  `json:"bytes"`           // size of the valid part; a log in use or after a kill has longer files
	State        *State `json:"state,omitempty"` // the newest state
	// Records counts the records by kind, and Commands the commands in all batches.
	Records  map[string]uint64 `json:"records"`
	Commands uint64            `json:"commands"`
	// FirstTime and LastTime bound the times of the batches.
	FirstTime  *time.Time `json:"first_time,omitempty"`
	LastTime   *time.Time `json:"last_time,omitempty"`
	CleanClose bool       `json:"clean_close"`
	Torn       bool       `json:"torn"`
	Suspect    bool       `json:"suspect"`
	Cut        string     `json:"cut,omitempty"` // the end that diskvd would truncate

	changes  changes
	converts bool // see [Command]
}

// Info reads the directory and summarises it. It reports damage in Problem and continues.
// The error is an I/O error.
func (d *Directory) Info(progress Progress) (*Info, error) {
	id := d.Identity
	info := &Info{
		Dir: d.Path, InUse: d.InUse(), Service: serviceNames[id.Service], Cluster: id.Cluster.String(), Group: uint64(id.Group),
		Member: uint8(id.Index), Members: id.Size, Phase: id.Phase.String(),
		Epoch: id.Incarnation.Epoch, Nonce: hex64(id.Incarnation.Nonce), Boot: id.Boot, BootID: hex64(id.BootID),
	}
	if p := datadir.ReadPlace(nil, d.Path); p != nil {
		info.Retired, info.Forked = p.Retired, p.Forked
	}
	info.LogBytes = d.LogBytes()
	info.SnapshotBytes, _ = sizeOf(d.snapshotPath())
	info.QuarantineBytes, info.QuarantineFiles = sizeOf(d.file("quarantine"))
	var err error
	info.Snapshots, info.Unfinished, err = d.snapshots()
	if err != nil {
		return nil, err
	}
	for _, s := range info.Snapshots {
		if s.Problem != "" && info.Problem == "" {
			info.Problem = s.File + ": " + s.Problem
		}
		for _, f := range s.ValueFiles.All() {
			info.Problem = cmp.Or(info.Problem, f.Problem)
		}
	}
	if _, err := os.Stat(d.walPath()); errors.Is(err, fs.ErrNotExist) {
		return info, nil
	}
	info.Log, err = infoOf(d.walPath(), progress)
	if id.Service == paxos.ServicePlain && (info.Log.converts || slices.ContainsFunc(info.Snapshots, func(s Snapshot) bool { return s.config != 0 })) {
		info.Service = serviceNames[paxos.ServiceSharded] + ", converted from a plain one"
	}
	var members *paxos.Membership
	if n := len(info.Snapshots); n > 0 {
		info.Log.Commit, members = max(info.Log.Commit, info.Snapshots[n-1].Slot), info.Snapshots[n-1].members
	}
	members = info.Log.changes.follow(members, paxos.Slot(info.Log.Commit))
	if members != nil {
		info.Members, info.Membership = members.Voters.Size(), membershipOf(members)
	}
	if _, damaged := faultOf(err); damaged || isNoLog(err) && id.HasLog() {
		info.Problem = err.Error()
	} else if err != nil && !isNoLog(err) {
		return nil, err
	}
	if isNoLog(err) {
		info.Log = nil
	}
	return info, nil
}

// infoOf summarises a log. With an error, the summary covers the records before the fault.
func infoOf(dir string, progress Progress) (*LogInfo, error) {
	l := &LogInfo{Records: map[string]uint64{}, changes: changes{}}
	var d describer
	var promised paxos.Ballot
	report, _, err := scanLog(dir, progress, func(f frame) error {
		rec := d.record(&f)
		l.Records[rec.Kind]++
		if h := rec.content.state; h != nil {
			l.State, l.Commit = rec.State, max(l.Commit, uint64(h.Commit))
			promised = higher(promised, h.Promised)
		}
		if e := rec.content.entry; e != nil {
			l.entry(rec)
			l.changes.take(&e.Entry)
			promised = higher(promised, e.Ballot) // accepting a value implies the promise
		}
		return nil
	})
	l.ID = hex64(report.LogID)
	l.FirstSegment, l.LastSegment = report.FirstSegment, report.LastSegment
	l.FirstIndex, l.LastIndex = report.FirstIndex, report.LastIndex
	l.Bytes = report.Bytes
	l.CleanClose = report.CleanClose
	l.Torn = report.Torn
	l.Suspect = report.Suspect
	l.Promised = promised.String()
	if report.Cut != nil {
		l.Cut = report.Cut.String()
	}
	return l, err
}

func (l *LogInfo) entry(rec *Record) {
	l.FirstSlot = min(cmp.Or(l.FirstSlot, rec.Slot), rec.Slot)
	l.LastSlot = max(l.LastSlot, rec.Slot)
	l.Commit = max(l.Commit, rec.Commit)
	l.Commands += uint64(len(rec.Commands))
	l.converts = l.converts || slices.ContainsFunc(rec.Commands, func(c Command) bool { return c.converts })
	if t := rec.Time; t != nil {
		if l.FirstTime == nil || t.Before(*l.FirstTime) {
			l.FirstTime = t
		}
		if l.LastTime == nil || t.After(*l.LastTime) {
			l.LastTime = t
		}
	}
}

func higher(a, b paxos.Ballot) paxos.Ballot {
	if a.Less(b) {
		return b
	}
	return a
}
