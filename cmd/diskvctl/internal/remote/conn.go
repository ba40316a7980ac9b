package remote

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/respconn"
)

// conn is a connection that has logged in. It speaks RESP2, which every release knows.
type conn struct {
	socket  net.Conn
	replies *resp.ReplyReader
	out     []byte // commands for the next flush
	part    []byte // memory of a bulk
	db      int
	diskv   bool // each command names its database, because members that redirect refuse SELECT
	timeout time.Duration
	close   func()
}

// linkError is a failure of a connection, which another one may not have.
type linkError struct{ error }

func (e linkError) Unwrap() error { return e.error }

// dial connects to a host of an address, or to one that its cluster has announced. Nodes usually announce
// IP addresses, so their certificates may have a name of the address instead.
func dial(ctx context.Context, host string, a *Address, timeout time.Duration) (*conn, error) {
	c, err := dialAs(ctx, host, host, a, timeout)
	if !errors.As(err, new(x509.HostnameError)) || slices.Contains(a.Hosts, host) {
		return c, err
	}
	for _, named := range a.Hosts {
		if c, other := dialAs(ctx, host, named, a, timeout); !errors.As(other, new(x509.HostnameError)) {
			return c, other
		}
	}
	return nil, err
}

// dialAs connects to a host, whose certificate must be valid for another or the same one.
func dialAs(ctx context.Context, host, certified string, a *Address, timeout time.Duration) (*conn, error) {
	socket, err := respconn.Dial(ctx, host, timeout, certs.For(a.TLS, certified))
	if err != nil {
		return nil, linkError{err}
	}
	c := &conn{socket: socket, timeout: timeout, close: respconn.CloseWith(ctx, socket)}
	c.replies = resp.NewReplyReader(c, resp.ReplyOptions{Buffer: 64 << 10})
	if err := c.login(a); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *conn) login(a *Address) (err error) {
	switch {
	case a.User != "" && a.User != "default":
		_, err = c.ask("AUTH", a.User, a.Password)
	case a.Password != "":
		_, err = c.ask("AUTH", a.Password)
	default:
		_, err = c.ask("PING")
	}
	var reply resp.ErrorReply
	switch {
	case errors.As(err, &reply) && reply.Code() == "NOPERM" && a.Password == "":
		return nil
	case errors.As(err, &reply) && a.Password != "" && strings.HasPrefix(string(reply), "ERR unknown command"):
		return errors.New("the server has no command AUTH") // its reply quotes the password
	case errors.As(err, &reply) && (reply.Code() == "NOAUTH" || reply.Code() == "WRONGPASS"):
		return fmt.Errorf("%w (check the user and the password)", err)
	case errors.As(err, new(linkError)):
		return fmt.Errorf("%w (check the port, and whether it has TLS)", err)
	}
	return err
}

// Read limits the time without a byte.
func (c *conn) Read(p []byte) (int, error) {
	_ = c.socket.SetReadDeadline(time.Now().Add(c.timeout))
	return c.socket.Read(p)
}

func (c *conn) flush() error {
	_ = c.socket.SetDeadline(time.Now().Add(c.timeout))
	_, err := c.socket.Write(c.out)
	c.out = c.out[:0]
	if err != nil {
		return linkError{err}
	}
	return nil
}

// receive returns an error reply as an error.
func (c *conn) receive() (resp.Value, error) {
	v, err := c.replies.ReadReply()
	if err != nil {
		return v, linkError{err}
	}
	return v, v.Err()
}

func (c *conn) ask(words ...string) (resp.Value, error) {
	c.out = resp.AppendStrings(resp.AppendArray(c.out, len(words)), words...)
	if err := c.flush(); err != nil {
		return resp.Value{}, err
	}
	return c.receive()
}

// queue adds a command on keys to the next flush.
func (c *conn) queue(args ...[]byte) {
	if c.diskv && c.db != 0 {
		args = append([][]byte{[]byte("DISKV.DB"), strconv.AppendInt(nil, int64(c.db), 10)}, args...)
	}
	c.out = resp.AppendCommand(c.out, args...)
}

// use selects the database for queue.
func (c *conn) use(db int) error {
	if db == c.db || c.diskv {
		c.db = db
		return nil
	}
	_, err := c.ask("SELECT", strconv.Itoa(db))
	if err == nil {
		c.db = db
	}
	return err
}

// bulk reads a reply that is a string of any size.
type bulk struct {
	c     *conn
	parts resp.ReplyParts
	rest  []byte
	size  int64 // -1 for null
	err   error // of the connection
}

// openBulk reads the first line of the next reply.
func (c *conn) openBulk() (*bulk, error) {
	b := &bulk{c: c, parts: c.replies.Parts()}
	for len(b.rest) == 0 {
		if !b.fill(1) {
			return nil, b.err
		}
	}
	kind, text := resp.Kind(b.rest[0]), b.rest[1:len(b.rest)-2]
	b.rest = nil
	switch kind {
	case resp.KindError:
		return nil, resp.ErrorReply(text)
	case resp.KindBulk:
		b.size, _ = resp.ParseInt(text)
		return b, nil
	}
	return nil, fmt.Errorf("unexpected reply of type %q", kind)
}

func (b *bulk) fill(size int) bool {
	var err error
	b.c.part, err = b.parts.Append(b.c.part[:0], size)
	b.rest = b.c.part
	if err != nil {
		b.rest, b.err = nil, linkError{err}
	}
	return err == nil
}

// Read returns the string and its line end.
func (b *bulk) Read(p []byte) (int, error) {
	if len(b.rest) == 0 && b.parts.Done() {
		return 0, io.EOF
	}
	if len(b.rest) == 0 {
		if b.err != nil {
			return 0, b.err
		}
		if !b.fill(32 << 10) {
			return 0, b.err
		}
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}

// finish skips the rest of the reply, and returns any error of the connection.
func (b *bulk) finish() error {
	for b.err == nil && !b.parts.Done() {
		b.fill(32 << 10)
	}
	return b.err
}
