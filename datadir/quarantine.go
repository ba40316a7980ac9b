package datadir

import (
	"fmt"
	"path/filepath"
	"time"

	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
)

// damage is the error of a directory that lacks, or may lack, durable data. A single
// node cannot continue with it. For a member of a larger group it means a lost disk.
type damage struct{ error }

func (d damage) Unwrap() error { return d.error }

// Reset prepares the directory for a member that has lost its disk. The member gets a new
// nonce and keeps none of its old data. Reset stores the new IDENTITY first, and then
// quarantines the remaining data. After a crash in between, the next start quarantines it.
func (d *Dir) Reset(reason string) error {
	d.o.Logger.Warn("this member has lost its disk: it does not vote until it has recovered from the others",
		"because", reason, "quarantine", d.quarantinePath())
	if err := d.store(d.emptyIdentity()); err != nil {
		return err
	}
	d.values.Close() // or their space would outlast the quarantine
	return d.quarantine(reason)
}

// emptyIdentity returns the identity of this member with a new, empty disk.
func (d *Dir) emptyIdentity() replica.Identity {
	id := replica.Identity{
		Cluster: d.id.Cluster, Group: paxos.GroupID(d.o.Group), Index: paxos.ReplicaID(d.o.Index),
		Size: d.o.Size, Service: d.o.Service, Shared: d.id.Shared, Since: d.id.Since,
		Phase: replica.PhaseRecovering, Incarnation: paxos.Incarnation{Nonce: randomUint64()}, Boot: d.id.Boot, BootID: randomUint64(), Release: d.id.Release,
	}
	id.Shared = id.Shared || id.Size == 1 // only the members of its group can give a single node its data
	if p := d.place; p != nil {
		id.Cluster, id.Group, id.Service = p.Cluster, paxos.GroupID(p.Group), p.Service
		id.Shared = id.Shared || p.Number > 0 || int(id.Index) >= id.Size
	}
	return id
}

// quarantine moves the log and the snapshots to quarantine/, with a note of the reason.
func (d *Dir) quarantine(reason string) error {
	var left []string
	for _, p := range []string{d.LogPath(), d.snapshotPath()} {
		entries, _, err := d.content(p)
		if err != nil {
			return fmt.Errorf("quarantine %s: %w", p, err)
		}
		if len(entries) > 0 {
			left = append(left, p)
		}
	}
	if len(left) == 0 {
		return nil
	}
	if d.id.Cluster == 0 {
		reason += quarantine.OfUnknownCluster
	}
	to, err := d.newQuarantine(reason)
	if err != nil {
		return err
	}
	for _, p := range left {
		if err := d.moveContent(p, filepath.Join(to, filepath.Base(p))); err != nil {
			return fmt.Errorf("quarantine %s: %w", p, err)
		}
	}
	return nil
}

// quarantineCluster quarantines the data of a member that leaves its cluster. The note of the reason also protects all
// earlier remains from the next cluster. So they get that note even if there is no data to move.
func (d *Dir) quarantineCluster(reason string) error {
	if err := d.quarantine(reason); err != nil {
		return err
	}
	if len(quarantine.OfPresentCluster(d.fs, d.quarantinePath())) == 0 {
		return nil
	}
	_, err := d.newQuarantine(reason)
	return err
}

// unusedQuarantine returns a path with the present time, or a later one if the clock has shown that time before.
func (d *Dir) unusedQuarantine(kind string) string {
	for at := time.Now().UTC(); ; at = at.Add(time.Millisecond) {
		path := filepath.Join(d.quarantinePath(), fmt.Sprintf("%s-%s-boot-%d", kind, at.Format("20060102T150405.000"), d.Identity().Boot))
		if _, err := d.fs.Stat(path); err != nil {
			return path
		}
	}
}

// newQuarantine creates a directory in quarantine/ with a note of the reason.
func (d *Dir) newQuarantine(reason string) (string, error) {
	to := d.unusedQuarantine(quarantine.Lost)
	return to, d.explainQuarantine(to, reason)
}

// explainQuarantine writes the note of the reason, and creates its directory if necessary.
func (d *Dir) explainQuarantine(to, reason string) error {
	err := vfs.MkdirAll(d.fs, to)
	if err == nil {
		err = vfs.WriteFile(d.fs, filepath.Join(to, quarantine.WhyFile), []byte(reason+"\n"))
	}
	if err != nil {
		return fmt.Errorf("make quarantine: %w", err)
	}
	return nil
}
