package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"

	"diskv/internal/certs"
	"diskv/internal/resp"
	"diskv/internal/verdict"
)

const codeNoPermission = "NOPERM"

// logIn sends the credentials on a new connection, if there are any.
func (n *network) logIn(ctx context.Context, c *conn) error {
	if n.opt.User == "" && n.opt.Password == "" {
		return nil
	}
	auth := resp.AppendCommand(nil, []byte("AUTH"), []byte(cmp.Or(n.opt.User, "default")), []byte(n.opt.Password))
	v, _, err := c.exchange(ctx, auth, nil)
	if err != nil {
		return err
	}
	return v.Err()
}

// refusesLogin reports whether an error lasts as long as the credentials stay the same.
func refusesLogin(err error) bool {
	code := verdict.CodeOf(err)
	return code == "NOAUTH" || code == "WRONGPASS" || code == "DENIED"
}

// encrypt begins TLS on a new connection, or closes it.
func (n *network) encrypt(ctx context.Context, socket net.Conn, addr string) (net.Conn, error) {
	c := tls.Client(socket, certs.For(n.opt.TLS, addr))
	if err := c.HandshakeContext(ctx); err != nil {
		_ = socket.Close()
		return nil, err
	}
	return c, nil
}
