package valuefile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
)

var value = random(1000)

func newDisk(t *testing.T) (*Disk, *vfs.Mem) {
	t.Helper()
	mem := vfs.NewMem()
	require.NoError(t, vfs.MkdirAll(mem, "d"))
	return NewDisk(Folder{FS: mem, Dir: "d"}), mem
}

func tryWrite(d cold.Disk) (cold.File, error) {
	w, err := d.Create()
	if err != nil {
		return nil, err
	}
	if _, err := w.Append(value); err != nil {
		w.Abort()
		return nil, err
	}
	return w.Finish()
}

func write(t *testing.T, d cold.Disk) cold.File {
	t.Helper()
	f, err := tryWrite(d)
	require.NoError(t, err)
	return f
}

func requireReadable(t *testing.T, f cold.File) {
	t.Helper()
	got := make([]byte, len(value))
	_, err := f.ReadAt(got, headerBytes)
	require.NoError(t, err)
	require.Equal(t, value, got)
}

func requireDurable(t *testing.T, mem *vfs.Mem, f cold.File) {
	t.Helper()
	require.NoError(t, Verify(mem.CrashClone(vfs.Variant{Kind: vfs.Dropped}), "d", f.Info()))
}

func rot(t *testing.T, f cold.File) {
	t.Helper()
	require.NoError(t, f.Patch([]byte("rot"), headerBytes))
}

// sweep returns the number of files that remain.
func sweep(t *testing.T, d *Disk, named ...cold.FileInfo) int {
	t.Helper()
	require.NoError(t, d.Sweep(func() ([]cold.FileInfo, error) { return named, nil }))
	entries, err := d.FS.ReadDir(d.Dir)
	require.NoError(t, err)
	return len(entries)
}

func TestFinishedFileIsDurable(t *testing.T) {
	d, mem := newDisk(t)
	f := write(t, d)
	requireReadable(t, f)
	requireDurable(t, mem, f)
	require.NotEqual(t, f.Info().ID, write(t, d).Info().ID, "the same values")
	rot(t, f)
	require.NoError(t, f.Patch(value, headerBytes))
	requireDurable(t, mem, f)
}

func TestFailedWriteLeavesNoFile(t *testing.T) {
	hooks := []vfs.Hook{func(op *vfs.Op) error {
		if op.Kind == vfs.OpWrite { // a disk that stores other bytes
			op.Data[100]++
		}
		return nil
	}}
	for _, kind := range []vfs.Kind{vfs.OpCreate, vfs.OpWrite, vfs.OpSync, vfs.OpRead, vfs.OpSyncDir} {
		hooks = append(hooks, func(op *vfs.Op) error {
			if op.Kind == kind {
				return syscall.EIO
			}
			return nil
		})
	}
	for _, hook := range hooks {
		d, mem := newDisk(t)
		d.FS = hook.FS(mem)
		_, err := tryWrite(d)
		require.Error(t, err)
		entries, _ := mem.ReadDir("d")
		require.Empty(t, entries)
		require.Empty(t, d.writing)
	}
}

func TestWritesLeaveSpaceForTheLog(t *testing.T) {
	d, mem := newDisk(t)
	d.Spare = 5000
	mem.SetFree(7000)
	write(t, d)
	_, err := tryWrite(d)
	require.ErrorIs(t, err, syscall.ENOSPC)
}

func TestSweepRemovesOnlyGarbage(t *testing.T) {
	d, mem := newDisk(t)
	w, err := d.Create()
	require.NoError(t, err)
	require.Equal(t, 1, sweep(t, d), "it is being written")
	w.Abort()

	f := write(t, d)
	second, err := d.Open(f.Info())
	require.NoError(t, err)
	endView := d.Lend()
	defer endView()
	f.Release()
	f.Release()
	d.Settle()
	require.Equal(t, 1, sweep(t, d), "another machine uses it")
	second.Release()
	require.Equal(t, 1, sweep(t, d), "an image may name it")
	d.SetNewest([]cold.FileInfo{f.Info()})
	d.Settle()
	require.Equal(t, 1, sweep(t, d), "the newest snapshot names it")
	d.SetNewest(nil)
	d.Settle()
	require.Equal(t, 1, sweep(t, d, f.Info()), "an older snapshot names it")
	require.Zero(t, sweep(t, d))
	requireReadable(t, f)

	require.NoError(t, vfs.WriteFile(mem, Path("d", goldenID)+".bak", nil))
	require.NoError(t, vfs.WriteFile(mem, Path("d", goldenID)+suffixPart, nil))
	require.Equal(t, 1, sweep(t, d), "the operator's file")
}

func TestRestoreGivesAFileItsNameBack(t *testing.T) {
	d, mem := newDisk(t)
	removed, replaced, rotten := write(t, d), write(t, d), write(t, d)
	require.NoError(t, d.Check(true))
	require.NoError(t, vfs.WriteFile(mem, Path("d", replaced.Info().ID), []byte("other")))
	require.ErrorAs(t, d.Check(false), new(*LostError))
	require.ErrorAs(t, d.Scrub(mem), new(*LostError))
	rot(t, rotten)
	require.NoError(t, vfs.RemoveAll(mem, "d"))
	require.ErrorIs(t, d.Check(false), fs.ErrNotExist)

	require.NoError(t, vfs.MkdirAll(mem, "d"))
	require.NoError(t, d.Restore(func(string) error { return nil }))
	require.NoError(t, d.Check(true))
	for _, f := range []cold.File{removed, replaced} {
		requireReadable(t, f)
		requireDurable(t, mem, f)
		require.False(t, f.Damaged())
	}
	require.True(t, rotten.Damaged())
}

func TestWrongBytesMarkAFile(t *testing.T) {
	d, mem := newDisk(t)
	sound, rotten, short := write(t, d), write(t, d), write(t, d)
	rot(t, rotten)
	opened, ok := d.lookup(short.Info().ID).descriptor.Load().handle.(vfs.File)
	require.True(t, ok)
	require.NoError(t, opened.Truncate(100))
	require.NoError(t, d.Check(false))
	require.True(t, short.Damaged())
	require.NoError(t, d.Scrub(mem))
	require.True(t, rotten.Damaged())
	require.False(t, sound.Damaged())
	require.Error(t, d.Status().Damage)

	rotten.Release()
	require.NoError(t, d.Check(true), "the machine has seen the mark")
	sound.Release()
	rot(t, sound)
	require.ErrorAs(t, d.Scrub(mem), new(*LostError), "no machine sees the mark")
}

func TestOnlyCopyMustHaveAllItsValues(t *testing.T) {
	d, _ := newDisk(t)
	f := write(t, d)
	require.NoError(t, f.Patch([]byte("x"), 0))
	open := func(info cold.FileInfo) (cold.File, error) {
		only := NewDisk(d.Folder)
		only.OnlyCopy = true
		return only.Open(info)
	}
	for _, info := range []cold.FileInfo{f.Info(), {ID: f.Info().ID, Size: f.Info().Size + sumBytes}} {
		again, err := open(info)
		require.NoError(t, err)
		require.True(t, again.Damaged())
		requireReadable(t, again)
	}
	for _, info := range []cold.FileInfo{{ID: goldenID, Size: 50}, {ID: f.Info().ID, Size: 1 << 20}} {
		_, err := open(info)
		require.True(t, IsDamage(err))
		require.NotErrorIs(t, err, fs.ErrNotExist, "callers take that for a directory without snapshots")
	}
}

func TestFileThatLacksValuesTakesTheirCopies(t *testing.T) {
	for name, harm := range map[string]func(mem *vfs.Mem, path string) (vfs.FS, error){
		"missing": func(mem *vfs.Mem, path string) (vfs.FS, error) { return mem, mem.Remove(path) },
		"empty":   func(mem *vfs.Mem, path string) (vfs.FS, error) { return mem, vfs.WriteFile(mem, path, nil) },
		"directory": func(mem *vfs.Mem, path string) (vfs.FS, error) {
			return mem, errors.Join(mem.Remove(path), mem.Mkdir(path))
		},
		"bad inode": func(mem *vfs.Mem, path string) (vfs.FS, error) {
			return vfs.Hook(func(*vfs.Op) error { return syscall.EIO }).FS(mem), vfs.WriteFile(mem, path, make([]byte, 2*len(value)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			before, mem := newDisk(t)
			info := write(t, before).Info()
			fsys, err := harm(mem, Path("d", info.ID))
			require.NoError(t, err)
			d := NewDisk(Folder{FS: fsys, Dir: "d"})
			f, err := d.Open(info)
			require.NoError(t, err)
			require.True(t, f.Damaged())
			require.False(t, d.Peek(info, make([]byte, len(value)), headerBytes))
			require.NoError(t, d.Check(true), "it needs no healing")

			require.NoError(t, f.Patch(value, headerBytes))
			requireReadable(t, f)
			require.True(t, d.Peek(info, make([]byte, len(value)), headerBytes))
			if name == "missing" || name == "empty" {
				f, err = NewDisk(Folder{FS: mem.CrashClone(vfs.Variant{Kind: vfs.Dropped}), Dir: "d"}).Open(info)
				require.NoError(t, err)
				require.True(t, f.Damaged())
				requireReadable(t, f)
			}
		})
	}
}

func TestScratchFilesHaveNoNamesUntilTheirExport(t *testing.T) {
	source, target := t.TempDir(), t.TempDir()
	s := &Scratch{Dir: target, Sources: []string{source}}
	old, err := s.Open(write(t, NewDisk(Folder{FS: vfs.OS, Dir: source})).Info())
	require.NoError(t, err)
	require.Error(t, old.Patch(value, headerBytes), "a tool changes no source")
	created := write(t, s)
	entries, _ := os.ReadDir(target)
	require.Empty(t, entries)

	require.NoError(t, s.Export([]cold.FileInfo{old.Info(), created.Info()}, Folder{FS: vfs.OS, Dir: target}))
	for _, f := range []cold.File{old, created} {
		require.NoError(t, Verify(vfs.OS, target, f.Info()))
		requireReadable(t, f)
	}
}
