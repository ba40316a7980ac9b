// Package host hides the differences between Linux and macOS for sockets, memory and locks.
//
// The build tag portable selects the code for other systems on Linux too, wherever that code can
// run there. make macos tests it in this way.
package host

import (
	"errors"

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

// PeakResident returns the most bytes that this process has had in RAM, or 0 if that is unknown.
func PeakResident() uint64 {
	var usage unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return uint64(usage.Maxrss) * residentUnit
}
