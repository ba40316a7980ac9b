package sidecar

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// diskvctl migrate status names the clients that use Redis directly, so it must know those of the proxies. An address does not
// tell, and a name belongs to the application. So each proxy lists the ids of its pipes in the name of one further connection.

// refusedPause keeps a password that has been replaced from filling ACL LOG.
const refusedPause = 10 * time.Second

func (s *Server) setListed(d *side, p *pipe, listed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if listed {
		d.pipes[p] = true
	} else {
		delete(d.pipes, p)
	}
}

// roster returns the ids of the pipes, and the login of the newest one.
func (s *Server) roster(d *side) (ids []int64, login [][]byte) {
	s.mu.Lock()
	pipes := slices.Collect(maps.Keys(d.pipes))
	s.mu.Unlock()
	slices.SortFunc(pipes, func(a, b *pipe) int { return cmp.Compare(a.id, b.id) })
	for _, p := range pipes {
		if p.id != 0 {
			ids, login = append(ids, p.id), p.login
		}
	}
	return ids, login
}

// keepRoster lists the pipes at Redis, until the side ends.
func (s *Server) keepRoster(d *side) {
	for wait(d.ctx, relay.RosterInterval) == nil {
		if ids, login := s.roster(d); len(ids) > 0 {
			s.showRoster(d, login)
		}
	}
}

// showRoster does that on one connection, until it fails or no pipe is left.
func (s *Server) showRoster(d *side, login [][]byte) {
	link, err := s.dialRedis(d)
	if err != nil {
		return
	}
	q := newInquiry(d.ctx, link, link)
	defer q.close()
	var reply resp.Value
	if login != nil {
		reply, err = q.ask(login)
	}
	if err == nil && reply.Err() != nil {
		_ = wait(d.ctx, refusedPause)
		return
	}
	var shown []int64
	for ids, _ := s.roster(d); err == nil && len(ids) > 0; ids, _ = s.roster(d) {
		if !slices.Equal(ids, shown) {
			_, err = q.ask(resp.Words("HELLO 2 SETNAME " + relay.RosterName(ids)))
			shown = ids
		}
		if err == nil {
			err = q.idle(relay.RosterInterval)
		}
	}
}
