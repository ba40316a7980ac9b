// Package faultfs mounts a [vfs.Mem] through FUSE, so that real processes meet its power
// cuts and faults. Tests within one process use package vfs directly.
//
//	disk := faultfs.New(t) // or Mount(dir)
//	... run diskvd with --dir disk.Dir()+"/data" ...
//	disk.Fault(faultfs.Fault{Op: vfs.OpSync, Path: "data/wal/", Err: syscall.EIO, Count: 1})
//	disk.SetFree(1 << 20)
//	disk.PowerCut(seed)
//	... kill the process ...
//	disk.PowerOn()
//
// The kernel caches nothing, provides flock, and blocks writes to a file during a delayed
// sync. The mount has no links, sockets or shared mappings.
package faultfs

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"diskv/internal/sys/vfs"
)

// FS is a mounted disk. Its methods are safe for concurrent use.
type FS struct {
	*vfs.Mem
	dir    string
	server *fuse.Server

	mu      sync.Mutex
	faults  []*Armed
	changed chan struct{} // closed to end all delays
}

// ErrUnavailable reports that FUSE is not available.
var ErrUnavailable = errors.New("FUSE is not available: it needs /dev/fuse and the right to mount")

// Mount mounts an empty disk on an existing directory.
func Mount(dir string) (*FS, error) {
	if _, err := os.Stat("/dev/fuse"); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	f := &FS{Mem: vfs.NewMem(), dir: dir, changed: make(chan struct{})}
	var err error
	f.server, err = fs.Mount(dir, &node{f: f}, &fs.Options{
		UID: uint32(os.Getuid()), GID: uint32(os.Getgid()),
		MountOptions: fuse.MountOptions{DirectMount: true, Name: "faultfs", MaxWrite: 512 << 10, DisableXAttrs: true, DisableReadDirPlus: true},
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return f, nil
}

// New mounts a file system for a test, and unmounts it at the end. Without FUSE, the test
// fails in CI and is skipped elsewhere.
func New(tb testing.TB) *FS {
	tb.Helper()
	f, err := Mount(tb.TempDir())
	switch {
	case errors.Is(err, ErrUnavailable) && os.Getenv("CI") != "true":
		tb.Skip(err)
	case err != nil:
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := f.Unmount(); err != nil {
			tb.Error(err)
		}
	})
	return f
}

// Dir returns the mount point.
func (f *FS) Dir() string { return f.dir }

// Unmount ends the file system. It returns an error if a process still used the file
// system, but always removes the mount.
func (f *FS) Unmount() error {
	f.Clear()
	f.PowerCut(0)
	err := unix.Unmount(f.dir, 0)
	for try := 0; errors.Is(err, unix.EBUSY) && try < 50; try++ {
		// A killed process may still have to close its files.
		time.Sleep(10 * time.Millisecond)
		err = unix.Unmount(f.dir, 0)
	}
	if errors.Is(err, unix.EBUSY) {
		if err := unix.Unmount(f.dir, unix.MNT_DETACH); err != nil {
			return fmt.Errorf("unmount %s: %w", f.dir, err)
		}
		return fmt.Errorf("%s was unmounted while a process still used it", f.dir)
	}
	if err != nil {
		if err := f.server.Unmount(); err != nil {
			return fmt.Errorf("unmount %s: %w", f.dir, err)
		}
	}
	f.server.Wait()
	return nil
}

// PowerCut is [vfs.Mem.PowerCut], and also ends all delays.
func (f *FS) PowerCut(seed uint64) {
	f.Mem.PowerCut(seed)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endDelays()
}
