package replay

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"diskv/internal/sys/vfs"
	"diskv/tests/support/faultfs"
	"diskv/tests/support/process"
)

// mount puts a member's directory on a file system with faults. If FUSE is unavailable, the
// run omits these faults, and the report says so.
func (r *run) mount(m *process.Member) error {
	if r.result.NoFUSE != nil {
		return nil
	}
	if err := os.Mkdir(m.Dir+"-disk", 0o750); err != nil {
		return err
	}
	disk, err := faultfs.Mount(m.Dir + "-disk")
	if errors.Is(err, faultfs.ErrUnavailable) {
		r.result.NoFUSE = err
		return nil
	}
	if err == nil {
		r.disks.Store(m, disk)
		m.Dir = filepath.Join(disk.Dir(), "data")
	}
	return err
}

// disk returns the file system of a member, or nil.
func (r *run) disk(m *process.Member) *faultfs.FS {
	stored, _ := r.disks.Load(m)
	disk, _ := stored.(*faultfs.FS)
	return disk
}

// discardDisk removes the file system of a member, if it has one.
func (r *run) discardDisk(m *process.Member) error {
	disk := r.disk(m)
	if disk == nil {
		return nil
	}
	r.disks.Delete(m)
	return errors.Join(disk.Unmount(), os.Remove(disk.Dir()))
}

// unmount removes the file systems. After a violation it first saves their content.
func (r *run) unmount() (err error) {
	r.discarding.Wait()
	for key := range r.disks.Range {
		m := key.(*process.Member)
		disk := r.disk(m)
		if r.result.Violation != nil {
			disk.Clear()
			disk.PowerOn()
			if failed := m.CopyDisk(filepath.Join(r.o.Dir, membersName, m.Name)); !errors.Is(failed, os.ErrNotExist) {
				err = errors.Join(err, failed)
			}
		}
		err = errors.Join(err, r.discardDisk(m))
	}
	return err
}

// cutPower cuts the power of the members. Their disks keep all synced data, and none, some
// or all of the rest.
func cutPower(in *injection) {
	in.describe("power cut; restart after %v", in.Lasts)
	for _, m := range in.members {
		_ = m.Signal(syscall.SIGSTOP) // a machine without power tells no client that its disk has failed
	}
	for _, m := range in.members {
		in.disk(m).PowerCut(in.random.Uint64())
	}
	process.Kill(in.members...)
	for _, m := range in.members {
		in.disk(m).PowerOn()
	}
	in.startAfter(in.Lasts)
}

// failSync makes a sync of the log fail. The process must end, because later replies could
// depend on lost data.
func failSync(in *injection) {
	m, after := in.members[0], in.random.IntN(20)
	in.describe("an fsync of the log fails (EIO) after %d more", after)
	armed := in.disk(m).Fault(faultfs.Fault{Op: vfs.OpSync, Path: "data/wal/", Err: syscall.EIO, After: after, Count: 1})
	failed := in.within(in.Lasts, func() bool { return armed.Hits() > 0 })
	if failed && !in.within(10*time.Second, func() bool { return !m.Running() }) {
		in.must(errors.New("the process continues after a failed fsync of its log"))
	}
	in.repairAfter(0)
}

func failOperations(in *injection) {
	f := faultfs.Fault{
		Op:   pick(in, vfs.OpAny, vfs.OpWrite|vfs.OpCreate|vfs.OpRename|vfs.OpSyncDir),
		Path: pick(in, "", "data/", "data/snapshot/", "data/wal/", "data/PEERS*", "data/IDENTITY*"),
		Err:  syscall.EIO, After: in.random.IntN(30), Count: pick(in, 1, 2, 3),
	}
	in.describe("%d operations on %q fail (EIO)", f.Count, f.Path)
	in.failDisks(f)
}

func shortenWrite(in *injection) {
	f := faultfs.Fault{
		Op: vfs.OpWrite, Path: "data/wal/", Short: 1 + in.random.IntN(600),
		Err: pick(in, syscall.EIO, syscall.ENOSPC), After: in.random.IntN(20), Count: 2,
	}
	in.describe("a write to the log ends after %d bytes (%v)", f.Short, f.Err)
	in.failDisks(f)
}

func slowDisks(in *injection) {
	each := pick(in, in.millis(20, 250), in.millis(250, 500), 3*time.Second)
	in.describe("each sync takes %v for %v", each, in.Lasts)
	in.failDisks(faultfs.Fault{Op: vfs.OpSync, Delay: each})
}

func (in *injection) failDisks(f faultfs.Fault) {
	for _, m := range in.members {
		in.disk(m).Fault(f)
	}
	in.repairAfter(in.Lasts)
}

func fillDisks(in *injection) {
	free := in.random.Int64N(128 << 10)
	in.describe("%d bytes of the disk are free for %v", free, in.Lasts)
	for _, m := range in.members {
		in.disk(m).SetFree(free)
	}
	in.repairAfter(in.Lasts)
}

// repairAfter ends the disk faults and restarts the processes that they have ended, like a
// supervisor. After a failed sync, the page cache still has the lost data. Some restarts
// therefore drop the caches first, and some follow a power cut.
func (in *injection) repairAfter(d time.Duration) {
	in.sleep(d)
	for _, m := range in.members {
		in.disk(m).Clear()
		in.disk(m).SetFree(-1)
	}
	in.sleep(time.Second) // a process may just have got an error
	for _, m := range in.members {
		if err := m.Ready(in.ctx); !errors.Is(err, process.ErrEnded) {
			in.must(err)
			continue
		}
		switch disk := in.disk(m); in.random.IntN(4) {
		case 0:
			in.describe("%s has ended; restart without the page cache", m.Name)
			disk.DropCaches()
		case 1:
			in.describe("%s has ended; restart after a power cut", m.Name)
			disk.PowerCut(in.random.Uint64())
			disk.PowerOn()
		default:
			in.describe("%s has ended; restart", m.Name)
		}
		in.must(m.Start())
	}
}
