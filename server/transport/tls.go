package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"diskv/internal/sys/certs"
)

// IsTLS reports whether a connection with this first byte needs [AcceptTLS].
func IsTLS(first byte) bool { return first == tlsHandshake }

const (
	tlsHandshake = 0x16
	// maxEncryptedWrite keeps a write on a slow line within its deadline. TLS cannot continue
	// a write after a timeout.
	maxEncryptedWrite = 16 << 10
)

// encrypted is a TLS connection whose Close never waits for the other side. All protocols
// inside detect a truncated message themselves.
type encrypted struct {
	*tls.Conn
	socket  net.Conn
	records *recordSource // nil on the side that dials
}

func (c *encrypted) Close() error { return c.socket.Close() }

// Socket returns the connection below TLS, or conn itself.
func Socket(conn net.Conn) net.Conn {
	if c, ok := conn.(*encrypted); ok {
		return c.socket
	}
	return conn
}

// IsEncrypted reports whether the bytes of a connection differ from those of its socket.
func IsEncrypted(conn net.Conn) bool {
	_, ok := conn.(*encrypted)
	return ok
}

func (c *encrypted) handshake(ctx context.Context) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		_ = c.Close()
		return nil, fmt.Errorf("TLS with %s: %w", remote(c), err)
	}
	return c, nil
}

// AcceptTLS is the acceptor's handshake, after the first byte. It closes the socket after an
// error.
func AcceptTLS(socket net.Conn, config *tls.Config) (net.Conn, error) {
	records := newRecordSource(socket)
	return (&encrypted{tls.Server(records, config), socket, records}).handshake(context.Background())
}

// Credentials identify a member to the members that it dials. Both parts are optional.
type Credentials struct {
	Secret       Secret
	Certificates *certs.Source
}

// Present encrypts a new connection to address, and proves the secret. It closes the
// connection after an error.
func (c Credentials) Present(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
	return c.present(ctx, conn, address, socketAddress(conn))
}

// presentAtHint is [Credentials.Present] on a connection to a hint, where anyone may listen.
//
// It gives no proof for the socket address alone, so only the owner of the name accepts. Another member there gets no
// hello, which it would take for a sign that it is misplaced. It gives a proof for the name alone only after a
// certificate for that name, because a stranger could relay that proof to the owner.
func (c Credentials) presentAtHint(ctx context.Context, conn net.Conn, address string) (net.Conn, error) {
	if c.Certificates != nil {
		return c.present(ctx, conn, address, address)
	}
	bound := boundAddress(address, socketAddress(conn))
	return conn, c.Secret.proveFor(ctx, conn, bound, bound)
}

// present is [Credentials.Present] with the last argument of [Secret.proveFor].
func (c Credentials) present(ctx context.Context, conn net.Conn, address, socket string) (_ net.Conn, err error) {
	if c.Certificates != nil {
		conn, err = (&encrypted{tls.Client(conn, certs.For(c.Certificates.Config(), address)), conn, nil}).handshake(ctx)
		if err != nil {
			return nil, err
		}
	}
	return conn, c.Secret.proveFor(ctx, conn, address, socket)
}
