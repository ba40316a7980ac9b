package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/sys/certs"
)

const (
	codeNoPermission = "NOPERM"
	codeNoLogin      = "NOAUTH"
)

// logIn sends the credentials on a connection once, if there are any.
func (n *network) logIn(ctx context.Context, c *conn) error {
	if n.opt.User == "" && n.opt.Password == "" || c.loggedIn.Load() {
		return nil
	}
	v, err := n.authenticate(ctx, c, n.opt.Password)
	if err == nil && v.Err() != nil && n.opt.FallbackPassword != "" {
		// A member that has just started answers a wrong password with LOADING, so any code counts.
		if second, err := n.authenticate(ctx, c, n.opt.FallbackPassword); err == nil && second.Err() == nil {
			v = second
		}
	}
	if err != nil {
		return err
	}
	c.loggedIn.Store(v.Err() == nil)
	return v.Err()
}

func (n *network) authenticate(ctx context.Context, c *conn, password string) (resp.Value, error) {
	auth := resp.AppendCommand(nil, []byte("AUTH"), []byte(cmp.Or(n.opt.User, "default")), []byte(password))
	v, _, err := c.exchange(ctx, auth, nil)
	return v, err
}

// refusesLogin reports whether an error lasts as long as the credentials stay the same.
func refusesLogin(err error) bool {
	code := verdict.CodeOf(err)
	return code == codeNoLogin || code == "WRONGPASS" || code == "DENIED"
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
