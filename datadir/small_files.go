package datadir

import (
	"bytes"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"diskv/internal/sys/iolock"
	"diskv/internal/sys/quarantine"
	"diskv/internal/sys/vfs"
)

// smallFile is a file such as IDENTITY, which is always replaced as a whole. It remembers its content, so that a
// running member can check and restore the file.
type smallFile struct {
	path    string
	writing iolock.Mutex
	content atomic.Pointer[[]byte] // nil: there is no such file, or a write is under way or has failed
}

// smallFiles are the small files that a start reads.
type smallFiles struct{ identity, place, peers, shardmasters smallFile }

func (s *smallFiles) all() []*smallFile {
	return []*smallFile{&s.identity, &s.place, &s.peers, &s.shardmasters}
}

// restore writes the damaged files again.
func (s *smallFiles) restore(fsys vfs.FS, aside string) error {
	for _, f := range s.all() {
		if err := f.restore(fsys, aside); err != nil {
			return fmt.Errorf("restore %s: %w", f.path, err)
		}
	}
	return nil
}

// HoldsNoVote reports whether a member keeps its data and its votes without a file. [Dir.RestoreSmallFiles] then is a
// whole repair, and the member need not pause for a snapshot.
func (d *Dir) HoldsNoVote(path string) bool {
	return path == d.small.peers.path || path == d.small.place.path || path == d.small.shardmasters.path
}

// RestoreSmallFiles writes IDENTITY and the files beside it again, if they are damaged.
func (d *Dir) RestoreSmallFiles(found *Damage) error {
	aside := d.unusedQuarantine(quarantine.Damaged)
	if err := d.small.restore(d.fs, aside); err != nil {
		return err
	}
	return d.explainQuarantine(aside, found.Error())
}

// adopt takes the present content of the file as the right one.
func (f *smallFile) adopt(fsys vfs.FS) {
	if content, err := vfs.ReadFile(fsys, f.path); err == nil {
		f.content.Store(&content)
	}
}

// write durably replaces the file.
func (f *smallFile) write(fsys vfs.FS, content []byte) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	f.content.Store(nil)
	if err := vfs.WriteFile(fsys, f.path, content); err != nil {
		return err
	}
	f.content.Store(new(bytes.Clone(content)))
	return nil
}

// check compares the file with its content. It takes no lock, so a slow read delays no write.
func (f *smallFile) check(fsys vfs.FS) error {
	want := f.content.Load()
	if want == nil {
		return nil
	}
	var got []byte
	info, err := fsys.Stat(f.path)
	if err == nil && info.Mode().IsRegular() && info.Size() == int64(len(*want)) {
		got, err = vfs.ReadFile(fsys, f.path)
	}
	switch {
	case f.content.Load() != want: // a write has overtaken the read
		return nil
	case err == nil && !bytes.Equal(got, *want):
		return &Damage{File: f.path, Reason: "the file was changed or replaced"}
	}
	return err
}

// restore writes the file again if it is damaged, and copies the damaged one to the directory aside.
func (f *smallFile) restore(fsys vfs.FS, aside string) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	err := f.check(fsys)
	if DamageOf(err) == nil {
		return err
	}
	keepCopy(fsys, f.path, filepath.Join(aside, filepath.Base(f.path)))
	return vfs.WriteFile(fsys, f.path, *f.content.Load())
}
