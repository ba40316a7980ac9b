package redis

import (
	"container/list"
	"net"
)

// strangers are the sockets that still owe a password or the secret. Server.mu guards them.
type strangers struct {
	order  list.List // the oldest first
	places map[net.Conn]*list.Element
}

func (s *strangers) add(socket net.Conn) {
	if s.places == nil {
		s.places = make(map[net.Conn]*list.Element)
	}
	s.places[socket] = s.order.PushBack(socket)
}

func (s *strangers) remove(socket net.Conn) {
	if place := s.places[socket]; place != nil {
		s.order.Remove(place)
		delete(s.places, socket)
	}
}

// recognize ends the time of a socket as a stranger.
func (srv *Server) recognize(socket net.Conn) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.strangers.remove(socket)
}

// displaceStrangers closes the oldest strangers until a new connection fits. Otherwise they
// could lock out clients and members. The newest ones stay, because they may be logging in.
// The caller holds mu.
func (srv *Server) displaceStrangers() {
	most := int(srv.maxClients.Load())
	for len(srv.conns) >= most && srv.strangers.order.Len() > min(crowd, most)/2 {
		socket := srv.strangers.order.Front().Value.(net.Conn)
		_ = socket.Close()
		srv.dropSocket(socket)
		srv.traffic.rejected.Add(1)
	}
}
