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
	// atMost is the last result of Used, plus all bytes that were written since. It saves most writes a measurement.
	atMost atomic.Int64
}

// unmeasured is more than the size of any disk.
const unmeasured = 1 << 60

// margin covers the writes that a measurement misses because they are under way.
const margin = 256 << 10

// Disks returns a disk for each node, and the option that puts the nodes on them.
func Disks(nodes int) ([]*Disk, func(*server.Options)) {
	disks := make([]*Disk, nodes)
	for i := range disks {
		disks[i] = new(Disk)
	}
	return disks, func(o *server.Options) {
		d := disks[o.Index]
		d.dir = o.Dir
		d.atMost.Store(unmeasured)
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
	d.atMost.Store(used)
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
	if op.Kind == vfs.OpTruncate {
		d.atMost.Add(op.Off)
	}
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
	if op.Kind == vfs.OpWrite {
		return d.take(int64(len(op.Data)))
	}
	return nil
}

// take counts the bytes of a write, or refuses it. It measures only near the end of the space, where the bound is too coarse.
func (d *Disk) take(bytes int64) error {
	size := d.Size.Load()
	if size != 0 && d.atMost.Load()+bytes+margin > size && d.Used()+bytes > size {
		return syscall.ENOSPC
	}
	d.atMost.Add(bytes)
	return nil
}
