package redis

import (
	"net"

	"diskv/server/lobby"
	"diskv/server/transport"
)

const (
	// strangersShare is the divisor of --max-memory for the connections without a login.
	strangersShare = 16
	// minStrangersMemory allows about 500 logins at the same time.
	minStrangersMemory = 32 << 20
)

// recognize ends the time of a connection as a stranger.
func recognize(conn net.Conn) {
	if s, ok := transport.Socket(conn).(*lobby.Conn); ok {
		s.Admit()
	}
}

// displaceStrangers closes strangers until a new connection fits. Otherwise they could lock
// out clients and members. Some stay, because they may be logging in. The caller holds mu.
func (srv *Server) displaceStrangers() {
	for most := int(srv.settings.MaxClients.Load()); len(srv.conns) >= most; {
		socket := srv.strangers.Displace(min(crowd, most) / 2)
		if socket == nil {
			return
		}
		srv.dropSocket(socket)
		srv.traffic.Rejected.Add(1)
	}
}

// stranger returns the socket of a client without a login, or nil.
func (c *client) stranger() (s *lobby.Conn) {
	if c.login.user == nil {
		s, _ = transport.Socket(c.conn).(*lobby.Conn)
	}
	return s
}

// standBack prepares a long wait. The result closes when a stranger is displaced.
func (c *client) standBack() (displaced <-chan struct{}) {
	s := c.stranger()
	if s == nil {
		return nil
	}
	s.EndTurn()
	return s.Closed()
}
