package valuefile

import (
	"cmp"
	"errors"
	"io/fs"
	"syscall"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
)

// A running member meets two kinds of damage. Wrong bytes only mark a file: its machine then moves the values out, and
// gets the lost ones from a peer. A file that has lost its name is intact, but a restart would fail. Check returns that as an
// error, and Restore repairs it.

const (
	// filesPerCheck bounds the system calls of a partial check.
	filesPerCheck = 64
	// verifiedPerCheck bounds the files that one check reads because somebody has written to them.
	verifiedPerCheck = 4
)

// LostError reports a file that a restart needs, and that no machine will repair.
type LostError struct{ File, Reason string }

func (e *LostError) Error() string { return e.File + ": " + e.Reason }

// Check looks at all needed files, or at the next few. A removed file is an error that matches fs.ErrNotExist.
// Only one goroutine at a time may call it.
func (d *Disk) Check(all bool) error {
	files := d.files()
	count := len(files)
	if !all {
		count = min(count, filesPerCheck)
	}
	mayVerify := verifiedPerCheck
	for range count {
		d.checked++
		f := files[d.checked%len(files)]
		stat, err := d.statOwn(f)
		if err == nil && mayVerify > 0 && f.touched(stat) {
			mayVerify--
			err = d.verify(d.FS, f)
			f.descriptor.Load().verified = stat
		}
		if err := cmp.Or(err, f.abandoned()); err != nil && d.lookup(f.info.ID) == f {
			return err
		}
	}
	return nil
}

// statOwn describes a file, or returns an error if its name no longer leads to it.
func (d *Disk) statOwn(f *file) (fs.FileInfo, error) {
	d.naming.Lock()
	defer d.naming.Unlock()
	named, err := d.FS.Stat(f.path)
	if errors.Is(err, fs.ErrNotExist) && !f.isOpen() {
		f.MarkDamaged(&CorruptionError{f.path, 0, "the file is missing"})
		return nil, nil //nolint:nilnil // a damaged file needs no description
	}
	if vfs.FromMedium(err) { // no healing could copy or replace it
		f.MarkDamaged(err)
		return nil, nil //nolint:nilnil // likewise
	}
	if err != nil {
		return nil, err
	}
	own, err := f.descriptor.Load().Stat()
	if err == nil && !vfs.SameFile(own, named) {
		return nil, &LostError{f.path, "another file has replaced it"}
	}
	return own, err
}

// touched reports whether somebody may have changed a file that counts as sound.
func (f *file) touched(now fs.FileInfo) bool {
	before := f.descriptor.Load().verified
	return !f.Damaged() && (before == nil || now.Size() != before.Size() || !now.ModTime().Equal(before.ModTime()))
}

// abandoned returns the damage of a file that only a snapshot needs. A new snapshot repairs it.
func (f *file) abandoned() error {
	if found := f.damage.Load(); found != nil && !found.inUse && f.uses.Load() == 0 {
		return &LostError{f.path, found.cause.Error()}
	}
	return nil
}

// verify reads a file through fsys, and marks it if it is damaged.
func (d *Disk) verify(fsys vfs.FS, f *file) error {
	err := Verify(fsys, d.Dir, f.info)
	if !IsDamage(err) && !errors.Is(err, release.ErrOther) {
		return err
	}
	if _, err := d.statOwn(f); err != nil {
		return err
	}
	f.MarkDamaged(err)
	return f.abandoned()
}

// Scrub verifies all needed files. It reads them through fsys, and has the errors of [Disk.Check].
func (d *Disk) Scrub(fsys vfs.FS) error {
	var ids []cold.FileID // a long scrub must not keep removed files open
	for _, f := range d.files() {
		ids = append(ids, f.info.ID)
	}
	for _, id := range ids {
		f := d.lookup(id)
		if f == nil {
			continue
		}
		if err := d.verify(fsys, f); err != nil && d.lookup(id) == f {
			return err
		}
	}
	return nil
}

// Status describes the needed files.
type Status struct {
	Bytes  int64
	Damage error // of one of them, or nil
}

// Status describes the needed files. It does not wait for the disk.
func (d *Disk) Status() (s Status) {
	for _, f := range d.files() {
		s.Bytes += f.info.Size
		if found := f.damage.Load(); found != nil && s.Damage == nil {
			s.Damage = found.cause
		}
	}
	return s
}

// Restore durably writes the needed files again that have lost their names. It needs free space for one file.
// It first passes each path to vacate, whose error ends it.
func (d *Disk) Restore(vacate func(path string) error) error {
	files := d.files()
	for _, f := range files {
		_, err := d.statOwn(f)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESTALE) || errors.As(err, new(*LostError)) {
			err = d.restore(f, vacate)
		}
		if err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}
	return d.FS.SyncDir(d.Dir)
}

func (d *Disk) restore(f *file, vacate func(path string) error) error {
	if err := vacate(f.path); err != nil {
		return err
	}
	out, err := d.copyOf(f)
	if err != nil {
		return err
	}
	return d.publish(out, f.info.ID)
}

// publish gives a complete copy the name of its file, without an fsync of the directory.
func (d *Disk) publish(out *output, id cold.FileID) error {
	d.naming.Lock()
	defer d.naming.Unlock()
	if err := d.FS.Rename(out.path, Path(d.Dir, id)); err != nil {
		out.discard()
		return err
	}
	f := d.lookup(id)
	if f == nil {
		return out.file.Close()
	}
	if !f.isOpen() {
		return out.file.Close()
	}
	f.switchTo(out.file)
	return nil
}
