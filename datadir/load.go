package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard/master"
	"diskv/snapshot"
	"diskv/wal"
)

// Load builds the replica from the newest snapshot and the log, and counts the start. The
// log is nil until the group has formed. If the data is damaged, a member of a larger
// group treats the disk as lost, and recovers everything from the other members.
// Damaged values are no such damage: the member keeps its log and its vote, and gets them after its start.
// If the disk fails to read the data, the replica of such a member has [replica.Config.Unreadable], and no log.
func (d *Dir) Load() (*replica.Replica, *wal.Log, error) {
	if d.unreadID != nil {
		r, err := d.loadUnreadable(d.unreadID)
		return r, nil, err
	}
	r, log, err := d.loadPatiently()
	switch {
	case unreadable(err) && d.hasPeers() && d.id.HasLog():
		r, err = d.loadUnreadable(err)
		return r, nil, err
	case unreadable(err):
		err = withReadRemedy(err, d.o.Path)
	case lacksValues(err) && (d.place.Last() || d.id.HasLog()), !errors.As(err, new(damage)) || d.alone():
		err = withValueRemedy(err, d.o.Path)
	case d.place.Last():
		err = fmt.Errorf("%w; this member knows no other voter that could give the data back: if other members serve, start it with"+
			" --join and an empty directory; otherwise restore a backup, or go on with the readable part: diskvlog recover --force-new-group --dir %s --out new-group.snap", err, d.o.Path)
	default:
		err = d.Reset(err.Error())
		if err == nil {
			r, log, err = d.load(postponed{})
		}
	}
	if err == nil {
		err = d.countStart()
	}
	if err != nil {
		if log != nil {
			_ = log.Close()
		}
		return nil, nil, d.explain(err)
	}
	d.reserveEarly()
	return r, log, nil
}

// postponed is the part of a load that needs a damaged value, and so has to wait until the member has peers.
type postponed struct {
	indexes bool       // of the snapshot, and with them the whole replay
	from    paxos.Slot // the replay from this slot on; 0: none
}

// load makes one attempt. Only a success proves that no snapshot is missing, and so which value files are garbage.
// A replay on a full disk cannot wait for that proof; see [valueFiles.Create].
func (d *Dir) load(later postponed) (*replica.Replica, *wal.Log, error) {
	r, log, err := d.loadReplica(later)
	if err != nil {
		d.values.Undo()
		d.resetValues()
		return nil, nil, err
	}
	d.values.Settle()
	if err := d.values.sweep(); err != nil {
		d.o.Logger.Warn("unused value files could not be removed; the next snapshot tries again", "error", err)
	}
	return r, log, nil
}

func (d *Dir) loadReplica(later postponed) (*replica.Replica, *wal.Log, error) {
	d.newest.file.Store(nil) // that of an earlier attempt may be in quarantine
	for _, dir := range []string{d.snapshotPath(), d.quarantinePath()} {
		if err := vfs.MkdirAll(d.fs, dir); err != nil {
			return nil, nil, fmt.Errorf("data directory: %w", err)
		}
	}
	// A killed process may have renamed a snapshot without a sync.
	if err := d.fs.SyncDir(d.snapshotPath()); err != nil {
		return nil, nil, err
	}
	cfg := replica.Config{Options: d.o.Replica, Identity: d.id, Machine: d.values.workspace.NewMachine(d.id.Service, uint64(d.id.Group)), Rand: newRand()}
	cfg.ListenAtStart = d.o.ListenAtStart
	cfg.StopReplayAt = later.from
	d.values.OnlyCopy = !d.hasPeers() || d.id.Phase == replica.PhaseRestored
	if d.place != nil {
		cfg.Joined = d.place.Joined
	}
	var err error
	cfg.Peers, err = d.readPeers()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("data directory: %w", err)
	}
	if d.id.Phase == replica.PhaseRestored {
		r, err := d.loadRestored(cfg)
		return r, nil, err
	}
	if !d.id.HasLog() {
		r, err := d.loadNothing(cfg)
		return r, nil, err
	}
	begun := time.Now()
	if d.hasPeers() {
		if err := d.values.readDiscard(); err != nil {
			return nil, nil, asDamage(err)
		}
	}
	cfg.ValuesDiscarded = d.values.discardedBelow != 0
	workspace := *d.values.workspace
	workspace.config.LateIndexes = later.indexes || cfg.ValuesDiscarded
	if err := d.loadSnapshot(&cfg, &workspace); err != nil {
		return nil, nil, err
	}
	r, err := replica.New(cfg)
	if err != nil {
		return nil, nil, fmt.Errorf("data directory %s: %w", d.o.Path, err)
	}
	d.values.replaying.Store(true)
	defer d.values.replaying.Store(false)
	log, err := d.openLog(r, cfg.Snapshot.Slot)
	if err != nil {
		return nil, nil, err
	}
	st := r.Status()
	d.o.Logger.Info("loaded", "snapshot", cfg.Snapshot.Slot, "commit", st.Commit, "last", st.Last,
		"log bytes", log.Bytes(), "took", time.Since(begun).Round(time.Millisecond))
	return r, log, nil
}

// loadNothing builds a replica that does not belong to a group, or must recover.
func (d *Dir) loadNothing(cfg replica.Config) (*replica.Replica, error) {
	if d.id.Phase == replica.PhaseForming {
		// This log may come from an unfinished genesis. The genesis was never stored in
		// IDENTITY, so the log never held a vote.
		if err := d.removeContent(d.LogPath()); err != nil {
			return nil, fmt.Errorf("remove unused log: %w", err)
		}
	} else if err := d.quarantine("remains of a lost disk, after an interrupted start"); err != nil {
		return nil, err
	}
	if err := vfs.MkdirAll(d.fs, d.snapshotPath()); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	cfg.AwaitInit = d.awaitsInit()
	if cfg.AwaitInit && d.o.Bootstrap && d.id.Phase == replica.PhaseForming {
		d.o.Logger.Warn("--bootstrap is ignored: the data directory was there before and is empty, like the mount point of a missing disk."+
			" Mount the disk, or form a group that has never run with diskvctl init", "dir", d.o.Path)
	}
	return replica.New(cfg)
}

// loadRestored builds a replica that has only the snapshot of a restore.
func (d *Dir) loadRestored(cfg replica.Config) (*replica.Replica, error) {
	if err := d.removeContent(d.LogPath()); err != nil { // IDENTITY has never named it, so it holds no vote
		return nil, fmt.Errorf("remove unused log: %w", err)
	}
	if err := d.loadSnapshot(&cfg, d.values.workspace); err != nil {
		return nil, err
	}
	if cfg.Header.State == nil {
		return nil, damage{fmt.Errorf("data directory %s has lost its restored snapshot", d.o.Path)}
	}
	return replica.New(cfg)
}

// loadSnapshot puts the newest snapshot into cfg, if there is one.
func (d *Dir) loadSnapshot(cfg *replica.Config, w *Workspace) error {
	info, ok, err := snapshot.Newest(d.fs, d.snapshotPath())
	if err != nil {
		return asDamage(fmt.Errorf("newest snapshot: %w", err))
	}
	if !ok {
		return nil
	}
	id := d.id
	if info.Header.Cluster != uint64(id.Cluster) || info.Header.Group != uint64(id.Group) {
		return fmt.Errorf("snapshot %s belongs to group %d of cluster %v, this directory to group %d of cluster %v: put back the file that belongs here",
			info.Path, info.Header.Group, paxos.ClusterID(info.Header.Cluster), id.Group, id.Cluster)
	}
	var list valuefile.Lister
	loaded, err := w.readSnapshot(d.fs, id.Service, uint64(id.Group), info.Path, list.See)
	if err != nil {
		return asDamage(err)
	}
	cfg.Machine = loaded.Machine
	cfg.Header = loaded.Header
	cfg.Snapshot = d.noteSnapshot(info, list.Files)
	return nil
}

// openLog opens the log and replays it into r. loaded is the slot of the snapshot in r.
func (d *Dir) openLog(r *replica.Replica, loaded paxos.Slot) (*wal.Log, error) {
	log, report, err := wal.Open(d.LogPath(), d.replayOptions(r, loaded), d.replayer(r, loaded))
	switch {
	case errors.Is(err, wal.ErrNoLog):
		return nil, d.noLog()
	case errors.As(err, new(damage)) && report.LogID != d.id.LogID: // its records need not fit
		return nil, d.otherLog()
	case err != nil:
		return nil, asDamage(fmt.Errorf("data directory %s: %w", d.o.Path, err))
	case report.LogID != d.id.LogID:
		err = d.otherLog()
	case report.Suspect:
		err = d.suspect(&report, r.Machine())
	case report.Torn:
		d.o.Logger.Warn("torn end of the log cut, as after a power cut; nothing acknowledged is lost", "cut", report.Cut.String())
	}
	if err != nil {
		_ = log.Close()
		return nil, err
	}
	return log, nil
}

func (d *Dir) logOptions() wal.Options {
	o := d.o.Log
	o.Quarantine, o.FS = d.quarantinePath(), d.fs
	return o
}

func (d *Dir) noLog() error {
	return damage{fmt.Errorf("data directory %s has lost its log: put the directory %s back", d.o.Path, d.LogPath())}
}

func (d *Dir) otherLog() error {
	return fmt.Errorf("data directory %s: the log is another replica's: put back the wal/ that belongs here", d.o.Path)
}

// suspect returns the error for a suspect end of the log. A single node stops with it.
// A member of a larger group continues as one that lost its disk.
func (d *Dir) suspect(report *wal.Report, state replica.StateMachine) error {
	may := fmt.Sprintf("data directory %s: the log may lack records that were acknowledged (%s)", d.o.Path, suspicion(report))
	switch kept := "; the truncated bytes are in " + d.quarantinePath(); {
	case !d.id.Alone():
		return damage{fmt.Errorf("%s, so this member must not vote", may)}
	case d.id.Service != paxos.ServicePlain || converted(state):
		// Other groups may have acted on the missing records.
		return damage{fmt.Errorf("%s%s; restore a complete wal/; the last resort is: diskvlog recover --force-new-group --dir %s --out new-group.snap", may, kept, d.o.Path)}
	default:
		return damage{fmt.Errorf("%s%s; restore a complete wal/, or accept the loss: diskvlog repair --accept-torn-tail %s", may, kept, d.o.Path)}
	}
}

// suspicion returns the reason for which a log is suspect.
func suspicion(report *wal.Report) string {
	if report.Cut == nil {
		return "an earlier start found its end damaged, and cut it off"
	}
	return report.Cut.String()
}

// replayer returns a function that replays log records into r. loaded is the slot of
// the snapshot in r.
func (d *Dir) replayer(r *replica.Replica, loaded paxos.Slot) func(wal.Record) error {
	return func(rec wal.Record) error {
		out, err := FromLog(rec)
		if err != nil {
			return err
		}
		err = r.Replay(out)
		if lacksValues(err) {
			return damage{failedSlot{fmt.Errorf("log record %d: %w", rec.Index, err), r.Applied() + 1}}
		}
		if errors.Is(err, release.ErrOther) || ofSystem(err) {
			return fmt.Errorf("log record %d: %w", rec.Index, err)
		}
		if err != nil {
			// The record itself is intact, so the data before it must be missing.
			return damage{fmt.Errorf("record %d does not fit on %s (%w): a snapshot is missing, or %s and %s come from different times;"+
				" nothing was changed: restore the matching files",
				rec.Index, baseName(loaded), err, d.LogPath(), d.snapshotPath())}
		}
		return nil
	}
}

// failedSlot is the error of a replay that lacks a value in a slot.
type failedSlot struct {
	error
	slot paxos.Slot
}

func (f failedSlot) Unwrap() error { return f.error }

// asDamage marks the errors of damaged or unreadable files. Other errors of the system or about other
// releases are not damage.
func asDamage(err error) error {
	var inLog *wal.CorruptionError
	var inSnapshot *snapshot.CorruptionError
	if errors.Is(err, release.ErrOther) {
		return err
	}
	if errors.As(err, &inLog) || errors.As(err, &inSnapshot) || lacksValues(err) || unreadable(err) ||
		errors.Is(err, kv.ErrRecord) || errors.Is(err, master.ErrRecord) {
		return damage{err}
	}
	return err
}

// ofSystem reports whether a system call has failed, such as the write of a value file during a replay.
func ofSystem(err error) bool { return errors.As(err, new(syscall.Errno)) }

// baseName names the state on which the log is replayed.
func baseName(loaded paxos.Slot) string {
	if loaded == 0 {
		return "an empty store"
	}
	return fmt.Sprintf("the snapshot of slot %d", loaded)
}
