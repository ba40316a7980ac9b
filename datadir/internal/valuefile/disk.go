package valuefile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"diskv/internal/state/cold"
	"diskv/internal/sys/iolock"
	"diskv/internal/sys/vfs"
)

// Disk has the value files of a running member. Any goroutine may use it.
//
// A released file is not garbage yet: an image from before the release may still be on its way to the disk, and name it.
// So a file stays needed until [Disk.Settle] has ruled that out.
//
// Invariants:
//  1. each file with a use is needed
//  2. no sweep removes a file that is needed or being written
type Disk struct {
	Folder
	// MaxOpen limits the files that keep a descriptor; see [unopened]. 0 means no limit. It is set before the first use.
	MaxOpen int
	// OnlyCopy says that no peer can replace a value. It is set before the first use.
	OnlyCopy bool
	// naming is held while a needed file gets another inode, and while its name is compared with its descriptor.
	naming iolock.Mutex
	// checked counts the files that Check has seen, so that it takes them in turns.
	checked int
	// standIns has the repaired values that could not be written back.
	standIns standIns

	mu      sync.Mutex // never held during disk work
	needed  map[cold.FileID]*file
	writing map[cold.FileID]bool
	newest  []cold.FileInfo // of the newest snapshot
	loans   loans
	open    int // needed files with a descriptor of their own
}

// NewDisk returns the disk for a folder. It touches no file.
func NewDisk(f Folder) *Disk {
	return &Disk{Folder: f, needed: map[cold.FileID]*file{}, writing: map[cold.FileID]bool{}}
}

// Open implements [cold.Disk]. A file that is missing, too short or unreadable counts as damaged, so that only its values need a repair.
// With [Disk.OnlyCopy], a file that lacks values is a [*CorruptionError] instead, and an unreadable one has the error of the disk.
func (d *Disk) Open(info cold.FileInfo) (cold.File, error) {
	fault := CheckPresent(d.FS, d.Dir, info)
	if fault != nil && !d.tolerates(fault, info) {
		return nil, fault
	}
	f := d.lookup(info.ID)
	if f == nil {
		var err error
		f, err = d.openOrName(info, fault)
		if err != nil {
			return nil, err
		}
	}
	u := d.beginUse(f)
	if fault != nil {
		u.MarkDamaged(fault)
	}
	return u, nil
}

// tolerates reports whether the member can go on with the result of [CheckPresent]. The trailer of a file has no value.
func (d *Disk) tolerates(fault error, info cold.FileInfo) bool {
	if !d.OnlyCopy {
		return IsDamage(fault)
	}
	short, ok := errors.AsType[*CorruptionError](fault)
	return ok && short.Offset >= reader{info: info}.bodyBytes()
}

// openOrName opens a file. One that cannot be opened for its damage is known only by its name, under which a repair may create it.
func (d *Disk) openOrName(info cold.FileInfo, fault error) (*file, error) {
	f, err := openFile(d.FS, d.Dir, info, os.O_RDWR)
	damaged := fault != nil && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EISDIR)) || IsDamage(err)
	if !damaged || d.OnlyCopy {
		return f, err
	}
	path := Path(d.Dir, info.ID)
	f = newFile(unopened{d.FS, path}, path, info)
	f.damage.Store(&finding{cause: cmp.Or(fault, err), inUse: true})
	return f, nil
}

// Peek fills b with unchecked bytes of any file, and returns false if it cannot. It neither begins a use nor records damage.
func (d *Disk) Peek(info cold.FileInfo, b []byte, offset int64) bool {
	var from io.ReaderAt = unopened{d.FS, Path(d.Dir, info.ID)}
	if f := d.lookup(info.ID); f != nil {
		from = f
	}
	n, _ := from.ReadAt(b, offset)
	return n == len(b)
}

func (d *Disk) lookup(id cold.FileID) *file {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.needed[id]
}

func (d *Disk) beginUse(f *file) *use {
	u, tooMany := d.admit(f)
	if tooMany {
		f.switchTo(unopened{d.FS, f.path})
	}
	return u
}

// admit begins a use, and makes the file a needed one. tooMany says that it must give up its descriptor.
func (d *Disk) admit(f *file) (_ *use, tooMany bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := f.info.ID
	delete(d.writing, id)
	if known := d.needed[id]; known != nil {
		return known.beginUse(), false
	}
	if f.standIns == nil { // a file that returns may have readers
		f.standIns = &d.standIns
	}
	f.since = d.loans.last
	d.needed[id] = f
	tooMany = !f.isOpen() || d.MaxOpen > 0 && d.open >= d.MaxOpen
	if !tooMany {
		d.open++
	}
	return f.beginUse(), tooMany
}

// files returns the needed files in the order of their ids.
func (d *Disk) files() []*file {
	d.mu.Lock()
	defer d.mu.Unlock()
	files := slices.Collect(maps.Values(d.needed))
	slices.SortFunc(files, func(a, b *file) int { return bytes.Compare(a.info.ID[:], b.info.ID[:]) })
	return files
}

// Create implements [cold.Disk]. The file has its final name at once, because only a snapshot can make it count.
func (d *Disk) Create() (cold.Writer, error) {
	id := newID()
	d.mu.Lock()
	d.writing[id] = true
	d.mu.Unlock()
	out, err := d.create(id.String() + Suffix)
	if err != nil {
		d.giveUp(id)
		return nil, err
	}
	return &diskWriter{newEncoder(out, id), d, out}, nil
}

func (d *Disk) giveUp(id cold.FileID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.writing, id)
}

type diskWriter struct {
	*encoder
	disk *Disk
	out  *output
}

func (w *diskWriter) Finish() (cold.File, error) {
	err := w.end()
	if err == nil {
		err = w.out.secure(w.info)
	}
	if err == nil {
		err = w.disk.FS.SyncDir(w.disk.Dir)
	}
	if err != nil {
		w.Abort()
		return nil, err
	}
	f := newFile(w.out.file, w.out.path, w.info)
	f.created = true
	return w.disk.beginUse(f), nil
}

func (w *diskWriter) Abort() {
	w.out.discard()
	w.disk.giveUp(w.info.ID)
}

// SetNewest takes the files of the newest snapshot. A restart needs them, so they stay needed without a use.
func (d *Disk) SetNewest(files []cold.FileInfo) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.newest = files
}

// Settle lets go of the released files. The caller knows that no image of the past will become a snapshot any more.
func (d *Disk) Settle() {
	d.mu.Lock()
	named := setOf(d.newest)
	for id, f := range d.needed {
		if f.uses.Load() > 0 || named[id] {
			continue
		}
		delete(d.needed, id)
		d.standIns.forget(id)
		d.loans.retire(f)
		if f.isOpen() {
			d.open--
		}
	}
	d.mu.Unlock()
	d.closeUnread()
}

func setOf(files []cold.FileInfo) map[cold.FileID]bool {
	set := make(map[cold.FileID]bool, len(files))
	for _, f := range files {
		set[f.ID] = true
	}
	return set
}

func (d *Disk) protects(id cold.FileID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.needed[id] != nil || d.writing[id] || d.loans.needsName(id)
}

// Sweep removes the files that are neither needed nor among the result of named. It calls named only if it has
// found such files, and after that, so no snapshot can appear unseen.
func (d *Disk) Sweep(named func() ([]cold.FileInfo, error)) error {
	d.collectForgotten()
	entries, err := d.FS.ReadDir(d.Dir)
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		id, ok := idOf(e.Name())
		return !ok || !e.Type().IsRegular() || d.protects(id)
	})
	if err != nil || len(entries) == 0 {
		return err
	}
	files, err := named()
	if err != nil {
		return err
	}
	// A power cut must not bring a removed snapshot back without its files.
	if err := d.FS.SyncDir(d.Dir); err != nil {
		return err
	}
	kept := setOf(files)
	for _, e := range entries {
		if id, _ := idOf(e.Name()); kept[id] {
			continue
		}
		err = errors.Join(err, vfs.RemoveAll(d.FS, filepath.Join(d.Dir, e.Name())))
	}
	return err
}

// BytesExcept returns the size of the files in the directory, apart from some, as far as it can read them.
func (d *Disk) BytesExcept(files []cold.FileInfo) (bytes int64) {
	except := setOf(files)
	entries, _ := d.FS.ReadDir(d.Dir)
	for _, e := range entries {
		id, ok := idOf(e.Name())
		if !ok || except[id] || !e.Type().IsRegular() {
			continue
		}
		if info, err := e.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// Close ends a disk whose machine and views are gone.
func (d *Disk) Close() {
	for _, f := range d.files() {
		_ = f.descriptor.Load().Close()
	}
}

// Undo ends a disk that has seen no new snapshot, and removes the files that it has created.
func (d *Disk) Undo() {
	d.Close()
	for _, f := range d.files() {
		if f.created {
			_ = d.FS.Remove(f.path) // or the next sweep does it
		}
	}
}
