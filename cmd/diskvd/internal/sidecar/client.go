package sidecar

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"diskv/internal/redis/proxy"
	"diskv/internal/sys/host"
)

// linger is the time for which a closed client may still send. Closing a socket with unread bytes could destroy the last replies.
const linger = time.Second

// maxLingers is the number of such times for a client that is behind with its replies.
const maxLingers = 30

// client has the sockets of one connection of the application. The server's lock guards its fields.
type client struct {
	server  *Server
	core    *proxy.Conn
	socket  net.Conn
	raw     host.Socket
	out     writer
	link    *link // nil: none
	number  uint64
	changed sync.Cond // wakes the readers that wait for memory
	closed  bool
}

// link has the socket to a member.
type link struct {
	number uint64
	end    context.CancelFunc
	socket net.Conn // nil until it is connected
	out    writer
	shut   bool // its sending side is closed
}

func newClient(s *Server, socket net.Conn) *client {
	c := &client{server: s, core: s.core.Open(), socket: socket, raw: host.SocketOf(socket)}
	c.changed.L = &s.mu
	c.core.Driver = c
	c.out = writer{server: s, conn: socket, raw: c.raw, wrote: c.wrote, failed: func(error) { c.core.Gone() }}
	return c
}

// wrote reports bytes that the socket has taken. A closed socket on the same machine has answered them with a reset by now.
func (c *client) wrote(n int) {
	if c.core.Offers() && isReset(c.raw) {
		c.core.Gone()
	}
	c.core.Wrote(n)
}

func isReset(socket host.Socket) bool {
	var failure int
	_ = socket.Control(func(fd uintptr) { failure, _ = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_ERROR) })
	return failure != 0
}

// follow carries out the wishes of the core, and appends the writers that have got bytes.
func (c *client) follow(due []*writer) []*writer {
	c.changed.Broadcast()
	if number, address := c.core.Link(); number != c.number {
		c.number = number
		c.replaceLink(address)
	}
	if l := c.link; l != nil && l.socket != nil && !l.out.busy && !l.shut {
		requests, last := c.core.TakeRequests(l.out.spare)
		if len(requests) > 0 {
			due = append(due, l.out.begin(requests))
		} else if last {
			l.shut = true
			closeWrite(l.socket)
		}
	}
	if !c.out.busy {
		if output := c.core.TakeOutput(c.out.spare); len(output) > 0 {
			due = append(due, c.out.begin(output))
		}
	}
	if c.core.Closed() && !c.closed {
		c.closed = true
		if cause := c.core.Eviction(); cause != "" {
			c.server.opts.Logger.Warn("a client was disconnected to free memory: raise --max-buffers, or let it read its replies sooner",
				"client", c.socket.RemoteAddr(), "cause", cause, "max_buffers", c.server.opts.MaxBuffers)
		}
		closeWrite(c.socket)
		_ = c.socket.SetDeadline(time.Now().Add(linger))
	}
	return due
}

func closeWrite(socket net.Conn) {
	if half, ok := socket.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
}

// discardUnsent lets the close of a socket reset it, if bytes are still on their way. A member that is frozen or cut off would
// otherwise get a round that the proxy has given up, and its end only later.
func discardUnsent(socket net.Conn) {
	if tcp, ok := socket.(*net.TCPConn); ok && !host.SocketOf(tcp).Delivered() {
		_ = tcp.SetLinger(0)
	}
}

func (c *client) replaceLink(address string) {
	if c.link != nil {
		if !c.core.Pinned() {
			discardUnsent(c.link.socket)
		}
		c.link.end()
		c.link = nil
	}
	if address == "" {
		return
	}
	ctx, end := context.WithCancel(c.server.ctx)
	l := &link{number: c.number, end: end}
	c.link = l
	c.server.tasks.Go(func() {
		defer end()
		err := c.serveLink(ctx, l, address)
		c.server.lock()
		defer c.server.unlock()
		c.core.LinkEnded(l.number, describe(err))
	})
}

// describe returns the cause of a failed connection, without its addresses.
func describe(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err.Error()
	}
	if errors.Is(err, io.EOF) {
		return "the server has closed the connection"
	}
	return err.Error()
}

// serve reads from the application, and closes its socket at the end.
func (c *client) serve() {
	s := c.server
	defer context.AfterFunc(s.ctx, c.interrupt)()
	err := c.read()
	s.lock()
	if errors.Is(err, io.EOF) {
		c.core.InputEnded()
	} else {
		c.core.Gone()
	}
	c.unlockWhen(func() bool { return c.closed })
	_ = c.socket.Close()
	s.leave()
}

// read passes the input to the core until it ends. A closed client lingers on while replies are on their way, or while it sends,
// which shows that it has yet to read the end. Those replies may hold jobs.
func (c *client) read() error {
	var sends bool
	take := func(data []byte) {
		sends = c.closed
		c.core.Receive(data)
	}
	admits := func() bool {
		if c.closed {
			return true
		}
		return c.core.AdmitInput()
	}
	for lingers := 1; ; lingers++ {
		sends = false
		err := c.pump(c.raw, take, admits)
		isBehind := sends || !c.raw.Delivered()
		if !errors.Is(err, os.ErrDeadlineExceeded) || !isBehind || lingers == maxLingers {
			return err
		}
		_ = c.socket.SetDeadline(time.Now().Add(linger))
	}
}

// interrupt ends the goroutines of a client when the server stops.
func (c *client) interrupt() {
	_ = c.socket.Close()
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.changed.Broadcast()
}

// unlockWhen is [Server.unlock], and then waits for a condition that needs the lock.
func (c *client) unlockWhen(holds func() bool) {
	s := c.server
	done := holds()
	s.unlock()
	if done {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.ctx.Err() == nil {
		if holds() {
			return
		}
		c.changed.Wait()
	}
}

// serveLink connects to a member, and reads from it until that fails.
func (c *client) serveLink(ctx context.Context, l *link, address string) error {
	s := c.server
	conn, socket, err := s.dial(ctx, address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	var from source
	var raw host.Socket
	if secure, ok := conn.(tlsSource); ok {
		from = secure
	} else {
		raw = host.SocketOf(socket)
		from = raw
	}
	s.lock()
	l.socket = socket
	// After a failed write, the reader still gets the replies that have arrived.
	l.out = writer{server: s, conn: conn, raw: raw, wrote: func(int) { c.core.Touch() }, failed: func(error) { l.shut = true }}
	c.core.Touch()
	s.unlock()
	take := func(data []byte) {
		if c.core.Waits() && c.raw.HungUp() {
			c.core.HungUp()
		}
		c.core.ReceiveLink(l.number, data)
	}
	return c.pump(from, take, func() bool {
		if c.link != l {
			return true
		}
		return c.core.AdmitReplies()
	})
}
