package memnet

import (
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"diskv/internal/sys/host"
)

// conn is one end of a connection. It implements [net.Conn] and [host.Socket].
type conn struct {
	local, remote net.Addr
	in, out       *pipe
	writing       chan struct{} // full during a Write, so that the bytes of two do not mix
}

func connect(from, to net.Addr) (near, far *conn) {
	there, back := newPipe(), newPipe()
	near = &conn{local: from, remote: to, in: back, out: there, writing: make(chan struct{}, 1)}
	far = &conn{local: to, remote: from, in: there, out: back, writing: make(chan struct{}, 1)}
	return near, far
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// describe wraps an error as package net does.
func (c *conn) describe(op string, err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	return &net.OpError{Op: op, Net: c.local.Network(), Source: c.local, Addr: c.remote, Err: err}
}

func (c *conn) Read(b []byte) (int, error) {
	p := c.in
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if err := p.reader.refusal(); err != nil || len(b) == 0 {
			return 0, c.describe("read", err)
		}
		n, err := p.read(b)
		if !errors.Is(err, syscall.EAGAIN) {
			return n, c.describe("read", err)
		}
		p.reader.wait(p.nextArrival())
	}
}

func (c *conn) Write(b []byte) (written int, _ error) {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	p := c.out
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if err := p.writer.refusal(); err != nil {
			return written, c.describe("write", err)
		}
		n, err := p.write(b[written:])
		written += n
		if written == len(b) || errors.Is(err, syscall.EPIPE) {
			return written, c.describe("write", err)
		}
		p.writer.wait(newsOf(p.reader.closedAt))
	}
}

func (c *conn) ReadNow(b []byte) (int, error) {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	return c.in.read(b)
}

func (c *conn) WriteNow(b []byte) (int, error) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.out.write(b)
}

func (c *conn) Peek() error {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	if err := c.in.reader.refusal(); err != nil {
		return err
	}
	return c.in.peek()
}

func (c *conn) HungUp() bool {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	return c.in.hungUp()
}

func (c *conn) Delivered() bool {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.out.size == 0
}

func (c *conn) Unread() int {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	return c.in.size
}

func (c *conn) AwaitHangUp() {
	p := c.in
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.hungUp() && p.reader.refusal() == nil {
		p.reader.wait(newsOf(p.shutAt))
	}
}

// change calls f under the lock of a side that is still open, and wakes the goroutines that wait there.
func (c *conn) change(op string, s *side, f func()) error {
	s.changed.L.Lock()
	defer s.changed.L.Unlock()
	if s.closed() {
		return c.describe(op, net.ErrClosed)
	}
	f()
	s.changed.Broadcast()
	return nil
}

func (c *conn) CloseWrite() error { return c.change("close", &c.out.writer, c.out.shut) }

func (c *conn) Close() error {
	_ = c.change("close", &c.out.writer, func() {
		c.out.writer.closedAt = time.Now()
		c.out.shut()
	})
	return c.change("close", &c.in.reader, func() {
		c.in.reader.closedAt = time.Now()
		c.in.unread = nil
		c.in.wakeBoth()
	})
}

func (c *conn) SetReadDeadline(t time.Time) error {
	return c.change("set", &c.in.reader, func() { c.in.reader.deadline = t })
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.change("set", &c.out.writer, func() { c.out.writer.deadline = t })
}

func (c *conn) SetDeadline(t time.Time) error {
	if err := c.SetReadDeadline(t); err != nil {
		return err
	}
	return c.SetWriteDeadline(t)
}

func (*conn) Control(func(fd uintptr)) error { return errors.ErrUnsupported }

// SyscallConn lets [host.SocketOf] find the connection behind the same wrappers as a real one.
func (c *conn) SyscallConn() (syscall.RawConn, error) { return noDescriptor{c}, nil }

type noDescriptor struct{ conn *conn }

func (d noDescriptor) Socket() host.Socket             { return d.conn }
func (noDescriptor) Control(func(fd uintptr)) error    { return errors.ErrUnsupported }
func (noDescriptor) Read(func(fd uintptr) bool) error  { return errors.ErrUnsupported }
func (noDescriptor) Write(func(fd uintptr) bool) error { return errors.ErrUnsupported }
