package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"diskv/datadir/internal/legacy"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
	"diskv/wal"
)

// Survivor is the directory of a member, opened offline, after its group has lost too
// many disks to continue. As a last resort, an operator can begin a new group from its
// data. Writes that were acknowledged without this member are lost.
//
//	s, err := datadir.OpenSurvivor(dir)
//	defer s.Close()
//	fmt.Println(s.Identity, s.Slot, s.Undecided) // contents of the directory
//	info, err := s.WriteGenesis(file) // beginning of the new group
//	...
//	err = datadir.InstallGenesis(file, dirOfMember, index)   // on each member
type Survivor struct {
	Identity  replica.Identity
	Slot      paxos.Slot // last slot in the genesis
	Undecided int        // slots in the genesis that may not be chosen, and may have been acknowledged
	Time      time.Time  // date of the last batch
	Holds     string     // summary of the contents in numbers
	// Members is the membership after Slot. The new group has a founder for each of its voters.
	// If it is nil, the new group has Identity.Size founders.
	Members *paxos.Membership
	// Suspect explains why acknowledged records may be missing at the end of the log.
	// It is empty for a sound log.
	Suspect string

	lock    *Dir // nil for a group of the release before 0.1
	machine Machine
	level   uint16 // feature level of the group
	logTime int64
}

// OpenSurvivor locks and reads a directory without changing it.
func OpenSurvivor(dir string) (*Survivor, error) {
	lock, from, err := lockSurvivor(dir, "")
	if err != nil {
		return nil, err
	}
	return survivorOf(lock, from)
}

// OpenRestored is like OpenSurvivor for a member that has the first snapshot of a restored group, and has never met the others.
func OpenRestored(dir string) (*Survivor, error) {
	d, err := lockExisting(dir)
	if err != nil {
		return nil, err
	}
	s := &Survivor{Identity: d.id, lock: d}
	if err := s.loadRestored(d); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Survivor) loadRestored(d *Dir) error {
	if d.id.Phase != replica.PhaseRestored {
		return fmt.Errorf("data directory %s belongs to a member that is %v, and not restored", d.o.Path, d.id.Phase)
	}
	var cfg replica.Config
	if err := d.loadSnapshot(&cfg, d.toolWorkspace()); err != nil {
		return d.explain(err)
	}
	h := cfg.Header
	if h.State == nil {
		return fmt.Errorf("data directory %s has lost its restored snapshot", d.o.Path)
	}
	s.machine, s.level = cfg.Machine.(Machine), uint16(h.Level)
	s.Slot, s.Time, s.logTime = h.Slot, time.Unix(0, h.LogTime+h.WallOffset).UTC(), h.LogTime
	s.Holds = s.machine.Summary()
	return nil
}

// lockSurvivor locks a directory. from has its data, or the quarantined data at a path that is not empty.
func lockSurvivor(dir, quarantined string) (lock, from *Dir, _ error) {
	d, err := lockExisting(dir)
	if err != nil {
		return nil, nil, err
	}
	if quarantined != "" {
		from = newDir(Options{Path: quarantined})
		from.id = d.id
		// After the loss of IDENTITY, only a snapshot names the cluster. The replay reports one that is unreadable.
		newest, _, _ := snapshot.Newest(d.fs, from.snapshotPath())
		from.id.Cluster = cmp.Or(d.id.Cluster, paxos.ClusterID(newest.Header.Cluster))
		// Restore the member's phase from before the quarantine. Its vote counts nowhere.
		from.id.Phase, from.id.LogID = replica.PhaseMember, 1
		return d, from, nil
	}
	if d.id.Phase != replica.PhaseMember {
		err := fmt.Errorf("data directory %s belongs to a member that is %v: only one that kept its disk can begin a new group%s",
			dir, d.id.Phase, d.hint())
		_ = d.Close()
		return nil, nil, err
	}
	return d, d, nil
}

// OpenQuarantined is like OpenSurvivor for quarantined data: a directory quarantine/lost-*
// of a data directory. A start moved the data there because it was suspect or damaged.
// OpenQuarantined refuses damaged data.
//
// Nothing is moved back. The member no longer votes on any of this data, and the new
// group begins with everything that is readable.
func OpenQuarantined(dir, quarantined string) (*Survivor, error) {
	lock, from, err := lockSurvivor(dir, quarantined)
	if err != nil {
		return nil, err
	}
	s, err := survivorOf(lock, from)
	if err != nil && from.hasOldFormats() {
		return nil, legacy.Refusal(quarantined, from.id)
	}
	return s, err
}

// lockExisting locks a formatted directory and reads its IDENTITY.
func lockExisting(dir string) (*Dir, error) {
	if err := CheckConverted(dir); err != nil {
		return nil, err
	}
	d := newDir(Options{Path: dir})
	b, err := vfs.ReadFile(d.fs, d.identityPath())
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	d.id, err = replica.DecodeIdentity(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.identityPath(), err)
	}
	if err := d.acquire(); errors.Is(err, errInUse) {
		return nil, fmt.Errorf("data directory %s %w: stop that first", d.o.Path, errInUse)
	} else if err != nil {
		return nil, err
	}
	return d, nil
}

// hint names quarantined data that may help, or returns an empty string.
func (d *Dir) hint() string {
	logs, _ := filepath.Glob(filepath.Join(d.quarantinePath(), "lost-*", "wal"))
	if len(logs) == 0 {
		return ""
	}
	return "; its quarantined data may help: give --quarantined " + filepath.Dir(logs[len(logs)-1])
}

// survivorOf reads the log and the snapshots of from. The lock is held until Close.
func survivorOf(lock, from *Dir) (*Survivor, error) {
	s := &Survivor{Identity: from.id, lock: lock}
	if err := s.load(from, from.toolWorkspace()); err != nil {
		_ = lock.Close()
		return nil, suggestSalvage(err)
	}
	return s, nil
}

func suggestSalvage(err error) error {
	if !lacksValues(err) {
		return err
	}
	return fmt.Errorf("%w; to go on without such keys, add --drop-damaged-values", err)
}

func (s *Survivor) load(from *Dir, w *Workspace) error {
	r, report, err := from.replay(w, nil)
	if report.Unlisted && !lacksValues(err) {
		s.Suspect = "without a sound MANIFEST, nothing proves where the log has ended"
	} else if err != nil {
		return from.explain(err)
	}
	if report.Suspect {
		s.Suspect = suspicion(&report)
	}
	s.Undecided, err = r.AcceptAll()
	if err == nil {
		err = Relieve(r.Machine())
	}
	if err != nil {
		return fmt.Errorf("data directory %s: %w", from.o.Path, err)
	}
	st := r.Status()
	s.machine, s.level = r.Machine().(Machine), uint16(r.Level())
	s.Slot, s.Time, s.logTime = st.Applied, time.Unix(0, st.WallTime).UTC(), st.LogTime
	s.Holds, s.Members = s.machine.Summary(), r.Members()
	return nil
}

// replay reads the directory into a replica, as a start does, without changing
// anything. After each record it calls read, if not nil, with the record's size in
// bytes.
func (d *Dir) replay(w *Workspace, read func(bytes int)) (*replica.Replica, wal.Report, error) {
	cfg := replica.Config{Identity: d.id, Machine: w.NewMachine(d.id.Service, uint64(d.id.Group)), Rand: newRand()}
	// The quarantine has no snapshot directory if the member never had a snapshot.
	if err := d.loadSnapshot(&cfg, w); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, wal.Report{}, err
	}
	r, err := replica.New(cfg)
	if err != nil {
		return nil, wal.Report{}, fmt.Errorf("data directory %s: %w", d.o.Path, err)
	}
	replay := d.replayer(r, cfg.Snapshot.Slot)
	report, err := wal.Scan(d.fs, d.LogPath(), func(_ uint64, rec wal.Record, _ int64) error {
		if read != nil {
			read(len(rec.Payload))
		}
		switch rec.Type {
		case wal.TypeMark:
			return nil
		case wal.TypeHeader:
			rec.Type = wal.TypeState // the header repeats the newest state
		case wal.TypeState, wal.TypeData:
		}
		return replay(rec)
	})
	switch {
	case errors.Is(err, wal.ErrNoLog):
		err = d.noLog()
	case err != nil:
		err = asDamage(fmt.Errorf("data directory %s: %w", d.o.Path, err))
	}
	return r, report, err
}

// Size returns the number of members of the new group.
func (s *Survivor) Size() int {
	if s.Members == nil { // a group of the release before 0.1
		return s.Identity.Size
	}
	return s.Members.Voters.Size()
}

// WriteGenesis writes the beginning of a new group to a new file. The
// file holds all data of the survivor, a new cluster id, and the number of members.
// Members of the old cluster cannot join the new one.
func (s *Survivor) WriteGenesis(file string) (snapshot.Info, error) {
	header := s.beginAnew()
	info, err := snapshot.CreateAs(file, false, header, s.machine.Image().Records)
	switch {
	case errors.Is(err, fs.ErrExist):
		return info, fmt.Errorf("%s already exists: give the name of a new file", file)
	case err != nil:
		return info, fmt.Errorf("write the initial snapshot: %w", suggestSalvage(err))
	}
	return info, nil
}

// beginAnew turns the state into the first one of a new group, and returns the header of its genesis.
func (s *Survivor) beginAnew() snapshot.Header {
	cluster, state := NewGenesis(s.Size(), s.Slot)
	if keys, ok := s.machine.(Store); ok {
		keys.BeginAnew() // other groups may own the survivor's shards by now
	}
	return snapshot.Header{
		Level: s.level, StateDigest: 1, Cluster: cluster, Group: uint64(s.Identity.Group), Slot: uint64(s.Slot), Config: s.machine.Image().(image).Config(),
		LogTime: s.logTime, WallOffset: s.Time.UnixNano() - s.logTime, State: state,
	}
}

// NewGenesis returns the parts that turn a snapshot into the genesis of a new group: a
// cluster id, and the hard state with a nonce for each member. Those of a larger group draw their own.
func NewGenesis(size int, slot paxos.Slot) (cluster uint64, state []byte) {
	return drawGenesis(size, slot, randomUint64)
}

func drawGenesis(size int, slot paxos.Slot, draw func() uint64) (cluster uint64, state []byte) {
	h := paxos.HardState{Commit: slot}
	for i := range size {
		h.Vector[i] = paxos.Incarnation{Nonce: draw()}
	}
	return draw(), paxos.AppendHardState(nil, h)
}

// Close unlocks the directory.
func (s *Survivor) Close() {
	if s.lock != nil {
		_ = s.lock.Close()
	}
}

// InstallGenesis turns a directory into one of a member of the new group that begins
// with a genesis file. It quarantines the directory's old data. The group begins when all
// its members have met. A directory that is installed after that recovers like a lost disk.
func InstallGenesis(file, dir string, index int) error {
	genesis, err := readGenesis(file, dir)
	if err != nil {
		return err
	}
	d := newDir(Options{Path: dir})
	if err := vfs.MkdirAll(d.fs, d.o.Path); err != nil {
		return fmt.Errorf("make data directory: %w", err)
	}
	if err := d.acquire(); err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	return genesis.install(d, index)
}

// install replaces the content of a locked directory by a genesis. IDENTITY comes last.
func (d *Dir) install(header snapshot.Header, service paxos.Service, index int, writeSnapshot func() error) error {
	h, err := paxos.DecodeHardState(header.State)
	if err != nil {
		return err
	}
	size := Members(h)
	if index < 0 || index >= size {
		return fmt.Errorf("--index %d: the new group has members 0 to %d", index, size-1)
	}
	if err := d.forget(header.Cluster); err != nil {
		return err
	}
	if err := d.remove(filepath.Join(d.o.Path, placeFile)); err != nil {
		return err
	}
	if err := vfs.MkdirAll(d.fs, d.snapshotPath()); err != nil {
		return err
	}
	if err := writeSnapshot(); err != nil {
		return fmt.Errorf("install the initial snapshot: %w", err)
	}
	id := replica.Identity{
		Cluster: paxos.ClusterID(header.Cluster), Group: paxos.GroupID(header.Group),
		Index: paxos.ReplicaID(index), Size: size, Service: service,
		Phase: replica.PhaseRestored, Incarnation: paxos.Incarnation{Nonce: randomUint64()},
	}
	if size > 1 {
		return d.store(id)
	}
	// A single node has nobody to meet. If its group has grown since an earlier restore, it is an old copy.
	id.Phase = replica.PhaseMember
	id.Incarnation = h.Vector[index]
	id.LogID = randomUint64()
	log, err := wal.Create(d.LogPath(), id.LogID, header.State, d.logOptions())
	if err != nil {
		return fmt.Errorf("make log: %w", err)
	}
	if err := log.Close(); err != nil {
		return fmt.Errorf("make log: %w", err)
	}
	return d.store(id)
}

// genesisFile is a verified genesis.
type genesisFile struct {
	info    snapshot.Info
	service paxos.Service
	spilled *spilledImage // nil: a member gets the file as it is
}

// readGenesis reads a genesis for a data directory, which need not exist.
func readGenesis(file, dir string) (*genesisFile, error) {
	info, err := snapshot.Verify(vfs.OS, file)
	if err != nil && legacy.IsSnapshot(vfs.OS, file) {
		return nil, fmt.Errorf("%s has the format of the release before 0.1: install it with the diskvlog of that release, and then convert the directories", file)
	}
	if err != nil {
		return nil, fmt.Errorf("initial snapshot: %w", err)
	}
	h, err := paxos.DecodeHardState(info.Header.State)
	if err != nil {
		return nil, fmt.Errorf("initial snapshot %s: %w", file, err)
	}
	if h.Promised.Valid() || h.Members != nil || Members(h) == 0 {
		return nil, fmt.Errorf("%s is a snapshot, but not the initial one of a new group: make one with diskvlog recover --force-new-group", file)
	}
	g := &genesisFile{info: info, service: paxos.ServiceShardmaster}
	if info.Header.Group == 0 {
		return g, nil
	}
	if err := g.loadKeys(NewWorkspace(nearestDir(dir), filepath.Dir(file))); err != nil {
		return nil, fmt.Errorf("initial snapshot %s: %w", file, err)
	}
	return g, nil
}

// nearestDir returns the longest part of a path that exists.
func nearestDir(path string) string {
	if _, err := vfs.OS.Stat(path); err == nil || filepath.Dir(path) == path {
		return path
	}
	return nearestDir(filepath.Dir(path))
}

// loadKeys loads the genesis of a key/value group.
func (g *genesisFile) loadKeys(w *Workspace) error {
	if err := w.scratch.VerifyNamed(g.info.Path); err != nil {
		return err
	}
	rd, err := snapshot.Open(vfs.OS, g.info.Path)
	if err != nil {
		return err
	}
	defer func() { _ = rd.Close() }()
	store, err := w.restore(rd.Next)
	if err != nil {
		return err
	}
	g.service = paxos.ServicePlain
	if store.Sharded() && !store.Converted() { // the members of a converted group keep their flags
		g.service = paxos.ServiceSharded
	}
	g.spilled, err = spillAll(store)
	return err
}

// install puts the genesis into a locked directory.
func (g *genesisFile) install(d *Dir, index int) error {
	return d.install(g.info.Header, g.service, index, func() error {
		if g.spilled != nil {
			return g.spilled.write(d.values.Folder, g.info.Header)
		}
		return d.copySnapshot(g.info)
	})
}

// forget quarantines everything in a directory. It begins with IDENTITY, so that the
// directory no longer belongs to a member.
func (d *Dir) forget(cluster uint64) error {
	b, err := vfs.ReadFile(d.fs, d.identityPath())
	if errors.Is(err, fs.ErrNotExist) {
		return d.quarantineCluster(quarantine.ReplacedByGenesis)
	}
	if err != nil {
		return fmt.Errorf("read identity: %w", err)
	}
	if id, err := replica.DecodeIdentity(b); err == nil && uint64(id.Cluster) == cluster {
		return fmt.Errorf("data directory %s %w: nothing to do; to restore the same data again, make another initial snapshot of it", d.o.Path, ErrInstalled)
	}
	to, err := d.newQuarantine(quarantine.ReplacedByGenesis)
	if err != nil {
		return err
	}
	if err := vfs.Move(d.fs, d.identityPath(), filepath.Join(to, "IDENTITY")); err != nil {
		return fmt.Errorf("quarantine IDENTITY: %w", err)
	}
	return d.quarantine(quarantine.ReplacedByGenesis)
}

// copySnapshot durably copies a verified snapshot into the directory.
func (d *Dir) copySnapshot(info snapshot.Info) error {
	in, err := snapshot.Receive(d.fs, d.snapshotPath(), info.Header.Slot, info.Digest, info.Size)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	for {
		chunk, err := snapshot.ReadChunk(d.fs, info.Path, in.Offset(), 1<<20)
		if err != nil {
			return err
		}
		if len(chunk) == 0 {
			_, err = in.Finish()
			return err
		}
		if err := in.Write(in.Offset(), chunk); err != nil {
			return err
		}
	}
}
