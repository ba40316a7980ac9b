//go:build !linux || race

package transport

import "syscall"

// readNow and writeNow use a non-blocking socket. The race detector learns from these calls that
// a write precedes the read of its bytes.
func readNow(fd uintptr, b []byte) (int, error)  { return syscall.Read(int(fd), b) }
func writeNow(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }
