package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path/filepath"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/snapshot"
)

// LostKey is a key whose value no file can give. A sealed list has one for each lost block.
type LostKey struct {
	DB  uint8
	Key string
	// Elements is the number of the elements in a lost block. 0 stands for the whole value.
	Elements int

	value lostValue
}

// lostValue is the place of a value. Its name would not do, because equal blocks of a list may share one.
type lostValue struct {
	file   cold.FileID
	offset int64
}

// omitting returns a [cold.Config.Omit] for some keys.
func omitting(keys []LostKey) func(*cold.Fetch) bool {
	set := make(map[lostValue]bool, len(keys))
	for _, k := range keys {
		set[k.value] = true
	}
	return func(f *cold.Fetch) bool { return set[lostValue{f.File.Info().ID, int64(f.Ref.Offset)}] }
}

// LostKeys verifies the value files of a member's snapshot, and returns the keys whose values are damaged.
func LostKeys(path string) ([]LostKey, error) {
	r, err := snapshot.Open(vfs.OS, path)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	disk := &valuefile.Scratch{Sources: []string{filepath.Dir(path)}, Lenient: true}
	if err := disk.VerifyNamed(path); !valuefile.IsDamage(err) {
		return nil, err
	}
	return lostAmong(r.Next, disk)
}

// lostAmong returns the lost keys of an image whose files the disk has verified.
func lostAmong(next func() ([]byte, error), disk *valuefile.Scratch) (lost []LostKey, _ error) {
	reader := kv.ImageReader{SplitSealed: true}
	reader.UseDisk(disk.OnlyDamaged())
	var db uint8
	for {
		b, err := next()
		if errors.Is(err, io.EOF) {
			return lost, nil
		}
		if err != nil {
			return nil, err
		}
		rec, err := reader.Read(b)
		if err != nil {
			return nil, err
		}
		if rec.Kind == "database" {
			db = rec.DB
		}
		for _, d := range rec.Damaged {
			if errors.Is(d.DamageError, valuefile.ErrSkipped) {
				continue
			}
			lost = append(lost, LostKey{DB: db, Key: string(d.Name.Key), Elements: d.Elements, value: lostValue{d.File, d.Offset}})
		}
	}
}

// pull turns the records of an image into the input of a restore.
func pull(records func(add func([]byte) error) error) (next func() ([]byte, error), stop func()) {
	end := io.EOF
	take, stop := iter.Pull(func(yield func([]byte) bool) {
		err := records(func(record []byte) error {
			if !yield(record) {
				return errEnded
			}
			return nil
		})
		if err != nil {
			end = err
		}
	})
	return func() ([]byte, error) {
		if record, ok := take(); ok {
			return record, nil
		}
		return nil, end
	}, stop
}

// Salvage is a [Survivor] without the keys whose values are damaged.
//
// It first replays the log with these keys in place. If no command needs one of the values, the state is exact, and lacks
// only those that are still there at the end. Otherwise the replay must begin without the keys.
type Salvage struct {
	Survivor
	// Lost has the keys that were left out.
	Lost []LostKey
	// InexactFrom is the first slot that was replayed without them, or 0. The commands that use these keys from there on may
	// have had other results than their clients saw.
	InexactFrom paxos.Slot
}

// OpenSalvage is [OpenSurvivor] for a directory with damaged or missing value files. With the path of quarantined
// data it is [OpenQuarantined].
func OpenSalvage(dir, quarantined string) (*Salvage, error) {
	lock, from, err := lockSurvivor(dir, quarantined)
	if err != nil {
		return nil, err
	}
	s := &Salvage{Survivor: Survivor{Identity: from.id, lock: lock}}
	if err := s.loadIntact(from); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Salvage) loadIntact(from *Dir) error {
	w := from.toolWorkspace()
	w.scratch.Lenient = true
	err := s.load(from, w)
	if lacksValues(err) {
		err = s.loadInexact(from, w)
	}
	if err != nil {
		return err
	}
	if err := from.verifyValues(w); !valuefile.IsDamage(err) {
		return err
	}
	if s.InexactFrom != 0 {
		return nil
	}
	return s.dropLost(w)
}

// loadInexact replays the log on the intact keys of the snapshot.
func (s *Salvage) loadInexact(from *Dir, w *Workspace) error {
	info, _, err := snapshot.Newest(from.fs, from.snapshotPath())
	if err != nil {
		return err
	}
	s.Lost, err = LostKeys(info.Path)
	if err != nil {
		return err
	}
	s.InexactFrom = paxos.Slot(info.Header.Slot + 1)
	w.config.Omit = omitting(s.Lost)
	return s.load(from, w)
}

// dropLost replaces the state by a copy without its damaged values.
func (s *Salvage) dropLost(w *Workspace) (err error) {
	image := s.machine.(Store).Store.Image()
	image.KeepStubs()
	next, stop := pull(image.Records)
	s.Lost, err = lostAmong(next, w.scratch)
	stop()
	if err != nil || len(s.Lost) == 0 {
		return err
	}
	s.machine = nil // the keys need not fit twice
	w.config.Omit = omitting(s.Lost)
	next, stop = pull(image.Drain)
	defer stop()
	s.machine, err = w.restore(next)
	if err != nil {
		return err
	}
	s.Holds = s.machine.Summary()
	return nil
}

// verifyValues checks the value files of the newest snapshot, and marks the damaged ones in a tool's workspace.
func (d *Dir) verifyValues(w *Workspace) error {
	info, ok, err := snapshot.Newest(d.fs, d.snapshotPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if !ok {
		return err
	}
	return w.scratch.VerifyNamed(info.Path)
}

// Acceptable is like [Repair.Acceptable], and allows Install.
func (s *Salvage) Acceptable() bool { return answersToNobody(s.Identity, s.machine) }

// Install makes the state that of a new single node in the same directory, and moves the old files to quarantine.
// The node gets a new cluster id, because no log leads to this state. An archive could not restore any later moment otherwise.
//
// The genesis is durable in quarantine/salvage first, so that [InstallGenesis] can complete an interrupted call.
func (s *Salvage) Install() (paxos.ClusterID, error) {
	d := s.lock
	if !s.Acceptable() {
		return 0, fmt.Errorf("data directory %s: only a single node may drop keys on its own: see diskvlog recover", d.o.Path)
	}
	if err := d.own(); err != nil {
		return 0, err
	}
	staging := valuefile.Folder{FS: d.fs, Dir: filepath.Join(d.quarantinePath(), "salvage")}
	header := s.beginAnew()
	if err := s.stage(staging, header); err != nil {
		return 0, errors.Join(err, vfs.RemoveAll(d.fs, staging.Dir))
	}
	s.machine = nil
	file := snapshot.Path(staging.Dir, header.Slot)
	genesis, err := readGenesis(file, d.o.Path)
	if err == nil {
		err = genesis.install(d, 0)
	}
	if err != nil {
		return 0, fmt.Errorf("%w; after fixing the cause, run: diskvlog recover --install %s --dir %s --index 0", err, file, d.o.Path)
	}
	return paxos.ClusterID(header.Cluster), vfs.RemoveAll(d.fs, staging.Dir)
}

func (s *Salvage) stage(to valuefile.Folder, header snapshot.Header) error {
	spilled, err := spillAll(s.machine)
	if err != nil {
		return err
	}
	if err := vfs.RemoveAll(to.FS, to.Dir); err != nil {
		return err
	}
	if err := vfs.MkdirAll(to.FS, to.Dir); err != nil {
		return err
	}
	if spilled == nil { // the log has turned the setting off
		_, err := snapshot.Create(to.FS, to.Dir, header, s.machine.Image().Records)
		return err
	}
	return spilled.write(to, header)
}
