// Package host hides the differences between Linux and macOS for sockets, memory and locks.
//
// The build tag portable selects the code for other systems on Linux too, wherever that code can
// run there. make macos tests it in this way.
package host

import (
	"errors"
	"fmt"
	"math"
	"os"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// HungUp reports whether either side has closed a socket, even if unread bytes remain.
func HungUp(fd uintptr) bool {
	for {
		asked := []unix.PollFd{{Fd: int32(fd), Events: peerClosed}}
		if _, err := unix.Poll(asked, 0); !errors.Is(err, unix.EINTR) {
			return err == nil && asked[0].Revents&(peerClosed|unix.POLLHUP|unix.POLLERR|unix.POLLNVAL) != 0
		}
	}
}

// Resident returns the bytes that this process has in RAM. Where the system does not tell them,
// it returns the bytes that the Go runtime holds.
func Resident() uint64 {
	text, _ := os.ReadFile("/proc/self/statm")
	if f := strings.Fields(string(text)); len(f) > 1 {
		if pages, err := strconv.ParseUint(f[1], 10, 64); err == nil {
			return pages * uint64(os.Getpagesize())
		}
	}
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}

// Anonymous returns the part of [Resident] that the kernel cannot reclaim, or 0 where the system does not tell it.
func Anonymous() int64 {
	text, _ := os.ReadFile("/proc/self/statm")
	var size, resident, ofFiles int64
	if _, err := fmt.Sscan(string(text), &size, &resident, &ofFiles); err != nil {
		return 0
	}
	return (resident - ofFiles) * int64(os.Getpagesize())
}

// AddressSpace returns the limit of ulimit -v in bytes, and the part that this process has taken. Both are 0
// without a limit, or where the system does not tell that part.
func AddressSpace() (limit, used uint64) {
	var l unix.Rlimit
	text, _ := os.ReadFile("/proc/self/statm")
	size, _, _ := strings.Cut(string(text), " ")
	pages, err := strconv.ParseUint(size, 10, 64)
	if err != nil || unix.Getrlimit(unix.RLIMIT_AS, &l) != nil || l.Cur >= math.MaxInt64 {
		return 0, 0
	}
	return l.Cur, pages * uint64(os.Getpagesize())
}

// ProcessorTime returns the time that this process has computed, or 0 if that is unknown.
func ProcessorTime() time.Duration {
	var usage unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// PeakResident returns the most bytes that this process has had in RAM, or 0 if that is unknown.
func PeakResident() uint64 {
	var usage unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return uint64(usage.Maxrss) * residentUnit
}

// OpenFiles returns the limit of ulimit -n, or a huge number if it is not known.
func OpenFiles() int64 {
	var l unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &l) != nil {
		return math.MaxInt32
	}
	return int64(min(l.Cur, math.MaxInt32))
}

// FreeInodes returns the number of files that the disk of a directory can still take, if it has such a limit.
func FreeInodes(dir string) (free uint64, limited bool) {
	var fs unix.Statfs_t
	err := unix.Statfs(dir, &fs)
	return fs.Ffree, err == nil && fs.Files > 0
}
