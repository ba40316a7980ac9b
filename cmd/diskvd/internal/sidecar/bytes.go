package sidecar

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"

	"diskv/internal/sys/host"
)

// An idle connection keeps small buffers, and a busy one borrows one of a few large ones.
const (
	smallBuffer  = 1 << 10
	largeBuffer  = 64 << 10
	largeBuffers = 8
	// maxTrimmed is the size up to which a writer copies the rest of its bytes, to free those that it has written.
	maxTrimmed = 4 << 20
	// writeStep is the size of a blocking write. The core sees progress after each.
	writeStep = 64 << 10
)

// source is a socket, or TLS on top of one.
type source interface {
	io.Reader
	// ReadNow reads only bytes that have arrived.
	ReadNow(b []byte) (int, error)
}

// pump passes the bytes of a source to take, until reading fails. After each part it waits until admits is true. Both get the lock.
func (c *client) pump(from source, take func([]byte), admits func() bool) error {
	s, small := c.server, make([]byte, smallBuffer)
	for {
		n, err := from.Read(small)
		if n == len(small) {
			s.lockAndTakeMore(from, small, take)
		} else if n > 0 {
			s.lock()
			take(small[:n])
		}
		if n > 0 {
			c.unlockWhen(admits)
		}
		if err != nil {
			return err
		}
	}
}

// lockAndTakeMore adds the bytes that have arrived to a full read, so that a pipeline stays in one piece. It takes the lock, and passes them
// to take. It waits for no socket while it has a large buffer, so a few of these serve any number of connections.
func (s *Server) lockAndTakeMore(from source, first []byte, take func([]byte)) {
	large := <-s.buffers
	s.mu.Lock()
	size := min(s.core.ReadSize(), len(large))
	s.mu.Unlock()
	n := copy(large, first)
	arrived, _ := from.ReadNow(large[n:size]) // the next read meets any error again
	s.lock()
	take(large[:n+max(arrived, 0)])
	s.buffers <- large
}

// tlsSocket is the socket below TLS, whose reads can be kept from waiting.
type tlsSocket struct {
	net.Conn
	raw     host.Socket
	hurried bool
}

func (s *tlsSocket) Read(b []byte) (int, error) {
	if !s.hurried {
		return s.Conn.Read(b)
	}
	n, err := s.raw.ReadNow(b) // TLS takes EAGAIN as temporary
	return max(n, 0), err
}

// tlsSource is the source of a link with TLS.
type tlsSource struct {
	*tls.Conn
	below *tlsSocket
}

func (s tlsSource) ReadNow(b []byte) (n int, err error) {
	s.below.hurried = true
	defer func() { s.below.hurried = false }()
	for n < len(b) && err == nil {
		var more int
		more, err = s.Read(b[n:])
		n += more
	}
	return n, err
}

// writer sends bytes on one socket. While it is busy, one goroutine owns it. Otherwise the server's lock guards it.
type writer struct {
	server *Server
	conn   net.Conn
	raw    host.Socket // nil: each write may block
	wrote  func(n int) // needs the lock
	failed func(error) // the same

	busy  bool
	data  []byte
	done  int    // bytes of data
	spare []byte // an empty buffer
}

func (w *writer) begin(data []byte) *writer {
	w.busy = true
	w.data, w.done = data, 0
	w.spare = nil
	return w
}

// try writes what fits, without the lock.
func (w *writer) try() {
	if w.raw != nil {
		n, _ := w.raw.WriteNow(w.data) // a blocking write meets any error again
		w.done = max(n, 0)
	}
}

// goOn follows try, with the lock. It leaves the rest to a goroutine.
func (w *writer) goOn() {
	w.advance(w.done)
	if w.busy {
		w.server.tasks.Go(w.writeRest)
	}
}

// advance reports the last bytes that were written.
func (w *writer) advance(n int) {
	if w.done == len(w.data) {
		if cap(w.data) <= 2*smallBuffer {
			w.spare = w.data[:0]
		}
		w.data, w.busy = nil, false
	} else if w.done > len(w.data)/2 && len(w.data) <= maxTrimmed { // the core counts only the rest
		w.data = bytes.Clone(w.data[w.done:])
		w.done = 0
	}
	w.wrote(n)
}

func (w *writer) writeRest() {
	for busy := true; busy; {
		n, err := w.conn.Write(w.data[w.done:min(w.done+writeStep, len(w.data))])
		w.server.lock()
		w.done += n
		if err != nil {
			w.done = len(w.data)
			w.failed(err)
		}
		w.advance(n)
		busy = w.busy
		w.server.unlock()
	}
}
