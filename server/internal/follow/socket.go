package follow

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/resp"
	"diskv/internal/state/upstream"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/respconn"
	"diskv/internal/sys/sockets"
	"diskv/server/config"
)

const (
	// answerTime bounds the wait for a connection, and for each reply before PSYNC.
	answerTime = 5 * time.Second
	// silenceTime is the default of repl-timeout in Redis. A source sends something every ten seconds.
	silenceTime = time.Minute
	// maxReply bounds the reply to INFO, in bytes.
	maxReply = 1 << 20
)

// socket is a connection to a source.
type socket struct {
	conn  net.Conn
	in    *bufio.Reader
	close func()

	patience   time.Duration // for each read
	beforeRead func() error  // runs before a read that may wait; may be nil
	received   *atomic.Int64 // counts the bytes of all reads; may be nil
	failure    error         // of the last read
}

// dial connects to an address of the source, and logs in. The end of ctx closes the socket.
func dial(ctx context.Context, o *config.Options, address string, source *upstream.State, buffer int) (*socket, error) {
	conn, err := connect(ctx, o, address, source.Login.TLS)
	if err != nil {
		return nil, err
	}
	s := &socket{conn: conn, patience: answerTime, close: respconn.CloseWith(ctx, conn)}
	s.in = bufio.NewReaderSize(s, buffer)
	if address != source.Address {
		err = s.checkSibling(source)
	}
	if err == nil {
		err = s.logIn(source.Login)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func connect(ctx context.Context, o *config.Options, address string, encrypted bool) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	conn, err := sockets.DialContext(ctx, "tcp", address)
	if err != nil || !encrypted {
		return conn, plain(err)
	}
	settings, err := o.SourceTLSConfig()
	if err == nil {
		secure := tls.Client(conn, certs.For(settings, address))
		err = secure.HandshakeContext(ctx)
		if err == nil {
			return secure, nil
		}
	}
	_ = conn.Close()
	return nil, advised{fmt.Errorf("TLS: %w", plain(err)), "check tls-replication and --source-ca-file"}
}

// plain removes the local port from an error of the network, so that equal failures have equal texts.
func plain(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

func (s *socket) logIn(login upstream.Login) (err error) {
	switch {
	case login.User != "":
		_, err = s.ask("AUTH", login.User, login.Password)
	case login.Password != "":
		_, err = s.ask("AUTH", login.Password)
	}
	if refused(err) {
		return advised{fmt.Errorf("the login failed: %w", err), loginRemedy}
	}
	if err != nil {
		return advised{err, portRemedy}
	}
	return nil
}

const (
	loginRemedy = "set masteruser and masterauth with CONFIG SET"
	portRemedy  = "check the port, and tls-replication" // for a first command without an answer
)

// advised is a failure with its remedy.
type advised struct {
	error
	remedy string
}

func (a advised) Error() string { return a.error.Error() + "; " + a.remedy }

// refused reports whether an error is a reply of the source.
func refused(err error) bool { return errors.As(err, new(resp.ErrorReply)) }

// Read implements [io.Reader] for the buffer.
func (s *socket) Read(b []byte) (n int, err error) {
	if s.beforeRead != nil {
		err = s.beforeRead()
	}
	if err == nil {
		_ = s.conn.SetReadDeadline(time.Now().Add(s.patience))
		n, err = s.conn.Read(b)
	}
	if s.received != nil {
		s.received.Add(int64(n))
	}
	switch {
	case errors.Is(err, io.EOF):
		err = errClosed
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("%w for %v", errSilent, s.patience)
	}
	s.failure = plain(err)
	return n, s.failure
}

var (
	errClosed = errors.New("the source has closed the connection")
	errSilent = errors.New("the source has been silent")
)

func (s *socket) write(b []byte) error {
	_ = s.conn.SetWriteDeadline(time.Now().Add(silenceTime))
	_, err := s.conn.Write(b)
	return plain(err)
}

func (s *socket) send(words ...string) error {
	return s.write(resp.AppendStrings(resp.AppendArray(nil, len(words)), words...))
}

// ask returns the reply to a command, which must be a status or a string. It reads nothing beyond it.
func (s *socket) ask(words ...string) (string, error) {
	if err := s.send(words...); err != nil {
		return "", err
	}
	return s.text()
}

// setName names the connection with HELLO, which needs no permission. A failure shows at the next command.
func (s *socket) setName(name string) {
	if s.send("HELLO", "2", "SETNAME", name) == nil {
		_, _ = resp.NewReplyReader(s.in, resp.ReplyOptions{MaxReply: maxReply}).ReadReply()
	}
}

// setting returns the value of a parameter, which is empty if the server lacks it.
func (s *socket) setting(name string) (string, error) {
	if err := s.send("CONFIG", "GET", name); err != nil {
		return "", err
	}
	line, err := s.line()
	if err != nil || line != "*2" {
		return "", err
	}
	if _, err := s.text(); err != nil {
		return "", err
	}
	return s.text()
}

// text reads a status or a string.
func (s *socket) text() (string, error) {
	line, err := s.line()
	if err != nil || line[0] == '+' {
		return strings.TrimPrefix(line, "+"), err
	}
	n, ok := resp.ParseInt([]byte(line[1:]))
	if line[0] != '$' || !ok || n < 0 || n > maxReply {
		return "", unexpected(line)
	}
	text := make([]byte, n+2)
	_, err = io.ReadFull(s.in, text)
	return string(text[:n]), err
}

// line returns the next line that is not empty. An error reply becomes the error.
func (s *socket) line() (string, error) {
	line, err := respconn.ReadLine(s.in)
	if errors.Is(err, bufio.ErrBufferFull) {
		return "", unexpected(line)
	}
	return line, err
}

func unexpected(line string) error {
	return fmt.Errorf("the answer %q is not that of a Redis", line[:min(len(line), 32)])
}

// info is the reply to INFO, by field.
type info map[string]string

// These fields of [info] stand for a module each, because the lines of all modules have the same name.
const searchModule, redisJSONModule = "module:search", "module:ReJSON"

func (s *socket) info(sections ...string) (info, error) {
	text, err := s.ask(append([]string{"INFO"}, sections...)...)
	fields := resp.InfoFields([]byte(text))
	if indexdef.HasModule(text) {
		fields[searchModule] = "1"
	}
	if strings.Contains(text, "module:name=ReJSON,") {
		fields[redisJSONModule] = "1"
	}
	return fields, err
}

// offsetOf returns the source's own offset in a stream, or 0 if the reply does not have it.
func (i info) offsetOf(id string) int64 {
	offset, ok := resp.ParseInt([]byte(i["master_repl_offset"]))
	if !ok || i["master_replid"] != id {
		return 0
	}
	return max(offset, 0)
}
