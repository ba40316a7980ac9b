package valuefile

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync"
	"weak"

	"diskv/internal/state/cold"
	"diskv/internal/sys/host"
	"diskv/internal/sys/vfs"
)

// Scratch is the disk of a tool. It only reads the files of snapshots. Its own files have no names, so they vanish with
// the process, however that ends.
type Scratch struct {
	// Sources are the directories in which Open looks for a file.
	Sources []string
	// From has the sources. nil means the real file system.
	From vfs.FS
	// Dir takes the new files. Empty means the directory for temporary files.
	Dir string
	// Lenient opens a missing or shortened file as a damaged one, so that the tool can tell which values are lost.
	Lenient bool

	mu    sync.Mutex
	files map[cold.FileID]weak.Pointer[file]

	damaged map[cold.FileID]bool // as VerifyNamed has found them
}

// scratchSpare is the free space that a tool leaves, because a member may run on the same disk.
const scratchSpare = 64 << 20

// tempDir avoids a /tmp in memory, unless the operator has chosen it.
func tempDir() string {
	if os.Getenv("TMPDIR") == "" && host.InMemory(os.TempDir()) {
		return "/var/tmp"
	}
	return os.TempDir()
}

func (s *Scratch) lookup(id cold.FileID) *file {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.files[id].Value()
}

func (s *Scratch) beginUse(f *file) *use {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files == nil {
		s.files = map[cold.FileID]weak.Pointer[file]{}
	}
	s.files[f.info.ID] = weak.Make(f)
	return f.beginUse()
}

// Open implements [cold.Disk]. It also finds the new files that are still reachable.
func (s *Scratch) Open(info cold.FileInfo) (cold.File, error) {
	if f := s.lookup(info.ID); f != nil {
		return f.beginUse(), nil
	}
	if len(s.Sources) == 0 {
		return nil, &CorruptionError{Path("", info.ID), 0, "the file is missing: a member's snapshot needs the value files of its directory"}
	}
	dir, exists := s.find(info.ID)
	fault := CheckPresent(s.from(), dir, info)
	if fault != nil && (!s.Lenient || !IsDamage(fault)) {
		return nil, fault
	}
	if !exists {
		return missing{info, fault}, nil
	}
	f, err := openFile(s.from(), dir, info, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	if fault != nil {
		f.MarkDamaged(fault)
	}
	return s.beginUse(f), nil
}

func (s *Scratch) from() vfs.FS { return cmp.Or(s.From, vfs.OS) }

// find returns the source with a file, or else the first one.
func (s *Scratch) find(id cold.FileID) (dir string, exists bool) {
	for _, dir := range s.Sources {
		if stat, err := s.from().Stat(Path(dir, id)); err == nil && stat.Mode().IsRegular() {
			return dir, true
		}
	}
	return s.Sources[0], false
}

// VerifyNamed checks all files of a snapshot, and returns the first damage. It marks the damaged files that are open.
func (s *Scratch) VerifyNamed(snapshotPath string) (first error) {
	files, err := NamedBy(vfs.OS, snapshotPath)
	if err != nil {
		return err
	}
	s.damaged = map[cold.FileID]bool{}
	for _, info := range files {
		dir, _ := s.find(info.ID)
		err := Verify(vfs.OS, dir, info)
		if err != nil && !IsDamage(err) {
			return err
		}
		if f := s.lookup(info.ID); f != nil && err != nil {
			f.MarkDamaged(err)
		}
		s.damaged[info.ID] = err != nil
		first = cmp.Or(first, err)
	}
	return first
}

// ErrSkipped is the result of each read that [Scratch.OnlyDamaged] spares.
var ErrSkipped = errors.New("the file is sound, and was not read")

// OnlyDamaged returns a disk that reads only the files in which VerifyNamed has found damage. A search for lost
// values would otherwise read all data in the order of the keys, which may take hours.
func (s *Scratch) OnlyDamaged() cold.Disk { return onlyDamaged{s} }

type onlyDamaged struct{ *Scratch }

func (d onlyDamaged) Open(info cold.FileInfo) (cold.File, error) {
	if !d.damaged[info.ID] {
		return missing{info, ErrSkipped}, nil
	}
	return d.Scratch.Open(info)
}

// missing stands for a file that is gone or skipped.
type missing struct {
	info cold.FileInfo
	err  error
}

func (m missing) ReadAt([]byte, int64) (int, error) { return 0, m.err }
func (m missing) Patch([]byte, int64) error         { return m.err }
func (m missing) Info() cold.FileInfo               { return m.info }
func (missing) Damaged() bool                       { return true }
func (missing) ReadAhead(_, _ int64)                {}
func (missing) MarkDamaged(error)                   {}
func (missing) Release()                            {}

// Create implements [cold.Disk].
func (s *Scratch) Create() (cold.Writer, error) {
	id := newID()
	out, err := Folder{vfs.Private, cmp.Or(s.Dir, tempDir()), scratchSpare}.create(".diskv-" + id.String())
	if err != nil {
		return nil, s.explain(err)
	}
	if err := os.Remove(out.path); err != nil {
		out.discard()
		return nil, s.explain(err)
	}
	return &scratchWriter{newEncoder(out, id), s, out}, nil
}

func (s *Scratch) explain(err error) error {
	if err == nil || s.Dir != "" {
		return err
	}
	return fmt.Errorf("%w: set TMPDIR to a directory with space for the data", err)
}

type scratchWriter struct {
	*encoder
	scratch *Scratch
	out     *output
}

func (w *scratchWriter) Append(value []byte) (int64, error) {
	offset, err := w.encoder.Append(value)
	return offset, w.scratch.explain(err)
}

// Finish needs no fsync, because the file does not outlive the process.
func (w *scratchWriter) Finish() (cold.File, error) {
	if err := w.end(); err != nil {
		w.Abort()
		return nil, w.scratch.explain(err)
	}
	f := newFile(w.out.file, w.out.path, w.info)
	f.created = true
	return w.scratch.beginUse(f), nil
}

func (w *scratchWriter) Abort() { _ = w.out.file.Close() }

// Export durably puts files that are in use into a folder. It frees the space of its own files one by one, and links
// those of the sources where it can. So the data never takes its space twice.
func (s *Scratch) Export(files []cold.FileInfo, to Folder) error {
	for _, info := range files {
		f := s.lookup(info.ID)
		if f == nil {
			return &CorruptionError{Path("", info.ID), 0, "the file is missing"}
		}
		if err := to.adopt(f); err != nil {
			return err
		}
		if found := f.damage.Load(); found != nil {
			return found.cause
		}
	}
	return to.FS.SyncDir(to.Dir)
}

// Share durably gives files a second name in another folder, or else copies them. It passes over the missing ones.
func (f Folder) Share(files []cold.FileInfo, to Folder) error {
	for _, info := range files {
		if CheckPresent(to.FS, to.Dir, info) == nil || IsDamage(CheckPresent(f.FS, f.Dir, info)) {
			continue
		}
		from, err := openFile(f.FS, f.Dir, info, os.O_RDONLY)
		if err != nil {
			return err
		}
		err = to.adopt(from)
		_ = from.descriptor.Load().Close()
		if err != nil {
			return err
		}
	}
	return to.FS.SyncDir(to.Dir)
}

// adopt links or copies a file into the folder, without an fsync of the directory.
func (f Folder) adopt(from *file) error {
	path := Path(f.Dir, from.info.ID)
	if original, open := from.descriptor.Load().handle.(vfs.File); open && !from.created && vfs.IsReal(original) {
		if err := os.Link(from.path, path); err == nil {
			return original.Sync() // somebody may have just copied it
		}
	}
	out, err := f.copyOf(from)
	if err != nil {
		return err
	}
	if err := f.FS.Rename(out.path, path); err != nil {
		out.discard()
		return err
	}
	from.switchTo(out.file)
	return nil
}
