package transport

import (
	"io"
	"net"

	"diskv/internal/sys/host"
)

// directWriter returns a function that writes to conn without blocking, or nil if conn
// does not support that. The function must not run during another write, which could
// split a frame.
func (p *peer) directWriter(conn net.Conn) func(frames []byte) int {
	raw := host.SocketOf(conn)
	if raw == nil {
		return nil
	}
	return func(frames []byte) int {
		n, _ := raw.WriteNow(frames) // the writer goroutine gets the same error
		p.sent.Add(uint64(n))
		return n
	}
}

// readerOf returns the cheapest reader of a connection's bytes.
func readerOf(conn net.Conn) io.Reader {
	if c, ok := conn.(prepended); ok {
		return io.MultiReader(c.first, readerOf(c.Conn))
	}
	if raw := host.SocketOf(conn); raw != nil {
		return raw
	}
	return conn
}
