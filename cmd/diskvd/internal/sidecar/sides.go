package sidecar

import (
	"context"
	"fmt"
	"net"
	"time"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// This file directs each connection that arrives during a move to Redis or to the group. Package proxy explains the two sides.

const (
	// holdStep is the pause of a connection between two looks for its side.
	holdStep = 20 * time.Millisecond
	// freshTimeout bounds the wait of a connection for a fresh answer of a member.
	freshTimeout = 250 * time.Millisecond
)

// side is the time in which one server, or the group, takes the commands. The server's lock guards pipes.
type side struct {
	redis relay.Primary   // zero: the group
	ctx   context.Context //nolint:containedctx // ends its pipes
	end   context.CancelFunc
	pipes map[*pipe]bool
}

func (s *Server) newSide(redis relay.Primary) *side {
	d := &side{redis: redis, pipes: make(map[*pipe]bool)}
	d.ctx, d.end = context.WithCancel(s.accepting)
	return d
}

// followSide ends the pipes of a Redis that no longer takes the commands. The caller has the lock.
func (s *Server) followSide() {
	redis := s.core.Members().Redis()
	if redis == s.side.redis {
		return
	}
	s.side.end()
	next := s.newSide(redis)
	s.side = next
	if redis.Address == "" {
		s.opts.Logger.Info("the group takes the commands, so the connections to Redis close")
		return
	}
	s.opts.Logger.Info("Redis takes the commands until diskvctl migrate switch", "address", redis.Address, "tls", redis.TLS)
	s.tasks.Go(func() { s.keepRoster(next) })
}

// direct serves a connection whose side is not certain.
func (s *Server) direct(socket net.Conn) {
	defer context.AfterFunc(s.ctx, func() { _ = socket.Close() })()
	p := &pipe{server: s, app: socket}
	c, err := s.findSide(p)
	if c != nil {
		c.serve()
		return
	}
	if err != nil {
		_, _ = socket.Write(resp.AppendError(nil, "ERR "+err.Error()))
	}
	p.close()
	s.leave()
}

// findSide returns a client for the group, or else serves the connection at Redis. It tries again while Redis is down or a replica,
// because the members may be about to name another side.
func (s *Server) findSide(p *pipe) (*client, error) {
	for {
		d, c := s.chooseSide(p)
		switch {
		case c != nil || s.accepting.Err() != nil:
			return c, nil
		case d == nil:
		case p.heardAt.IsZero():
			if err := p.readFirst(); err != nil {
				return nil, nil //nolint:nilerr // the application has left
			}
			continue
		default:
			err := p.serve(d)
			if err == nil {
				return nil, nil
			}
			if time.Since(p.heardAt) >= proxy.MaxHold {
				return nil, s.refuse(d, err)
			}
		}
		time.Sleep(holdStep)
	}
}

// chooseSide returns the side of Redis, or opens a client for the group. Both are nil if the connection should wait.
func (s *Server) chooseSide(p *pipe) (*side, *client) {
	s.refreshSide()
	s.lock()
	defer s.unlock()
	s.followSide()
	if s.core.Members().Holds() {
		return nil, nil
	}
	if s.side.redis.Address != "" {
		return s.side, nil
	}
	c := newClient(s, p.app)
	c.core.Receive(p.early.Bytes())
	return nil, c
}

// refuse logs why a connection gets no link to Redis, and returns the error for the application.
func (s *Server) refuse(d *side, cause error) error {
	s.sparse.Warn("redis", "cannot use Redis, so connections are refused: see diskvctl migrate status", "address", d.redis.Address, "error", describe(cause))
	return fmt.Errorf("the proxy cannot use the Redis at %s (%s), which takes the commands until the switch: see diskvctl migrate status",
		d.redis.Address, describe(cause))
}

// refreshSide asks a member whether the group still takes the commands. An application that diskvctl migrate back has
// disconnected returns sooner than the next probe, and would be disconnected again.
func (s *Server) refreshSide() {
	s.lock()
	m := s.core.Members()
	if m.Settled() || m.Redis().Address != "" || !m.Ready() {
		s.unlock()
		return
	}
	if s.fresh.answered == nil {
		s.fresh.answered = make(chan struct{})
	}
	answered := s.fresh.answered
	s.askForSide()
	s.unlock()
	select {
	case <-answered:
	case <-time.After(freshTimeout):
	}
}

// freshAnswers lets the connections that arrive together share one question.
type freshAnswers struct {
	courier
	answered chan struct{} // closes after the question that has yet to be sent; nil: nobody waits for one
}

// askForSide sends that question when the one before it has its answer. The caller has the lock.
func (s *Server) askForSide() {
	if s.fresh.busy || s.fresh.answered == nil {
		return
	}
	answered, address := s.fresh.answered, s.core.Members().Current()
	s.fresh.answered = nil
	s.send(&s.fresh.courier, address, resp.Words("DISKV.ROUTES IDENTITY"), func(identity resp.Value) {
		if identity.Kind != 0 && identity.Err() == nil {
			s.core.Members().Answered(address, identity)
		}
		close(answered)
		s.askForSide()
	})
}
