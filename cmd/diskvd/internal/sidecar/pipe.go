package sidecar

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/sys/certs"
	"diskv/internal/sys/host"
	"diskv/internal/sys/names"
	"diskv/internal/sys/respconn"
)

const (
	// maxLogin is the size of the largest login. Redis takes no larger argument before one.
	maxLogin = 16 << 10
	// pipeBuffer is the memory for each direction of a pipe.
	pipeBuffer = 8 << 10
	// lastReplies is the time in which Redis may answer the commands of a pipe that ends.
	lastReplies = 500 * time.Millisecond
)

// pipe passes the bytes of one connection to Redis and back. It adds only a HELLO behind the login, which needs no
// permission. That tells whether Redis is a primary, and the id of the connection there.
type pipe struct {
	server *Server
	app    net.Conn

	early     bytes.Buffer // what the application has sent before it had a side
	heardAt   time.Time    // when that began with a whole command
	login     [][]byte     // that command if it is AUTH or HELLO
	loginSize int          // its bytes in early
	id        int64        // at Redis; 0: unknown
}

// readFirst reads the first command, or enough of it to know that it is no login.
func (p *pipe) readFirst() error {
	defer context.AfterFunc(p.server.accepting, p.stopReading)()
	in := resp.NewCommandReader(io.TeeReader(p.app, &p.early), resp.Options{MaxBulk: maxLogin, MaxArgs: 16, MaxInline: maxLogin, Buffer: smallBuffer})
	args, err := in.ReadCommand()
	if p.early.Len() == 0 {
		return err
	}
	p.heardAt = time.Now()
	if err == nil && (bytes.EqualFold(args[0], []byte("AUTH")) || bytes.EqualFold(args[0], []byte("HELLO"))) {
		p.login, p.loginSize = args, p.early.Len()-in.Buffered()
	}
	return nil
}

func (p *pipe) stopReading() { _ = p.app.SetReadDeadline(time.Now()) }

// serve connects to Redis, and passes bytes until either end closes. After an error, only the login has been sent and nothing answered.
func (p *pipe) serve(d *side) error {
	s := p.server
	link, err := s.dialRedis(d)
	if err != nil {
		return err
	}
	defer respconn.CloseWith(s.ctx, link)()
	if link.RemoteAddr().String() == p.app.LocalAddr().String() {
		return errors.New("that is the proxy's own address: repeat diskvctl migrate start with an address that all machines can reach")
	}
	_ = link.SetDeadline(time.Now().Add(s.opts.Patience))
	keep := context.AfterFunc(d.ctx, func() { _ = link.SetDeadline(time.Now()) })
	loginReply, err := p.greet(link)
	if kept := keep(); err != nil || !kept {
		return cmp.Or(err, d.ctx.Err())
	}
	_ = link.SetDeadline(time.Time{})
	p.early.Next(p.loginSize)
	s.setListed(d, p, true)
	defer s.setListed(d, p, false)
	p.pass(d, link, loginReply)
	return nil
}

func (s *Server) dialRedis(d *side) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(d.ctx, dialTimeout)
	defer cancel()
	link, err := names.Shared().Dial(ctx, &net.Dialer{Timeout: dialTimeout}, "tcp", d.redis.Address)
	if err != nil || !d.redis.TLS {
		return link, err
	}
	config, err := s.opts.SourceTLS.LoadUpstream(s.opts.TLS)
	secure := tls.Client(link, certs.For(config, d.redis.Address))
	if err == nil {
		err = secure.HandshakeContext(ctx)
	}
	if err != nil {
		_ = link.Close()
		return nil, fmt.Errorf("TLS: %s; check --source-ca-file of the proxy", describe(err))
	}
	return secure, nil
}

// greet sends the login and HELLO, and returns the reply to the login as it came.
func (p *pipe) greet(link net.Conn) (loginReply []byte, err error) {
	login := slices.Clone(p.early.Bytes()[:p.loginSize])
	if _, err := link.Write(resp.AppendCommand(login, []byte("HELLO"))); err != nil {
		return nil, err
	}
	var seen bytes.Buffer
	in := resp.NewReplyReader(io.TeeReader(link, &seen), resp.ReplyOptions{MaxReply: maxAnswer, Buffer: smallBuffer})
	var first resp.Value
	if p.login != nil {
		first, err = in.ReadReply()
		if err != nil {
			return nil, err
		}
		loginReply = slices.Clone(seen.Bytes()[:seen.Len()-in.Buffered()])
	}
	hello, err := in.ReadReply()
	if err != nil {
		return nil, cmp.Or(first.Err(), err) // Redis says why it closes, as at its limit of clients
	}
	return loginReply, p.takeHello(hello)
}

// takeHello notes the id. A connection that Redis does not tell it stays without one, and gets Redis's own refusals.
func (p *pipe) takeHello(hello resp.Value) error {
	if err := hello.Err(); err != nil {
		if code := verdict.CodeOf(err); code == "NOAUTH" || code == "NOPERM" {
			return nil
		}
		return err
	}
	for field := range slices.Chunk(hello.Elems, 2) {
		name, value := string(field[0].Str), field[len(field)-1]
		if name == "role" && string(value.Str) != "master" {
			return errors.New("it is a replica")
		}
		if name == "id" {
			p.id = value.Int
		}
	}
	return nil
}

// pass copies in both directions. When the side ends, it takes no further commands, and waits a moment for the last replies.
func (p *pipe) pass(d *side, link net.Conn, loginReply []byte) {
	defer context.AfterFunc(d.ctx, func() {
		p.stopReading()
		_ = link.SetDeadline(time.Now().Add(lastReplies))
		_ = p.app.SetWriteDeadline(time.Now().Add(p.server.opts.Patience))
	})()
	var requests sync.WaitGroup
	requests.Go(func() {
		pour(link, &p.early)
		p.early = bytes.Buffer{}
		pour(link, p.app)
		if d.ctx.Err() == nil { // the application has left, so Redis must give it no further job
			closeWrite(link)
			_ = link.SetReadDeadline(time.Now().Add(p.server.opts.Patience))
		}
	})
	replies := &unread{app: p.app, raw: host.SocketOf(p.app), credits: p.server.credits}
	pour(replies, io.MultiReader(bytes.NewReader(loginReply), link))
	p.stopReading()
	_ = link.SetWriteDeadline(time.Now())
	requests.Wait()
	_ = p.app.SetDeadline(time.Now().Add(p.server.opts.Patience))
	requests.Go(func() { pour(io.Discard, p.app) }) // an application may read only when it has sent its whole pipeline
	_ = replies.flush()
	p.stopReading()
	requests.Wait()
}

// pour copies until either end fails. It hides the sockets from io, whose splice would take four more files for each connection.
func pour(to io.Writer, from io.Reader) {
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, pipeBuffer))
}

// close ends the application's connection behind its last replies. It lingers like a [client].
func (p *pipe) close() {
	closeWrite(p.app)
	for lingers := 1; ; lingers++ {
		_ = p.app.SetReadDeadline(time.Now().Add(linger))
		sent, err := io.Copy(io.Discard, p.app)
		isBehind := sent > 0 || !host.SocketOf(p.app).Delivered()
		if !errors.Is(err, os.ErrDeadlineExceeded) || !isBehind || lingers == maxLingers {
			break
		}
	}
	_ = p.app.Close()
}
