//go:build e2e

package faultfs_test

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"diskv/internal/sys/vfs"
	"diskv/tests/support/faultfs"
)

func TestFailedSyncIsSeenAndNotOnTheDisk(t *testing.T) {
	d := newDisk(t)
	d.write("f", "old")
	d.sync("f")
	d.sync(".")
	a := d.Fault(faultfs.Fault{Op: vfs.OpSync, Path: "f", Err: syscall.EIO, Count: 1})
	f := d.open("f", os.O_RDWR)
	_, err := f.WriteAt([]byte("new"), 0)
	require.NoError(t, err)
	require.ErrorIs(t, f.Sync(), syscall.EIO)
	assert.Equal(t, 1, a.Hits())
	require.NoError(t, f.Sync(), "a second sync has nothing to write")
	assert.Equal(t, "new", d.read("f"))

	d.DropCaches()
	assert.Equal(t, "old", d.read("f"))
}

func TestWritesFail(t *testing.T) {
	d := newDisk(t)
	d.Fault(faultfs.Fault{Op: vfs.OpWrite, Path: "dir/f*", Err: syscall.EIO, Short: 700, After: 1})
	require.NoError(t, os.Mkdir(d.path("dir"), 0o700))
	f := d.open("dir/f1", os.O_RDWR|os.O_CREATE)
	_, err := f.Write([]byte("first "))
	require.NoError(t, err)
	second := strings.Repeat("second", 200)
	n, err := f.Write([]byte(second))
	require.ErrorIs(t, err, syscall.EIO)
	assert.Equal(t, 512-len("first "), n, "to the end of a sector")
	assert.Equal(t, "first "+second[:n], d.read("dir/f1"))
	d.write("dir/g", "other files work")
	d.Clear()
	_, err = f.Write([]byte(second[n:]))
	require.NoError(t, err)
	assert.Equal(t, "first "+second, d.read("dir/f1"))
	d.Fault(faultfs.Fault{Op: vfs.OpWrite, Err: syscall.ENOSPC, Short: 3})
	n, err = f.Write([]byte(second))
	require.ErrorIs(t, err, syscall.ENOSPC)
	assert.Zero(t, n, "no sector is whole")
}

func TestOtherOperationsFail(t *testing.T) {
	d := newDisk(t)
	d.write("f", "f")
	require.NoError(t, os.Mkdir(d.path("dir"), 0o700))
	for _, c := range []struct {
		op vfs.Kind
		do func() error
	}{
		{vfs.OpCreate, func() error { return os.WriteFile(d.path("g"), nil, 0o600) }},
		{vfs.OpMkdir, func() error { return os.Mkdir(d.path("e"), 0o700) }},
		{vfs.OpRename, func() error { return os.Rename(d.path("f"), d.path("h")) }},
		{vfs.OpRemove, func() error { return os.Remove(d.path("f")) }},
		{vfs.OpTruncate, func() error { return os.Truncate(d.path("f"), 0) }},
		{vfs.OpOpen, func() error { _, err := os.ReadFile(d.path("f")); return err }},
		{vfs.OpRead, func() error { _, err := os.ReadFile(d.path("f")); return err }},
		{vfs.OpSyncDir, func() error {
			f, err := os.Open(d.path("dir"))
			require.NoError(t, err)
			defer func() { _ = f.Close() }()
			return f.Sync()
		}},
	} {
		before := treeOf(t, d.Mem, "/")
		d.Fault(faultfs.Fault{Op: c.op, Err: syscall.ENOSPC})
		require.ErrorIs(t, c.do(), syscall.ENOSPC, "operation %b", c.op)
		assert.Equal(t, before, treeOf(t, d.Mem, "/"), "operation %b", c.op)
		d.Clear()
	}
}

func TestFullDisk(t *testing.T) {
	d := newDisk(t)
	d.write("f", "four")
	d.SetFree(1024)
	var st unix.Statfs_t
	require.NoError(t, unix.Statfs(d.Dir(), &st))
	assert.EqualValues(t, 1024, int64(st.Bavail)*st.Bsize)
	f := d.open("g", os.O_RDWR|os.O_CREATE)
	n, err := f.Write(make([]byte, 2000))
	require.ErrorIs(t, err, syscall.ENOSPC)
	assert.Equal(t, 1024, n, "what there was room for")
	_, err = f.WriteAt([]byte("overwriting takes no room"), 0)
	require.NoError(t, err)
	require.NoError(t, os.Remove(d.path("f")))
	_, err = f.WriteAt([]byte("four"), 1024)
	require.NoError(t, err)
	d.SetFree(-1)
	_, err = f.WriteAt(make([]byte, 4000), 2000)
	require.NoError(t, err)
}

func TestSyncThatIsSlow(t *testing.T) {
	d := newDisk(t)
	d.write("f", "x")
	a := d.Fault(faultfs.Fault{Op: vfs.OpSync, Delay: time.Hour})
	f := d.open("f", os.O_RDWR)
	done := make(chan error)
	go func() { done <- f.Sync() }()
	require.Eventually(t, func() bool { return a.Hits() == 1 }, time.Minute, time.Millisecond)
	d.write("g", "others go on meanwhile")
	select {
	case err := <-done:
		t.Fatal("the sync has ended: ", err)
	default:
	}
	d.Clear()
	require.NoError(t, <-done)

	go func() { done <- f.Sync() }()
	require.NoError(t, <-done)
	b := d.Fault(faultfs.Fault{Op: vfs.OpSync, Delay: time.Hour})
	go func() { done <- f.Sync() }()
	require.Eventually(t, func() bool { return b.Hits() == 1 }, time.Minute, time.Millisecond)
	d.PowerCut(0)
	require.ErrorIs(t, <-done, syscall.EIO)
}

func TestProcessThatWaitsCanBeKilled(t *testing.T) {
	d := newDisk(t)
	a := d.Fault(faultfs.Fault{Op: vfs.OpRead, Delay: time.Hour})
	d.write("f", "x")
	cmd := exec.Command("cat", d.path("f"))
	require.NoError(t, cmd.Start())
	require.Eventually(t, func() bool { return a.Hits() == 1 }, time.Minute, time.Millisecond)
	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
}

func TestOpenFilesAreDeadAfterACut(t *testing.T) {
	d := newDisk(t)
	d.write("f", "x")
	d.sync("f")
	d.sync(".")
	f := d.open("f", os.O_RDWR)
	d.PowerCut(1)
	check := func() {
		_, err := f.WriteAt([]byte("y"), 0)
		require.ErrorIs(t, err, syscall.EIO)
		_, err = f.ReadAt(make([]byte, 1), 0)
		require.ErrorIs(t, err, syscall.EIO)
		require.ErrorIs(t, f.Sync(), syscall.EIO)
		require.ErrorIs(t, f.Truncate(0), syscall.EIO)
	}
	check()
	_, err := os.Open(d.path("f"))
	require.ErrorIs(t, err, syscall.EIO)
	d.PowerOn()
	check()
	assert.Equal(t, "x", d.read("f"))
}

func TestLocks(t *testing.T) {
	d := newDisk(t)
	f, g := d.open("LOCK", os.O_RDWR|os.O_CREATE), d.open("LOCK", os.O_RDWR|os.O_CREATE)
	require.NoError(t, unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB))
	require.ErrorIs(t, unix.Flock(int(g.Fd()), unix.LOCK_EX|unix.LOCK_NB), syscall.EWOULDBLOCK)
	require.NoError(t, f.Close())
	require.NoError(t, unix.Flock(int(g.Fd()), unix.LOCK_EX|unix.LOCK_NB))
}

func TestFilesThatWereRemovedLiveWhileTheyAreOpen(t *testing.T) {
	d := newDisk(t)
	f := d.open("f", os.O_RDWR|os.O_CREATE)
	require.NoError(t, os.Remove(d.path("f")))
	_, err := f.WriteAt([]byte("alive"), 0)
	require.NoError(t, err)
	b := make([]byte, 5)
	_, err = f.ReadAt(b, 0)
	require.NoError(t, err)
	assert.Equal(t, "alive", string(b))
	require.NoError(t, unix.Fallocate(int(f.Fd()), 0, 0, 10))
	info, err := f.Stat()
	require.NoError(t, err)
	assert.EqualValues(t, 10, info.Size())
}
