package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/release"
	"diskv/internal/sys/dirnames"
	"diskv/internal/sys/vfs"
	"diskv/snapshot"
	"diskv/wal"
)

// Damage describes a file of a running member that a restart needs, and could not use.
type Damage struct{ File, Reason string }

func (d *Damage) Error() string { return d.File + ": " + d.Reason }

const reasonMissing = "the file is missing"

// Missing reports whether the file is gone. A start detects that without any further note.
func (d *Damage) Missing() bool { return d.Reason == reasonMissing }

// DamageOf returns the damage that the error of a check or a read proves, or nil. A lack of file descriptors, for
// example, says nothing about a file.
func DamageOf(err error) *Damage {
	if d, ok := errors.AsType[*Damage](err); ok {
		return d
	}
	if e, ok := errors.AsType[*wal.CorruptionError](err); ok {
		return &Damage{e.File, fmt.Sprintf("%s (offset %d)", e.Reason, e.Offset)}
	}
	if e, ok := errors.AsType[*snapshot.CorruptionError](err); ok {
		return &Damage{e.File, fmt.Sprintf("%s (offset %d)", e.Reason, e.Offset)}
	}
	if e, ok := errors.AsType[*valuefile.LostError](err); ok {
		return &Damage{e.File, e.Reason}
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok && errors.Is(e, fs.ErrNotExist) {
		return &Damage{e.Old, reasonMissing}
	}
	e, ok := errors.AsType[*fs.PathError](err)
	switch {
	case ok && (errors.Is(e, fs.ErrNotExist) || errors.Is(e, syscall.ENOTDIR) || errors.Is(e, syscall.ESTALE)):
		return &Damage{e.Path, reasonMissing}
	case ok && vfs.FromMedium(e):
		return &Damage{e.Path, "the disk cannot read the file"}
	}
	return nil
}

// newestSnapshot is the snapshot with which a restart must begin.
type newestSnapshot struct {
	file     atomic.Pointer[snapshotFile] // nil: none
	arriving atomic.Bool                  // a received file may be replacing one of the same slot
	saving   atomic.Bool                  // a new file may have its name, and not be noted yet
}

type snapshotFile struct {
	snapshot.Info
	written fs.FileInfo // nil: not known
}

// note records a durable snapshot, unless a newer one is known.
func (n *newestSnapshot) note(fsys vfs.FS, info snapshot.Info) {
	file := &snapshotFile{Info: info}
	file.written, _ = fsys.Stat(info.Path) // the next check meets the error again
	for {
		old := n.file.Load()
		if old != nil && old.Header.Slot > info.Header.Slot {
			return
		}
		if n.file.CompareAndSwap(old, file) {
			return
		}
	}
}

// check returns the error of a test of the newest snapshot, unless another one has taken its place meanwhile.
func (n *newestSnapshot) check(test func(*snapshotFile) error) error {
	file := n.file.Load()
	if file == nil {
		return nil
	}
	if err := test(file); err != nil && !n.arriving.Load() && n.file.Load() == file {
		return err
	}
	return nil
}

// checkEnds checks the header, the length and the footer of the file.
func (s *snapshotFile) checkEnds(fsys vfs.FS) error {
	info, err := fsys.Stat(s.Path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || info.Size() != s.Size {
		return &Damage{s.Path, fmt.Sprintf("the file has %d bytes, but %d were written", info.Size(), s.Size)}
	}
	r, err := snapshot.Open(fsys, s.Path)
	if errors.Is(err, release.ErrOther) { // the version precedes the checksum
		return &Damage{s.Path, "the header was changed"}
	}
	if err != nil {
		return err
	}
	defer r.Close()
	if r.Info().Digest != s.Digest {
		return &Damage{s.Path, "another snapshot has replaced the file"}
	}
	return nil
}

// Watch checks the files of a running member, for as long as it has one log. [DamageOf] tells which errors are damage.
// Only Check must not run beside itself.
type Watch struct {
	dir     *Dir
	log     *wal.Log
	checker *wal.Checker
	touched fs.FileInfo // the snapshot after the last change that Check has reported
}

// Watch returns a watch on the directory with its open log.
func (d *Dir) Watch(log *wal.Log) *Watch {
	return &Watch{dir: d, log: log, checker: wal.NewChecker(log, d.fs)}
}

// Check looks for files that are missing, replaced or shortened. It includes the closed segments only on request. touched means
// that somebody may have written into the snapshot, which only a scrub can tell.
func (w *Watch) Check(closedSegments bool) (touched bool, err error) {
	touched, err = w.check(closedSegments)
	if vfs.FromMedium(err) { // one failed read is no reason to stop voting
		time.Sleep(rereadPause)
		_, err = w.check(closedSegments)
	}
	return touched, err
}

func (w *Watch) check(closedSegments bool) (touched bool, _ error) {
	d := w.dir
	var errs []error
	for _, f := range d.small.all() {
		errs = append(errs, f.check(d.fs))
	}
	errs = append(errs, w.checker.CheckEnd())
	if closedSegments {
		errs = append(errs, w.checker.CheckAll(), w.checkNoNewerSnapshot())
	}
	errs = append(errs, d.newest.check(func(s *snapshotFile) error {
		now, err := d.fs.Stat(s.Path)
		if err != nil || unchanged(now, s.written) || unchanged(now, w.touched) {
			return err
		}
		w.touched = now
		touched = true
		return s.checkEnds(d.fs)
	}))
	errs = append(errs, d.values.Check(closedSegments))
	return touched, worst(errs)
}

// checkNoNewerSnapshot looks for a foreign file that a start would take as the newest snapshot.
func (w *Watch) checkNoNewerSnapshot() error {
	d, newest := w.dir, &w.dir.newest
	slots, err := snapshot.List(d.fs, d.snapshotPath())
	if err != nil || len(slots) == 0 || newest.saving.Load() || newest.arriving.Load() {
		return err
	}
	if own := newest.file.Load(); own != nil && own.Header.Slot >= slices.Max(slots) {
		return nil
	}
	return fmt.Errorf("the next start would load %s, which is not this member's newest snapshot: move it out of the data directory",
		snapshot.Path(d.snapshotPath(), slices.Max(slots)))
}

func unchanged(now, before fs.FileInfo) bool {
	return before != nil && vfs.SameFile(now, before) && now.Size() == before.Size() && now.ModTime().Equal(before.ModTime())
}

// worst returns the first damage, or else the first error. So a file that cannot be checked hides no other.
func worst(errs []error) error {
	if i := slices.IndexFunc(errs, func(err error) bool { return DamageOf(err) != nil }); i >= 0 {
		return errs[i]
	}
	return cmp.Or(errs...)
}

// Bytes returns about the number of bytes that a scrub reads.
func (w *Watch) Bytes() int64 {
	bytes := w.log.Bytes() + w.dir.values.Status().Bytes
	if s := w.dir.newest.file.Load(); s != nil {
		bytes += s.Size
	}
	return bytes
}

// Values returns the size of the value files, and the damage of one that is not replaced yet. The member keeps its vote
// meanwhile, so neither Check nor Scrub returns that damage.
func (w *Watch) Values() (bytes int64, damage error) {
	s := w.dir.values.Status()
	return s.Bytes, s.Damage
}

// Scrub verifies the checksums of everything that a restart needs, past the page cache where the system allows.
// It calls read after each read. That may wait, and its error ends the scrub.
func (w *Watch) Scrub(read func(bytes int) error) error {
	d := w.dir
	fsys := metered{d.activity.FS(d.fs), read}
	var errs []error
	for _, f := range d.small.all() {
		vfs.DropCache(fsys, f.path)
		errs = append(errs, f.check(fsys))
	}
	errs = append(errs, wal.NewChecker(w.log, fsys).Scrub(), w.checkNoNewerSnapshot())
	if err := worst(errs); DamageOf(err) != nil {
		return err
	}
	errs = append(errs, d.newest.check(func(s *snapshotFile) error {
		vfs.DropCache(fsys, s.Path)
		defer vfs.DropCache(fsys, s.Path)
		if err := s.checkEnds(fsys); err != nil {
			return err
		}
		_, err := snapshot.Verify(fsys, s.Path)
		return err
	}))
	if err := worst(errs); DamageOf(err) != nil {
		return err
	}
	return worst(append(errs, d.values.Scrub(fsys)))
}

// Foreign returns the paths among the segments that diskv has not created, without those that every volume may have.
func (w *Watch) Foreign() []string {
	return slices.DeleteFunc(wal.Foreign(w.dir.fs, w.dir.LogPath()), func(path string) bool { return dirnames.Foreign(filepath.Base(path)) })
}

// metered is a file system that reports each read.
type metered struct {
	vfs.FS
	read func(bytes int) error
}

func (m metered) OpenFile(path string, flag int) (vfs.File, error) {
	f, err := m.FS.OpenFile(path, flag)
	if err != nil {
		return nil, err
	}
	return meteredFile{f, m.read}, nil
}

type meteredFile struct {
	vfs.File
	read func(bytes int) error
}

func (f meteredFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(b, off)
	if ended := f.read(n); ended != nil {
		return 0, ended
	}
	return n, err
}
