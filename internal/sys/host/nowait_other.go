//go:build !linux || race || portable

package host

import (
	"errors"
	"syscall"
)

// ReadNow reads from a non-blocking socket. After an error the count is 0. The race detector
// learns from these calls that a write precedes the read of its bytes.
func ReadNow(fd uintptr, b []byte) (int, error) { return callNow(syscall.Read, fd, b) }

// WriteNow is [ReadNow] for writing.
func WriteNow(fd uintptr, b []byte) (int, error) { return callNow(syscall.Write, fd, b) }

func callNow(call func(int, []byte) (int, error), fd uintptr, b []byte) (int, error) {
	for {
		if n, err := call(int(fd), b); !errors.Is(err, syscall.EINTR) {
			return max(n, 0), err
		}
	}
}
