// Package respconn has the plain connections of tools and members to one server that speaks the Redis protocol.
// They never redirect, retry or connect again. Package client does all that.
package respconn

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
)

// Dial connects to host:port or unix:path. With a config the connection has TLS, whose handshake is part
// of the first read or write.
func Dial(ctx context.Context, address string, timeout time.Duration, config *tls.Config) (net.Conn, error) {
	network, target := "tcp", address
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		network, target = "unix", path
	}
	socket, err := sockets.DialWith(ctx, &net.Dialer{Timeout: timeout}, network, target)
	if err != nil || config == nil {
		return socket, err
	}
	return tls.Client(socket, config), nil
}

// CloseWith closes a connection when ctx ends. The result closes it earlier. Neither waits for the other side.
func CloseWith(ctx context.Context, conn net.Conn) (closeNow func()) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	return func() {
		stop()
		_ = conn.Close()
	}
}

// Send writes commands together.
func Send(w io.Writer, commands ...[]string) error {
	var out []byte
	for _, words := range commands {
		out = resp.AppendStrings(resp.AppendArray(out, len(words)), words...)
	}
	_, err := w.Write(out)
	return err
}

// ReadLine returns the next line that is not empty, for the greeting of a replica: a primary sends empty lines
// while it prepares a copy. An error reply becomes the error. A line that is longer than the buffer comes in part,
// with [bufio.ErrBufferFull].
func ReadLine(in *bufio.Reader) (string, error) {
	for {
		raw, err := in.ReadSlice('\n')
		switch line := strings.TrimRight(string(raw), "\r\n"); {
		case err != nil:
			return line, err
		case strings.HasPrefix(line, "-"):
			return "", resp.ErrorReply(line[1:])
		case line != "":
			return line, nil
		}
	}
}
