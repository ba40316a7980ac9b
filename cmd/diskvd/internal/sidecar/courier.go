package sidecar

import (
	"bytes"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// courier takes one message of the core at a time to the chosen member. It has its own connection, because the answer may take
// longer than a probe can wait. While it is busy, one goroutine owns that. Otherwise the server's lock guards it.
type courier struct {
	busy    bool
	address string
	inquiry *inquiry // nil: none
}

// send sends a command, and passes the reply to take. That is zero after a failure. The caller and take have the lock.
func (s *Server) send(k *courier, address string, args [][]byte, take func(resp.Value)) {
	k.busy = true
	s.tasks.Go(func() {
		reused := k.inquiry != nil
		reply := s.deliver(k, address, args)
		if reply.Kind == 0 && reused { // the member may have closed an idle connection
			reply = s.deliver(k, address, args)
		}
		s.lock()
		defer s.unlock()
		k.busy = false
		s.noteRefusal(address, reply)
		take(reply)
	})
}

// noteRefusal tells the core about a member that has not served a connection of the proxy's own. The caller has the lock.
func (s *Server) noteRefusal(address string, reply resp.Value) {
	if reply.Kind == 0 || reply.Err() != nil && bytes.HasPrefix(reply.Str, []byte(verdict.TooManyClients)) {
		s.core.Members().Refused(address)
	}
}

// deliver is one attempt of send. It keeps no connection after an error, because a load balancer may then choose a better member.
func (s *Server) deliver(k *courier, address string, args [][]byte) resp.Value {
	if k.address != address {
		k.hangUp()
	}
	if k.inquiry == nil {
		q, err := s.inquire(s.ctx, address)
		if err != nil {
			return resp.Value{}
		}
		k.address, k.inquiry = address, q
	}
	reply, err := k.inquiry.ask(args)
	if err != nil {
		reply = resp.Value{}
	}
	if err != nil || reply.Err() != nil {
		k.hangUp()
	}
	return reply
}

func (k *courier) hangUp() {
	if k.inquiry != nil {
		k.inquiry.close()
		k.inquiry = nil
	}
}

// checkLinks asks about the links that have been quiet. The caller has the lock.
func (s *Server) checkLinks() {
	if s.checks.busy {
		return
	}
	check, due := s.core.TakeCheck()
	if !due {
		return
	}
	s.send(&s.checks, check.Address, check.Args, func(reply resp.Value) {
		if ended := s.core.Checked(check, reply); ended > 0 {
			s.opts.Logger.Warn("closed connections that passed no bytes, although their member answers: check the network and any load balancer",
				"address", check.Address, "connections", ended)
		}
	})
}

// sendReceipts sends the receipts that are due. The caller has the lock.
func (s *Server) sendReceipts() {
	if s.receipts.busy {
		return
	}
	if m, due := s.core.TakeReceipts(); due {
		s.send(&s.receipts, m.Address, m.Args, func(reply resp.Value) {
			s.core.Receipted(m, reply)
			if m.More && reply.Kind == resp.KindInt {
				s.sendReceipts()
			}
		})
	}
}
