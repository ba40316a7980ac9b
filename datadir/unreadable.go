package datadir

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// A failed read is neither damage nor nothing. A start reads again after a pause, and changes no file meanwhile. If the
// error stays, a member of a group asks the others whether they can spare its disk (replica/unreadable.go).

// rereadPause is the time between a failed read and the next attempt.
const rereadPause = time.Second

func unreadable(err error) bool { return vfs.Unreadable(err) != "" }

// hasPeers reports whether other voters may have the data.
func (d *Dir) hasPeers() bool { return !d.alone() && !d.place.Last() }

// loadPatiently repeats a load that has failed for a cause that it can get around.
func (d *Dir) loadPatiently() (*replica.Replica, *wal.Log, error) {
	r, log, err := d.loadUpToDamage()
	if unreadable(err) {
		d.o.Logger.Warn("the disk cannot read a file: trying again", "error", err)
		time.Sleep(rereadPause)
		r, log, err = d.loadUpToDamage()
	}
	inLog := errors.As(err, new(*wal.CorruptionError)) || strings.HasPrefix(vfs.Unreadable(err), d.LogPath())
	if inLog && d.giveUpHeld(err) {
		return d.loadUpToDamage()
	}
	return r, log, err
}

// loadUpToDamage lets a member with peers postpone all from the first step that needs a damaged value.
func (d *Dir) loadUpToDamage() (*replica.Replica, *wal.Log, error) {
	var later postponed
	for {
		r, log, err := d.load(later)
		if !d.hasPeers() || !d.id.HasLog() || later.indexes || !errors.As(err, new(*cold.DamageError)) {
			return r, log, err
		}
		const remedy = " needs a damaged value: this member keeps its log and its vote, and asks the others after its start"
		if failed, inReplay := errors.AsType[failedSlot](err); inReplay {
			d.o.Logger.Warn("the replay"+remedy, "slot", failed.slot, "error", err)
			later.from = failed.slot // any further failure is in an earlier step
		} else {
			d.o.Logger.Warn("a search index"+remedy, "error", err)
			later.indexes = true
		}
	}
}

// readPatiently returns the content of a small file. It repeats a failed read once.
func (d *Dir) readPatiently(path string) ([]byte, error) {
	content, err := vfs.ReadFile(d.fs, path)
	if unreadable(err) {
		time.Sleep(rereadPause)
		return vfs.ReadFile(d.fs, path)
	}
	return content, err
}

// guessIdentity takes the identity from the options and the other files, because IDENTITY is unreadable. The guess has no
// nonce, and never reaches the disk. The cluster of a snapshot keeps a wrong --peers from asking another group.
func (d *Dir) guessIdentity(cause error) {
	d.unreadID = fmt.Errorf("read identity: %w", cause)
	d.id = d.emptyIdentity()
	d.id.Incarnation = paxos.Incarnation{}
	d.id.Boot = 1 // the number of earlier starts is unknown
	if newest, ok, _ := snapshot.Newest(d.fs, d.snapshotPath()); ok && d.id.Cluster == 0 {
		d.id.Cluster = paxos.ClusterID(newest.Header.Cluster)
	}
}

// readPeers returns the content of PEERS. That file holds no vote, so an unreadable one counts as empty, like a damaged one.
func (d *Dir) readPeers() ([]byte, error) {
	content, err := d.readPatiently(d.peersPath())
	if unreadable(err) {
		d.o.Logger.Warn("the disk cannot read a file that the member can do without: check the disk", "error", err)
		return nil, nil
	}
	return content, err
}

// loadUnreadable builds a replica that only asks its group.
func (d *Dir) loadUnreadable(cause error) (*replica.Replica, error) {
	d.o.Logger.Error("the disk cannot read a file: this member does not vote, and keeps its files unless the others can give it all data back;"+
		" see docs/troubleshooting.md#a-bad-sector", "error", cause)
	machine := d.values.workspace.NewMachine(d.id.Service, uint64(d.id.Group))
	return replica.New(replica.Config{Options: d.o.Replica, Identity: d.id, Machine: machine, Rand: newRand(), Unreadable: cause})
}

// ResetIfUnreadable reads the directory once more, and calls [Dir.Reset] if the disk still fails. It follows a
// [replica.UnreadableError] by which the group can spare the disk. The next start reports any other error.
func (d *Dir) ResetIfUnreadable() error {
	if d.unreadID != nil {
		if _, err := vfs.ReadFile(d.fs, d.identityPath()); !unreadable(err) {
			return nil
		}
		return d.Reset(d.unreadID.Error())
	}
	_, log, err := d.loadUpToDamage()
	defer d.values.Close()
	if unreadable(err) {
		return d.Reset(err.Error())
	}
	if log == nil {
		return nil
	}
	return log.Close()
}

// withReadRemedy adds the next step to the failed read of a member that can ask nobody.
func withReadRemedy(err error, dir string) error {
	return fmt.Errorf("%w; the disk cannot read this file, and nothing was changed: start again when the storage works,"+
		" or see what is left: diskvlog repair %s", err, dir)
}
