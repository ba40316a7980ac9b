package faultfs

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"diskv/internal/sys/vfs"
)

// Fault is a fault of certain operations.
type Fault struct {
	Op vfs.Kind // a set of kinds
	// Path selects the files by their path below the mount. "" selects all files.
	// "data/wal/", with a final slash, selects a directory and everything below it. Any
	// other string is a pattern of [path.Match]. It applies to the whole path if it
	// contains a slash, and otherwise to the last element. For a rename, the new path
	// counts.
	Path string
	// Err is the returned error, or 0 for none.
	Err syscall.Errno
	// Short limits the bytes of an OpWrite. With Err, the shortened write succeeds and
	// later ones fail, as from the kernel. Such a write ends at a sector boundary, as on a
	// failing or full disk. It fails if no sector remains.
	Short int
	// Delay is the waiting time before the operation. Clear, PowerCut and the death of the
	// process end it.
	Delay time.Duration
	// After is the number of operations before the first fault. Count is the number of
	// faults, or 0 for no limit.
	After, Count int
}

// Armed is an active fault.
type Armed struct {
	Fault
	seen int // number of matching operations; guarded by the mutex of the file system
	hits atomic.Int64
}

// Hits returns the number of affected operations.
func (a *Armed) Hits() int { return int(a.hits.Load()) }

// Fault adds a fault to the active ones. It panics for a fault without an effect.
func (f *FS) Fault(fault Fault) *Armed {
	if _, err := path.Match(fault.Path, ""); err != nil || fault.Op == 0 || (fault.Err == 0 && fault.Short == 0 && fault.Delay == 0) {
		panic(fmt.Sprintf("faultfs: a fault that does nothing: %+v", fault))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	a := &Armed{Fault: fault}
	f.faults = append(f.faults, a)
	return a
}

// Clear removes all faults, but not the limit of [vfs.Mem.SetFree].
func (f *FS) Clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.faults = nil
	f.endDelays()
}

func (f *FS) endDelays() {
	close(f.changed)
	f.changed = make(chan struct{})
}

func (a *Armed) matches(op vfs.Kind, p string) bool {
	if a.Op&op == 0 {
		return false
	}
	below, isDir := strings.CutSuffix(a.Path, "/")
	switch {
	case a.Path == "":
		return true
	case isDir:
		return p == below || strings.HasPrefix(p, a.Path)
	case !strings.Contains(a.Path, "/"):
		p = path.Base(p)
	}
	ok, _ := path.Match(a.Path, p)
	return ok
}

// hook returns the hook that applies the faults to a request of the kernel.
func (f *FS) hook(ctx context.Context) vfs.Hook {
	return func(op *vfs.Op) (err error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if _, err := f.Stat(""); err != nil { // the power is off
			return err
		}
		var delay time.Duration
		for _, a := range f.faults {
			if !a.matches(op.Kind, op.Path) {
				continue
			}
			if a.seen++; a.seen <= a.After || a.Count > 0 && a.seen > a.After+a.Count {
				continue
			}
			a.hits.Add(1)
			delay += a.Delay
			err = cmp.Or(err, a.inject(op))
		}
		if caller, _ := fuse.FromContext(ctx); delay > 0 && !f.wait(delay, caller.Pid) {
			return syscall.EINTR
		}
		return err
	}
}

// inject shortens op or returns its error.
func (a *Armed) inject(op *vfs.Op) error {
	keep := len(op.Data)
	if a.Short > 0 {
		keep = min(keep, a.Short)
	}
	if a.Err != 0 {
		if keep < len(op.Data) {
			keep -= int((op.Off + int64(keep)) % vfs.SectorSize)
		}
		if a.Short == 0 || a.Hits() > 1 || keep <= 0 {
			return a.Err
		}
	}
	op.Data = op.Data[:keep]
	return nil
}

// wait waits for d without the mutex. It ends early if the faults change or the process is
// killed. It returns false only for a killed process.
func (f *FS) wait(d time.Duration, pid uint32) bool {
	changed := f.changed
	f.mu.Unlock()
	defer f.mu.Lock()
	end := time.NewTimer(d)
	defer end.Stop()
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for {
		select {
		case <-end.C:
			return true
		case <-changed:
			return true
		case <-poll.C:
			if killed(pid) {
				return false
			}
		}
	}
}

// killed reports whether a thread has a pending SIGKILL. Other signals do not count,
// because the Go runtime sends many to itself.
func killed(tid uint32) bool {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(int(tid)) + "/status")
	if err != nil {
		return tid != 0 // the thread has ended
	}
	for line := range bytes.Lines(b) {
		name, value, _ := strings.Cut(string(line), ":")
		if name != "SigPnd" && name != "ShdPnd" {
			continue
		}
		mask, err := strconv.ParseUint(strings.TrimSpace(value), 16, 64)
		if err == nil && mask&(1<<(syscall.SIGKILL-1)) != 0 {
			return true
		}
	}
	return false
}
