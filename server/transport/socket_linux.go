//go:build !portable

package transport

import (
	"net"

	"golang.org/x/sys/unix"
)

// limitUnsent bounds the unsent bytes in the kernel's socket buffer. Control frames
// cannot overtake bulk frames there.
func limitUnsent(conn *net.TCPConn) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return // already closed; the next write returns the error
	}
	// After a failure everything still works, only with longer queues.
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxFrame)
	})
}
