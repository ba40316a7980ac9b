package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"diskv/internal/sys/names"
)

// ParseAddress splits "host:port" or "unix:/path" into the arguments of net.Listen and
// net.Dial. The network is "tcp" or "unix".
func ParseAddress(address string) (network, rest string, err error) {
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		if path == "" {
			return "", "", fmt.Errorf("address %q has no path; write unix:/path", address)
		}
		return "unix", path, nil
	}
	if address == "" {
		return "", "", errors.New(`address "" is neither host:port nor unix:/path: in a list, remove the stray comma`)
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil || port == "" {
		return "", "", fmt.Errorf("address %q is neither host:port nor unix:/path", address)
	}
	return "tcp", address, nil
}

// Dial connects to "host:port" or "unix:/path", with the socket options for a peer
// connection. It uses the last addresses of a name while its lookup is slow or fails.
func Dial(ctx context.Context, address string) (net.Conn, error) {
	network, rest, err := ParseAddress(address)
	if err != nil {
		return nil, err
	}
	conn, err := names.Shared().Dial(ctx, new(net.Dialer), network, rest)
	if err != nil {
		return nil, err
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		limitUnsent(tcp)
	}
	return conn, nil
}

// Prepend returns conn with bytes put back in front that were already read from it.
// [Transport.Accept] needs all bytes of a connection.
func Prepend(conn net.Conn, first []byte) net.Conn {
	return prepended{conn, bytes.NewReader(first)}
}

type prepended struct {
	net.Conn
	first *bytes.Reader
}

func (c prepended) Read(b []byte) (int, error) {
	if c.first.Len() > 0 {
		return c.first.Read(b)
	}
	return c.Conn.Read(b)
}
