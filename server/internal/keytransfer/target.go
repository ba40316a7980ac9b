package keytransfer

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/sockets"
)

// partBytes is the size of the writes to a target, each of which gets the whole timeout.
const partBytes = 64 << 10

// target is the connection of one MIGRATE. Its failures are error replies in the words
// of Redis.
type target struct {
	addr         string
	timeout      time.Duration // without progress
	certificates *certs.Source // nil without TLS

	conn    net.Conn
	replies *resp.ReplyReader
	cancel  context.CancelFunc
}

// dial connects. Closing stop interrupts it and all later calls.
func (t *target) dial(stop <-chan struct{}) (failure string) {
	ctx, cancel := context.WithCancel(context.Background())
	t.cancel = cancel
	go func() {
		select {
		case <-stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	conn, err := sockets.DialWith(ctx, &net.Dialer{Timeout: t.timeout}, "tcp", t.addr)
	if err != nil {
		return "IOERR error or timeout connecting to the client"
	}
	// Many commands in a row would otherwise leave all local ports in TIME_WAIT.
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	t.conn = conn
	if t.certificates != nil {
		t.conn = tls.Client(conn, certs.For(t.certificates.Config(), t.addr))
	}
	t.replies = resp.NewReplyReader(t.conn, resp.ReplyOptions{MaxReply: 4 << 10, MaxElems: 1})
	return ""
}

// call executes a command whose reply must be OK. A broken connection takes no further call.
func (t *target) call(args ...[]byte) (failure string, broken bool) {
	for part := range slices.Chunk(resp.AppendCommand(nil, args...), partBytes) {
		_ = t.conn.SetDeadline(time.Now().Add(t.timeout)) // the handshake of TLS also reads
		if _, err := t.conn.Write(part); err != nil {
			return "IOERR error or timeout writing to target instance", true
		}
	}
	_ = t.conn.SetReadDeadline(time.Now().Add(t.timeout))
	switch reply, err := t.replies.ReadReply(); {
	case err == nil && reply.Kind == resp.KindError:
		return "ERR Target instance replied with error: " + string(reply.Str), false
	case err != nil || reply.Kind != resp.KindSimple || string(reply.Str) != "OK":
		return "IOERR error or timeout reading to target instance", true
	}
	return "", false
}

func (t *target) close() {
	if t.cancel != nil {
		t.cancel()
	}
}
