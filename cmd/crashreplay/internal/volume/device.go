package volume

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"diskv/cmd/crashreplay/internal/drive"
)

const deviceName = "drive"

// device shows a drive as a file. A loop device turns each flush of its file system into an fsync of that file.
type device struct {
	fs.Inode
	drive *drive.Drive
	users atomic.Int64 // open descriptors, such as that of the loop device
}

var _ interface {
	fs.NodeGetattrer
	fs.NodeOpener
	fs.NodeReleaser
	fs.NodeReader
	fs.NodeWriter
	fs.NodeFsyncer
} = (*device)(nil)

// serve mounts a FUSE file system on dir, whose only file is the device. The server ends with the mount.
func (d *device) serve(dir string) error {
	// go-fuse lets children inherit /dev/fuse. Such a child would keep the connection open after the end of this
	// process, and then wait for its answers forever. So nothing forks until the descriptor is marked.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	root := &fs.Inode{}
	_, err := fs.Mount(dir, root, &fs.Options{
		MountOptions: fuse.MountOptions{DirectMountStrict: true, Name: "powercut", MaxWrite: 1 << 20, DisableXAttrs: true, DisableSplice: true},
		OnAdd: func(ctx context.Context) {
			root.AddChild(deviceName, root.NewPersistentInode(ctx, d, fs.StableAttr{Mode: syscall.S_IFREG}), false)
		},
	})
	if err != nil {
		return fmt.Errorf("mount FUSE on %s: %w: a container needs the capability SYS_ADMIN for that", dir, err)
	}
	_ = unix.CloseRange(3, math.MaxUint32, unix.CLOSE_RANGE_CLOEXEC) // before Linux 5.11, only a killed run is affected
	return nil
}

func (d *device) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode = 0o600
	out.Size = uint64(d.drive.Size())
	return 0
}

// Open turns the page cache off, which would be a second cache above that of the drive.
func (d *device) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	d.users.Add(1)
	return d, fuse.FOPEN_DIRECT_IO, 0
}

func (d *device) Release(context.Context, fs.FileHandle) syscall.Errno {
	d.users.Add(-1)
	return 0
}

func (d *device) Read(_ context.Context, _ fs.FileHandle, p []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	if offset >= d.drive.Size() {
		return fuse.ReadResultData(nil), 0
	}
	p = p[:min(int64(len(p)), d.drive.Size()-offset)]
	if err := d.drive.Read(p, offset); err != nil {
		return nil, syscall.EIO
	}
	return fuse.ReadResultData(p), 0
}

func (d *device) Write(_ context.Context, _ fs.FileHandle, p []byte, offset int64) (uint32, syscall.Errno) {
	if err := d.drive.Write(p, offset); err != nil {
		return 0, syscall.EIO
	}
	return uint32(len(p)), 0
}

func (d *device) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	d.drive.Flush()
	return 0
}
