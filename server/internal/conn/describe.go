package conn

import (
	"net"
	"time"

	"diskv/internal/redis/resp"
	"diskv/server/internal/clientlist"
)

// Any goroutine may call the methods in this file.

// Number returns the position of the connection among all that its pool has opened, from 1.
func (c *Conn) Number() uint64 { return c.number }

// Addr returns the client's address as CLIENT LIST shows it.
func (c *Conn) Addr() string { return c.addr }

// RemoteAddr returns the client's end of the socket.
func (c *Conn) RemoteAddr() net.Addr { return c.socket.RemoteAddr() }

// LocalAddr returns this member's end of the socket.
func (c *Conn) LocalAddr() net.Addr { return c.socket.LocalAddr() }

// Buffers returns the memory of the client's commands, and of its unsent replies and messages.
func (c *Conn) Buffers() (input, output int64) {
	return max(c.In.held.Load()+c.In.ahead.inMemory.Load(), resp.DefaultBuffer), c.unsentBytes()
}

// Describe fills in the fields about the socket and its buffers. QueuedBytes must be set.
func (c *Conn) Describe(i *clientlist.Info) {
	i.Addr = c.addr
	i.LocalAddr = c.laddr
	i.FD = c.fd
	i.Unix = c.unix()
	i.Age = time.Since(c.since)
	i.Idle = max(i.Age-time.Duration(c.heard.Load()), 0)
	i.UnsentBytes = c.unsentBytes()
	i.BytesIn = c.bytesIn.Load()
	i.BytesOut = c.bytesOut.Load()
	i.PartialBytes = max(c.In.held.Load()-i.QueuedBytes, c.In.buffered.Load()) + c.In.ahead.size()
}

// unsentBytes returns the size of the replies and messages that wait for the client.
func (c *Conn) unsentBytes() int64 { return c.Out.unsent.Load() + c.Out.pushes.Bytes() }

func (c *Conn) countRead(n int) {
	c.noteActivity()
	c.bytesIn.Add(int64(n))
	c.pool.Traffic.Reads.Add(1)
	c.pool.Traffic.BytesIn.Add(int64(n))
}

// BytesIn returns the number of bytes that have been read from the client.
func (c *Conn) BytesIn() int64 { return c.bytesIn.Load() }

// BytesOut returns the number of bytes that have been written to the client.
func (c *Conn) BytesOut() int64 { return c.bytesOut.Load() }

func (c *Conn) countWrite(n int) {
	c.bytesOut.Add(int64(n))
	c.pool.Traffic.Writes.Add(1)
	c.pool.Traffic.BytesOut.Add(int64(n))
}

func (c *Conn) unix() bool { return c.socket.LocalAddr().Network() == "unix" }

// addresses returns both ends of a connection in the format of Redis. For a unix socket
// both are the path of the server with port 0.
func addresses(conn net.Conn) (remote, local string) {
	if conn.LocalAddr().Network() == "unix" {
		path := conn.LocalAddr().String() + ":0"
		return path, path
	}
	return conn.RemoteAddr().String(), conn.LocalAddr().String()
}

// noteActivity ends the idle time. As in Redis, writes count too. Those of a poller need no note, because they follow a read.
func (c *Conn) noteActivity() { c.heard.Store(int64(time.Since(c.since))) }
