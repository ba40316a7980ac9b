package conn

import "time"

// Stream is a connection that gets no replies any more, such as that of a replica. One goroutine may read, and one may write.
type Stream struct{ conn *Conn }

// Stream sends the replies so far, and returns the bare connection. It returns nil if the client is gone.
func (c *Conn) Stream() *Stream {
	sent := c.Out.Send()
	if !sent || c.quitting {
		c.Quit()
		return nil
	}
	_ = c.socket.SetWriteDeadline(time.Time{})
	return &Stream{c}
}

// ReadCommand returns the next command, after [Conn.Serve] has ended.
func (s *Stream) ReadCommand() ([][]byte, error) {
	defer s.conn.endCommand()
	return s.conn.In.readCommand()
}

// Write sends bytes without a buffer.
func (s *Stream) Write(b []byte) (int, error) { return s.conn.socket.Write(b) }

// HangUp is [Conn.HangUp].
func (s *Stream) HangUp() { s.conn.HangUp() }

// Addr is [Conn.Addr].
func (s *Stream) Addr() string { return s.conn.addr }

// Silence returns the time since the last read.
func (s *Stream) Silence() time.Duration {
	return time.Since(s.conn.since) - time.Duration(s.conn.heard.Load())
}
