package host

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// Socket has the operations on a socket that [net.Conn] lacks. One goroutine at a time may read, and one may
// write. Any goroutine may call HungUp, Delivered and Control.
type Socket interface {
	// Read is that of the connection, at a lower cost; see [ReadNow].
	Read(b []byte) (int, error)
	// ReadNow reads the bytes that have arrived. Without any it fails with EAGAIN, or with io.EOF at the end.
	ReadNow(b []byte) (int, error)
	// WriteNow writes the bytes that fit. It fails with EAGAIN if none does.
	WriteNow(b []byte) (int, error)
	// Peek returns the error that ReadNow would return, or that of a passed read deadline. It takes no bytes.
	Peek() error
	// HungUp reports whether either side has closed the connection, even if unread bytes remain.
	HungUp() bool
	// AwaitHangUp waits until HungUp is true, or the read deadline passes.
	AwaitHangUp()
	// Delivered reports whether all written bytes have reached the other side. A reset would discard the others.
	Delivered() bool
	// Unread returns the bytes that have arrived, and wait for a read.
	Unread() int
	// Control calls f with the file descriptor. It fails for a socket that is closed or has none.
	Control(f func(fd uintptr)) error
}

// SocketOf returns the socket of a connection, or nil if it has none, as with TLS.
func SocketOf(conn net.Conn) Socket {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return nil
	}
	if virtual, ok := raw.(interface{ Socket() Socket }); ok {
		return virtual.Socket()
	}
	return newKernelSocket(raw)
}

// kernelSocket keeps the closures of its system calls, so that a call allocates nothing.
type kernelSocket struct {
	raw         syscall.RawConn
	in, out     call
	read, write func(fd uintptr)
	tryRead     func(fd uintptr) (done bool)
}

// call has the argument and the results of a system call.
type call struct {
	buf []byte
	n   int
	err error
}

func newKernelSocket(raw syscall.RawConn) *kernelSocket {
	s := &kernelSocket{raw: raw}
	s.read = func(fd uintptr) { s.in.n, s.in.err = ReadNow(fd, s.in.buf) }
	s.write = func(fd uintptr) { s.out.n, s.out.err = WriteNow(fd, s.out.buf) }
	s.tryRead = func(fd uintptr) bool {
		s.read(fd)
		return !errors.Is(s.in.err, syscall.EAGAIN)
	}
	return s
}

// finish releases the buffer and returns the results. refused is the error that has prevented the call, if any.
func (c *call) finish(refused error) (int, error) {
	asked := len(c.buf)
	c.buf = nil
	switch {
	case refused != nil:
		return 0, refused
	case c.err == nil && c.n == 0 && asked > 0:
		return 0, io.EOF
	}
	return c.n, c.err
}

func (s *kernelSocket) Read(b []byte) (int, error) {
	s.in.buf = b
	refused := s.raw.Read(s.tryRead)
	if refused == nil && s.in.err != nil {
		s.in.err = &net.OpError{Op: "read", Err: os.NewSyscallError("read", s.in.err)}
	}
	return s.in.finish(refused)
}

func (s *kernelSocket) ReadNow(b []byte) (int, error) {
	s.in.buf = b
	refused := s.raw.Control(s.read)
	return s.in.finish(refused)
}

func (s *kernelSocket) WriteNow(b []byte) (int, error) {
	s.out.buf = b
	refused := s.raw.Control(s.write)
	return s.out.finish(refused)
}

func (s *kernelSocket) Peek() error {
	peek := call{buf: make([]byte, 1)}
	refused := s.raw.Read(func(fd uintptr) bool {
		peek.n, _, peek.err = syscall.Recvfrom(int(fd), peek.buf, syscall.MSG_PEEK)
		return true // never wait
	})
	_, err := peek.finish(refused)
	return err
}

func (s *kernelSocket) HungUp() bool {
	hungUp := false
	err := s.raw.Control(func(fd uintptr) { hungUp = HungUp(fd) })
	return err != nil || hungUp
}

func (s *kernelSocket) Delivered() bool {
	queued := 0
	_ = s.raw.Control(func(fd uintptr) { queued, _ = sendQueue(int(fd)) }) // a closed socket has nothing to lose
	return queued <= 0
}

func (s *kernelSocket) Unread() (queued int) {
	_ = s.raw.Control(func(fd uintptr) { queued, _ = receiveQueue(int(fd)) }) // a closed socket has none
	return queued
}

func (s *kernelSocket) AwaitHangUp() { _ = s.raw.Read(HungUp) }

func (s *kernelSocket) Control(f func(fd uintptr)) error { return s.raw.Control(f) }
