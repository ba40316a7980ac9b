// Package volume mounts a real file system on a simulated [drive.Drive]. It needs Linux and root.
//
//	a process → ext4, XFS or btrfs → a loop device → a file served through FUSE → the drive
//
// The process that serves the drive must never use the files of a volume itself. If it were killed during such
// a call, the kernel would wait forever for its answer. So child processes format, mount, copy and unmount.
//
// mount picks a free loop device, which the kernel releases with the file system. No other loop device is
// touched. The mounts are in a new temporary directory, and disappear even after SIGKILL.
package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"diskv/cmd/crashreplay/internal/drive"
)

const (
	size     = 400 << 20 // XFS needs 300 MiB; only written blocks take memory
	patience = 30 * time.Second
)

// ErrUnmountable reports a file system that has not survived a power cut.
var ErrUnmountable = errors.New("the kernel cannot mount the file system again")

// Volume is a mounted file system on a drive of its own.
type Volume struct {
	Drive *drive.Drive

	system  System
	dir     string // has both mount points
	device  *device
	sweeper *sweeper
	mounted bool
}

// New formats a new drive, and mounts it. The caller must call [Volume.Close].
func New(s System) (*Volume, error) {
	dir, err := os.MkdirTemp("", "diskv-powercut-")
	if err != nil {
		return nil, err
	}
	d := drive.New(size)
	v := &Volume{Drive: d, system: s, dir: dir, device: &device{drive: d}}
	v.sweeper, err = startSweeper(dir, v.Path(), v.served())
	if err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	if err := v.create(); err != nil {
		return nil, errors.Join(err, v.Close())
	}
	return v, nil
}

// Path returns the mount point of the file system.
func (v *Volume) Path() string { return filepath.Join(v.dir, v.system.kind) }

func (v *Volume) served() string { return filepath.Join(v.dir, "fuse") }
func (v *Volume) file() string   { return filepath.Join(v.served(), deviceName) }

func (v *Volume) create() error {
	if err := os.Mkdir(v.served(), 0o700); err != nil {
		return err
	}
	if err := v.device.serve(v.served()); err != nil {
		return err
	}
	if err := v.format(); err != nil {
		return err
	}
	v.Drive.Flush()
	return v.mount()
}

// format tries several times, because mkfs.btrfs looks at all loop devices, and fails if one disappears meanwhile.
func (v *Volume) format() (err error) {
	for range 5 {
		err = run(append(strings.Fields(v.system.mkfs), v.file())...)
		if err == nil {
			return nil
		}
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

func (v *Volume) mount() error {
	if err := os.Mkdir(v.Path(), 0o700); err != nil {
		return err
	}
	err := run("mount", "-t", v.system.kind, "-o", "loop,"+v.system.options, v.file(), v.Path())
	v.mounted = err == nil
	return err
}

// unmount waits until the kernel has forgotten the file system, with all its caches.
func (v *Volume) unmount() error {
	if !v.mounted {
		return nil
	}
	if err := retry(func() error { return run("umount", v.Path()) }); err != nil {
		return err
	}
	v.mounted = false
	// A container that has started meanwhile has a copy of the mount. That ends with the mount point.
	if err := os.Remove(v.Path()); err != nil {
		return err
	}
	return retry(func() error {
		if v.device.users.Load() > 0 {
			return fmt.Errorf("%s is still open after the unmount: see losetup --list", v.file())
		}
		return nil
	})
}

// Reboot mounts what a power cut has left of the drive. All processes that use the volume must have been killed.
func (v *Volume) Reboot() error {
	v.Drive.Resume()
	if err := v.unmount(); err != nil {
		return err
	}
	v.Drive.PowerOn()
	if err := v.mount(); err != nil {
		return fmt.Errorf("%w: %w", ErrUnmountable, err)
	}
	return nil
}

// Sync makes everything durable that has been written to the volume.
func (v *Volume) Sync() error { return run("sync", "--file-system", v.Path()) }

// CopyTo copies all files to a new directory. A volume that could not be mounted has none.
func (v *Volume) CopyTo(dir string) error { return run("cp", "-R", v.Path(), dir) }

// Close removes the mounts, the loop device and the directory.
func (v *Volume) Close() error {
	v.Drive.Resume()
	unmounted := v.unmount()
	if err := v.sweeper.finish(); err != nil {
		return errors.Join(unmounted, fmt.Errorf("cannot remove %s (%w): unmount what is in it", v.dir, err))
	}
	return unmounted
}

func retry(try func() error) error {
	deadline := time.Now().Add(patience)
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		err := try()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(pause)
	}
}
