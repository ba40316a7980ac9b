package process

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
)

// commandTimeout is the default time limit of a command on a [Conn]. It is longer than the time
// after which a server reports an unknown outcome.
const commandTimeout = 8 * time.Second

// Conn is a plain RESP connection, without retries and redirects. One goroutine may send
// while another one receives.
type Conn struct {
	Timeout time.Duration // time limit of a command

	conn  net.Conn
	in    *resp.ReplyReader
	out   []byte
	sent  atomic.Int64 // number of commands without a reply
	saved [][]byte
}

// Dial connects to the member, and logs in if the default user has a password.
func (m *Member) Dial() (*Conn, error) {
	if password := m.group.options.Password; password != "" {
		return DialAs(m.Addr, "default", password)
	}
	return Dial(m.Addr)
}

// DialAs connects to an address and logs in.
func DialAs(addr, user, password string) (*Conn, error) {
	c, err := Dial(addr)
	if err != nil {
		return nil, err
	}
	if _, err := c.Do("AUTH", user, password); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Dial connects to host:port or unix:/path.
func Dial(addr string) (*Conn, error) {
	conn, err := dial(addr)
	if err != nil {
		return nil, err
	}
	return &Conn{Timeout: commandTimeout, conn: conn, in: resp.NewReplyReader(conn, resp.ReplyOptions{})}, nil
}

func dial(addr string) (net.Conn, error) {
	network, path := "tcp", addr
	if p, ok := strings.CutPrefix(addr, "unix:"); ok {
		network, path = "unix", p
	}
	return sockets.DialWith(context.Background(), &net.Dialer{Timeout: 2 * time.Second}, network, path)
}

// Send sends a command without waiting for its reply.
func (c *Conn) Send(args ...string) error {
	c.saved = c.saved[:0]
	for _, a := range args {
		c.saved = append(c.saved, []byte(a))
	}
	c.out = resp.AppendCommand(c.out[:0], c.saved...)
	return c.write(c.out, 1)
}

// SendRaw sends bytes unchanged. The caller must receive the given number of replies.
func (c *Conn) SendRaw(b string, replies int) error { return c.write([]byte(b), replies) }

func (c *Conn) write(b []byte, replies int) error {
	if err := c.conn.SetWriteDeadline(time.Now().Add(c.Timeout)); err != nil {
		return err
	}
	c.sent.Add(int64(replies))
	_, err := c.conn.Write(b)
	return err
}

// Receive returns the next reply. An error reply is a value. An error means that the
// connection is unusable.
func (c *Conn) Receive() (resp.Value, error) {
	if c.sent.Load() == 0 {
		return resp.Value{}, fmt.Errorf("receive from %s: nothing was sent", c.conn.RemoteAddr())
	}
	c.sent.Add(-1)
	if err := c.conn.SetReadDeadline(time.Now().Add(c.Timeout)); err != nil {
		return resp.Value{}, err
	}
	return c.in.ReadReply()
}

// Do sends a command and returns its reply. For an error reply it also returns an error of
// type [resp.ErrorReply].
func (c *Conn) Do(args ...string) (resp.Value, error) {
	if err := c.Send(args...); err != nil {
		return resp.Value{}, err
	}
	v, err := c.Receive()
	if err == nil {
		err = v.Err()
	}
	return v, err
}

// CloseWrite tells the server that the client has left. Replies still arrive.
func (c *Conn) CloseWrite() { closeWrite(c.conn) }

func closeWrite(conn net.Conn) {
	_ = conn.(interface{ CloseWrite() error }).CloseWrite() // fails only if the connection is broken
}

// Close closes the connection.
func (c *Conn) Close() { _ = c.conn.Close() }
