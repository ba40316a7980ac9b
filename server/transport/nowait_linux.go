//go:build !race

package transport

import (
	"syscall"
	"unsafe"
)

// readNow and writeNow use a non-blocking socket past the runtime. An ordinary system call wakes
// the runtime's monitor thread, which costs more than the call.
func readNow(fd uintptr, b []byte) (int, error)  { return callNow(syscall.SYS_READ, fd, b) }
func writeNow(fd uintptr, b []byte) (int, error) { return callNow(syscall.SYS_WRITE, fd, b) }

func callNow(trap, fd uintptr, b []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
