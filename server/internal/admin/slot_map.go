package admin

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"diskv/internal/sys/iolock"
	"diskv/internal/sys/vfs"
)

// Without MOVED, some cluster clients ask for the slot map only at their start, and keep it while the members restart. So a
// member notes the last question in a file. Otherwise a restart would end the warning that forwarding hides changes from them.

const (
	// slotMapFile has the time of the last question. Every release tolerates a name with this prefix.
	slotMapFile = "IDENTITY.clients"
	// slotMapMemory is the time for which a question shows a cluster client.
	slotMapMemory = 7 * 24 * time.Hour
	// slotMapStep is the least time between two noted questions, each of which costs an fsync.
	slotMapStep = time.Hour
)

// SlotMapUse remembers that cluster clients ask for the slot map. Any goroutine may use it.
type SlotMapUse struct {
	disk   vfs.FS
	path   string
	logger *slog.Logger

	asked  atomic.Int64 // the last noted question, in s since the Unix epoch; 0: none
	saving iolock.Mutex
}

// open reads the file of a data directory. A missing or damaged one has no question.
func (u *SlotMapUse) open(disk vfs.FS, dir string, logger *slog.Logger) {
	u.disk = disk
	u.path = filepath.Join(dir, slotMapFile)
	u.logger = logger
	content, _ := vfs.ReadFile(disk, u.path)
	asked, _ := strconv.ParseInt(strings.TrimSpace(string(content)), 10, 64)
	u.asked.Store(asked)
}

// Note records a question. start runs the write of the file on another goroutine, so that no client waits for the disk.
func (u *SlotMapUse) Note(start func(func())) {
	last := u.asked.Load()
	if isWithin(last, slotMapStep) {
		return
	}
	first := u.asked.CompareAndSwap(last, time.Now().Unix())
	if first {
		start(u.save)
	}
}

// forget drops the last question.
func (u *SlotMapUse) forget() {
	last := u.asked.Swap(0)
	if last != 0 {
		u.save()
	}
}

func (u *SlotMapUse) save() {
	u.saving.Lock()
	defer u.saving.Unlock()
	if err := vfs.WriteFile(u.disk, u.path, fmt.Appendln(nil, u.asked.Load())); err != nil {
		u.logger.Warn("cannot note whether cluster clients use this member, so diskvctl status may be wrong about them after a restart", "error", err)
	}
}

func (u *SlotMapUse) isRecent() bool { return isWithin(u.asked.Load(), slotMapMemory) }

// isWithin reports whether a time in s since the Unix epoch is near the present. A clock that was wrong may have put it ahead.
func isWithin(seconds int64, span time.Duration) bool {
	return time.Since(time.Unix(seconds, 0)).Abs() < span
}
