package sidecar

import (
	"diskv/internal/redis/proxy"
	"diskv/internal/redis/resp"
)

// lookUpResults reads the results that subscribers may have missed, one lookup at a time. The caller has the lock.
func (s *Server) lookUpResults() {
	if s.lookingUp {
		return
	}
	lookup, due := s.core.TakeLookup()
	if !due {
		return
	}
	s.lookingUp = true
	s.tasks.Go(func() {
		reply := s.lookUp(lookup)
		s.lock()
		defer s.unlock()
		s.lookingUp = false
		s.noteRefusal(lookup.Address, reply)
		s.core.LookedUp(lookup, reply)
		if s.ctx.Err() == nil {
			s.lookUpResults()
		}
	})
}

// lookUp returns the last reply of a lookup, or zero after a failure.
func (s *Server) lookUp(lookup proxy.Lookup) (reply resp.Value) {
	q, err := s.inquireUpTo(s.ctx, lookup.Address, max(s.opts.MaxBuffers/4, maxAnswer))
	if err != nil {
		return resp.Value{}
	}
	defer q.close()
	for _, command := range lookup.Commands {
		reply, err = q.ask(command)
		if err != nil {
			return resp.Value{}
		}
		if reply.Err() != nil {
			break
		}
	}
	return reply
}
