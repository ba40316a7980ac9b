package host

import (
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	peerClosed   = unix.POLLRDHUP
	residentUnit = 1 << 10
)

// Memory returns the bytes of RAM in the machine, or 0 if that is unknown.
func Memory() uint64 {
	var system unix.Sysinfo_t
	if unix.Sysinfo(&system) != nil {
		return 0
	}
	return uint64(system.Totalram) * uint64(system.Unit) //nolint:unconvert // not of this size everywhere
}

// InMemory reports whether the file system of a directory has no disk.
func InMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && (fs.Type == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC)
}

// LimitSilence ends a TCP connection whose bytes stay unacknowledged for the given time. After a
// failure the connection still works.
func LimitSilence(fd uintptr, limit time.Duration) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
}

// Locked reports whether a process holds an exclusive flock on a file. It takes no lock itself, and
// knows only the locks in /proc/locks.
func Locked(path string) bool {
	var st unix.Stat_t
	locks, err := os.ReadFile("/proc/locks")
	if err != nil || unix.Stat(path, &st) != nil {
		return false
	}
	suffix := ":" + strconv.FormatUint(st.Ino, 10)
	for line := range strings.Lines(string(locks)) {
		// 1: FLOCK  ADVISORY  WRITE 4711 08:01:131842 0 EOF
		f := strings.Fields(line)
		if len(f) >= 6 && f[1] == "FLOCK" && f[3] == "WRITE" && strings.HasSuffix(f[5], suffix) {
			return true
		}
	}
	return false
}
