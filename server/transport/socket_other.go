//go:build !linux || portable

package transport

import "net"

// limitUnsent does nothing on this system. Control frames wait for all bytes in the
// kernel's socket buffer.
func limitUnsent(*net.TCPConn) {}
