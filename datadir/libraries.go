package datadir

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"

	"diskv/internal/sys/iolock"
	"diskv/internal/sys/vfs"
	"diskv/kv"
)

// A rise of the feature level drops each function library that fails to load at the new level, and a replay must do the same. The
// group may have had the only copy of its source. So each member that applies the rise saves that source in a file, which stays
// until the operator deletes it. The state cannot keep it, because an earlier release must be able to read the state of its level.
//
// Invariant: no snapshot is saved while a source waits for its file. So after a crash, the replay drops the library again.

// droppedLibraries has the state of the folder of those files.
type droppedLibraries struct {
	saving  iolock.Mutex
	unsaved []kv.DroppedLibrary
	files   atomic.Int64
}

func (d *Dir) librariesPath() string { return filepath.Join(d.quarantinePath(), "libraries") }

// LibraryPath returns the file for the source of a dropped library. Its hash tells long names, and versions of a library, apart.
func (d *Dir) LibraryPath(l kv.DroppedLibrary) string {
	hash := sha256.Sum256([]byte(l.Source))
	return filepath.Join(d.librariesPath(), fmt.Sprintf("%.100s-%x.lua", l.Name, hash[:4]))
}

// SaveLibraries durably saves the sources of dropped libraries, and those that an earlier call has failed to save.
func (d *Dir) SaveLibraries(dropped []kv.DroppedLibrary) error {
	s := &d.libraries
	s.saving.Lock()
	defer s.saving.Unlock()
	s.unsaved = append(s.unsaved, dropped...)
	for len(s.unsaved) > 0 {
		l := s.unsaved[0]
		err := vfs.MkdirAll(d.fs, d.librariesPath())
		if err == nil {
			err = vfs.WriteFile(d.fs, d.LibraryPath(l), []byte(l.Source))
		}
		if err != nil {
			return fmt.Errorf("save the source of the function library %s: %w", l.Name, err)
		}
		s.unsaved = s.unsaved[1:]
		d.countLibraries()
	}
	return nil
}

// SavedLibraries returns the number of saved sources. It does not touch the disk.
func (d *Dir) SavedLibraries() int64 { return d.libraries.files.Load() }

// RecountLibraries renews [Dir.SavedLibraries], because the operator may have deleted files.
func (d *Dir) RecountLibraries() {
	if d.SavedLibraries() == 0 {
		return
	}
	d.libraries.saving.Lock()
	defer d.libraries.saving.Unlock()
	d.countLibraries()
}

func (d *Dir) countLibraries() {
	entries, err := d.fs.ReadDir(d.librariesPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return
	}
	var files int64
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".lua") {
			files++
		}
	}
	d.libraries.files.Store(files)
}
