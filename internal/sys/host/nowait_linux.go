//go:build !race && !portable

package host

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReadNow reads from a non-blocking socket past the runtime. An ordinary system call wakes the
// runtime's monitor thread, which costs more than the call. After an error the count is 0.
func ReadNow(fd uintptr, b []byte) (int, error) { return callNow(unix.SYS_RECVFROM, fd, b) }

// WriteNow is [ReadNow] for writing.
func WriteNow(fd uintptr, b []byte) (int, error) { return callNow(unix.SYS_SENDTO, fd, b) }

// callNow takes a call for sockets, which skips the kernel's layer of files.
func callNow(trap, fd uintptr, b []byte) (int, error) {
	for {
		switch n, _, errno := unix.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0, 0, 0); errno {
		case 0:
			return int(n), nil
		case unix.EINTR:
		default:
			return 0, errno
		}
	}
}
