//go:build packages

package kubernetes

import (
	"crypto/tls"
	"net"
	"time"

	"diskv/internal/redis/resp"
)

// endpoint is what a plain Redis client knows about its server.
type endpoint struct {
	host, password string
	tls            *tls.Config // nil without TLS
}

// connection is that of a plain Redis client. diskv's own client would find the members by itself, and hide faults of the Service.
type connection struct {
	net.Conn
	replies *resp.ReplyReader
}

// dial connects and logs in.
func (e endpoint) dial() (*connection, error) {
	socket, err := net.DialTimeout("tcp", net.JoinHostPort(e.host, "7379"), 2*time.Second)
	if err != nil {
		return nil, err
	}
	if e.tls != nil {
		socket = tls.Client(socket, e.tls)
	}
	c := &connection{socket, resp.NewReplyReader(socket, resp.ReplyOptions{})}
	if _, err := c.do("AUTH", e.password); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// do sends one command on a new connection.
func (e endpoint) do(words ...string) (resp.Value, error) {
	c, err := e.dial()
	if err != nil {
		return resp.Value{}, err
	}
	defer func() { _ = c.Close() }()
	return c.do(words...)
}

// do sends a command. An error reply becomes a [resp.ErrorReply].
func (c *connection) do(words ...string) (resp.Value, error) {
	request := resp.AppendArray(nil, len(words))
	for _, word := range words {
		request = resp.AppendBulkString(request, word)
	}
	// A member without a leader holds a command for ten seconds.
	if err := c.SetDeadline(time.Now().Add(12 * time.Second)); err != nil {
		return resp.Value{}, err
	}
	if _, err := c.Write(request); err != nil {
		return resp.Value{}, err
	}
	reply, err := c.replies.ReadReply()
	if err != nil {
		return reply, err
	}
	return reply, reply.Err()
}
