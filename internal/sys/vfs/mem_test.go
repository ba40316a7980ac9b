package vfs

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// disk is a recording disk with helper methods.
type disk struct {
	*Mem
	t *testing.T
}

func newDisk(t *testing.T) *disk {
	t.Helper()
	return &disk{NewRecorder(), t}
}

func (d *disk) open(name string) File {
	f, err := d.OpenFile(name, os.O_RDWR|os.O_CREATE)
	require.NoError(d.t, err)
	return f
}

func (d *disk) write(name string, off int64, content string) {
	_, err := d.open(name).WriteAt([]byte(content), off)
	require.NoError(d.t, err)
}

func (d *disk) sync(name string) {
	if d.SyncDir(name) != nil {
		require.NoError(d.t, d.open(name).Sync())
	}
}

// failing returns a hook that fails all operations of the given kinds.
func failing(kinds Kind) Hook {
	return func(op *Op) error {
		if op.Kind&kinds != 0 {
			return syscall.EIO
		}
		return nil
	}
}

// randomOperations returns the results of a random sequence of operations in dir.
func randomOperations(t *testing.T, fsys FS, dir string, seed uint64) (results []string) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 1))
	name := func() string { return filepath.Join(dir, []string{"a", "b", "d", "d/a", "d/e", "d/e/a"}[rng.IntN(6)]) }
	var files []File
	for range 300 {
		var f File
		var err error
		op, a, off, n := rng.IntN(11), name(), rng.Int64N(50), 0
		b := []byte(fmt.Sprint(rng.Uint32()))
		if len(files) > 0 {
			f = files[rng.IntN(len(files))]
		}
		switch {
		case op == 0:
			err = fsys.Mkdir(a)
		case op == 1:
			err = fsys.Remove(a)
		case op == 2:
			err = RemoveAll(fsys, a)
		case op == 3:
			err = fsys.Rename(a, name())
		case op < 7 || f == nil:
			flag := []int{0, os.O_CREATE, os.O_CREATE | os.O_EXCL, os.O_TRUNC}[rng.IntN(4)]
			if f, err = fsys.OpenFile(a, os.O_RDWR|flag); err == nil {
				files = append(files, f)
			}
		case op == 7:
			n, err = f.WriteAt(b, off)
		case op == 8:
			n, err = f.ReadAt(b, off)
		case op == 9:
			err = f.Truncate(off)
		default:
			err = f.Lock()
		}
		tree, treeErr := ReadTree(fsys, dir)
		require.NoError(t, treeErr)
		results = append(results, fmt.Sprintln(op, a, string(b[:n]), cmp.Or(errors.Unwrap(err), err), tree))
	}
	for _, f := range files {
		require.NoError(t, f.Close())
	}
	return results
}

func TestMemBehavesLikeTheRealFileSystem(t *testing.T) {
	for seed := range uint64(8) {
		dir, m := t.TempDir(), NewMem()
		require.NoError(t, MkdirAll(m, dir))
		want := randomOperations(t, OS, dir, seed)
		for i, got := range randomOperations(t, m, dir, seed) {
			require.Equal(t, want[i], got, "seed %d, step %d", seed, i)
		}
	}
}

func TestCloseAndPowerCutReleaseALock(t *testing.T) {
	d := newDisk(t)
	f, g := d.open("f"), d.open("f")
	d.sync(".")
	require.NoError(t, f.Lock())
	require.NoError(t, f.Close())
	require.NoError(t, g.Lock())
	d.PowerCut(0)
	d.PowerOn()
	require.NoError(t, d.open("f").Lock())
	require.ErrorIs(t, g.Sync(), syscall.EIO)
}
