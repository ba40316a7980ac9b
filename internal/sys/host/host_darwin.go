package host

import (
	"math"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	peerClosed   = unix.POLLHUP // macOS reports it as soon as the other side has closed its half
	residentUnit = 1
)

// Memory returns the bytes of RAM in the machine, or 0 if that is unknown.
func Memory() uint64 {
	bytes, _ := unix.SysctlUint64("hw.memsize")
	return bytes
}

// InMemory reports whether the file system of a directory has no disk.
func InMemory(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && unix.ByteSliceToString(fs.Fstypename[:]) == "tmpfs"
}

// LimitSilence ends a TCP connection whose bytes stay unacknowledged for the given time. After a
// failure the connection still works.
func LimitSilence(fd uintptr, limit time.Duration) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, int(math.Ceil(limit.Seconds())))
}

// Locked reports whether a process holds an exclusive flock on a file. It takes no lock itself.
// macOS keeps the locks of flock and fcntl in one list.
func Locked(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	lock := unix.Flock_t{Type: unix.F_RDLCK}
	return unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// sendQueue returns the written bytes that the other side of a socket has not acknowledged.
func sendQueue(fd int) (int, error) { return unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_NWRITE) }

// receiveQueue returns the bytes of a socket that wait for a read.
func receiveQueue(fd int) (int, error) { return unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_NREAD) }
