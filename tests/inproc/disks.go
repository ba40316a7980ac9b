package inproc

import (
	"bytes"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"diskv/internal/sys/vfs"
	"diskv/server"
)

// Disk is the disk of one node. It has a size, and can hang.
type Disk struct {
	vfs.FS
	Size atomic.Int64 // bytes; 0: unlimited

	dir  string
	mu   sync.Mutex
	thaw chan struct{} // nil unless it hangs
	last string        // of FillBefore
}

// Disks returns a disk for each node, and the option that puts the nodes on them.
func Disks(nodes int) ([]*Disk, func(*server.Options)) {
	disks := make([]*Disk, nodes)
	for i := range disks {
		disks[i] = new(Disk)
	}
	return disks, func(o *server.Options) {
		d := disks[o.Index]
		d.dir = o.Dir
		d.FS = vfs.Hook(d.admit).FS(vfs.OS)
		o.FS = d
	}
}

// Used returns the size of all files. One with several names counts once.
func (d *Disk) Used() (used int64) {
	seen := map[uint64]bool{}
	_ = filepath.WalkDir(d.dir, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return nil //nolint:nilerr // the file is gone
		}
		info, err := e.Info()
		if err != nil {
			return nil //nolint:nilerr // the same
		}
		if inode := info.Sys().(*syscall.Stat_t).Ino; !seen[inode] {
			seen[inode] = true
			used += info.Size()
		}
		return nil
	})
	return used
}

// FreeBytes implements [vfs.FS].
func (d *Disk) FreeBytes(path string) (int64, error) {
	if size := d.Size.Load(); size != 0 {
		return max(size-d.Used(), 0), nil
	}
	return d.FS.FreeBytes(path)
}

// Hang makes all writes and fsyncs wait until the result is called.
func (d *Disk) Hang() (thaw func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := make(chan struct{})
	d.thaw = c
	return sync.OnceFunc(func() { close(c) })
}

// FillBefore lets another program take all free space just before some bytes are written, so that no measurement sees it earlier.
func (d *Disk) FillBefore(written string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = written
}

func (d *Disk) admit(op *vfs.Op) error {
	if op.Kind != vfs.OpWrite && op.Kind != vfs.OpSync {
		return nil
	}
	d.mu.Lock()
	thaw := d.thaw
	if d.last != "" && bytes.Contains(op.Data, []byte(d.last)) {
		d.last = ""
		d.Size.Store(d.Used())
	}
	d.mu.Unlock()
	if thaw != nil {
		<-thaw
	}
	if size := d.Size.Load(); size != 0 && op.Kind == vfs.OpWrite && d.Used()+int64(len(op.Data)) > size {
		return syscall.ENOSPC
	}
	return nil
}
