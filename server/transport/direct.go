package transport

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"

	"diskv/internal/host"
)

// rawOf returns the socket of a connection, or nil if it has none, is encrypted or is closed.
func rawOf(conn net.Conn) syscall.RawConn {
	if sc, ok := conn.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

// directWriter returns a function that writes to conn without blocking, or nil if conn
// does not support that. The function must not run during another write, which could
// split a frame.
func (p *peer) directWriter(conn net.Conn) func(frames []byte) int {
	raw := rawOf(conn)
	if raw == nil {
		return nil
	}
	var buf []byte
	var n int
	write := func(fd uintptr) { n, _ = host.WriteNow(fd, buf) } // the writer goroutine gets the same error
	return func(frames []byte) int {
		buf, n = frames, 0
		_ = raw.Control(write)
		buf = nil
		p.sent.Add(uint64(n))
		return n
	}
}

// directReader reads a socket with [host.ReadNow]. It waits like the connection, and heeds its deadline.
type directReader struct {
	raw syscall.RawConn
	try func(fd uintptr) (done bool)

	// Argument and results of try. Keeping them here avoids allocations.
	buf []byte
	n   int
	err error
}

// readerOf returns the cheapest reader of a connection's bytes.
func readerOf(conn net.Conn) io.Reader {
	if c, ok := conn.(prepended); ok {
		return io.MultiReader(c.first, readerOf(c.Conn))
	}
	r := &directReader{raw: rawOf(conn)}
	if r.raw == nil {
		return conn
	}
	r.try = func(fd uintptr) bool {
		r.n, r.err = host.ReadNow(fd, r.buf)
		return !errors.Is(r.err, syscall.EAGAIN)
	}
	return r
}

func (r *directReader) Read(b []byte) (int, error) {
	r.buf = b
	err := r.raw.Read(r.try)
	r.buf = nil
	switch {
	case err != nil:
		return 0, err
	case r.err != nil:
		return 0, &net.OpError{Op: "read", Err: os.NewSyscallError("read", r.err)}
	case r.n == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return r.n, nil
}
