package valuefile

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"diskv/internal/anysort"
	"diskv/internal/atomicptr"
	"diskv/internal/cold"
	"diskv/internal/iolock"
	"diskv/internal/vfs"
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

// Open implements [cold.Disk]. A missing or shortened file is a [*CorruptionError].
func (d *Disk) Open(info cold.FileInfo) (cold.File, error) {
	if err := CheckPresent(d.FS, d.Dir, info); err != nil {
		return nil, err
	}
	if f := d.lookup(info.ID); f != nil {
		return d.beginUse(f), nil
	}
	f, err := openFile(d.FS, d.Dir, info, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	return d.beginUse(f), nil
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
	tooMany = d.MaxOpen > 0 && d.open >= d.MaxOpen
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
	anysort.Func(files, func(a, b *file) int { return bytes.Compare(a.info.ID[:], b.info.ID[:]) })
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

// Close ends a disk whose machine and views are gone.
func (d *Disk) Close() {
	for _, f := range d.files() {
		_ = atomicptr.Load(&f.descriptor).Close()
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
