package inspect

import (
	"errors"
	"fmt"

	"diskv/datadir/internal/legacy"
	"diskv/internal/sys/vfs"
	"diskv/replica"
)

// OldDirectory is a data directory of the release before 0.1, which needs a conversion.
type OldDirectory struct {
	Identity replica.Identity
	path     string
}

// OpenOld returns the directory at a path if it has those formats, and otherwise nil.
func OpenOld(path string) *OldDirectory {
	if id, old := legacy.Identify(vfs.OS, path); old {
		return &OldDirectory{Identity: id, path: path}
	}
	return nil
}

// oldFormat names the formats of a directory that needs a conversion.
const oldFormat = "release before 0.1"

// OldInfo summarises an [OldDirectory].
type OldInfo struct {
	Dir          string `json:"dir"`
	Format       string `json:"format"`
	Cluster      string `json:"cluster"`
	Group        uint64 `json:"group"`
	Member       int    `json:"member"`
	Members      int    `json:"members"`
	Phase        string `json:"phase"`
	SnapshotSlot uint64 `json:"snapshot_slot"`
	LastSlot     uint64 `json:"last_slot"`
	Commit       uint64 `json:"commit"`
	Next         string `json:"next"`
}

// read reads the log. A member without a log has no slots.
func (d *OldDirectory) read() (*legacy.Member, error) {
	if !d.Identity.HasLog() {
		return &legacy.Member{}, nil
	}
	return legacy.Read(vfs.OS, d.path, d.Identity)
}

// Verify checks the directory by a replay of its snapshot and its log.
func (d *OldDirectory) Verify() (*Check, error) {
	dir, id := d.path, d.Identity
	c := &Check{Dir: dir, Verdict: OK, Notes: []string{fmt.Sprintf("it has the formats of the %s: %s", oldFormat, legacy.NextStep(id))}}
	m, err := d.read()
	if err == nil && id.HasLog() {
		_, err = legacy.Replay([]*legacy.Member{m})
	}
	if errors.Is(err, legacy.ErrDamaged) {
		c.Verdict, c.Fault = Damaged, &Fault{File: dir, Reason: err.Error(), Remedy: "restore the directory from a backup, or convert a group without it"}
		return c, nil
	}
	if err != nil {
		return nil, err
	}
	c.Records, c.Snapshots = m.Log.States+m.Log.Data, int(min(m.Snapshot, 1))
	c.SnapshotSlot = uint64(m.Snapshot)
	c.LastSlot = uint64(m.Last)
	c.Commit = uint64(m.Commit)
	switch {
	case m.Log.Suspect:
		c.Verdict, c.Notes = Suspect, append(c.Notes, "acknowledged writes may be missing at the end of the log: diskvlog repair names the next step")
	case m.Log.Torn:
		c.Verdict, c.Notes = Torn, append(c.Notes, "the conversion ignores the torn end of the log; nothing acknowledged is lost")
	}
	return c, nil
}

// Info summarises the directory. damaged tells the cause of an error from one of the file system.
func (d *OldDirectory) Info() (_ OldInfo, damaged bool, _ error) {
	m, err := d.read()
	if errors.Is(err, legacy.ErrDamaged) {
		return OldInfo{}, true, fmt.Errorf("%s has the formats of the %s: %w", d.path, oldFormat, err)
	}
	if err != nil {
		return OldInfo{}, false, err
	}
	id := d.Identity
	return OldInfo{
		Dir: d.path, Format: oldFormat, Cluster: id.Cluster.String(), Group: uint64(id.Group), Member: int(id.Index), Members: id.Size,
		Phase: id.Phase.String(), SnapshotSlot: uint64(m.Snapshot), LastSlot: uint64(m.Last), Commit: uint64(m.Commit), Next: legacy.NextStep(id),
	}, false, nil
}
