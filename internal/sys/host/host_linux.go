package host

import (
	"io"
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
	if unix.Stat(path, &st) != nil {
		return false
	}
	// Each read continues at a line number, so it skips a line if an earlier lock has ended since the last read.
	// Further passes have their seams at other lines.
	const passes, stride = 16, 256 // together a page, which is the most that one read returns
	for pass := range passes {
		first := (passes - pass) * stride
		locks := readLocks(first)
		if found := listsLock(locks, st.Ino); found || len(locks) < first/2 { // a short list has no seam
			return found
		}
	}
	return false
}

// readLocks returns the readable part of /proc/locks. Its first read has the given size, and the others are as large as possible.
func readLocks(first int) string {
	f, err := os.Open("/proc/locks")
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	var locks strings.Builder
	_, _ = io.CopyN(&locks, f, int64(first))
	_, _ = io.Copy(&locks, f)
	return locks.String()
}

func listsLock(locks string, inode uint64) bool {
	suffix := ":" + strconv.FormatUint(inode, 10)
	for line := range strings.Lines(locks) {
		// 1: FLOCK  ADVISORY  WRITE 4711 08:01:131842 0 EOF
		f := strings.Fields(line)
		if len(f) >= 6 && f[1] == "FLOCK" && f[3] == "WRITE" && strings.HasSuffix(f[5], suffix) {
			return true
		}
	}
	return false
}

// sendQueue returns the written bytes that the other side of a socket has not acknowledged.
func sendQueue(fd int) (int, error) { return unix.IoctlGetInt(fd, unix.SIOCOUTQ) }

// receiveQueue returns the bytes of a socket that wait for a read.
func receiveQueue(fd int) (int, error) { return unix.IoctlGetInt(fd, unix.SIOCINQ) }
