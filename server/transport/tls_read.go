package transport

import (
	"net"
	"os"

	"diskv/internal/sys/host"
)

// Read returns all arrived records of an accepted connection, although crypto/tls returns
// one at a time. Many clients send a record for each command of a pipeline. Each would
// otherwise wait for a sync of its own.
func (c *encrypted) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil || c.records == nil {
		return n, err
	}
	return n + c.readArrived(b[n:]), nil
}

// ReadNow is Read without waiting. It times out if no record has arrived.
func (c *encrypted) ReadNow(b []byte) (int, error) {
	if c.records == nil {
		return 0, os.ErrDeadlineExceeded
	}
	c.records.drained = false
	if n := c.readArrived(b); n > 0 {
		return n, nil
	}
	return 0, os.ErrDeadlineExceeded
}

// readArrived fills b from the records that have arrived. The next read meets a lasting error again.
func (c *encrypted) readArrived(b []byte) (n int) {
	c.records.onlyArrived = true
	var err error
	for more := 0; n < len(b) && err == nil; n += more {
		more, err = c.Conn.Read(b[n:])
	}
	c.records.onlyArrived = false
	return n
}

// recordSource is the connection below TLS.
type recordSource struct {
	net.Conn
	raw         host.Socket // nil if it is no socket
	onlyArrived bool        // a read times out instead of waiting, which TLS survives
	drained     bool        // the last read has emptied the socket
}

// newRecordSource takes a socket whose first byte was read.
func newRecordSource(socket net.Conn) *recordSource {
	return &recordSource{Conn: Prepend(socket, []byte{tlsHandshake}), raw: host.SocketOf(socket)}
}

func (s *recordSource) Read(b []byte) (int, error) {
	if s.onlyArrived && (s.drained || s.raw == nil || s.raw.Peek() != nil) {
		return 0, os.ErrDeadlineExceeded
	}
	n, err := s.Conn.Read(b)
	s.drained = n < len(b)
	return n, err
}
